package differential

import (
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// newFetchRequest returns a consumer's fetch request for one partition, without a fetch session.
func newFetchRequest(t topic, p wire.Partition, offset wire.Offset) *message.FetchRequest {
	m := &message.FetchRequest{}
	m.SetDefaults()
	m.MaxWaitMs, m.MinBytes, m.MaxBytes, m.ReplicaID = 1, 0, 1<<20, wire.NoBroker
	m.SessionID, m.SessionEpoch = 0, -1
	m.ReplicaState.ReplicaID, m.ReplicaState.ReplicaEpoch = wire.NoBroker, -1
	m.Topics = []message.FetchRequestTopic{{Topic: t.name, TopicID: t.id, Partitions: []message.FetchRequestPartition{{
		Partition: p, CurrentLeaderEpoch: -1, FetchOffset: offset, LastFetchedEpoch: -1, LogStartOffset: -1, PartitionMaxBytes: 1 << 20, HighWatermark: 1<<63 - 1}}}}
	return m
}

// createTopicWithRecords creates a topic with one partition, which has n batches of one record.
func createTopicWithRecords(e *env, n int, settings ...string) topic {
	t := e.createTopic("t", 1, settings...)
	for range n {
		roundTrip[*message.ProduceResponse](e, newProduceRequest(t, 0, plainBatch("value")), 9)
	}
	return t
}

// fetchCase returns a case that fetches from a topic with three records, after f has changed the
// request.
func fetchCase(name string, f func(m *message.FetchRequest, p *message.FetchRequestPartition)) testcase {
	return testcase{name, func(e *env) {
		m := newFetchRequest(createTopicWithRecords(e, 3), 0, 0)
		f(m, &m.Topics[0].Partitions[0])
		e.do(m)
	}}
}

type (
	fetchRequest   = message.FetchRequest
	fetchPartition = message.FetchRequestPartition
)

var fetchCases = caseGroup{"fetch", []testcase{
	fetchCase("all", func(*fetchRequest, *fetchPartition) {}),
	fetchCase("from-1", func(_ *fetchRequest, p *fetchPartition) { p.FetchOffset = 1 }),
	fetchCase("at-end", func(_ *fetchRequest, p *fetchPartition) { p.FetchOffset = 3 }),
	fetchCase("past-end", func(_ *fetchRequest, p *fetchPartition) { p.FetchOffset = 4 }),
	fetchCase("negative", func(_ *fetchRequest, p *fetchPartition) { p.FetchOffset = -1 }),
	fetchCase("very-negative", func(_ *fetchRequest, p *fetchPartition) { p.FetchOffset = -1 << 63 }),
	fetchCase("read-committed", func(m *fetchRequest, _ *fetchPartition) { m.IsolationLevel = 1 }),
	fetchCase("isolation-2", func(m *fetchRequest, _ *fetchPartition) { m.IsolationLevel = 2 }),
	fetchCase("isolation-negative", func(m *fetchRequest, _ *fetchPartition) { m.IsolationLevel = -1 }),
	fetchCase("partition-max-1", func(_ *fetchRequest, p *fetchPartition) { p.PartitionMaxBytes = 1 }),
	fetchCase("partition-max-0", func(_ *fetchRequest, p *fetchPartition) { p.PartitionMaxBytes = 0 }),
	fetchCase("partition-max-negative", func(_ *fetchRequest, p *fetchPartition) { p.PartitionMaxBytes = -1 }),
	fetchCase("partition-max-100", func(_ *fetchRequest, p *fetchPartition) { p.PartitionMaxBytes = 100 }),
	fetchCase("max-bytes-1", func(m *fetchRequest, _ *fetchPartition) { m.MaxBytes = 1 }),
	fetchCase("max-bytes-0", func(m *fetchRequest, _ *fetchPartition) { m.MaxBytes = 0 }),
	fetchCase("max-bytes-negative", func(m *fetchRequest, _ *fetchPartition) { m.MaxBytes = -1 }),
	fetchCase("min-bytes-not-reached", func(m *fetchRequest, _ *fetchPartition) { m.MinBytes, m.MaxWaitMs = 1<<20, 50 }),
	fetchCase("wait-negative", func(m *fetchRequest, p *fetchPartition) { m.MaxWaitMs, m.MinBytes, p.FetchOffset = -1, 1, 3 }),
	fetchCase("epoch-current", func(_ *fetchRequest, p *fetchPartition) { p.CurrentLeaderEpoch = 0 }),
	fetchCase("epoch-unknown", func(_ *fetchRequest, p *fetchPartition) { p.CurrentLeaderEpoch = 9 }),
	fetchCase("epoch-very-negative", func(_ *fetchRequest, p *fetchPartition) { p.CurrentLeaderEpoch = -9 }),
	fetchCase("last-fetched-epoch", func(_ *fetchRequest, p *fetchPartition) { p.LastFetchedEpoch, p.FetchOffset = 0, 3 }),
	fetchCase("last-fetched-epoch-diverged", func(_ *fetchRequest, p *fetchPartition) { p.LastFetchedEpoch, p.FetchOffset = 0, 9 }),
	fetchCase("last-fetched-epoch-unknown", func(_ *fetchRequest, p *fetchPartition) { p.LastFetchedEpoch, p.FetchOffset = 5, 1 }),
	fetchCase("unknown-partition", func(_ *fetchRequest, p *fetchPartition) { p.Partition = 7 }),
	fetchCase("negative-partition", func(_ *fetchRequest, p *fetchPartition) { p.Partition = -1 }),
	fetchCase("session-unknown", func(m *fetchRequest, _ *fetchPartition) { m.SessionID, m.SessionEpoch = 12345, 1 }),
	fetchCase("session-unknown-closed", func(m *fetchRequest, _ *fetchPartition) { m.SessionID, m.SessionEpoch = 12345, -1 }),
	fetchCase("session-0-epoch-5", func(m *fetchRequest, _ *fetchPartition) { m.SessionID, m.SessionEpoch = 0, 5 }),
	fetchCase("session-negative", func(m *fetchRequest, _ *fetchPartition) { m.SessionID, m.SessionEpoch = -5, 1 }),
	fetchCase("no-topics", func(m *fetchRequest, _ *fetchPartition) { m.Topics = nil }),
	fetchCase("partition-twice", func(m *fetchRequest, p *fetchPartition) {
		m.Topics[0].Partitions = append(m.Topics[0].Partitions, *p)
	}),
	fetchCase("client-rack", func(m *fetchRequest, _ *fetchPartition) { m.RackID = "elsewhere" }),
	fetchCase("wrong-cluster", func(m *fetchRequest, _ *fetchPartition) { m.ClusterID = ptr("elsewhere") }),
	{"unknown-topic", func(e *env) { e.do(newFetchRequest(topic{e.unique("no"), unknownID}, 0, 0)) }},
	{"bad-topic-name", func(e *env) { e.do(newFetchRequest(topic{name: "a b", id: unknownID}, 0, 0)) }},
	{"zero-id", func(e *env) { e.do(newFetchRequest(topic{}, 0, 0)) }},
	{"empty-partition", func(e *env) { e.do(newFetchRequest(e.createTopic("t", 1), 0, 0)) }},
	{"below-start", func(e *env) {
		t := createTopicWithRecords(e, 3)
		e.do(newDeleteRecordsRequest(t, 0, 2))
		e.do(newFetchRequest(t, 0, 1))
		e.do(newFetchRequest(t, 0, 2))
	}},
	{"session", func(e *env) {
		t := createTopicWithRecords(e, 2)
		m := newFetchRequest(t, 0, 0)
		m.SessionEpoch = 0
		a := e.doVersion(m, 12).(*message.FetchResponse)
		id := a.SessionID
		m.SessionID, m.SessionEpoch = id, 1
		e.doVersion(m, 12)
		// Without topics, the request is for the partitions of the session, at the same offsets as
		// before.
		m.SessionEpoch, m.Topics = 2, nil
		e.doVersion(m, 12)
		m.SessionEpoch = 2 // the same epoch again
		e.doVersion(m, 12)
		m.SessionEpoch = 9 // not the next epoch
		e.doVersion(m, 12)
		m.SessionEpoch = 3
		m.ForgottenTopics = []message.FetchRequestForgottenTopic{{Topic: t.name, TopicID: t.id, Partitions: []wire.Partition{0}}}
		e.doVersion(m, 12)
		m.SessionEpoch, m.ForgottenTopics = -1, nil // closes the session
		e.doVersion(m, 12)
		m.SessionEpoch = 4
		e.doVersion(m, 12)
	}},
	{"session-at-end-sends-nothing", func(e *env) {
		m := newFetchRequest(createTopicWithRecords(e, 2), 0, 2)
		m.SessionEpoch = 0
		a := e.do(m).(*message.FetchResponse)
		if e.level == lowest { // version 4, which has no sessions
			return
		}
		m.SessionID, m.SessionEpoch, m.Topics = a.SessionID, 1, nil
		e.do(m)
	}},
	{"session-of-names-asked-by-ids", func(e *env) {
		t := createTopicWithRecords(e, 1)
		m := newFetchRequest(t, 0, 0)
		m.SessionEpoch = 0
		a := e.doVersion(m, 12).(*message.FetchResponse)
		m.SessionID, m.SessionEpoch = a.SessionID, 1
		e.doVersion(m, 13)
	}},
	{"session-topic-deleted", func(e *env) {
		t := createTopicWithRecords(e, 1)
		m := newFetchRequest(t, 0, 0)
		m.SessionEpoch = 0
		a := e.doVersion(m, 13).(*message.FetchResponse)
		e.doVersion(&message.DeleteTopicsRequest{Topics: []message.DeleteTopicsRequestTopic{{Name: &t.name}}, TopicNames: []string{t.name}, TimeoutMs: 5000}, 6)
		repeatUntil(e, newFetchRequest(t, 0, 0), 13, func(a *message.FetchResponse) bool { return a.Topics[0].Partitions[0].ErrorCode != wire.ErrNone })
		m.SessionID, m.SessionEpoch, m.Topics = a.SessionID, 1, nil
		e.doVersion(m, 13)
	}},
	{"two-partitions-first-fills", func(e *env) {
		t := e.createTopic("t", 2)
		roundTrip[*message.ProduceResponse](e, newProduceRequest(t, 0, plainBatch("value")), 9)
		roundTrip[*message.ProduceResponse](e, newProduceRequest(t, 1, plainBatch("value")), 9)
		m := newFetchRequest(t, 0, 0)
		m.MaxBytes = 10 // less than the batch of partition 0, so the response has no records of partition 1
		second := m.Topics[0].Partitions[0]
		second.Partition = 1
		m.Topics[0].Partitions = append(m.Topics[0].Partitions, second)
		e.do(m)
	}},
}}
