package differential

import (
	"fmt"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

func metadataOf(names ...string) *message.MetadataRequest {
	m := &message.MetadataRequest{Topics: []message.MetadataRequestTopic{}}
	for _, n := range names {
		m.Topics = append(m.Topics, message.MetadataRequestTopic{Name: &n})
	}
	return m
}

// metadataCase returns a case that sends a Metadata request in every version: versions 0 to 6 in
// the run with the lowest versions, and 7 to 13 in the run with the highest.
func metadataCase(name string, f func(e *env) *message.MetadataRequest) testcase {
	return testcase{"metadata-" + name, func(e *env) {
		m := f(e)
		low, high := int16(0), int16(6)
		if e.level == highest {
			low, high = 7, 13
		}
		for v := low; v <= high; v++ {
			// The case "none" requests no topic. It leaves out version 0, in which a request
			// without topics would be for all topics. The case "metadata-all" sends such a request.
			if v >= 1 || len(m.Topics) > 0 {
				e.doVersion(m, v)
			}
		}
	}}
}

// describePartitionsCase returns a case that sends one DescribeTopicPartitions request, after f has
// changed the request. The request is for three topics: t0 with 2 partitions, t1 with 3, and t2
// with 1. The response is one page of the list of these partitions. The request can say where the
// page begins (the cursor), and how many partitions it has at most.
func describePartitionsCase(name string, f func(e *env, m *message.DescribeTopicPartitionsRequest)) testcase {
	return testcase{"partitions-" + name, func(e *env) {
		m := &message.DescribeTopicPartitionsRequest{ResponsePartitionLimit: 2000}
		for i, n := range []int32{2, 3, 1} {
			m.Topics = append(m.Topics, message.DescribeTopicPartitionsRequestTopic{Name: e.createTopic(fmt.Sprintf("t%d", i), n).name})
		}
		f(e, m)
		e.do(m)
	}}
}

func cursor(name string, p wire.Partition) *message.DescribeTopicPartitionsRequestCursor {
	return &message.DescribeTopicPartitionsRequestCursor{TopicName: name, PartitionIndex: p}
}

type describePartitionsRequest = message.DescribeTopicPartitionsRequest

var metadataCases = caseGroup{"metadata", []testcase{
	metadataCase("one", func(e *env) *message.MetadataRequest { return metadataOf(e.createTopic("t", 2).name) }),
	metadataCase("missing", func(e *env) *message.MetadataRequest { return metadataOf(e.unique("no")) }),
	metadataCase("bad-name", func(*env) *message.MetadataRequest { return metadataOf("a b") }),
	metadataCase("empty-name", func(*env) *message.MetadataRequest { return metadataOf("") }),
	metadataCase("none", func(*env) *message.MetadataRequest { return metadataOf() }),
	metadataCase("bad-name-create", func(*env) *message.MetadataRequest {
		m := metadataOf("a b", "..")
		m.AllowAutoTopicCreation = true
		return m
	}),
	metadataCase("authorized-operations", func(e *env) *message.MetadataRequest {
		m := metadataOf(e.createTopic("t", 1).name)
		m.IncludeClusterAuthorizedOperations, m.IncludeTopicAuthorizedOperations = true, true
		return m
	}),
	metadataCase("twice", func(e *env) *message.MetadataRequest { n := e.createTopic("t", 1).name; return metadataOf(n, n) }),
	{"metadata-all", func(e *env) {
		e.createTopic("t", 1)
		e.do(&message.MetadataRequest{})
	}},
	{"metadata-create", func(e *env) {
		m := metadataOf(e.unique("new"))
		m.AllowAutoTopicCreation = true
		e.do(m)
		r := repeatUntil(e, m, 12, func(a *message.MetadataResponse) bool { return a.Topics[0].ErrorCode == wire.ErrNone })
		e.ids[r.Topics[0].TopicID] = "new"
		e.waitForLeaders(*m.Topics[0].Name, len(r.Topics[0].Partitions))
		e.do(m)
	}},
	{"metadata-create-collides", func(e *env) {
		e.createTopic("a.b", 1)
		m := metadataOf(e.unique("a_b"))
		m.AllowAutoTopicCreation = true
		e.do(m)
	}},
	{"metadata-by-id", func(e *env) {
		t := e.createTopic("t", 1)
		e.doVersion(&message.MetadataRequest{Topics: []message.MetadataRequestTopic{{TopicID: t.id}}}, 12)
		e.doVersion(&message.MetadataRequest{Topics: []message.MetadataRequestTopic{{TopicID: t.id}}}, 13)
	}},
	{"metadata-by-id-v10", func(e *env) {
		t := e.createTopic("t", 1)
		e.doVersion(&message.MetadataRequest{Topics: []message.MetadataRequestTopic{{TopicID: t.id}}}, 10)
	}},
	{"metadata-by-id-and-name-v11", func(e *env) {
		t := e.createTopic("t", 1)
		e.doVersion(&message.MetadataRequest{Topics: []message.MetadataRequestTopic{{TopicID: t.id, Name: &t.name}}}, 11)
	}},
	{"metadata-by-id-and-name", func(e *env) {
		t := e.createTopic("t", 1)
		e.doVersion(&message.MetadataRequest{Topics: []message.MetadataRequestTopic{{TopicID: t.id, Name: &t.name}}}, 12)
	}},
	{"metadata-by-id-and-by-name", func(e *env) {
		t := e.createTopic("t", 1)
		e.doVersion(&message.MetadataRequest{Topics: []message.MetadataRequestTopic{{TopicID: t.id}, {Name: &t.name}}}, 12)
	}},
	{"metadata-by-unknown-id", func(e *env) {
		e.doVersion(&message.MetadataRequest{Topics: []message.MetadataRequestTopic{{TopicID: unknownID}}}, 12)
	}},
	{"metadata-by-nothing", func(e *env) {
		e.doVersion(&message.MetadataRequest{Topics: []message.MetadataRequestTopic{{}}}, 12)
	}},
	{"metadata-internal", func(e *env) { e.do(metadataOf("__consumer_offsets")) }},
	describePartitionsCase("all", func(*env, *describePartitionsRequest) {}),
	describePartitionsCase("limit-2", func(_ *env, m *describePartitionsRequest) { m.ResponsePartitionLimit = 2 }),
	describePartitionsCase("limit-3", func(_ *env, m *describePartitionsRequest) { m.ResponsePartitionLimit = 3 }),
	describePartitionsCase("limit-5", func(_ *env, m *describePartitionsRequest) { m.ResponsePartitionLimit = 5 }),
	describePartitionsCase("limit-0", func(_ *env, m *describePartitionsRequest) { m.ResponsePartitionLimit = 0 }),
	describePartitionsCase("limit-negative", func(_ *env, m *describePartitionsRequest) { m.ResponsePartitionLimit = -1 }),
	describePartitionsCase("limit-1", func(_ *env, m *describePartitionsRequest) { m.ResponsePartitionLimit = 1 }),
	describePartitionsCase("cursor", func(_ *env, m *describePartitionsRequest) { m.Cursor = cursor(m.Topics[1].Name, 1) }),
	describePartitionsCase("cursor-past-partitions", func(_ *env, m *describePartitionsRequest) { m.Cursor = cursor(m.Topics[1].Name, 3) }),
	describePartitionsCase("cursor-negative", func(_ *env, m *describePartitionsRequest) { m.Cursor = cursor(m.Topics[1].Name, -1) }),
	describePartitionsCase("cursor-unknown-topic", func(e *env, m *describePartitionsRequest) { m.Cursor = cursor(e.unique("t05"), 1) }), // between t0 and t1
	describePartitionsCase("cursor-after-all", func(e *env, m *describePartitionsRequest) { m.Cursor = cursor(e.unique("z"), 0) }),
	describePartitionsCase("cursor-and-limit", func(_ *env, m *describePartitionsRequest) {
		m.Cursor, m.ResponsePartitionLimit = cursor(m.Topics[1].Name, 1), 2
	}),
	describePartitionsCase("unknown", func(e *env, m *describePartitionsRequest) { m.Topics[1].Name = e.unique("no") }),
	describePartitionsCase("bad-name", func(_ *env, m *describePartitionsRequest) { m.Topics[1].Name = "a b" }),
	describePartitionsCase("empty-name", func(_ *env, m *describePartitionsRequest) { m.Topics[1].Name = "" }),
	describePartitionsCase("twice", func(_ *env, m *describePartitionsRequest) { m.Topics[1] = m.Topics[0] }),
}}
