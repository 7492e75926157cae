package differential

import "strings"

// The beginnings of many scripts.
const (
	sharing     = "a start; "
	twoSharing  = sharing + "b join; a beat; "
	emptyShared = sharing + "a stop; "
)

// shareMemberCases has the scripts about membership and settings.
var shareMemberCases = caseGroup{"sharemembers", []testcase{
	shareScript("versions", "admin versions keys=76,77,78,79,90,91,92; admin versions"),
	shareScript("versions-of-state-requests", "admin versions keys=83,84,85,86,87"),
	shareScript("feature-same-or-higher", "admin feature level=2; admin feature level=3; admin feature level=1"),
	shareScript("feature-lower", "admin feature level=1 type=2; admin feature level=0 type=2"),
	shareScript("find-group", "admin find type=0 key=GROUP"),
	shareScript("find-state", "admin find key=GROUP:TOPIC:0; admin find key=a:b:TOPIC:7"),
	shareScript("find-state-bad-key", "admin find key=GROUP; admin find key=GROUP:TOPIC; admin find key=GROUP:x:0; admin find key=GROUP:TOPIC:x; admin find key=:TOPIC:0"),
	shareScript("find-state-old-version", "admin find key=GROUP:TOPIC:0 v=5"),

	shareScript("join", "a join; a await; admin describe; admin list"),
	shareScript("join-two-topics", "a join topics=t,u; a await n=6; admin describe"),
	shareScript("join-topic-twice", "a join topics=t,t; a await; admin describe"),
	shareScript("join-missing-topic", "a join topics=missing; a beat; admin describe"),
	shareScript("join-without-topics", "a join topics=; a join topics=null; admin describe"),
	shareScript("join-without-ids", "a join id=; a join group=; admin describe"),
	shareScript("join-long-id", "a join id=0123456789012345678901234567890123456"),
	shareScript("join-rack", "a join rack=; a start rack=r; admin describe"),
	shareScript("join-again", sharing+"a join; admin describe"),
	shareScript("join-after-fencing", sharing+"a beat epoch=~1; a join"),
	shareScript("join-full-group", sharing+"admin crowd n=9 topics=missing; b join; a join; a leave; b join topics=missing"),

	shareScript("beat-nothing-new", sharing+"a beat; a beat"),
	shareScript("beat-with-topics", sharing+"a beat topics=t"),
	shareScript("beat-without-id", sharing+"a beat id="),
	shareScript("beat-unknown-group", "a beat epoch=1; admin describe"),
	shareScript("beat-unknown-member", sharing+"b beat epoch=2"),
	shareScript("beat-epoch-below-minus-1", sharing+"a beat epoch=-2; a beat epoch=-3; a beat"),
	shareScript("beat-higher-epoch", sharing+"a beat epoch=~1; a beat; admin describe"),
	shareScript("beat-previous-epoch", twoSharing+"a beat epoch=~-1; a beat"),
	shareScript("beat-much-lower-epoch", twoSharing+"a beat epoch=~-2; a beat"),
	shareScript("beat-new-rack", sharing+"a beat rack=r; admin describe"),

	shareScript("second-member", sharing+"b join; admin describe; a beat; b beat; admin describe"),
	shareScript("subscribe-more", sharing+"a beat topics=t,u; a await n=6"),
	shareScript("subscribe-less", "a start topics=t,u n=6; a beat topics=t; a beat topics=t,u"),
	shareScript("subscribe-none", sharing+"a beat topics=; admin describe"),
	shareScript("topic-grows", sharing+"admin grow; a await n=6"),
	shareScript("topic-deleted", sharing+"admin drop topic=t; a await n=0; admin describe"),
	shareScript("topic-created", "a join topics=missing; admin create topic=later; a await n=2"),
	shareScript("assign-three-members", sharing+"admin crowd n=2"),
	shareScript("assign-four-members", sharing+"admin crowd n=3"),
	shareScript("assign-six-members", sharing+"admin crowd n=5"),
	shareScript("assign-eight-members", sharing+"admin crowd n=7; a stop; admin crowd"),
	shareScript("assign-two-topics", "a start topics=t,u n=6; admin crowd n=2 topics=t,u"),
	shareScript("assign-different-topics", sharing+"b start topics=u n=2; admin crowd; admin crowd n=1 topics=u"),
	shareScript("assign-overlapping-topics", "a start topics=t,u n=6; admin crowd n=1 topics=u"),

	shareScript("leave", sharing+"a leave; admin describe; admin list; a beat epoch=2"),
	shareScript("leave-twice", sharing+"a leave; a leave"),
	shareScript("leave-unknown", "a leave; a start; b leave"),
	shareScript("leave-of-two", twoSharing+"b leave; admin describe; a beat"),
	shareScript("leave-and-join", sharing+"a leave; a join"),

	shareScript("describe-unknown", "admin describe; admin describe group="),
	shareScript("describe-operations", sharing+"admin describe operations"),
	shareScript("list-filters", sharing+"admin list type=share; admin list type=consumer; admin list state=stable; admin list state=Empty"),
	shareScript("delete-with-members", sharing+"admin delete; a beat"),
	shareScript("delete-empty", emptyShared+"admin delete; admin describe; admin list; admin delete; a join"),

	shareScript("to-classic-group", classic+"a join; a beat epoch=1; a leave; admin describe"),
	shareScript("to-group-with-offsets", "admin commit id= epoch=-1; a join; admin list"),
	shareScript("to-consumer-group", "c consumer-join; a join; admin describe; c consumer-leave; a join"),
	shareScript("consumer-requests", sharing+"c consumer-join; admin consumer-describe; a stop; c consumer-join"),
	shareScript("classic-join", sharing+"c JoinGroup; a stop; c JoinGroup; admin list"),
	shareScript("classic-requests", sharing+"a Heartbeat; a SyncGroup; a LeaveGroup; admin DescribeGroups; admin DescribeGroups v=5; a beat"),
	shareScript("offset-commit", sharing+"a commit; a commit v=8; admin commit id= epoch=-1; a stop; admin commit id= epoch=-1"),
	shareScript("offset-commit-txn", sharing+"admin commit txn id= epoch=-1; a commit txn"),
	shareScript("offset-fetch-and-delete", sharing+"admin consumer-fetch; a consumer-fetch; admin delete-offset topic=t"),
	shareScript("other-type-after-delete", emptyShared+"admin delete; c consumer-join; admin list"),

	shareScript("set-defaults", "admin get share.session.timeout.ms=45000; admin get share.heartbeat.interval.ms=5000; admin get share.record.lock.duration.ms=30000; "+
		"admin get share.delivery.count.limit=5; admin get share.partition.max.record.locks=2000; admin get share.isolation.level=read_uncommitted; "+
		"admin get share.renew.acknowledge.enable=true; admin get errors.deadletterqueue.copy.record.enable=false; admin get errors.deadletterqueue.topic.name="),
	shareScript("set-interval", "admin use share.heartbeat.interval.ms=6000; a start; a beat; a beat interval"),
	shareScript("set-and-remove", "admin get share.auto.offset.reset=earliest; admin set share.auto.offset.reset=null; admin get share.auto.offset.reset=latest"),
	shareScript("set-stays-after-delete", emptyShared+"admin delete; admin get share.auto.offset.reset=earliest"),
	shareScript("set-assignment-interval", sharing+"admin use share.assignment.interval.ms=15000; b join; a beat; admin list"),
	boundsScript("share.session.timeout.ms", "44999 45000 60000 60001 0 x"),
	boundsScript("share.heartbeat.interval.ms", "4999 5000 15000 15001 0"),
	boundsScript("share.assignment.interval.ms", "-1 0 15000 15001"),
	boundsScript("share.record.lock.duration.ms", "999 1000 60000 60001"),
	boundsScript("share.delivery.count.limit", "1 2 10 11"),
	boundsScript("share.partition.max.record.locks", "99 100 4000 4001"),
	boundsScript("share.auto.offset.reset", "latest LATEST none  by_duration by_duration: by_duration:PT1H by_duration:P2DT3H4M5.5S by_duration:pt1h by_duration:PT0S by_duration:-PT1H by_duration:P1M by_duration:1h"),
	boundsScript("share.isolation.level", "read_committed read_uncommitted READ_COMMITTED 1"),
	boundsScript("share.renew.acknowledge.enable", "false TRUE 1"),
	boundsScript("errors.deadletterqueue.topic.name", "dlq.x other  __x dlq.a/b"),
	boundsScript("errors.deadletterqueue.copy.record.enable", "true yes"),
	boundsScript("share.nothing", "1"),
}}

// boundsScript returns a script that sets a setting of the group to each of the values. Two spaces
// enclose an empty value.
func boundsScript(setting, values string) testcase {
	step := "admin set " + setting + "="
	return shareScript("set-"+setting, step+strings.ReplaceAll(values, " ", "; "+step))
}
