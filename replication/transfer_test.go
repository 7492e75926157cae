package replication

import (
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/wire"
)

func announce(l *Leader, t Transfer) {
	a := l.Assigned()
	a.PartitionEpoch++
	a.Transfer = t
	l.UpdateAssignment(0, a)
}

func TestATransferWaitsForTheNextLeaderOnly(t *testing.T) {
	all := []wire.BrokerID{1, 2, 3}
	l := newTestLeader(all, all)
	l.SetOwnMarks(0, Marks{30, 30})
	l.AcknowledgeOne(10)
	announce(l, Transfer{true, 2})
	l.FollowerFetched(0, 2, 9, 20)
	if p := l.Propose(0); p != nil || l.AcknowledgeOne(20) {
		t.Fatalf("got the proposal %v or an acknowledgement, want neither before the next leader has synced", p)
	}
	l.FollowerSynced(0, 2, 9, 5, 20)
	if p := l.Propose(0); p == nil || p.Transfer != (Transfer{true, 2}) {
		t.Fatalf("got the proposal %v, want a confirmation", p)
	}
	if !l.AcknowledgeOne(20) || l.AcknowledgeOne(21) {
		t.Error("want acknowledgements up to offset 20, and no further")
	}
	announce(l, Transfer{true, 3})
	if p := l.Propose(0); p != nil {
		t.Errorf("got the proposal %v, want none for another next leader that lacks records", p)
	}
	announce(l, Transfer{})
	if !l.AcknowledgeOne(30) {
		t.Error("no acknowledgement after the end of the transfer, want one")
	}
}

func TestATransferWaitsForTheRecordsOfEarlierLeaders(t *testing.T) {
	both := []wire.BrokerID{1, 2}
	for watermark, wantsProposal := range map[wire.Offset]bool{9: false, 10: true} {
		a := Assignment{Replicas: both, InSync: both, Transfer: Transfer{true, 2}}
		l := NewLeader(LeaderConfig{ID: 1, Assigned: a, OwnMarks: Marks{10, 10}, HighWatermark: watermark, Eligible: allEligible})
		if p := l.Propose(0); (p != nil) != wantsProposal {
			t.Errorf("high watermark %d: got the proposal %v; want one: %v", watermark, p, wantsProposal)
		}
	}
}

func TestNewMetadataRepeatsARefusedConfirmationAtOnce(t *testing.T) {
	both := []wire.BrokerID{1, 2}
	l := newTestLeader(both, both)
	announce(l, Transfer{true, 2})
	refused := *l.Propose(0)
	l.ProposalRefused(0, refused)
	announce(l, Transfer{true, 2})
	l.ProposalRefused(0, refused) // the response can also come after the metadata
	if l.Propose(0) == nil {
		t.Error("got no proposal, want a confirmation")
	}
}

func TestATransferWaitsBrieflyForADrain(t *testing.T) {
	both := []wire.BrokerID{1, 2}
	for name, test := range map[string]struct {
		isDraining    bool
		slow          []wire.BrokerID
		after         time.Duration
		wantsProposal bool
	}{
		"draining": {true, nil, maxDrainTime - 1, false}, "drained": {false, nil, 0, true},
		"too late": {true, nil, maxDrainTime, true}, "a slow leader": {true, []wire.BrokerID{1}, 0, true},
	} {
		a := Assignment{Replicas: both, InSync: both, Slow: test.slow}
		l := NewLeader(LeaderConfig{ID: 1, Assigned: a, Eligible: allEligible, LagMax: time.Hour, IsDraining: func() bool { return test.isDraining }})
		a.PartitionEpoch, a.Transfer = 1, Transfer{true, 2}
		l.UpdateAssignment(time.Minute, a)
		l.UpdateAssignment(time.Minute+test.after, a)
		if p := l.Propose(time.Minute + test.after); (p != nil) != test.wantsProposal {
			t.Errorf("%s: got the proposal %v; want one: %v", name, p, test.wantsProposal)
		}
	}
}
