package control

import (
	"testing"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
)

func TestALostFollowerRaisesTheEpochOnlyWhileTheWatermarkCanMove(t *testing.T) {
	for minimum, wantRaised := range map[string]bool{"1": true, "2": false} {
		s := newStateWithTopic(t, 2, &metadata.PartitionRecord{Replicas: ids(1, 2), ISR: ids(1, 2), Leader: 1})
		s.commit(
			&metadata.ConfigRecord{Resource: allBrokers, Name: "replica.selector.class", Value: new(config.RackAwareSelector)},
			&metadata.ConfigRecord{Resource: metadata.Resource{Type: metadata.ResourceTopic, Name: "t"}, Name: "min.insync.replicas", Value: &minimum},
		)
		s.image().Broker(2).Rack = new("b")
		before := s.partition().LeaderEpoch
		s.commit(Fence(s.image(), 2, false)...)
		if p := s.partition(); (p.LeaderEpoch > before) != wantRaised {
			t.Errorf("with the minimum %s, the partition is %+v; want a higher leader epoch: %t", minimum, p, wantRaised)
		}
	}
}

func TestTheSelectorOfALeadersStartCounts(t *testing.T) {
	for _, features := range [][]metadata.FeatureRange{nil, {FollowerFetching}} {
		s := newStateWithTopic(t, 3, &metadata.PartitionRecord{Replicas: ids(1, 2, 3), ISR: ids(1, 2, 3), Leader: 1})
		s.image().Broker(1).Features = features
		s.image().Broker(2).Rack = new("b")
		before := s.partition().LeaderEpoch
		s.commit(Fence(s.image(), 2, false)...)
		if p := s.partition(); (p.LeaderEpoch > before) != (features != nil) {
			t.Errorf("with the features %v, the leader epoch goes from %d to %d", features, before, p.LeaderEpoch)
		}
	}
}

// A follower whose disk hangs leaves the ISR, keeps its consumers waiting, and stops seconds later.
func TestAFollowerOutsideTheISRRaisesTheEpochOnceWhenItStops(t *testing.T) {
	for _, shutsDown := range []bool{false, true} {
		s := newStateWithTopic(t, 3, &metadata.PartitionRecord{Replicas: ids(1, 2, 3), ISR: ids(1, 3), Leader: 1})
		s.commit(&metadata.ConfigRecord{Resource: allBrokers, Name: "replica.selector.class", Value: new(config.RackAwareSelector)})
		s.image().Broker(2).Rack = new("b")
		before := s.partition().LeaderEpoch
		if shutsDown {
			s.commit(BeginShutdown(s.image(), 2)...)
		}
		s.commit(Fence(s.image(), 2, shutsDown)...)
		if p := s.partition(); p.LeaderEpoch != before+1 || p.Leader != 1 {
			t.Errorf("after a shutdown (%t) or a crash, the partition is %+v; want the same leader in the epoch %d", shutsDown, p, before+1)
		}
	}
}
