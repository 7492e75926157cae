package differential

import (
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

type electionPartitions = message.ElectLeadersRequestTopicPartition

// electCase returns a case that sends one ElectLeaders request for a topic with two partitions,
// after f has changed the request.
func electCase(name string, f func(t topic, m *message.ElectLeadersRequest)) testcase {
	return testcase{"elect-" + name, func(e *env) {
		t := e.createTopic("t", 2)
		m := &message.ElectLeadersRequest{TimeoutMs: 10_000, TopicPartitions: []electionPartitions{{Topic: t.name, Partitions: []wire.Partition{0, 1}}}}
		f(t, m)
		e.do(m)
	}}
}

type partitionReassignment = message.AlterPartitionReassignmentsRequestPartition

// reassignCase returns a case that sends one AlterPartitionReassignments request for a topic with
// two partitions, after f has changed the request. Then the case lists the reassignments of this
// topic.
func reassignCase(name string, f func(e *env, m *message.AlterPartitionReassignmentsRequest)) testcase {
	return testcase{"reassign-" + name, func(e *env) {
		t := e.createTopic("t", 2)
		m := &message.AlterPartitionReassignmentsRequest{TimeoutMs: 10_000, AllowReplicationFactorChange: true}
		m.Topics = []message.AlterPartitionReassignmentsRequestTopic{{Name: t.name, Partitions: []partitionReassignment{{PartitionIndex: 0, Replicas: brokers{e.target.brokerID}}}}}
		f(e, m)
		e.do(m)
		e.do(&message.ListPartitionReassignmentsRequest{TimeoutMs: 10_000, Topics: []message.ListPartitionReassignmentsRequestTopic{{Name: t.name, PartitionIndexes: []wire.Partition{0, 1}}}})
	}}
}

type reassignRequest = message.AlterPartitionReassignmentsRequest

var electionCases = caseGroup{"elections", []testcase{
	electCase("not-needed", func(topic, *message.ElectLeadersRequest) {}),
	electCase("unclean", func(_ topic, m *message.ElectLeadersRequest) { m.ElectionType = 1 }),
	electCase("type-2", func(_ topic, m *message.ElectLeadersRequest) { m.ElectionType = 2 }),
	electCase("all", func(_ topic, m *message.ElectLeadersRequest) { m.TopicPartitions = nil }),
	electCase("none", func(_ topic, m *message.ElectLeadersRequest) { m.TopicPartitions = []electionPartitions{} }),
	electCase("unknown-partition", func(t topic, m *message.ElectLeadersRequest) {
		m.TopicPartitions[0].Partitions = []wire.Partition{2, -1, 0}
	}),
	electCase("unknown-topic", func(t topic, m *message.ElectLeadersRequest) {
		m.TopicPartitions = []electionPartitions{{Topic: t.name + "x", Partitions: []wire.Partition{0}}, m.TopicPartitions[0]}
	}),
	electCase("no-partitions", func(t topic, m *message.ElectLeadersRequest) { m.TopicPartitions[0].Partitions = nil }),
	electCase("twice", func(t topic, m *message.ElectLeadersRequest) {
		m.TopicPartitions[0].Partitions = []wire.Partition{0, 0}
	}),
	reassignCase("as-it-is", func(*env, *reassignRequest) {}),
	reassignCase("keep-factor", func(_ *env, m *reassignRequest) { m.AllowReplicationFactorChange = false }),
	reassignCase("cancel-nothing", func(_ *env, m *reassignRequest) { m.Topics[0].Partitions[0].Replicas = nil }),
	reassignCase("to-nobody", func(_ *env, m *reassignRequest) { m.Topics[0].Partitions[0].Replicas = brokers{} }),
	reassignCase("twice-the-same", func(e *env, m *reassignRequest) {
		m.Topics[0].Partitions[0].Replicas = brokers{e.target.brokerID, e.target.brokerID}
	}),
	reassignCase("unregistered", func(e *env, m *reassignRequest) { m.Topics[0].Partitions[0].Replicas = brokers{e.target.brokerID, 77} }),
	reassignCase("other-factor", func(e *env, m *reassignRequest) {
		m.AllowReplicationFactorChange = false
		m.Topics[0].Partitions[0].Replicas = brokers{e.target.brokerID, 77}
	}),
	reassignCase("negative-broker", func(_ *env, m *reassignRequest) { m.Topics[0].Partitions[0].Replicas = brokers{-1} }),
	reassignCase("unknown-partition", func(_ *env, m *reassignRequest) { m.Topics[0].Partitions[0].PartitionIndex = 2 }),
	reassignCase("unknown-topic", func(e *env, m *reassignRequest) { m.Topics[0].Name = e.unique("no") }),
	reassignCase("cancel-unknown-topic", func(e *env, m *reassignRequest) {
		m.Topics[0].Name, m.Topics[0].Partitions[0].Replicas = e.unique("no"), nil
	}),
	reassignCase("nothing", func(_ *env, m *reassignRequest) { m.Topics = nil }),
	reassignCase("no-partitions", func(_ *env, m *reassignRequest) { m.Topics[0].Partitions = nil }),
	{"list-unknown-topic", func(e *env) {
		e.do(&message.ListPartitionReassignmentsRequest{TimeoutMs: 10_000, Topics: []message.ListPartitionReassignmentsRequestTopic{{Name: e.unique("no"), PartitionIndexes: []wire.Partition{0}}}})
	}},
	{"list-all", func(e *env) { e.do(&message.ListPartitionReassignmentsRequest{TimeoutMs: 10_000}) }},
	createCase("assigned-to-unregistered", func(e *env, t *topicToCreate) {
		t.NumPartitions, t.ReplicationFactor, t.Assignments = -1, -1, assignments(0, brokers{77})
	}),
}}
