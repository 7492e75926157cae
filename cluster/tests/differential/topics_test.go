package differential

import (
	"strings"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

type topicToCreate = message.CreateTopicsRequestTopic

// assignments returns the replica assignment of a topic: one list of brokers for each partition.
// The parameter first is the number of the first partition.
func assignments(first wire.Partition, lists ...[]wire.BrokerID) []message.CreateTopicsRequestAssignment {
	var out []message.CreateTopicsRequestAssignment
	for i, list := range lists {
		out = append(out, message.CreateTopicsRequestAssignment{PartitionIndex: first + wire.Partition(i), BrokerIDs: list})
	}
	return out
}

// newCreateTopicsRequest returns a request to create topics. To create a topic, use
// env.createTopic.
func newCreateTopicsRequest(topics ...topicToCreate) *message.CreateTopicsRequest {
	return &message.CreateTopicsRequest{Topics: topics, TimeoutMs: 10_000}
}

// createCase returns a case that sends a request to create one topic, first with ValidateOnly and
// then without. Before that, f can change the topic in the request.
func createCase(name string, f func(e *env, t *topicToCreate)) testcase {
	return testcase{name, func(e *env) {
		t := topicToCreate{Name: e.unique("t"), NumPartitions: 1, ReplicationFactor: 1}
		f(e, &t)
		m := newCreateTopicsRequest(t)
		m.ValidateOnly = true
		e.doCreate(m)
		m.ValidateOnly = false
		e.doCreate(m)
	}}
}

// doCreate sends the request once in the run with the lowest versions, and twice in the run with
// the highest: first in version 4, and then in the highest version. Responses above version 4 also
// have the settings of the topic. doCreate leaves the settings out of the transcript, and only the
// case topics/configs compares them.
func (e *env) doCreate(m *message.CreateTopicsRequest) {
	v := e.version(m.APIKey())
	e.doVersion(m, min(v, 4))
	if v > 4 {
		a := roundTrip[*message.CreateTopicsResponse](e, m, v)
		for i := range a.Topics {
			a.Topics[i].TopicID, a.Topics[i].Configs = wire.TopicID{}, nil
		}
		e.note("v%d\n%s", v, e.render(a))
	}
}

// configCase returns a case that creates a topic with one setting.
func configCase(name, key string, value *string) testcase {
	return createCase("config-"+name, func(_ *env, t *topicToCreate) {
		t.Configs = []message.CreateTopicsRequestConfig{{Name: key, Value: value}}
	})
}

type morePartitions = message.CreatePartitionsRequestTopic

// growCase returns a case that adds a partition to a topic with two partitions, after f has changed
// the request.
func growCase(name string, f func(e *env, t *morePartitions)) testcase {
	return testcase{"grow-" + name, func(e *env) {
		q := morePartitions{Name: e.createTopic("t", 2).name, Count: 3}
		f(e, &q)
		m := &message.CreatePartitionsRequest{Topics: []morePartitions{q}, TimeoutMs: 10_000, ValidateOnly: true}
		e.do(m)
		m.ValidateOnly = false
		e.do(m)
	}}
}

type brokers = []wire.BrokerID

var topicCases = caseGroup{"topics", []testcase{
	createCase("good", func(*env, *topicToCreate) {}),
	createCase("defaults", func(_ *env, t *topicToCreate) { t.NumPartitions, t.ReplicationFactor = -1, -1 }),
	createCase("partitions-0", func(_ *env, t *topicToCreate) { t.NumPartitions = 0 }),
	createCase("partitions-minus-2", func(_ *env, t *topicToCreate) { t.NumPartitions = -2 }),
	createCase("partitions-far-too-many", func(_ *env, t *topicToCreate) { t.NumPartitions = 1 << 30 }),
	createCase("replicas-0", func(_ *env, t *topicToCreate) { t.ReplicationFactor = 0 }),
	createCase("replicas-minus-2", func(_ *env, t *topicToCreate) { t.ReplicationFactor = -2 }),
	createCase("replicas-2", func(_ *env, t *topicToCreate) { t.ReplicationFactor = 2 }),
	createCase("replicas-32767", func(_ *env, t *topicToCreate) { t.ReplicationFactor = 32767 }),
	createCase("name-empty", func(_ *env, t *topicToCreate) { t.Name = "" }),
	createCase("name-dot", func(_ *env, t *topicToCreate) { t.Name = "." }),
	createCase("name-dots", func(_ *env, t *topicToCreate) { t.Name = ".." }),
	createCase("name-space", func(_ *env, t *topicToCreate) { t.Name = "a b" }),
	createCase("name-slash", func(_ *env, t *topicToCreate) { t.Name = "a/b" }),
	createCase("name-unicode", func(_ *env, t *topicToCreate) { t.Name = "caf\u00e9" }),
	createCase("name-249", func(e *env, t *topicToCreate) { t.Name = e.unique("t" + strings.Repeat("x", 249-len(t.Name))) }),
	createCase("name-250", func(e *env, t *topicToCreate) { t.Name = strings.Repeat("x", 250) }),
	createCase("name-internal", func(_ *env, t *topicToCreate) { t.Name = "__consumer_offsets" }),
	createCase("name-cluster-metadata", func(_ *env, t *topicToCreate) { t.Name = "__cluster_metadata" }),
	createCase("assigned", func(e *env, t *topicToCreate) {
		t.NumPartitions, t.ReplicationFactor = -1, -1
		t.Assignments = assignments(0, brokers{e.target.brokerID}, brokers{e.target.brokerID})
	}),
	createCase("assigned-and-counted", func(e *env, t *topicToCreate) {
		t.Assignments = assignments(0, brokers{e.target.brokerID})
	}),
	createCase("assigned-and-replicas", func(e *env, t *topicToCreate) {
		t.NumPartitions = -1
		t.Assignments = assignments(0, brokers{e.target.brokerID})
	}),
	createCase("assigned-unknown-broker", func(_ *env, t *topicToCreate) {
		t.NumPartitions, t.ReplicationFactor = -1, -1
		t.Assignments = assignments(0, brokers{99})
	}),
	createCase("assigned-negative-broker", func(_ *env, t *topicToCreate) {
		t.NumPartitions, t.ReplicationFactor = -1, -1
		t.Assignments = assignments(0, brokers{-1})
	}),
	createCase("assigned-broker-twice", func(e *env, t *topicToCreate) {
		t.NumPartitions, t.ReplicationFactor = -1, -1
		t.Assignments = assignments(0, brokers{e.target.brokerID, e.target.brokerID})
	}),
	createCase("assigned-nobody", func(_ *env, t *topicToCreate) {
		t.NumPartitions, t.ReplicationFactor = -1, -1
		t.Assignments = assignments(0, brokers{})
	}),
	createCase("assigned-with-gap", func(e *env, t *topicToCreate) {
		t.NumPartitions, t.ReplicationFactor = -1, -1
		t.Assignments = append(assignments(0, brokers{e.target.brokerID}), assignments(2, brokers{e.target.brokerID})...)
	}),
	createCase("assigned-from-1", func(e *env, t *topicToCreate) {
		t.NumPartitions, t.ReplicationFactor = -1, -1
		t.Assignments = assignments(1, brokers{e.target.brokerID})
	}),
	createCase("assigned-negative-partition", func(e *env, t *topicToCreate) {
		t.NumPartitions, t.ReplicationFactor = -1, -1
		t.Assignments = assignments(-1, brokers{e.target.brokerID})
	}),
	createCase("assigned-partition-twice", func(e *env, t *topicToCreate) {
		t.NumPartitions, t.ReplicationFactor = -1, -1
		t.Assignments = append(assignments(0, brokers{e.target.brokerID}), assignments(0, brokers{e.target.brokerID})...)
	}),
	createCase("assigned-unequal", func(e *env, t *topicToCreate) {
		t.NumPartitions, t.ReplicationFactor = -1, -1
		t.Assignments = assignments(0, brokers{e.target.brokerID}, brokers{e.target.brokerID, 99})
	}),
	configCase("good", "retention.ms", ptr("1000")),
	configCase("unknown", "no.such.config", ptr("1")),
	configCase("empty-name", "", ptr("1")),
	configCase("null", "retention.ms", nil),
	configCase("not-a-number", "retention.ms", ptr("soon")),
	configCase("empty-number", "retention.ms", ptr("")),
	configCase("out-of-range", "retention.ms", ptr("-2")),
	configCase("int-overflow", "max.message.bytes", ptr("2147483648")),
	configCase("spaces", "retention.ms", ptr(" 1000 ")),
	configCase("not-boolean", "preallocate", ptr("maybe")),
	configCase("boolean-capitals", "preallocate", ptr("TRUE")),
	configCase("bad-list", "cleanup.policy", ptr("delete,shred")),
	configCase("empty-list", "cleanup.policy", ptr("")),
	configCase("bad-enum", "compression.type", ptr("brotli")),
	configCase("enum-capitals", "compression.type", ptr("ZSTD")),
	configCase("timestamp-type", "message.timestamp.type", ptr("SomeTime")),
	configCase("min-isr-0", "min.insync.replicas", ptr("0")),
	configCase("ratio-2", "min.cleanable.dirty.ratio", ptr("2")),
	configCase("ratio-text", "min.cleanable.dirty.ratio", ptr("half")),
	configCase("segment-bytes-small", "segment.bytes", ptr("1")),
	configCase("gzip-level-10", "compression.gzip.level", ptr("10")),
	configCase("remote", "remote.storage.enable", ptr("true")),
	configCase("throttled", "leader.replication.throttled.replicas", ptr("x")),
	configCase("message-format", "message.format.version", ptr("2.0")),
	configCase("local-retention", "local.retention.ms", ptr("999999999999")),
	createCase("config-twice", func(_ *env, t *topicToCreate) {
		t.Configs = []message.CreateTopicsRequestConfig{{Name: "retention.ms", Value: ptr("1")}, {Name: "retention.ms", Value: ptr("2")}}
	}),
	createCase("config-lag-relation", func(_ *env, t *topicToCreate) {
		t.Configs = []message.CreateTopicsRequestConfig{{Name: "min.compaction.lag.ms", Value: ptr("10")}, {Name: "max.compaction.lag.ms", Value: ptr("5")}}
	}),
	{"configs", func(e *env) {
		e.do(newCreateTopicsRequest(topicToCreate{Name: e.unique("t"), NumPartitions: 2, ReplicationFactor: 1,
			Configs: []message.CreateTopicsRequestConfig{{Name: "retention.ms", Value: ptr("1000")}, {Name: "cleanup.policy", Value: ptr("compact,delete")}}}))
	}},
	{"exists", func(e *env) {
		t := e.createTopic("t", 1)
		e.do(newCreateTopicsRequest(topicToCreate{Name: t.name, NumPartitions: 1, ReplicationFactor: 1}))
		e.do(newCreateTopicsRequest(topicToCreate{Name: t.name, NumPartitions: 0, ReplicationFactor: 9, Configs: []message.CreateTopicsRequestConfig{{Name: "x"}}}))
	}},
	{"collides", func(e *env) {
		t := e.createTopic("a.b", 1)
		e.do(newCreateTopicsRequest(topicToCreate{Name: strings.ReplaceAll(t.name, "a.b", "a_b"), NumPartitions: 1, ReplicationFactor: 1}))
	}},
	{"collides-in-request", func(e *env) {
		m := newCreateTopicsRequest(topicToCreate{Name: e.unique("a.b"), NumPartitions: 1, ReplicationFactor: 1}, topicToCreate{Name: e.unique("a_b"), NumPartitions: 1, ReplicationFactor: 1})
		m.ValidateOnly = true
		e.doVersion(m, 4)
	}},
	{"twice-in-request", func(e *env) {
		t := topicToCreate{Name: e.unique("t"), NumPartitions: 1, ReplicationFactor: 1}
		other := t
		other.Name = e.unique("other")
		e.doVersion(newCreateTopicsRequest(t, t, other), 4)
	}},
	{"no-topics", func(e *env) { e.do(newCreateTopicsRequest()) }},
	{"one-good-one-bad", func(e *env) {
		e.doVersion(newCreateTopicsRequest(topicToCreate{Name: e.unique("t"), NumPartitions: 1, ReplicationFactor: 1}, topicToCreate{Name: e.unique("u"), NumPartitions: 0, ReplicationFactor: 1}), 4)
	}},
	{"delete", func(e *env) { e.do(newDeleteTopicsRequest(e.createTopic("t", 1).name)) }},
	{"delete-unknown", func(e *env) { e.do(newDeleteTopicsRequest(e.unique("no"))) }},
	{"delete-bad-name", func(e *env) { e.do(newDeleteTopicsRequest("a b")) }},
	{"delete-empty-name", func(e *env) { e.do(newDeleteTopicsRequest("")) }},
	{"delete-twice", func(e *env) { n := e.createTopic("t", 1).name; e.do(newDeleteTopicsRequest(n, n)) }},
	{"delete-unknown-twice", func(e *env) { n := e.unique("t"); e.do(newDeleteTopicsRequest(n, n)) }},
	{"delete-nothing", func(e *env) { e.do(newDeleteTopicsRequest()) }},
	{"delete-by-id", func(e *env) {
		t := e.createTopic("t", 1)
		e.doVersion(&message.DeleteTopicsRequest{Topics: []message.DeleteTopicsRequestTopic{{TopicID: t.id}}, TimeoutMs: 5000}, 6)
	}},
	{"delete-by-unknown-id", func(e *env) {
		e.doVersion(&message.DeleteTopicsRequest{Topics: []message.DeleteTopicsRequestTopic{{TopicID: unknownID}}, TimeoutMs: 5000}, 6)
	}},
	// The request has one item, with both the id and the name.
	{"delete-by-both", func(e *env) {
		t := e.createTopic("t", 1)
		e.doVersion(&message.DeleteTopicsRequest{Topics: []message.DeleteTopicsRequestTopic{{TopicID: t.id, Name: &t.name}}, TimeoutMs: 5000}, 6)
	}},
	{"delete-by-neither", func(e *env) {
		e.doVersion(&message.DeleteTopicsRequest{Topics: []message.DeleteTopicsRequestTopic{{}}, TimeoutMs: 5000}, 6)
	}},
	// The request has two items for the same topic: one with the id, and one with the name.
	{"delete-by-id-and-name", func(e *env) {
		t := e.createTopic("t", 1)
		e.doVersion(&message.DeleteTopicsRequest{Topics: []message.DeleteTopicsRequestTopic{{TopicID: t.id}, {Name: &t.name}}, TimeoutMs: 5000}, 6)
	}},
	{"delete-id-twice", func(e *env) {
		t := e.createTopic("t", 1)
		e.doVersion(&message.DeleteTopicsRequest{Topics: []message.DeleteTopicsRequestTopic{{TopicID: t.id}, {TopicID: t.id}}, TimeoutMs: 5000}, 6)
	}},
	growCase("good", func(*env, *morePartitions) {}),
	growCase("same", func(_ *env, t *morePartitions) { t.Count = 2 }),
	growCase("fewer", func(_ *env, t *morePartitions) { t.Count = 1 }),
	growCase("to-0", func(_ *env, t *morePartitions) { t.Count = 0 }),
	growCase("to-minus-1", func(_ *env, t *morePartitions) { t.Count = -1 }),
	growCase("far-too-many", func(_ *env, t *morePartitions) { t.Count = 1 << 30 }),
	growCase("unknown", func(e *env, t *morePartitions) { t.Name = e.unique("no") }),
	growCase("bad-name", func(_ *env, t *morePartitions) { t.Name = "a b" }),
	growCase("assigned", func(e *env, t *morePartitions) {
		t.Assignments = []message.CreatePartitionsRequestAssignment{{BrokerIDs: brokers{e.target.brokerID}}}
	}),
	growCase("assigned-too-many", func(e *env, t *morePartitions) {
		t.Assignments = []message.CreatePartitionsRequestAssignment{{BrokerIDs: brokers{e.target.brokerID}}, {BrokerIDs: brokers{e.target.brokerID}}}
	}),
	growCase("assigned-none", func(e *env, t *morePartitions) { t.Assignments = []message.CreatePartitionsRequestAssignment{} }),
	growCase("assigned-unknown-broker", func(e *env, t *morePartitions) {
		t.Assignments = []message.CreatePartitionsRequestAssignment{{BrokerIDs: brokers{99}}}
	}),
	growCase("assigned-wrong-factor", func(e *env, t *morePartitions) {
		t.Assignments = []message.CreatePartitionsRequestAssignment{{BrokerIDs: brokers{e.target.brokerID, 99}}}
	}),
	growCase("assigned-nobody", func(e *env, t *morePartitions) {
		t.Assignments = []message.CreatePartitionsRequestAssignment{{BrokerIDs: brokers{}}}
	}),
	{"grow-twice-in-request", func(e *env) {
		q := morePartitions{Name: e.createTopic("t", 1).name, Count: 3}
		e.do(&message.CreatePartitionsRequest{Topics: []morePartitions{q, q}, TimeoutMs: 5000})
	}},
	{"grow-nothing", func(e *env) { e.do(&message.CreatePartitionsRequest{TimeoutMs: 5000}) }},
}}

// newDeleteTopicsRequest returns a request that deletes topics by name, for all versions: before
// version 6 the names are in TopicNames, and since then in Topics.
func newDeleteTopicsRequest(names ...string) *message.DeleteTopicsRequest {
	m := &message.DeleteTopicsRequest{TopicNames: names, TimeoutMs: 5000}
	for _, n := range names {
		m.Topics = append(m.Topics, message.DeleteTopicsRequestTopic{Name: &n})
	}
	return m
}
