package mutant

// SkipUnknownMarker makes the coordinator of a transaction take a partition that its metadata lacks
// for a deleted one, and write no marker there. The metadata may only be older than the partition,
// since the partition's leader does not wait for the coordinator to learn of it. The transaction
// then stays open in this partition, and ends as the producer's next transaction does. kraftgo made
// this mistake itself.
const SkipUnknownMarker Mistake = 31
