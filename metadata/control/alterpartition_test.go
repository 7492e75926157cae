package control

import (
	"slices"
	"testing"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// alterAs plans the AlterPartition request of a broker whose broker epoch is its id.
func alterAs(m *metadata.Image, broker wire.BrokerID, changes ...AlterISR) ([]metadata.Record, []AlteredISR, *Refusal) {
	return AlterPartition(m, broker, wire.BrokerEpoch(broker), changes)
}

// In this test, the leader requests the ISR [1 2 3], and the request is refused since broker 3 is
// fenced. After the refusal, the leader acknowledges records without waiting for broker 3. So a
// late copy of the request must be refused even after broker 3 was unfenced. If the copy were
// accepted, a member of the ISR could lack acknowledged records. A new request, with the present
// partition epoch, is accepted.
func TestALateCopyOfARefusedRequestIsRefused(t *testing.T) {
	state := newStateWithTopic(t, 3, partitionWithISR(1, 2)) // in leader epoch 5 and partition epoch 9
	state.commit(&metadata.BrokerState{Broker: 3, Epoch: 3, Fenced: true})
	request := AlterISR{Topic: testTopicID, LeaderEpoch: 5, PartitionEpoch: 9, ISR: isrMembers(1, 2, 3)}
	records, results, _ := alterAs(state.image(), 1, request)
	if results[0].Code != wire.ErrIneligibleReplica || len(records) != 1 || results[0].PartitionEpoch != 10 {
		t.Fatalf("ISR with a fenced broker: got %+v and %d records; want INELIGIBLE_REPLICA, and one record that raises the partition epoch to 10", results, len(records))
	}
	state.commit(records...)
	state.commit(&metadata.BrokerState{Broker: 3, Epoch: 3}) // broker 3 is unfenced
	records, results, _ = alterAs(state.image(), 1, request)
	if results[0].Code != wire.ErrInvalidUpdateVersion || len(records) > 0 {
		t.Fatalf("late copy of the refused request: got %+v and %d records; want INVALID_UPDATE_VERSION and no records", results, len(records))
	}
	if got := state.partition(); !slices.Equal(got.ISR, ids(1, 2)) || got.LeaderEpoch != 5 || got.Epoch != 10 {
		t.Fatalf("after the late copy: %+v; want ISR [1 2], leader epoch 5 and partition epoch 10", got)
	}
	request.PartitionEpoch = 10
	if _, results, _ = alterAs(state.image(), 1, request); results[0].Code != wire.ErrNone {
		t.Fatalf("request with the new partition epoch: got %+v; want it accepted", results)
	}
}

// Most of these checks are those of Kafka's ReplicationControlManager.validateAlterPartitionData.
// Unlike there, a broker that is shutting down is refused only as a new member of the ISR.
func TestAlterPartitionRefusals(t *testing.T) {
	state := newStateWithTopic(t, 4, partitionWithISR(1, 2, 3)) // in leader epoch 5 and partition epoch 9
	state.commit(&metadata.BrokerState{Broker: 2, Epoch: 2, Fenced: true})
	state.commit(&metadata.BrokerState{Broker: 4, Epoch: 4, ShuttingDown: true})
	// The topic "u" has a replica on broker 4, which is not in sync. Both epochs of its partition
	// are 0.
	topicU := wire.TopicID{0xb}
	state.commit(&metadata.TopicRecord{Name: "u", ID: topicU}, &metadata.PartitionRecord{Topic: topicU, Replicas: ids(1, 4), ISR: ids(1), Leader: 1})
	valid := AlterISR{Topic: testTopicID, LeaderEpoch: 5, PartitionEpoch: 9, ISR: isrMembers(1)}
	for name, c := range map[string]struct {
		change func(*AlterISR) // makes the request from the valid one
		want   wire.ErrorCode
	}{
		"valid":                      {func(*AlterISR) {}, wire.ErrNone},
		"unknown topic":              {func(q *AlterISR) { q.Topic = wire.TopicID{0xf} }, wire.ErrUnknownTopicID},
		"unknown partition":          {func(q *AlterISR) { q.Partition = 1 }, wire.ErrUnknownTopicOrPartition},
		"newer leader epoch":         {func(q *AlterISR) { q.LeaderEpoch = 6 }, wire.ErrNotController},
		"newer partition epoch":      {func(q *AlterISR) { q.PartitionEpoch = 10 }, wire.ErrNotController},
		"older leader epoch":         {func(q *AlterISR) { q.LeaderEpoch = 4 }, wire.ErrFencedLeaderEpoch},
		"older partition epoch":      {func(q *AlterISR) { q.PartitionEpoch = 8 }, wire.ErrInvalidUpdateVersion},
		"ISR without the leader":     {func(q *AlterISR) { q.ISR = isrMembers(3) }, wire.ErrInvalidRequest},
		"empty ISR":                  {func(q *AlterISR) { q.ISR = nil }, wire.ErrInvalidRequest},
		"a broker twice in the ISR":  {func(q *AlterISR) { q.ISR = isrMembers(1, 1) }, wire.ErrInvalidRequest},
		"a broker without a replica": {func(q *AlterISR) { q.ISR = isrMembers(1, 4) }, wire.ErrInvalidRequest},
		"a fenced broker":            {func(q *AlterISR) { q.ISR = isrMembers(1, 2) }, wire.ErrIneligibleReplica},
		"an old broker epoch":        {func(q *AlterISR) { q.ISR = []ISRMember{{Broker: 1, Epoch: 1}, {Broker: 3, Epoch: 2}} }, wire.ErrIneligibleReplica},
		"the present broker epochs":  {func(q *AlterISR) { q.ISR = []ISRMember{{Broker: 1, Epoch: 1}, {Broker: 3, Epoch: 3}} }, wire.ErrNone},
		"topic u, with broker 4, which is shutting down": {func(q *AlterISR) { *q = AlterISR{Topic: topicU, ISR: isrMembers(1, 4)} }, wire.ErrIneligibleReplica},
		"topic u, ISR unchanged":                         {func(q *AlterISR) { *q = AlterISR{Topic: topicU, ISR: isrMembers(1)} }, wire.ErrNone},
	} {
		request := valid
		c.change(&request)
		records, results, refusal := alterAs(state.image(), 1, request)
		if refusal != nil {
			t.Errorf("%s: the whole request was refused with %v; want a result for the partition", name, refusal)
			continue
		}
		if results[0].Code != c.want || c.want != wire.ErrNone && c.want != wire.ErrIneligibleReplica && len(records) > 0 {
			t.Errorf("%s: got code %s and %d records; want %s, and records only with NONE or INELIGIBLE_REPLICA", name, results[0].Code, len(records), c.want)
		}
	}
	for name, c := range map[string]struct {
		broker wire.BrokerID
		epoch  wire.BrokerEpoch
	}{
		"broker 1 with another broker epoch": {broker: 1, epoch: 2},
		"a broker that is not registered":    {broker: 9, epoch: 9},
	} {
		if records, _, refusal := AlterPartition(state.image(), c.broker, c.epoch, []AlterISR{valid}); refusal == nil || refusal.Code != wire.ErrStaleBrokerEpoch || len(records) > 0 {
			t.Errorf("request of %s: got refusal %v and %d records; want STALE_BROKER_EPOCH and no records", name, refusal, len(records))
		}
	}
	if _, results, _ := alterAs(state.image(), 3, valid); results[0].Code != wire.ErrInvalidRequest {
		t.Errorf("request of a broker that does not lead: got %s, want INVALID_REQUEST", results[0].Code)
	}
	records, results, _ := alterAs(state.image(), 1, valid, valid)
	if len(records) != 1 || results[0].Code != wire.ErrNone || results[1].Code != wire.ErrInvalidRequest {
		t.Errorf("two changes of one partition: got %d records, %+v; want one record, and INVALID_REQUEST for the second change", len(records), results)
	}
}

// The result describes the partition as it will be once the returned records are committed. A
// request that changes nothing does not raise the partition epoch.
func TestAlterPartitionResults(t *testing.T) {
	state := newStateWithTopic(t, 3, partitionWithISR(1, 2, 3)) // in leader epoch 5 and partition epoch 9
	alter := func(partitionEpoch wire.PartitionEpoch, isr []wire.BrokerID) AlteredISR {
		t.Helper()
		records, results, refusal := alterAs(state.image(), 1, AlterISR{Topic: testTopicID, LeaderEpoch: 5, PartitionEpoch: partitionEpoch, ISR: isrMembers(isr...)})
		if refusal != nil {
			t.Fatalf("change the ISR: refused with %v", refusal)
		}
		if len(records) > 0 {
			state.commit(records...)
		}
		p, result := state.partition(), results[0]
		if result.Code == wire.ErrNone && (result.Leader != p.Leader || result.LeaderEpoch != p.LeaderEpoch || result.PartitionEpoch != p.Epoch || !slices.Equal(result.ISR, p.ISR)) {
			t.Fatalf("result %+v does not describe the partition, which is %+v", result, p)
		}
		return result
	}
	if r := alter(9, ids(3, 1, 2)); r.Code != wire.ErrNone || r.PartitionEpoch != 9 {
		t.Fatalf("request for the present ISR: got %+v; want it accepted, and partition epoch 9", r)
	}
	if r := alter(9, ids(1, 3)); r.Code != wire.ErrNone || r.PartitionEpoch != 10 || r.LeaderEpoch != 5 {
		t.Fatalf("smaller ISR: got %+v; want it accepted, partition epoch 10 and leader epoch 5", r)
	}
	if r := alter(9, ids(1, 2, 3)); r.Code != wire.ErrInvalidUpdateVersion || r.PartitionEpoch != 10 || !slices.Equal(r.ISR, ids(1, 3)) {
		t.Fatalf("request with an old partition epoch: got %+v; want INVALID_UPDATE_VERSION, and the present epoch and ISR", r)
	}
	if r := alter(10, ids(1, 2, 3)); r.Code != wire.ErrNone || r.PartitionEpoch != 11 {
		t.Fatalf("ISR with all replicas again: got %+v; want it accepted, and partition epoch 11", r)
	}
}

// An AlterPartition that completes a reassignment may take the leadership from its sender.
func TestAlterPartitionCompletesAReassignment(t *testing.T) {
	state := newStateWithTopic(t, 3, &metadata.PartitionRecord{Replicas: ids(2, 3, 1), ISR: ids(1, 2), Leader: 1, Adding: ids(3), Removing: ids(1)})
	records, _, _ := alterAs(state.image(), 1, AlterISR{Topic: testTopicID, ISR: isrMembers(1, 2, 3)})
	state.commit(records...)
	records, results, _ := alterAs(state.image(), 1, AlterISR{Topic: testTopicID, PartitionEpoch: 1, ISR: isrMembers(1, 2, 3), TransferTo: new(wire.BrokerID(2))})
	state.commit(records...)
	if got := state.partition(); got.Leader != 2 || got.LeaderEpoch != 1 || !slices.Equal(got.Replicas, ids(2, 3)) || !slices.Equal(got.ISR, ids(2, 3)) || got.Reassigning() {
		t.Fatalf("after the reassignment: %+v; want broker 2 to lead, in epoch 1, with replicas and ISR [2 3]", got)
	}
	if r := results[0]; r.Code != wire.ErrNewLeaderElected || r.Leader != 2 || r.LeaderEpoch != 1 || r.PartitionEpoch != 2 {
		t.Fatalf("result for the old leader: %+v; want NEW_LEADER_ELECTED, and leader 2 in epoch 1 and partition epoch 2", r)
	}
}
