package replication

import (
	"slices"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/wire"
)

type brokers = []wire.BrokerID

func newLeaderWithSlow(inSync, slow, fetched brokers, minInSync int) *Leader {
	l := newTestLeader(brokers{1, 2, 3}, inSync)
	a := l.Assigned()
	a.Slow, a.MinInSync = slow, minInSync
	l.UpdateAssignment(0, a)
	for _, id := range fetched {
		l.FollowerFetched(0, id, 9, 0)
	}
	return l
}

func TestASlowReplicaIsOutOfTheISROnlyWhileOthersSuffice(t *testing.T) {
	for name, c := range map[string]struct {
		inSync, slow, fetched brokers
		minInSync             int
		want                  brokers // nil: no proposal
	}{
		"it leaves":                      {brokers{1, 2, 3}, brokers{3}, brokers{2, 3}, 2, brokers{1, 2}},
		"it stays out":                   {brokers{1, 2}, brokers{3}, brokers{2, 3}, 2, nil},
		"it stays out in a new epoch":    {brokers{1, 2}, brokers{3}, brokers{3}, 2, nil},
		"the minimum needs it":           {brokers{1, 2, 3}, brokers{3}, brokers{2, 3}, 3, nil},
		"it is the second replica":       {brokers{1, 3}, brokers{3}, brokers{3}, 1, nil},
		"the other follower is silent":   {brokers{1, 2, 3}, brokers{3}, brokers{3}, 1, nil},
		"both followers are slow":        {brokers{1, 2, 3}, brokers{2, 3}, brokers{2, 3}, 1, nil},
		"the other follower has failed":  {brokers{1}, brokers{3}, brokers{3}, 1, brokers{1, 3}},
		"the other follower joins first": {brokers{1, 3}, brokers{3}, brokers{2, 3}, 1, brokers{1, 2, 3}},
	} {
		l := newLeaderWithSlow(c.inSync, c.slow, c.fetched, c.minInSync)
		if l.Propose(0); !slices.Equal(l.ProposedISR(), c.want) {
			t.Errorf("%s: the leader proposes %v, want %v", name, l.ProposedISR(), c.want)
		}
	}
}

func TestTheWatermarkWaitsForASlowReplicaOnlyIfItIsNeeded(t *testing.T) {
	if l := newLeaderWithSlow(brokers{1, 2}, brokers{3}, brokers{2, 3}, 1); l.WatermarkWaitsFor(0, 3) {
		t.Error("the watermark waits for a replica that is spared")
	}
	l := newLeaderWithSlow(brokers{1}, brokers{3}, brokers{3}, 1)
	if !l.WatermarkWaitsFor(4*time.Second, 3) || l.WatermarkWaitsFor(time.Minute, 3) {
		t.Error("want that the watermark waits for the second replica, until that lags")
	}
}

func TestAReplicaThatIsBeingAddedDoesNotReplaceASlowOne(t *testing.T) {
	l := newLeaderWithSlow(brokers{1, 2, 3}, brokers{3}, brokers{2, 3}, 1)
	l.assigned.Adding = brokers{2}
	if p := l.Propose(0); p != nil {
		t.Errorf("the leader proposes %v, want no change", p.ISR)
	}
}

func TestADeletionDoesNotWaitForASlowReplicaAndDoesNotComeBackWithIt(t *testing.T) {
	l := newLeaderWithSlow(brokers{1, 2}, brokers{3}, brokers{2, 3}, 2)
	l.SetFollowerStart(2, 9, 5, 0)
	if got := l.LowWatermark(5); got != 5 {
		t.Errorf("the low watermark is %d, want 5", got)
	}
	l.assigned.Slow = nil
	if p := l.Propose(0); p != nil {
		t.Errorf("the leader proposes %v, although broker 3 has the deleted records", p.ISR)
	}
}
