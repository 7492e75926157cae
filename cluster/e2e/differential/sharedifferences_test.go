package differential

// shareDifferences has the accepted differences of share groups from Kafka's, except for those in
// shareWordingDifferences.
var shareDifferences = []difference{}

// shareWordingDifferences has the scripts in which only the error messages differ.
var shareWordingDifferences = []string{}
