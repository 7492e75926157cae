package replication

import (
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/kraftgo/kraftgo/wire"
)

func allEligible(wire.BrokerID, wire.BrokerEpoch) bool { return true }

// newTestLeader returns the state of broker 1 as the leader in leader epoch 5, with partition epoch
// 7 and an empty log. In these tests, followers fetch with the broker epoch 9.
func newTestLeader(replicas, inSync []wire.BrokerID) *Leader {
	return NewLeader(LeaderConfig{
		ID: 1, Assigned: Assignment{Epoch: 5, PartitionEpoch: 7, Replicas: replicas, InSync: inSync, MinInSync: 1}, LagMax: 30 * time.Second, Eligible: allEligible,
	})
}

func needTwoInSync(l *Leader) {
	a := l.Assigned()
	a.MinInSync = 2
	l.UpdateAssignment(0, a)
}

// At each step, the test computes the smallest counted mark of the in-sync replicas. The high
// watermark must be the highest of these values so far: it rises with them, but never falls. All
// replicas are always in sync, so min.insync.replicas has no effect.
func TestWatermarkRisesWithTheSmallestMarkAndNeverFalls(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		brokers := []wire.BrokerID{1, 2, 3}[:rapid.IntRange(1, 3).Draw(t, "replicas")]
		l := newTestLeader(brokers, brokers)
		marks := map[wire.BrokerID]Marks{}
		durability := Fsync
		want := wire.Offset(0)
		for range rapid.IntRange(1, 50).Draw(t, "steps") {
			before := l.HighWatermark()
			switch rapid.IntRange(0, 4).Draw(t, "what") {
			case 0:
				durability = Durability(rapid.IntRange(0, 1).Draw(t, "durability"))
				l.Configure(0, durability)
			default:
				id := rapid.SampledFrom(brokers).Draw(t, "id")
				m := marks[id]
				m.End += wire.Offset(rapid.IntRange(0, 5).Draw(t, "appended"))
				m.Durable = min(m.End, m.Durable+wire.Offset(rapid.IntRange(0, 5).Draw(t, "synced")))
				marks[id] = m
				if id == 1 {
					l.SetOwnMarks(0, m)
					break
				}
				if _, code := l.FollowerFetched(0, id, 9, m.End); code != wire.ErrNone {
					t.Fatalf("fetch of broker %d: %s, want NONE", id, code)
				}
				l.FollowerSynced(0, id, 9, 5, m.Durable)
			}
			smallest := wire.Offset(1 << 60)
			for _, id := range brokers {
				smallest = min(smallest, marks[id].counted(durability))
			}
			want = max(want, smallest)
			if l.HighWatermark() != want {
				t.Fatalf("high watermark %d, and %d before the step; want %d", l.HighWatermark(), before, want)
			}
		}
	})
}

// KIP-966: with fewer in-sync replicas than min.insync.replicas, nothing more is acknowledged.
func TestWatermarkStandsStillBelowMinInSync(t *testing.T) {
	l := newTestLeader([]wire.BrokerID{1, 2, 3}, []wire.BrokerID{1})
	needTwoInSync(l)
	l.SetOwnMarks(0, Marks{10, 10})
	if l.HighWatermark() != 0 {
		t.Fatalf("high watermark %d, want 0", l.HighWatermark())
	}
}

// KIP-497: the high watermark waits for a proposed member of the ISR, since the proposal may be
// committed already. It also waits for a member whose removal is proposed, since the removal may
// not be committed yet.
func TestWatermarkWaitsForTheMaximalISR(t *testing.T) {
	l := newTestLeader([]wire.BrokerID{1, 2, 3}, []wire.BrokerID{1, 2})
	l.SetOwnMarks(0, Marks{10, 10})
	for _, id := range []wire.BrokerID{2, 3} {
		l.FollowerFetched(0, id, 9, 10)
		l.FollowerSynced(0, id, 9, 5, 10)
	}
	p := l.Propose(0)
	if p == nil || len(p.ISR) != 3 || p.PartitionEpoch != 7 || p.ISR[2] != (Member{3, 9}) || l.Propose(0) != nil {
		t.Fatalf("proposal %+v; want all three brokers, and no second proposal", p)
	}
	l.SetOwnMarks(0, Marks{20, 20})
	l.FollowerFetched(0, 2, 9, 20)
	l.FollowerSynced(0, 2, 9, 5, 20)
	if l.HighWatermark() != 10 {
		t.Fatalf("high watermark %d, want 10: broker 3 may be in the ISR, and its log ends at 10", l.HighWatermark())
	}
	// The proposal is refused, and broker 3 last caught up a second ago, which is longer than
	// maxJoinWait. So the high watermark does not wait for it any more.
	l.ProposalRefused(0, *p)
	l.SetOwnMarks(time.Second, Marks{20, 20})
	if l.HighWatermark() != 20 {
		t.Fatalf("high watermark %d, want 20", l.HighWatermark())
	}
	// Both followers lag, so the leader proposes to remove broker 2. Broker 2 counts until the
	// removal is committed.
	l.SetOwnMarks(time.Second, Marks{30, 30})
	p = l.Propose(40 * time.Second)
	if p == nil || len(p.ISR) != 1 {
		t.Fatalf("proposal %+v; want the leader alone", p)
	}
	if l.SetOwnMarks(40*time.Second, Marks{31, 31}); l.HighWatermark() != 20 {
		t.Fatalf("high watermark %d, want 20", l.HighWatermark())
	}
	l.UpdateAssignment(41*time.Second, Assignment{Epoch: 5, PartitionEpoch: 8, Replicas: []wire.BrokerID{1, 2, 3}, InSync: []wire.BrokerID{1}})
	if l.HighWatermark() != 31 {
		t.Fatalf("high watermark %d, want 31", l.HighWatermark())
	}
}

// KAFKA-7128: a follower that has every acknowledged record, but not every record from before this
// leader epoch, does not join the ISR.
func TestAFollowerJoinsWithAllRecordsFromBeforeTheEpoch(t *testing.T) {
	l := NewLeader(LeaderConfig{
		ID: 1, Assigned: Assignment{Epoch: 5, Replicas: []wire.BrokerID{1, 2}, InSync: []wire.BrokerID{1}, MinInSync: 2}, OwnMarks: Marks{10, 10},
		LagMax: time.Second, Eligible: allEligible, Durability: Replicated,
	})
	l.FollowerFetched(0, 2, 9, 9)
	if l.HighWatermark() != 0 || l.Propose(0) != nil {
		t.Fatalf("the follower lacks a record from before the epoch: got high watermark %d, or a proposal; want 0 and no proposal", l.HighWatermark())
	}
	l.FollowerFetched(0, 2, 9, 10)
	if p := l.Propose(0); p == nil || len(p.ISR) != 2 {
		t.Fatalf("proposal %+v; want both brokers", p)
	}
}

// A follower whose disk hangs leaves the ISR, although it receives all records. To stay, it must
// sync them.
func TestAFollowerThatDoesNotSyncLeavesTheISR(t *testing.T) {
	l := newTestLeader([]wire.BrokerID{1, 2}, []wire.BrokerID{1, 2})
	for s := range 40 {
		now := time.Duration(s) * time.Second
		end := wire.Offset(s)
		l.SetOwnMarks(now, Marks{end, end})
		l.FollowerFetched(now, 2, 9, end)
	}
	if p := l.Propose(40 * time.Second); p == nil || len(p.ISR) != 1 {
		t.Fatalf("proposal %+v; want the leader alone", p)
	}
}

// A follower that left the ISR because it does not sync still has every acknowledged record, as
// long as no more records are acknowledged. Nevertheless it must not join again before it syncs.
func TestAFollowerThatLagsDoesNotJoin(t *testing.T) {
	l := newTestLeader([]wire.BrokerID{1, 2}, []wire.BrokerID{1})
	needTwoInSync(l)
	l.SetOwnMarks(0, Marks{10, 10})
	l.FollowerFetched(0, 2, 9, 10)
	if p := l.Propose(40 * time.Second); p != nil {
		t.Fatalf("proposal %+v; want none while the follower does not sync", p)
	}
	l.FollowerSynced(40*time.Second, 2, 9, 5, 10)
	if p := l.Propose(40 * time.Second); p == nil {
		t.Fatal("got no proposal after the follower has synced everything; want one with both brokers")
	}
}

// A follower stays in the ISR even if it always lacks the newest records, as under load.
func TestAFollowerThatIsAlwaysALittleBehindStaysInTheISR(t *testing.T) {
	l := newTestLeader([]wire.BrokerID{1, 2}, []wire.BrokerID{1, 2})
	for s := range 100 {
		now := time.Duration(s) * time.Second
		l.SetOwnMarks(now, Marks{wire.Offset(10 * s), wire.Offset(10 * s)})
		l.FollowerFetched(now, 2, 9, wire.Offset(max(0, 10*s-10)))
		l.FollowerSynced(now, 2, 9, 5, wire.Offset(max(0, 10*s-10)))
		if p := l.Propose(now); p != nil {
			t.Fatalf("at %s: proposal %+v, want none", now, p)
		}
	}
}

// A follower's first fetch with a new broker epoch resets its marks. The high watermark then waits
// until the follower has also reported, with this epoch, what it has synced.
func TestAFollowerWithANewBrokerEpochHasNoMarks(t *testing.T) {
	l := newTestLeader([]wire.BrokerID{1, 2}, []wire.BrokerID{1, 2})
	l.SetOwnMarks(0, Marks{10, 10})
	l.FollowerFetched(0, 2, 9, 10)
	l.FollowerSynced(0, 2, 9, 5, 10)
	l.SetOwnMarks(0, Marks{20, 20})
	l.FollowerFetched(0, 2, 11, 20)
	l.FollowerSynced(0, 2, 9, 5, 20) // a late report with the old broker epoch
	if l.HighWatermark() != 10 {
		t.Fatalf("high watermark %d, want 10", l.HighWatermark())
	}
	if _, code := l.FollowerFetched(0, 2, 9, 20); code != wire.ErrStaleBrokerEpoch {
		t.Fatalf("fetch with the old broker epoch: got %s, want STALE_BROKER_EPOCH", code)
	}
	if l.FollowerSynced(0, 2, 11, 4, 20); l.HighWatermark() != 10 {
		t.Fatalf("high watermark %d after a report with another leader epoch, want 10", l.HighWatermark())
	}
	if l.FollowerSynced(0, 2, 11, 5, 20); l.HighWatermark() != 20 {
		t.Fatalf("high watermark %d, want 20", l.HighWatermark())
	}
}

// A follower's report of what it has synced may arrive before the follower's first fetch with a new
// broker epoch. The leader cannot count this report. FollowerSynced returns this as its second
// result, so that the follower repeats the report. Otherwise the follower would report again only
// after something is written, and would stay out of the ISR of an idle partition for good.
func TestReportBeforeTheFirstFetchIsEarly(t *testing.T) {
	l := newTestLeader([]wire.BrokerID{1, 2}, []wire.BrokerID{1, 2})
	l.SetOwnMarks(0, Marks{10, 10})
	l.FollowerFetched(0, 2, 9, 10)
	if _, early := l.FollowerSynced(0, 2, 11, 5, 10); !early {
		t.Error("report before the first fetch with its broker epoch: early is false, want true")
	}
	if _, early := l.FollowerSynced(0, 2, 9, 4, 10); early {
		t.Error("report with an old leader epoch: early is true, want false, since the leader would have to ignore a repetition of this report too")
	}
	l.FollowerFetched(0, 2, 11, 10)
	if _, early := l.FollowerSynced(0, 2, 11, 5, 10); early {
		t.Error("report after the fetch: early is true, want false")
	}
}

// A follower that has not deleted what the leader has deleted must not join the ISR. DeleteRecords
// does not wait for replicas that are down. If such a replica came back, joined and led next, the
// deleted records would come back.
func TestAFollowerDeletesRecordsBeforeItJoins(t *testing.T) {
	l := newTestLeader([]wire.BrokerID{1, 2, 3}, []wire.BrokerID{1, 2})
	l.SetOwnMarks(0, Marks{100, 100})
	for _, id := range []wire.BrokerID{2, 3} {
		l.FollowerFetched(0, id, 9, 100)
		l.FollowerSynced(0, id, 9, l.Epoch(), 100)
		l.SetFollowerStart(id, 9, 20, 50)
	}
	if p := l.Propose(0); p != nil {
		t.Errorf("proposal %+v; want none while the follower's log starts before the leader's", p)
	}
	l.SetFollowerStart(3, 9, 50, 50)
	if p := l.Propose(0); p == nil || len(p.ISR) != 3 {
		t.Errorf("proposal %+v; want all three brokers", p)
	}
}

// The low watermark is the smallest log start of the replicas that may lead next. Such a replica
// would bring back records that it has not deleted.
func TestLowWatermark(t *testing.T) {
	l := newTestLeader([]wire.BrokerID{1, 2, 3}, []wire.BrokerID{1, 2})
	expect := func(what string, want wire.Offset) {
		t.Helper()
		if got := l.LowWatermark(50); got != want {
			t.Errorf("%s: low watermark %d, want %d", what, got, want)
		}
	}
	l.SetOwnMarks(0, Marks{100, 100})
	expect("broker 2, in the ISR, has not sent its log start", 0)
	l.SetFollowerStart(2, 9, 50, 50)
	expect("broker 2 has sent its log start before its first fetch", 0)
	l.FollowerFetched(0, 2, 9, 100)
	l.SetFollowerStart(2, 9, 50, 50)
	expect("broker 2 has deleted the records below 50", 50)
	l.FollowerFetched(0, 3, 9, 40)
	l.SetFollowerStart(3, 9, 20, 50)
	expect("broker 3, live and outside the ISR, has deleted the records below 20", 20)
	l.SetFollowerStart(3, 8, 50, 50)
	expect("a log start of broker 3 with an older broker epoch has arrived", 20)
	l.SetFollowerStart(3, 9, 60, 50)
	expect("broker 3 has deleted the records below 60", 50)
	l.FollowerFetched(0, 2, 10, 100)
	expect("broker 2 has a new broker epoch, and has not sent its log start again", 0)
	l.SetFollowerStart(2, 10, 50, 50)
	l.eligible = func(id wire.BrokerID, _ wire.BrokerEpoch) bool { return id != 3 }
	l.SetFollowerStart(3, 9, 20, 50)
	expect("broker 3 is neither in the ISR nor live, and has deleted the records below 20", 50)
	l.UpdateAssignment(0, Assignment{Epoch: l.Epoch(), PartitionEpoch: l.Assigned().PartitionEpoch + 1, Replicas: []wire.BrokerID{1, 2, 3}, InSync: []wire.BrokerID{1}})
	expect("the ISR has one member, and min.insync.replicas is 1", 50)
	needTwoInSync(l)
	expect("min.insync.replicas is 2, so any replica may become eligible to lead", 20)
}

// The metadata may say that some replicas have perhaps lost acknowledged records (Unconfirmed), or
// that these records are perhaps on no disk (Unsynced). The leader proposes the present ISR as soon
// as the counted marks of all its members are past the acknowledged records. The controller then
// clears Unconfirmed and Unsynced.
func TestALeaderProposesItsISRToConfirmIt(t *testing.T) {
	brokers := []wire.BrokerID{1, 2}
	lead := func(d Durability, a Assignment) *Leader {
		a.Epoch, a.Replicas, a.InSync, a.MinInSync = 5, brokers, brokers, 2
		return NewLeader(LeaderConfig{ID: 1, Assigned: a, OwnMarks: Marks{10, 10}, LagMax: time.Second, Eligible: allEligible, Durability: d})
	}
	l := lead(Fsync, Assignment{Unsynced: true})
	l.FollowerFetched(0, 2, 9, 10)
	if p := l.Propose(0); p != nil {
		t.Errorf("proposal %+v; want none before broker 2 has synced", p)
	}
	l.FollowerSynced(0, 2, 9, 5, 10)
	if p := l.Propose(0); p == nil || !p.Synced || len(p.ISR) != 2 || p.ISR[1] != (Member{2, 9}) {
		t.Errorf("proposal %+v; want both brokers, with Synced", p)
	} else if l.ProposalRefused(0, *p); l.Propose(0) != nil || l.Propose(time.Second/2) == nil {
		t.Error("after a refusal: got a proposal at once, or none after half a second; want it repeated after half a second, and not at once")
	}
	if l = lead(Replicated, Assignment{Unsynced: true}); l.Propose(0) != nil {
		t.Error("got a proposal with durability=replicated and Unsynced; want none, since this leader cannot confirm that records are synced")
	}
	l = lead(Replicated, Assignment{Unconfirmed: true})
	if p := l.Propose(0); p != nil {
		t.Errorf("proposal %+v; want none before broker 2 has fetched", p)
	}
	l.FollowerFetched(0, 2, 9, 10)
	if p := l.Propose(0); p == nil || p.Synced {
		t.Errorf("proposal %+v; want one without Synced", p)
	}
	if l = lead(Fsync, Assignment{}); l.Propose(0) != nil {
		t.Error("got a proposal with nothing to change or to confirm, want none")
	}
}
