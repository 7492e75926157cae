package differential

import "strings"

// The parts of many scripts.
const (
	queued  = sharing + "admin produce; "            // t0 has one batch of 10 records
	batches = sharing + "admin produce n=10,10,10; " // t0 has three
	holding = queued + "a fetch; "

	// After a wrong acknowledgement, this shows that the member still holds all 10 records.
	unchanged = "; b poll; a ack acks=0-9:release; b drain n=10"

	// The scripts lengthen the lock before the next delivery, so that only the first lock can expire.
	shortLock = "admin use share.record.lock.duration.ms=1000; "
	longLock  = "admin use share.record.lock.duration.ms=60000; "

	committed = "admin use share.isolation.level=read_committed; "
	latest    = "admin use share.auto.offset.reset=latest; "
	fewLocks  = "admin use share.partition.max.record.locks=100; "
	twoTries  = "admin use share.delivery.count.limit=2; "
)

// shareRecordCases has the scripts about ShareFetch and ShareAcknowledge. Those that wait for the
// end of a lock are first, so that the others run meanwhile.
var shareRecordCases = caseGroup{"sharerecords", []testcase{
	shareScript("lock-expires", shortLock+holding+longLock+"b fetch; a ack acks=0-9:accept; b ack acks=0-9:accept"),
	shareScript("lock-expires-unclaimed", shortLock+holding+longLock+"b fetch mode=1 max=1; a ack acks=1:accept; b drain n=9"),
	shareScript("lock-expires-at-limit", twoTries+"admin dlq; admin use-dlq; "+sharing+"admin produce n=1; a fetch; a ack acks=0:release; "+shortLock+"a fetch; admin letters; b poll"),
	shareScript("lock-begins-again-at-renewal", holding+shortLock+"a ack renew acks=3:renew; "+longLock+"b fetch; a ack acks=0-2:accept,4-9:accept"),

	shareScript("fetch", holding+"a poll; b poll"),
	shareScript("fetch-empty-partition", sharing+"a poll; admin produce; a fetch"),
	shareScript("fetch-several-batches", batches+"a fetch"),
	shareScript("fetch-compressed", sharing+"admin produce gzip; a fetch mode=1 max=3; b fetch"),
	shareScript("fetch-two-consumers", batches+"a fetch max=10; b fetch max=10; a fetch max=10; b poll"),
	shareScript("fetch-several-partitions", "a start topics=t,u n=6; admin produce of=t0,t3,u1; a drain n=30 of=t0,t1,t3,u1; a ack of=t0,t3,u1 acks=0-9:accept"),
	shareScript("fetch-after-leaving", emptyShared+"admin produce; a fetch; a ack acks=0-9:accept"),
	shareScript("fetch-unknown-group", "admin produce; a poll; a poll; admin describe"),
	shareScript("fetch-consumer-group", "admin produce; c consumer-join; a poll"),
	shareScript("fetch-topic-without-state", sharing+"admin produce of=u0; a poll of=u0"),
	shareScript("fetch-unknown-partition", queued+"a poll of=t9; b poll of=t-1"),
	shareScript("fetch-unknown-and-known-partition", holding+"admin produce; b fetch of=t0,t9"),
	shareScript("fetch-unknown-topic", queued+"a poll of=missing0"),
	shareScript("fetch-unknown-topic-in-session", holding+"a poll of=t0,missing0; a poll of=missing0 acks=0:accept"),
	shareScript("fetch-unknown-and-known-topic", holding+"admin produce; b fetch of=t0,missing0"),
	shareScript("fetch-null-group", queued+"a poll group=null; a fetch"),
	shareScript("fetch-empty-group-id", queued+"a poll group="),
	shareScript("fetch-member-ids", queued+"a poll id=; a poll id=0123456789012345678901234567890123456; a fetch id=012345678901234567890123456789012345"),
	shareScript("fetch-null-member-id", queued+"a poll id=null"),
	shareScript("fetch-partition-twice", queued+"a fetch of=t0,t0"),
	shareScript("fetch-lock-duration", longLock+holding+"a ack acks=0-9:accept"),

	shareScript("max-records-within-batch", batches+"a fetch max=3; a fetch max=11"),
	shareScript("max-records-at-batch-end", batches+"a fetch max=20; a fetch max=20"),
	shareScript("max-records-0", queued+"a poll max=0; a fetch"),
	shareScript("max-records-negative", queued+"a poll max=-1; b fetch"),
	shareScript("max-bytes-1", batches+"a fetch bytes=1; a fetch bytes=1"),
	shareScript("max-bytes-two-batches", batches+"a fetch bytes=600; a fetch bytes=600"),
	shareScript("max-bytes-0", batches+"a poll bytes=0; b fetch"),
	shareScript("min-bytes-not-reached", holding+"admin produce; a poll min=100000"),
	shareScript("batch-size-10", batches+"a fetch batch=10"),
	shareScript("batch-size-3", batches+"a fetch batch=3"),
	shareScript("batch-size-15", batches+"a fetch batch=15"),
	shareScript("batch-size-0", batches+"a fetch batch=0"),
	shareScript("record-limit", queued+"a fetch mode=1 max=3; b fetch mode=1 max=3; a fetch mode=1"),
	shareScript("record-limit-across-batches", batches+"a fetch mode=1 max=15 batch=5; b fetch mode=1 max=10"),
	shareScript("record-limit-then-batches", batches+"a fetch mode=1 max=3; b fetch max=3; b fetch max=3"),
	shareScript("record-limit-after-release", holding+"a ack acks=0-9:release; b fetch mode=1 max=4; a fetch mode=1 max=4"),
	shareScript("unknown-mode", holding+"a poll mode=2; a ack acks=0-9:accept"),

	shareScript("session-not-found", queued+"a poll epoch=1; a ack epoch=1; a poll epoch=-1; a ack epoch=-1"),
	shareScript("session-wrong-epoch", holding+"a poll epoch=~1; a ack epoch=~1 acks=0-9:accept; a poll epoch=-2"+unchanged),
	shareScript("session-epoch-repeated", holding+"a poll; a poll epoch=~-1; a ack epoch=~-1 acks=0-9:accept"+unchanged),
	shareScript("session-one-epoch-for-both", holding+"a ack acks=0:accept; a poll acks=1:accept; a ack acks=2:accept; a poll"),
	shareScript("session-opens-with-acknowledgement", holding+"a poll epoch=0 acks=0-9:accept; a ack epoch=0 acks=0-9:accept"+unchanged),
	shareScript("session-opened-again", holding+"a poll; a poll epoch=0; b poll; a ack acks=0-9:accept"),
	shareScript("session-of-other-member-or-group", holding+"a poll id=b; a poll group=other; a ack id=b acks=0-9:accept"+unchanged),
	shareScript("session-keeps-partitions", holding+"admin produce; a fetch of="),
	shareScript("session-adds-partition", holding+"admin produce of=t1; a fetch of=t1; admin produce; a fetch of="),
	shareScript("session-forgets-partition", holding+"a poll of= without=t0; admin produce; a poll of=; b fetch; a ack acks=0-9:accept"),
	shareScript("session-without-partitions", queued+"a poll of=; a ack of=; a fetch"),
	shareScript("session-on-new-connection", holding+"a disconnect; b fetch; a ack acks=0-9:accept; a poll epoch=0"),
	shareScript("close-by-fetch", holding+"admin produce; a poll epoch=-1; b drain n=20; a poll epoch=2"),
	shareScript("close-by-acknowledge", holding+"a ack epoch=-1 of=; b fetch; a ack epoch=2"),
	shareScript("close-by-fetch-with-acks", holding+"a poll epoch=-1 acks=0-4:accept; b drain n=5"),
	shareScript("close-with-acks", holding+"a ack epoch=-1 acks=0-4:accept; b drain n=5"),
	shareScript("close-with-wrong-acks", holding+"a ack epoch=-1 acks=0-4:9; b drain n=10"),
	shareScript("close-forgetting", holding+"a poll epoch=-1 of= without=t0; b fetch"),
	shareScript("close-between-other-member", queued+"a fetch mode=1 max=3; b fetch mode=1 max=3; a fetch mode=1; a ack epoch=-1 of=; c drain n=7; b ack acks=3-5:accept"),
	shareScript("leave-keeps-locks", holding+"a stop"+unchanged),

	shareScript("accept", holding+"a ack acks=0-9:accept; a ack epoch=-1 of=; b poll"),
	shareScript("release", holding+"a ack acks=0-9:release; b fetch"),
	shareScript("reject", holding+"a ack acks=0-9:reject; a ack epoch=-1 of=; b poll"),
	shareScript("gap", holding+"a ack acks=0-9:gap; a ack epoch=-1 of=; b poll"),
	shareScript("type-for-each-offset", holding+"a ack acks=0-9:accept/release/reject/gap/release/release/accept/accept/accept/release; b drain n=4"),
	shareScript("several-ranges", holding+"a ack acks=0-2:accept,3-4:release,7:release,8-9:reject; b drain n=3; a ack acks=5-6:accept"),
	shareScript("range-across-batches", batches+"a fetch batch=10; a ack acks=5-24:release; b drain n=20"),
	shareScript("released-part", holding+"a ack acks=3-5:release; b fetch"),
	shareScript("released-before-new", batches+"a fetch max=10; a ack acks=0-9:release; b fetch"),
	shareScript("released-apart", batches+"a fetch batch=10; a ack acks=0-9:release,20-29:release; b fetch"),
	shareScript("acks-in-fetch", batches+"a fetch max=10; a fetch max=10 acks=0-9:accept; a ack epoch=-1 of=; b drain n=20"),
	shareScript("release-in-fetch", holding+"a fetch acks=0-9:release"),
	shareScript("acks-without-ranges", holding+"a ack"+unchanged),
	shareScript("ack-below-start", holding+"a ack acks=0-9:accept; a ack acks=0-9:accept; a ack acks=0-9:release; b poll"),
	shareScript("ack-across-start", batches+"a fetch batch=10; a ack acks=0-9:accept; a ack acks=5-14:release; b drain n=5"),

	shareScript("wrong-twice", holding+"a ack acks=5:accept; a ack acks=5:accept; a ack acks=3-6:release; b poll; a ack epoch=-1 of=; b drain n=9"),
	shareScript("wrong-twice-whole-batch", batches+"a fetch batch=10; a ack acks=10-19:accept; a ack acks=10-19:accept"),
	shareScript("wrong-released", holding+"a ack acks=0-9:release; a ack acks=0-9:accept; b fetch"),
	shareScript("wrong-member", holding+"b poll; b ack acks=0-9:accept; b ack acks=3:accept"+unchanged),
	shareScript("wrong-second-range", batches+"a fetch max=10; b fetch; a ack acks=0-9:accept,10-19:accept"+unchanged),
	shareScript("wrong-nothing-acquired", sharing+"a poll; admin produce; a ack acks=0-9:accept; b fetch"),
	shareScript("wrong-beyond-acquired", holding+"a ack acks=10-19:accept; a ack acks=0-4:accept,20:accept"+unchanged),
	shareScript("wrong-partly-beyond", holding+"a ack acks=5-10:accept"+unchanged),
	shareScript("wrong-first-above-last", holding+"a ack acks=5-4:accept"+unchanged),
	shareScript("wrong-order", holding+"a ack acks=5-9:accept,0-4:accept; a ack acks=0-5:accept,3-9:accept"+unchanged),
	shareScript("wrong-ranges-share-offset", holding+"a ack acks=0-5:accept,5-9:accept"+unchanged),
	shareScript("wrong-number-of-types", holding+"a ack acks=0-9:accept/accept; a ack acks=0:accept/accept; a ack acks=0-9:"+unchanged),
	shareScript("wrong-type", holding+"a ack acks=0-9:5; a ack acks=0-9:-1; a ack acks=0-1:accept/9"+unchanged),
	shareScript("wrong-in-fetch", holding+"a poll acks=0-9:5; a poll acks=20:accept; b poll; b poll acks=0:accept"+unchanged),
	shareScript("wrong-in-fetch-with-records", holding+"admin produce; a fetch acks=5-4:accept"),
	shareScript("wrong-in-one-partition", holding+"a poll of=t1; a ack of=t0,t1 acks=0-9:release; b fetch"),
	shareScript("wrong-partition-not-fetched", holding+"a ack of=t1 acks=0:accept"+unchanged),
	shareScript("wrong-unknown-partition", holding+"a ack of=t9 acks=0:accept"+unchanged),
	shareScript("wrong-unknown-topic", holding+"a ack of=missing0 acks=0:accept"+unchanged),
	shareScript("wrong-ids", holding+"a ack group=null acks=0:accept; a ack group= acks=0:accept; a ack id= acks=0:accept; a ack id=0123456789012345678901234567890123456 acks=0:accept"+unchanged),

	shareScript("renew", holding+"a ack renew acks=0-9:renew"+unchanged),
	shareScript("renew-in-fetch", holding+"admin produce; a renew acks=0-9:renew; b fetch; a ack acks=0-9:accept"),
	shareScript("renew-with-other-types", holding+"a ack renew acks=0-2:accept/renew/release,3-9:renew; b drain; a ack acks=1:accept,3-9:accept"),
	shareScript("renew-flag-alone", holding+"a ack renew acks=0-4:release; a renew acks=5-9:release; b drain n=10"),
	shareScript("renew-without-flag", holding+"a ack acks=0-9:renew; a poll acks=0-9:renew"+unchanged),
	shareScript("renew-in-fetch-with-limits", holding+"a renew acks=0-9:renew wait=1; a renew acks=0-9:renew min=1; a renew acks=0-9:renew bytes=1; a renew acks=0-9:renew max=1"),
	shareScript("renew-in-fetch-with-batch-size", holding+"a renew acks=0-9:renew batch=1"),
	shareScript("renew-refused-and-epoch", holding+"a renew acks=0-9:renew wait=1; a ack acks=0-9:accept"),
	shareScript("renew-switched-off", "admin use share.renew.acknowledge.enable=false; "+holding+"a ack renew acks=0-9:renew; a ack renew acks=0:accept,1:renew"+unchanged),
	shareScript("renew-of-other-member", holding+"b poll; b ack renew acks=0-9:renew"+unchanged),

	shareScript("delivery-limit", sharing+"admin produce n=1; "+strings.Repeat("a fetch; a ack acks=0:release; ", 5)+"a poll; admin offsets lag"),
	shareScript("delivery-limit-2", twoTries+holding+"a ack acks=0-9:release; a fetch; a ack acks=0-9:release; a poll"),
	shareScript("delivery-limit-by-closing", twoTries+sharing+"admin produce n=1; a fetch; a ack epoch=-1 of=; b fetch; b ack epoch=-1 of=; c poll"),
	shareScript("delivery-limit-lowered", sharing+"admin produce n=1; "+strings.Repeat("a fetch; a ack acks=0:release; ", 2)+"a fetch; "+twoTries+"a ack acks=0:release; a poll"),
	shareScript("smaller-sets", sharing+"admin produce n=7; "+strings.Repeat("a fetch; a ack acks=0-6:release; ", 3)+"a fetch; b fetch; a ack acks=0-2:release; a fetch; a fetch"),
	shareScript("smaller-sets-limit-10", "admin use share.delivery.count.limit=10; "+sharing+"admin produce n=32; "+strings.Repeat("a fetch; a ack acks=0-31:release; ", 5)+
		"a fetch; a ack acks=0-15:release; a fetch; a ack acks=0-7:release; a fetch; a ack acks=0-3:release; a fetch; a ack acks=0-1:release; a fetch"),
	shareScript("smaller-sets-limit-3", "admin use share.delivery.count.limit=3; "+holding+strings.Repeat("a ack acks=0-9:release; a fetch; ", 2)+"a fetch"),
	shareScript("smaller-sets-before-new-records", holding+strings.Repeat("a ack acks=0-9:release; a fetch; ", 2)+"a ack acks=0-9:release; admin produce; a fetch"),

	shareScript("locks-limit", fewLocks+sharing+"admin produce n=50,50,50; a drain n=100; b poll; a ack acks=0-49:accept; b fetch"),
	shareScript("locks-limit-within-batch", fewLocks+sharing+"admin produce n=60,60,60; a drain n=100"),
	shareScript("locks-limit-with-record-limit", fewLocks+sharing+"admin produce n=60,60,60; a drain n=100 mode=1"),
	shareScript("locks-limit-and-release", fewLocks+sharing+"admin produce n=50,50,50; a drain n=100; a ack acks=50-99:release; b drain n=50"),
	shareScript("locks-limit-raised", fewLocks+sharing+"admin produce n=50,50,50; a drain n=100; admin use share.partition.max.record.locks=200; a fetch"),
	shareScript("locks-behind-slow-record", fewLocks+sharing+"admin produce n=1,49,50,50,50; a fetch max=1; b drain n=199 max=40 accept"),

	shareScript("reset-latest", latest+"admin produce; "+sharing+"a poll; admin produce; a fetch"),
	shareScript("reset-latest-before-first-fetch", latest+"admin produce; "+sharing+"admin produce; a drain n=10"),
	shareScript("reset-latest-new-partition", latest+sharing+"admin grow; a await n=6; admin produce of=t5; a fetch of=t5"),
	shareScript("reset-earliest", "admin produce n=10,10; admin trim below=10; "+sharing+"a fetch"),
	shareScript("reset-by-duration", "admin use share.auto.offset.reset=by_duration:PT1H; admin produce age=120; admin produce age=30; admin produce; "+sharing+"a fetch"),
	shareScript("reset-by-duration-all-older", "admin use share.auto.offset.reset=by_duration:PT1H; admin produce age=120; "+sharing+"a poll; admin produce; a fetch"),
	shareScript("reset-changed-later", holding+"a ack acks=0-4:accept,5-9:release; "+latest+"b drain n=5"),

	shareScript("uncommitted-open", sharing+"admin produce txn; a fetch; admin end abort; a ack acks=0-9:release; b drain n=10"),
	shareScript("uncommitted-markers", sharing+"admin produce txn; admin end; admin produce txn; admin end abort; admin produce; a fetch"),
	shareScript("committed-open", committed+queued+"admin produce txn; admin produce; a fetch; a poll"),
	shareScript("committed-commit", committed+sharing+"admin produce txn; a poll; admin end; a fetch"),
	shareScript("committed-abort", committed+queued+"admin produce txn; admin end abort; admin produce; a fetch"),
	shareScript("committed-only-aborted", committed+sharing+"admin produce txn; admin end abort; a poll; admin produce; a drain n=10"),
	shareScript("committed-latest", committed+latest+"admin produce; admin produce txn; "+sharing+"a poll; admin end; admin produce; a drain n=10"),
	shareScript("marker-acknowledged-as-gap", sharing+"admin produce txn; admin end; admin produce; a drain n=20; a ack acks=0-9:accept,10:gap,11-20:accept; a ack epoch=-1 of=; b poll"),

	shareScript("trimmed-before-delivery", holding+"a ack acks=0-9:accept; admin produce n=10,10; admin trim below=20; a drain n=10"),
	shareScript("trimmed-within-batch", "admin produce; admin trim below=4; "+sharing+"a fetch"),
	shareScript("trimmed-while-held", holding+"admin trim below=10; a ack acks=0-4:accept,5-9:release; admin produce; b drain n=10"),
	shareScript("trimmed-after-release", batches+"a fetch; a ack acks=0-29:release; admin trim below=15; b drain n=15"),
	shareScript("topic-made-again", holding+"a ack epoch=-1 acks=0-9:accept; a stop; admin recreate; admin produce n=5; "+sharing+"a fetch"),
	shareScript("topic-made-again-while-held", holding+"admin recreate; a ack of=old0 acks=0-9:accept; a poll of=old0"),
}}

// shareLimitCases has the script that uses up the broker's sessions.
var shareLimitCases = caseGroup{"sharelimits", []testcase{
	shareScript("sessions", holding+"admin fill; a ack acks=0-9:release; a fetch"),
}}
