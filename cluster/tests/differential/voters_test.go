package differential

import (
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// The responses of Kafka for voterCases were recorded from a broker that was formatted with
// --standalone. Only such a quorum can change its voters (KIP-853).

// newAddVoterRequest and newRemoveVoterRequest return a request to add or to remove one voter.
// Before that, they call the functions in the parameter change, which can change the request.
func newAddVoterRequest(e *env, id wire.BrokerID, directory wire.UUID, change ...func(*message.AddRaftVoterRequest)) *message.AddRaftVoterRequest {
	m := &message.AddRaftVoterRequest{ClusterID: ptr(e.target.clusterID), TimeoutMs: 2000, VoterID: id, VoterDirectoryID: directory, AckWhenCommitted: true,
		Listeners: []message.AddRaftVoterRequestListener{{Name: "CONTROLLER", Host: "127.0.0.1", Port: 1}}}
	for _, f := range change {
		f(m)
	}
	return m
}

func newRemoveVoterRequest(e *env, id wire.BrokerID, directory wire.UUID, change ...func(*message.RemoveRaftVoterRequest)) *message.RemoveRaftVoterRequest {
	m := &message.RemoveRaftVoterRequest{ClusterID: ptr(e.target.clusterID), VoterID: id, VoterDirectoryID: directory}
	for _, f := range change {
		f(m)
	}
	return m
}

// voterDirectory returns the directory id of the quorum's only voter. From then on, the transcript
// shows this id as <id own>. Some cases call voterDirectory only for this, and do not use the
// result.
func (e *env) voterDirectory() wire.UUID {
	m := &message.DescribeQuorumRequest{Topics: []message.DescribeQuorumRequestTopic{{TopicName: "__cluster_metadata", Partitions: []message.DescribeQuorumRequestPartition{{}}}}}
	id := roundTrip[*message.DescribeQuorumResponse](e, m, 2).Topics[0].Partitions[0].CurrentVoters[0].ReplicaDirectoryID
	e.ids[id] = "own"
	return id
}

var voterCases = caseGroup{"voters", []testcase{
	{"add-itself", func(e *env) { e.do(newAddVoterRequest(e, e.target.brokerID, e.voterDirectory())) }},
	// In the cases with "itself-elsewhere", the request has the id of the broker, but not the id of
	// its directory.
	{"add-itself-elsewhere", func(e *env) { e.voterDirectory(); e.do(newAddVoterRequest(e, e.target.brokerID, unknownID)) }},
	{"add-unknown", func(e *env) { e.do(newAddVoterRequest(e, 77, unknownID)) }},
	{"add-negative", func(e *env) { e.do(newAddVoterRequest(e, -5, unknownID)) }},
	{"add-zero-directory", func(e *env) { e.do(newAddVoterRequest(e, 77, wire.UUID{})) }},
	{"add-no-listeners", func(e *env) {
		e.do(newAddVoterRequest(e, 77, unknownID, func(m *message.AddRaftVoterRequest) { m.Listeners = nil }))
	}},
	{"add-wrong-cluster", func(e *env) {
		e.do(newAddVoterRequest(e, 77, unknownID, func(m *message.AddRaftVoterRequest) { m.ClusterID = ptr("elsewhere") }))
	}},
	{"add-no-cluster", func(e *env) {
		e.do(newAddVoterRequest(e, e.target.brokerID, e.voterDirectory(), func(m *message.AddRaftVoterRequest) { m.ClusterID = nil }))
	}},
	{"remove-itself", func(e *env) { e.do(newRemoveVoterRequest(e, e.target.brokerID, e.voterDirectory())) }},
	{"remove-itself-elsewhere", func(e *env) { e.voterDirectory(); e.do(newRemoveVoterRequest(e, e.target.brokerID, unknownID)) }},
	{"remove-unknown", func(e *env) { e.voterDirectory(); e.do(newRemoveVoterRequest(e, 77, unknownID)) }},
	{"remove-negative", func(e *env) { e.do(newRemoveVoterRequest(e, -5, unknownID)) }},
	{"remove-zero-directory", func(e *env) { e.do(newRemoveVoterRequest(e, 77, wire.UUID{})) }},
	{"remove-wrong-cluster", func(e *env) {
		e.do(newRemoveVoterRequest(e, 77, unknownID, func(m *message.RemoveRaftVoterRequest) { m.ClusterID = ptr("elsewhere") }))
	}},
	{"remove-no-cluster", func(e *env) {
		e.voterDirectory()
		e.do(newRemoveVoterRequest(e, 77, unknownID, func(m *message.RemoveRaftVoterRequest) { m.ClusterID = nil }))
	}},
}}
