package differential

import (
	"fmt"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/message"
)

// newListOffsetsRequest returns a request for the offset of a timestamp.
func newListOffsetsRequest(t topic, p wire.Partition, timestamp int64) *message.ListOffsetsRequest {
	return &message.ListOffsetsRequest{ReplicaID: wire.NoBroker, TimeoutMs: 1000, Topics: []message.ListOffsetsRequestTopic{{
		Name: t.name, Partitions: []message.ListOffsetsRequestPartition{{PartitionIndex: p, CurrentLeaderEpoch: -1, Timestamp: timestamp, MaxNumOffsets: 1}}}}}
}

// newDeleteRecordsRequest returns a request to delete the records of a partition below an offset.
func newDeleteRecordsRequest(t topic, p wire.Partition, before wire.Offset) *message.DeleteRecordsRequest {
	return &message.DeleteRecordsRequest{TimeoutMs: 5000, Topics: []message.DeleteRecordsRequestTopic{{Name: t.name,
		Partitions: []message.DeleteRecordsRequestPartition{{PartitionIndex: p, Offset: before}}}}}
}

// newEpochEndRequest returns a request for the end offset of a leader epoch. The parameter current
// is the client's present leader epoch.
func newEpochEndRequest(t topic, p wire.Partition, current, epoch wire.LeaderEpoch) *message.OffsetForLeaderEpochRequest {
	return &message.OffsetForLeaderEpochRequest{ReplicaID: wire.NoBroker, Topics: []message.OffsetForLeaderEpochRequestTopic{{Topic: t.name,
		Partitions: []message.OffsetForLeaderEpochRequestPartition{{Partition: p, CurrentLeaderEpoch: current, LeaderEpoch: epoch}}}}}
}

// createTopicWithTimes creates a topic with one partition. It has three records, with the
// timestamps 1000, 3000 and 2000.
func createTopicWithTimes(e *env) topic {
	t := e.createTopic("t", 1, "retention.ms=-1")
	for _, at := range []wire.Timestamp{1000, 3000, 2000} {
		roundTrip[*message.ProduceResponse](e, newProduceRequest(t, 0, buildBatch(batch.Template{}, at, "v")), 9)
	}
	return t
}

// timestampCase returns a case that requests the offset for a timestamp, once in each version of
// ListOffsets. A negative timestamp has a special meaning, such as the end of the log. Both runs of
// the case send all versions, and differ in the topic: the topic of the run "lowest" is empty, and
// the topic of the run "highest" has the three records of createTopicWithTimes.
func timestampCase(timestamp int64) testcase {
	return testcase{fmt.Sprintf("list-%d", timestamp), func(e *env) {
		t := createTopicWithTimes(e)
		if e.level == lowest {
			t = e.createTopic("empty", 1)
		}
		for v := int16(1); v <= 11; v++ {
			e.doVersion(newListOffsetsRequest(t, 0, timestamp), v)
		}
	}}
}

// listCase returns a case that sends one ListOffsets request for a topic with three records, after
// f has changed the request.
func listCase(name string, f func(m *message.ListOffsetsRequest, p *message.ListOffsetsRequestPartition)) testcase {
	return testcase{name, func(e *env) {
		m := newListOffsetsRequest(createTopicWithTimes(e), 0, -1)
		f(m, &m.Topics[0].Partitions[0])
		e.do(m)
	}}
}

// deleteCase returns a case that deletes the records of a partition below an offset, and then lists
// the start offset. The topic has one partition with three records.
func deleteCase(name string, p wire.Partition, before wire.Offset) testcase {
	return testcase{name, func(e *env) {
		t := createTopicWithRecords(e, 3)
		e.do(newDeleteRecordsRequest(t, p, before))
		e.do(newListOffsetsRequest(t, 0, -2))
	}}
}

// epochCase returns a case that requests the end offset of a leader epoch. The parameter current is
// the client's present leader epoch.
func epochCase(name string, p wire.Partition, current, epoch wire.LeaderEpoch) testcase {
	return testcase{name, func(e *env) { e.do(newEpochEndRequest(createTopicWithRecords(e, 3), p, current, epoch)) }}
}

type (
	listRequest   = message.ListOffsetsRequest
	listPartition = message.ListOffsetsRequestPartition
)

var offsetsCases = caseGroup{"offsets", []testcase{
	timestampCase(-1), timestampCase(-2), timestampCase(-3), timestampCase(-4), timestampCase(-5), timestampCase(-6), timestampCase(-7), timestampCase(-100),
	timestampCase(0), timestampCase(1000), timestampCase(1500), timestampCase(2500), timestampCase(3000), timestampCase(3001), timestampCase(1 << 62),
	listCase("epoch-current", func(_ *listRequest, p *listPartition) { p.CurrentLeaderEpoch = 0 }),
	listCase("epoch-unknown", func(_ *listRequest, p *listPartition) { p.CurrentLeaderEpoch = 5 }),
	listCase("unknown-partition", func(_ *listRequest, p *listPartition) { p.PartitionIndex = 5 }),
	listCase("negative-partition", func(_ *listRequest, p *listPartition) { p.PartitionIndex = -5 }),
	listCase("unknown-topic", func(m *listRequest, _ *listPartition) { m.Topics[0].Name = "no-such-topic" }),
	listCase("bad-topic", func(m *listRequest, _ *listPartition) { m.Topics[0].Name = "a b" }),
	listCase("empty-topic", func(m *listRequest, _ *listPartition) { m.Topics[0].Name = "" }),
	listCase("twice", func(m *listRequest, p *listPartition) {
		m.Topics[0].Partitions = append(m.Topics[0].Partitions, *p)
	}),
	listCase("twice-other-time", func(m *listRequest, p *listPartition) {
		q := *p
		q.Timestamp = -2
		m.Topics[0].Partitions = append(m.Topics[0].Partitions, q)
	}),
	listCase("read-committed", func(m *listRequest, _ *listPartition) { m.IsolationLevel = 1 }),
	listCase("isolation-3", func(m *listRequest, _ *listPartition) { m.IsolationLevel = 3 }),
	listCase("debugging-replica", func(m *listRequest, _ *listPartition) { m.ReplicaID = -2 }),
	listCase("no-topics", func(m *listRequest, _ *listPartition) { m.Topics = nil }),
	deleteCase("delete-first", 0, 1),
	deleteCase("delete-all", 0, 3),
	deleteCase("delete-to-watermark", 0, -1),
	deleteCase("delete-past-end", 0, 4),
	deleteCase("delete-nothing", 0, 0),
	deleteCase("delete-very-negative", 0, -2),
	deleteCase("delete-unknown-partition", 5, 1),
	deleteCase("delete-negative-partition", -1, 1),
	{"delete-unknown-topic", func(e *env) { e.do(newDeleteRecordsRequest(topic{name: e.unique("no")}, 0, 1)) }},
	{"delete-bad-topic", func(e *env) { e.do(newDeleteRecordsRequest(topic{name: "a b"}, 0, 1)) }},
	{"delete-compacted", func(e *env) { e.do(newDeleteRecordsRequest(e.createTopic("t", 1, "cleanup.policy=compact"), 0, 0)) }},
	// In this case, the topic has two cleanup policies: compact and delete.
	{"delete-compacted-deleted", func(e *env) {
		e.do(newDeleteRecordsRequest(e.createTopic("t", 1, "cleanup.policy=compact,delete"), 0, 0))
	}},
	{"delete-internal", func(e *env) { e.do(newDeleteRecordsRequest(topic{name: "__consumer_offsets"}, 0, 0)) }},
	{"delete-below-start", func(e *env) {
		t := createTopicWithRecords(e, 3)
		e.do(newDeleteRecordsRequest(t, 0, 2))
		e.do(newDeleteRecordsRequest(t, 0, 1))
	}},
	epochCase("epoch-0", 0, -1, 0),
	epochCase("epoch-0-current-0", 0, 0, 0),
	epochCase("epoch-5", 0, -1, 5),
	epochCase("epoch-negative", 0, -1, -1),
	epochCase("epoch-very-negative", 0, -1, -7),
	epochCase("epoch-current-unknown", 0, 5, 0),
	epochCase("epoch-unknown-partition", 5, -1, 0),
	{"epoch-unknown-topic", func(e *env) { e.do(newEpochEndRequest(topic{name: e.unique("no")}, 0, -1, 0)) }},
	{"epoch-empty", func(e *env) { e.do(newEpochEndRequest(e.createTopic("t", 1), 0, -1, 0)) }},
	{"epoch-debugging-replica", func(e *env) {
		m := newEpochEndRequest(createTopicWithRecords(e, 1), 0, -1, 0)
		m.ReplicaID = -2
		e.do(m)
	}},
}}
