package control

import (
	"cmp"
	"slices"
	"testing"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/condition"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/wire"
)

// withConditions returns an image in which a healthy broker has got some conditions, without the
// elections that would follow.
func withConditions(m *metadata.Image, id wire.BrokerID, set condition.Set) *metadata.Image {
	note := func(key, value string) metadata.Record {
		return &metadata.ConfigRecord{Resource: brokerNotes(id), Name: key, Value: &value}
	}
	causes := map[condition.Set]metadata.Record{
		condition.Cordoned:      &metadata.ConfigRecord{Resource: ownResource(id), Name: config.CordonedLogDirs, Value: new("*")},
		condition.ClockSkew:     note(string(ClockFarOff), "true"),
		condition.Slow:          note(string(FarSlower), "{}"),
		condition.DiskFull:      note(string(DiskFull), string(Full)),
		condition.DiskExhausted: note(string(DiskFull), string(Exhausted)),
		condition.Unreachable:   note(unreachedKey, "{}"),
		condition.ShuttingDown:  &metadata.BrokerState{Broker: id, Epoch: m.Broker(id).Epoch, ShuttingDown: true},
		condition.Fenced:        &metadata.BrokerState{Broker: id, Epoch: m.Broker(id).Epoch, Fenced: true},
	}
	for _, row := range condition.Table {
		if set.Has(row.Condition) {
			m = m.With(causes[row.Condition])
		}
	}
	return m
}

func TestEachConditionFollowsFromTheMetadata(t *testing.T) {
	healthy := newStateWithTopic(t, 3, partitionWithISR(1, 2, 3)).image()
	for _, row := range condition.Table {
		all := AllConditions(withConditions(healthy, 2, row.Condition))
		if len(all) != 1 || all[2] != row.Condition {
			t.Errorf("got %v, want only %s for broker 2", all, row.Name)
		}
	}
}

func TestTheTableDecidesLikeItsReaders(t *testing.T) {
	healthy := newStateWithTopic(t, 3, partitionWithISR(1, 2, 3)).image()
	type ranks struct{ oldLeader, leader, oldController, controller int }
	var all []ranks
	for wanted := range condition.Set(1 << len(condition.Table)) {
		m := withConditions(healthy, 1, wanted)
		b, p := m.Broker(1), &m.Topic("t").Partitions[0]
		set := ConditionsOf(m, b)
		for name, pair := range map[string][2]bool{
			"new partitions": {slices.Contains(uncordoned(m), b), slices.Contains(brokersFor(m, condition.NewReplicas, condition.LastResort), b)},
			"rebuilds":       {slices.Contains(liveUncordoned(m), b), set.For(condition.NewReplicas) == condition.Yes},
			"votes":          {slices.Contains(liveUncordoned(m), b) && !IsUnreached(m, b), set.For(condition.Voter) == condition.Yes},
			"balancer":       {b.Live() && handicapOf(m, b) == noHandicap, set.For(condition.Balancer) == condition.Yes},
			"ISR":            {b.Live() && len(SlowReplicas(m, p))+len(FullReplicas(m, "t", p)) == 0, set.For(condition.InSync) == condition.Yes},
			"fetches":        {!b.Fenced, set.For(condition.FollowerFetch) == condition.Yes},
			"readiness":      {b.Live() && !IsUnreached(m, b) && !IsAside(m, 1, FarSlower), set.For(condition.Readiness) != condition.No},
		} {
			if pair[0] != pair[1] {
				t.Errorf("%s: the table says %t for %s, want %t", set, pair[1], name, pair[0])
			}
		}
		type brokers = map[wire.BrokerID]bool
		q := newQuorumState(QuorumView{
			Nodes:    []QuorumNode{{Broker: 1}},
			Cordoned: brokers{1: Cordoned(m, b)}, Slow: brokers{1: IsAside(m, 1, FarSlower)}, WrongClock: brokers{1: IsAside(m, 1, ClockFarOff)},
		})
		set &^= condition.Down
		all = append(all, ranks{-int(handicapOf(m, b)), set.Priority(condition.Leader), -int(q.drawbackOf(QuorumMember{})), set.Priority(condition.Controller)})
	}
	for i, a := range all {
		for k, b := range all {
			if cmp.Compare(a.oldLeader, b.oldLeader) != cmp.Compare(a.leader, b.leader) || cmp.Compare(a.oldController, b.oldController) != cmp.Compare(a.controller, b.controller) {
				t.Fatalf("[%s] has %+v, and [%s] has %+v; want the same order by both", condition.Set(i), a, condition.Set(k), b)
			}
		}
	}
}
