package control

import (
	"testing"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// A reassignment replaces brokers 1 and 2 by brokers 4 and 5. Only broker 4 is in sync when its
// machine loses power, with durability=replicated. A cancellation would give the partition back to
// brokers 1 and 2, which may lack acknowledged records. So the cancellation is refused, unless the
// topic allows unclean elections. Without the refusal, the partition would have only brokers that
// must not be elected.
func TestACancellationThatMayLoseRecordsIsRefused(t *testing.T) {
	state := newStateWithTopic(t, 5, &metadata.PartitionRecord{Replicas: ids(4, 5, 1, 2), Adding: ids(4, 5), Removing: ids(1, 2), ISR: ids(4), Leader: 4}, topicSetting("durability", "replicated"))
	state.fence(4)
	records, _, refusal := Register(state.image(), metadata.RegisterBroker{Broker: 4, Directory: wire.UUID{4}, Generation: 2}, Damage{Lossy: true})
	if refusal != nil {
		t.Fatalf("register broker 4 again: refused with %v", refusal)
	}
	state.commit(records...)
	cancel := func(allowsUnclean bool) ([]metadata.Record, []*Refusal) {
		const keepFactor = false
		return Reassign(state.image(), Policy{}, []Reassignment{{Topic: "t"}}, keepFactor, func(string) bool { return allowsUnclean })
	}
	const cleanOnly, uncleanAllowed = false, true
	records, refusals := cancel(cleanOnly)
	if len(records) > 0 || refusals[0] == nil || refusals[0].Code != wire.ErrInvalidReplicaAssignment {
		t.Errorf("cancel the reassignment: got records %s, refusal %v; want no records, and INVALID_REPLICA_ASSIGNMENT", recordsText(records), refusals[0])
	}
	records, refusals = cancel(uncleanAllowed)
	if state.commit(records...); refusals[0] != nil || state.partition().Leader != 1 {
		t.Errorf("cancel, with unclean elections allowed: refusal %v, partition %+v; want broker 1 to lead", refusals[0], state.partition())
	}
}

// However often a reassignment is replaced or cancelled, a cancellation ends with the replicas that were there first.
func TestACancellationReturnsToTheFirstReplicas(t *testing.T) {
	for name, steps := range map[string][][]wire.BrokerID{
		"replaced":       {ids(1, 4), ids(1, 3), nil},
		"replaced twice": {ids(4, 5), ids(3, 5), ids(2, 3, 4), nil},
	} {
		s := newStateWithTopic(t, 5, &metadata.PartitionRecord{Replicas: ids(1, 2), ISR: ids(1, 2), Leader: 1})
		for _, replicas := range steps {
			records, refusals := Reassign(s.image(), Policy{}, []Reassignment{{Topic: "t", Replicas: replicas}}, false, nil)
			if refusals[0] != nil {
				t.Fatalf("%s: %v", name, refusals[0])
			}
			s.commit(records...)
		}
		if p := s.image().Topic("t").Partitions[0]; p.Reassigning() || !sameMembers(p.Replicas, ids(1, 2)) {
			t.Errorf("%s: got %+v, want the replicas 1 and 2", name, p)
		}
	}
	// The replica that is no longer wanted is not waited for.
	s := newStateWithTopic(t, 4, &metadata.PartitionRecord{Replicas: ids(1, 3, 4, 2), Adding: ids(3, 4), Removing: ids(4, 2), ISR: ids(1, 2, 3), Leader: 1})
	if s.commit(SettlePartitions(s.image())...); !sameMembers(s.image().Topic("t").Partitions[0].Replicas, ids(1, 3)) {
		t.Errorf("got %+v, want the replicas 1 and 3", s.image().Topic("t").Partitions[0])
	}
}
