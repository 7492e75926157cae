package differential

const assignmentAtOnce = "the response to a join or to a new subscription has the partitions; Kafka sends them with a later heartbeat, when it has stored their state"

// shareDifferences has the accepted differences of share groups from Kafka's, except for those in
// shareWordingDifferences.
var shareDifferences = []difference{
	{
		"the state of a share group is in __consumer_offsets, so the requests for __share_group_state are not served",
		[]string{"sharemembers/versions-of-state-requests/*"},
	},
	{
		assignmentAtOnce,
		[]string{"sharemembers/join/*", "sharemembers/join-two-topics/*", "sharemembers/join-topic-twice/*", "sharemembers/delete-empty/*", "sharemembers/subscribe-more/*"},
	},
	{
		"a member that sends its previous epoch has missed a response, so it gets its assignment again; Kafka sends only the epoch",
		[]string{"sharemembers/beat-previous-epoch/*"},
	},
	{
		"all partitions of a topic have the same number of members; in Kafka some have fewer after a leave",
		[]string{"sharemembers/assign-eight-members/*"},
	},
	{
		"Kafka fails with an uncaught exception (UNKNOWN_SERVER_ERROR, or no response); kraftgo says what is wrong, or that there is no start offset. " +
			"A request that it refuses as a whole does not use up the session's epoch",
		[]string{
			"sharerecords/fetch-unknown-group/*", "sharerecords/fetch-consumer-group/*", "sharerecords/fetch-empty-group-id/*",
			"sharerecords/fetch-topic-without-state/*", "sharerecords/fetch-partition-twice/*", "sharerecords/unknown-mode/*",
			"sharerecords/topic-made-again-while-held/*", "shareoffsets/describe-empty-group-id/*", "shareoffsets/describe-unknown-partition/*",
		},
	},
	{
		"with BatchSize 0, Kafka's response begins with a range that ends before it begins",
		[]string{"sharerecords/batch-size-0/*"},
	},
	{
		"with a record limit, the rest of a batch and the batches after it are one range; Kafka has two ranges for the same records",
		[]string{"sharerecords/record-limit-across-batches/*"},
	},
	{
		"the markers of transactions are never acquired; Kafka delivers them, and clients acknowledge them as gaps",
		[]string{
			"sharerecords/uncommitted-open/*", "sharerecords/uncommitted-markers/*", "sharerecords/committed-commit/*", "sharerecords/committed-abort/*",
			"sharerecords/committed-only-aborted/*", "sharerecords/committed-latest/*",
		},
	},
	{
		"the script acknowledges a marker. Since that was not acquired, the acknowledgement is refused. Clients report gaps only within the ranges that they have acquired",
		[]string{"sharerecords/marker-acknowledged-as-gap/*"},
	},
	{
		"share.partition.max.record.locks limits the records in flight; in Kafka it limits the distance from the start offset, so one slow record stops the partition",
		[]string{"sharerecords/locks-behind-slow-record/*"},
	},
	{
		"the start offset is stored at the join; Kafka takes it at the first fetch, which skips the records since the join, and stores it with the first acknowledgement",
		[]string{"sharerecords/reset-latest-before-first-fetch/*", "shareoffsets/describe-before-fetch/*", "shareoffsets/describe-latest-before-acknowledgement/*"},
	},
	{
		"if all records are older than by_duration says, the group begins at the end; Kafka responds with OFFSET_NOT_AVAILABLE until there is a newer one",
		[]string{"sharerecords/reset-by-duration-all-older/*"},
	},
	{
		"the start offset includes the last acknowledgement; Kafka's is one acknowledgement behind. The lag is the same",
		[]string{"shareoffsets/describe-after-accept/*"},
	},
	{
		"a reset takes effect at once; if the sessions were closed with epoch -1, Kafka's leader keeps the old state, and delivers nothing again",
		[]string{"shareoffsets/alter-after-closed-session/*"},
	},
	{
		"a start offset beyond the log's end is refused, one below the log's start becomes that, and any negative one unsets the start; Kafka stores all of them",
		[]string{"shareoffsets/alter-beyond-end/*", "shareoffsets/alter-below-start/*", "shareoffsets/alter-negative/*"},
	},
	{
		"a dead letter with a copy of its record has the record's own headers; Kafka drops them",
		[]string{"shareoffsets/letter-copy/*", "shareoffsets/letter-copy-compressed/*", "shareoffsets/letter-copy-trimmed/*"},
	},
	{
		"a dead letter that cannot be written is written when its topic takes it; Kafka drops it",
		[]string{"shareoffsets/letter-topic-missing/*", "shareoffsets/letter-topic-not-enabled/*"},
	},
}

// shareWordingDifferences has the scripts in which only the error messages differ.
var shareWordingDifferences = []string{
	"sharemembers/set-errors.deadletterqueue.topic.name/*",
	"sharemembers/set-share.assignment.interval.ms/*", "sharemembers/set-share.delivery.count.limit/*", "sharemembers/set-share.heartbeat.interval.ms/*",
	"sharemembers/set-share.partition.max.record.locks/*", "sharemembers/set-share.record.lock.duration.ms/*", "sharemembers/set-share.session.timeout.ms/*",
	"sharerecords/lock-expires-unclaimed/*", "sharerecords/wrong-ranges-share-offset/*", "sharerecords/wrong-twice/*",
}
