package differential

// The parts of many scripts.
const (
	// Kafka's leader drops the partition's state only when a connection ends with its session open.
	gone        = "a disconnect; a stop; "
	finished    = holding + "a ack acks=0-9:accept; " + gone
	withLetters = "admin dlq; admin use-dlq; "
	withCopies  = "admin dlq; admin use-dlq copy; "
)

// shareOffsetCases has the scripts about start offsets and dead letters. Those that wait for a
// retry are first, so that the others run meanwhile.
var shareOffsetCases = caseGroup{"shareoffsets", []testcase{
	shareScript("letter-topic-missing", "admin use-dlq; "+holding+"a ack acks=0:reject; a poll; admin dlq; a ack acks=1:reject; admin letters n=2"),
	shareScript("letter-topic-not-enabled", "admin dlq enable=false; admin use-dlq; "+holding+"a ack acks=0:reject; a poll; admin letters n=0; admin dlq; a ack acks=1:reject; admin letters n=2"),
	shareScript("letter-topic-without-prefix", "admin dlq prefix=; admin use-dlq prefix=; "+holding+"a ack acks=0-9:reject; admin produce; a fetch; admin letters n=0"),
	shareScript("letter-rejected", withLetters+sharing+"admin produce age=120; a fetch; a ack acks=3:reject; admin letters"),
	shareScript("letter-for-each-record", withLetters+holding+"a ack acks=0-2:reject,3-6:accept/gap/release/reject; admin letters n=4"),
	shareScript("letter-second-delivery", withLetters+holding+"a ack acks=0-9:release; a fetch; a poll acks=0:reject; admin letters"),
	shareScript("letter-at-delivery-limit", withLetters+twoTries+sharing+"admin produce n=1; a fetch; a fetch acks=0:release; a ack acks=0:release; admin letters; a poll"),
	shareScript("letter-at-closing", withLetters+twoTries+sharing+"admin produce n=1; a fetch; a fetch acks=0:release; a ack epoch=-1 of=; admin letters"),
	shareScript("letter-partition", withLetters+sharing+"admin produce n=1 of=t2,t3; a drain n=2 of=t2,t3; a ack of=t2,t3 acks=0:reject; admin letters n=2"),
	shareScript("letter-copy", withCopies+sharing+"admin produce age=120; a fetch; a ack acks=3-4:reject; admin letters n=2"),
	shareScript("letter-copy-compressed", withCopies+sharing+"admin produce gzip; a fetch; a ack acks=7:reject; admin letters"),
	shareScript("letter-copy-trimmed", withCopies+holding+"admin trim below=10; admin produce n=1; a ack acks=3:reject; a drain; a ack acks=10:reject; admin letters n=2"),
	shareScript("letter-setting-comes-later", holding+"a ack acks=0:reject; "+withLetters+"a ack acks=1:reject; admin letters"),
	shareScript("letter-wrong-acknowledgement", withLetters+holding+"a ack acks=0:reject,20:reject; a ack acks=1:reject; admin letters"),

	shareScript("describe-unknown-group", "admin offsets of=null; admin offsets; admin describe"),
	shareScript("describe-empty-group-id", "admin offsets group= of=null; admin offsets group="),
	shareScript("describe-consumer-group", "c consumer-join; admin offsets of=null; admin offsets"),
	shareScript("describe-before-fetch", "admin produce; "+sharing+"admin offsets of=null"),
	shareScript("describe-latest-before-acknowledgement", latest+sharing+"a poll; admin produce; a fetch; admin offsets"),
	shareScript("describe-after-accept", batches+"a fetch batch=10; a ack acks=0-9:accept; admin offsets; a ack acks=10-19:accept; admin offsets"),
	shareScript("describe-lag", batches+"a fetch; a ack acks=0-4:accept; admin offsets lag; a ack acks=10-14:reject,15-19:release; admin offsets lag; admin produce; admin offsets lag"),
	shareScript("describe-lag-0", finished+"admin offsets lag"),
	shareScript("describe-v0", "admin produce; admin reset to=3; admin offsets v=0"),
	shareScript("describe-without-state", "admin reset; admin offsets of=t1; admin offsets of=u0; admin offsets of=t0,t1,u0"),
	shareScript("describe-unknown-topic", "admin reset; admin offsets of=missing0; admin offsets of=t0,missing0"),
	shareScript("describe-unknown-partition", "admin reset; admin offsets of=t9"),
	shareScript("describe-no-topics", "admin reset; admin offsets of="),
	shareScript("describe-deleted-topic", "admin reset; admin recreate; admin offsets of=null; admin offsets"),

	shareScript("alter-creates-group", "admin produce; admin reset to=4; admin describe; admin list; admin offsets of=null; a start; a fetch"),
	shareScript("alter-back", finished+"admin reset to=2; admin offsets; b start; b fetch"),
	shareScript("alter-after-closed-session", holding+"a ack epoch=-1 acks=0-9:accept; a stop; admin reset to=2; a start; a fetch"),
	shareScript("alter-forward", finished+"admin produce; admin reset to=15; b start; b fetch"),
	shareScript("alter-forgets-delivery-counts", holding+"a ack acks=0-4:release,5-9:accept; "+gone+"admin reset; b start; b fetch"),
	shareScript("alter-to-end", "admin produce; admin reset to=10; admin offsets; a start; a poll; admin produce; a fetch"),
	shareScript("alter-beyond-end", "admin reset to=500; admin offsets"),
	shareScript("alter-below-start", "admin produce n=10,10; admin trim below=10; admin reset to=5; admin offsets; a start; a drain n=10"),
	shareScript("alter-negative", "admin produce; admin reset to=-1; admin offsets; admin reset to=-5; admin offsets"),
	shareScript("alter-with-members", queued+"admin reset to=5; a fetch"),
	shareScript("alter-unknown-partitions", "admin reset of=t0,t9,missing0; admin offsets of=null"),
	shareScript("alter-no-topics", "admin reset of=; admin describe"),
	shareScript("alter-empty-group-id", "admin reset group="),
	shareScript("alter-consumer-group", "c consumer-join; admin reset; c consumer-leave; admin reset"),
	shareScript("alter-group-epoch", emptyShared+"admin describe; admin reset; admin describe"),

	shareScript("delete", finished+"admin forget; admin offsets of=null; admin describe; b start; b fetch"),
	shareScript("delete-one-of-two", "admin reset of=t0,u0; admin forget topics=u; admin offsets of=null"),
	shareScript("delete-twice", emptyShared+"admin forget; admin forget"),
	shareScript("delete-with-members", sharing+"admin forget"),
	shareScript("delete-unknown-group", "admin forget; admin forget group="),
	shareScript("delete-unknown-topics", emptyShared+"admin forget topics=u,missing; admin forget topics=t,missing"),
	shareScript("delete-no-topics", emptyShared+"admin forget topics="),
	shareScript("delete-consumer-group", "c consumer-join; c consumer-leave; admin forget"),
	shareScript("delete-group", finished+"admin delete; admin offsets of=null; b start; b fetch"),
}}
