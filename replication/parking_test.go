package replication

import (
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/kraftgo/kraftgo/wire"
)

// While a follower may be parked, neither time nor the eligibility of brokers may move the watermark or lead to a
// proposal. Only the follower's fetches would have made the leader notice that.
func TestNothingHappensByItselfWhileAFollowerIsParked(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		brokers := []wire.BrokerID{1, 2, 3}
		l := newTestLeader(brokers, brokers[:rapid.IntRange(1, 3).Draw(t, "in sync")])
		areEligible, now := true, time.Duration(0)
		l.eligible = func(wire.BrokerID, wire.BrokerEpoch) bool { return areEligible }
		l.Configure(now, Replicated)
		for range rapid.IntRange(1, 30).Draw(t, "steps") {
			id := rapid.SampledFrom(brokers[1:]).Draw(t, "follower")
			switch rapid.IntRange(0, 4).Draw(t, "event") {
			case 0:
				l.SetOwnMarks(now, Marks{End: l.ownMarks.End + 1})
			case 1:
				l.FollowerFetched(now, id, 9, rapid.SampledFrom([]wire.Offset{0, l.ownMarks.End}).Draw(t, "offset"))
			case 2:
				a := l.Assigned()
				a.Slow = rapid.SampledFrom([][]wire.BrokerID{nil, {id}}).Draw(t, "slow")
				l.UpdateAssignment(now, a)
			case 3:
				areEligible = !areEligible
			case 4:
				l.FollowerFetched(now, 2, 9, l.ownMarks.End)
				if l.isAtRest(now) {
					high, later := l.HighWatermark(), now+rapid.SampledFrom([]time.Duration{time.Second, time.Minute}).Draw(t, "pause")
					now, areEligible = later, rapid.Bool().Draw(t, "eligible")
					if l.SetOwnMarks(now, l.ownMarks); l.HighWatermark() != high || l.Propose(now) != nil {
						t.Fatalf("a leader at rest has moved its watermark from %d to %d, or has proposed %v", high, l.HighWatermark(), l.ProposedISR())
					}
				}
			}
		}
	})
}

// Broker 3 is outside the ISR and has fallen behind again, so it cannot join. The watermark waits for it, but briefly.
func TestNoFollowerIsParkedWhileTheWatermarkWaitsForAJoiner(t *testing.T) {
	l := newTestLeader([]wire.BrokerID{1, 2, 3}, []wire.BrokerID{1, 2})
	l.Configure(0, Replicated)
	write := func(end wire.Offset) {
		l.SetOwnMarks(0, Marks{End: end})
		l.FollowerFetched(0, 2, 9, end)
	}
	write(5)
	l.FollowerFetched(0, 3, 9, 4)
	write(6)
	view := View{ServesReads: true, HighWatermark: l.HighWatermark(), End: 6, Leader: l}
	if l.HighWatermark() != 5 || view.MayPark(&Reader{Offset: 6, SentHighWatermark: 5, Follower: 2, BrokerEpoch: 9}) {
		t.Errorf("the watermark is %d; want 5, and broker 2 not parked", l.HighWatermark())
	}
}
