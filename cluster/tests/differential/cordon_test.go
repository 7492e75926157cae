package differential

import (
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// cordon returns a request that sets cordoned.log.dirs of a broker, or that deletes this setting if
// value is nil.
func cordon(broker string, value *string) *message.IncrementalAlterConfigsRequest {
	c := message.IncrementalAlterConfigsRequestConfig{Name: "cordoned.log.dirs", Value: value}
	if value == nil {
		c.ConfigOperation = configOpDelete
	}
	return &message.IncrementalAlterConfigsRequest{Resources: []message.IncrementalAlterConfigsRequestResource{{
		ResourceType: resourceBroker, ResourceName: broker, Configs: []message.IncrementalAlterConfigsRequestConfig{c}}}}
}

// waitForCordonState waits until the broker's log directory is cordoned if want is true, and until
// it is not cordoned if want is false.
func (e *env) waitForCordonState(want bool) {
	e.Helper()
	repeatUntil(e, &message.DescribeLogDirsRequest{}, 5, func(a *message.DescribeLogDirsResponse) bool { return a.Results[0].IsCordoned == want })
}

// logDir returns the path of the broker's log directory.
func (e *env) logDir() string {
	e.Helper()
	return roundTrip[*message.DescribeLogDirsResponse](e, &message.DescribeLogDirsRequest{}, 5).Results[0].LogDir
}

// createOneTopicRequest returns a request that creates a topic with one partition. Its replicas are
// on the given brokers. If none are given, the controller chooses a broker.
func createOneTopicRequest(e *env, s string, assignment ...wire.BrokerID) *message.CreateTopicsRequest {
	t := message.CreateTopicsRequestTopic{Name: e.unique(s), NumPartitions: 1, ReplicationFactor: 1}
	if len(assignment) > 0 {
		t.NumPartitions, t.ReplicationFactor = -1, -1
		t.Assignments = []message.CreateTopicsRequestAssignment{{BrokerIDs: assignment}}
	}
	return &message.CreateTopicsRequest{TimeoutMs: 10_000, Topics: []message.CreateTopicsRequestTopic{t}}
}

// moveToLogDir returns a request that moves partitions of one topic to a log directory.
func moveToLogDir(dir, topic string, partitions ...wire.Partition) *message.AlterReplicaLogDirsRequest {
	return &message.AlterReplicaLogDirsRequest{Dirs: []message.AlterReplicaLogDirsRequestDir{{
		Path: dir, Topics: []message.AlterReplicaLogDirsRequestTopic{{Name: topic, Partitions: partitions}}}}}
}

var cordonCases = caseGroup{"cordon", []testcase{
	{"alter-log-dirs", func(e *env) {
		t := e.createTopic("t", 2)
		dir := e.logDir()
		for _, p := range []wire.Partition{0, 1, 7} {
			e.do(moveToLogDir(dir, t.name, p))
		}
		e.do(moveToLogDir(dir, e.unique("no"), 0))
		e.do(moveToLogDir("/no/such/directory", t.name, 0))
		e.do(&message.AlterReplicaLogDirsRequest{})
	}},
	{"all", func(e *env) {
		t := e.createTopic("t", 1)
		e.do(cordon(e.brokerName(), ptr("*")))
		e.waitForCordonState(true)
		e.do(createOneTopicRequest(e, "refused"))
		e.do(createOneTopicRequest(e, "by-hand", e.target.brokerID))
		e.do(&message.CreatePartitionsRequest{TimeoutMs: 10_000, Topics: []message.CreatePartitionsRequestTopic{{Name: t.name, Count: 2}}})
		e.do(&message.DescribeConfigsRequest{IncludeSynonyms: true, Resources: []message.DescribeConfigsRequestResource{{ResourceType: resourceBroker, ResourceName: e.brokerName(), ConfigurationKeys: []string{"cordoned.log.dirs"}}}})
		e.do(&message.DescribeClusterRequest{EndpointType: 1})
		e.do(cordon(e.brokerName(), nil))
		e.waitForCordonState(false)
		roundTrip[*message.CreateTopicsResponse](e, createOneTopicRequest(e, "taken"), 7)
		e.waitForLeaders(e.unique("taken"), 1)
	}},
	{"reassign", func(e *env) {
		t := e.createTopic("t", 1)
		e.do(cordon(e.brokerName(), ptr("*")))
		e.waitForCordonState(true)
		e.do(&message.AlterPartitionReassignmentsRequest{TimeoutMs: 10_000, AllowReplicationFactorChange: true, Topics: []message.AlterPartitionReassignmentsRequestTopic{{
			Name: t.name, Partitions: []message.AlterPartitionReassignmentsRequestPartition{{Replicas: []wire.BrokerID{e.target.brokerID}}}}}})
		e.do(cordon(e.brokerName(), nil))
		e.waitForCordonState(false)
	}},
	{"by-name", func(e *env) {
		e.do(cordon(e.brokerName(), ptr(e.logDir())))
		e.waitForCordonState(true)
		e.do(cordon(e.brokerName(), ptr("")))
		e.waitForCordonState(false)
		e.do(cordon(e.brokerName(), nil))
	}},
	{"unknown-directory", func(e *env) { e.do(cordon(e.brokerName(), ptr("/no/such/dir"))) }},
	{"all-and-one", func(e *env) { e.do(cordon(e.brokerName(), ptr("*,"+e.logDir()))) }},
	{"one-twice", func(e *env) {
		e.do(cordon(e.brokerName(), ptr(e.logDir()+","+e.logDir())))
		e.do(cordon(e.brokerName(), nil))
	}},
	{"blanks", func(e *env) { e.do(cordon(e.brokerName(), ptr(" * "))); e.do(cordon(e.brokerName(), nil)) }},
	{"comma", func(e *env) { e.do(cordon(e.brokerName(), ptr(","))); e.do(cordon(e.brokerName(), nil)) }},
	{"default", func(e *env) { e.do(cordon("", ptr("*"))); e.do(cordon("", nil)) }},
	{"described", func(e *env) {
		e.do(&message.DescribeConfigsRequest{IncludeSynonyms: true, Resources: []message.DescribeConfigsRequestResource{{ResourceType: resourceBroker, ResourceName: e.brokerName(), ConfigurationKeys: []string{"cordoned.log.dirs"}}}})
	}},
	{"append", func(e *env) {
		m := cordon(e.brokerName(), ptr(e.logDir()))
		m.Resources[0].Configs[0].ConfigOperation = configOpAppend
		e.do(m)
		e.waitForCordonState(true)
		m.Resources[0].Configs[0].ConfigOperation = configOpSubtract
		e.do(m)
		e.waitForCordonState(false)
		e.do(cordon(e.brokerName(), nil))
	}},
}}
