package replica

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/replication"
	"github.com/kraftgo/kraftgo/wire"
)

// recordingLeader is a leader that records the reports that it receives.
type recordingLeader struct {
	scriptedLeader
	mu             sync.Mutex
	acceptsReports bool          // false: the leader rejects all reports
	sendsNow       bool          // ReportNow succeeds
	onLost         func()        // of the last report
	durable        wire.Offset   // the highest synced offset in an accepted report
	received       chan struct{} // has a token after a report
}

func (l *recordingLeader) receive(reports []Report, onLost func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.onLost = onLost
	for _, r := range reports {
		if l.acceptsReports {
			l.durable = max(l.durable, r.Durable)
		}
	}
	select {
	case l.received <- struct{}{}:
	default:
	}
}

func (l *recordingLeader) Report(_ context.Context, _ wire.BrokerID, _ wire.BrokerEpoch, reports []Report, onLost func()) error {
	l.receive(reports, onLost)
	return nil
}

func (l *recordingLeader) ReportNow(_ wire.BrokerID, _ wire.BrokerEpoch, reports []Report, onLost func()) bool {
	if l.sendsNow {
		l.receive(reports, onLost)
	}
	return l.sendsNow
}

func (l *recordingLeader) Dial(context.Context, wire.BrokerID) (Link, error) {
	return nil, errors.New("not in this test")
}

// A report may be lost when the connection breaks. Or the leader may reject it, for example because
// the leader does not have the newest metadata yet. The report is repeated until the leader accepts
// it, although nothing more is synced, since a producer waits for it. This is so for reports by
// ReportNow and for reports by the reporter's goroutine.
func TestALostReportIsRepeated(t *testing.T) {
	for _, byReportNow := range []bool{true, false} {
		p, _ := newTestPartition(t, Settings{})
		p.Follow(2, 1, true, false)
		q, _ := p.NextFetch(2)
		b := oneRecord(t, 0, 1)
		if _, err := p.HandleResponse(q, replication.Response{LogStart: 0}, b); err != nil {
			t.Fatal(err)
		}
		wait.Until(t, "the record is synced", func() bool { return p.Log().Durable() == 1 })
		ctx, cancel := context.WithCancel(t.Context())
		leader := &recordingLeader{sendsNow: byReportNow, received: make(chan struct{}, 1)}
		set := newFetcherSet(ctx, p.env, leader, FetchOptions{Backoff: 10 * time.Millisecond}, slog.New(slog.DiscardHandler))
		set.assign(p)
		set.reportSynced(p)
		for i := range 10 { // the leader rejects the first nine reports, and accepts the tenth
			<-leader.received
			leader.mu.Lock()
			leader.acceptsReports = i == 8 // i is 0 after the first report, so the next one is the tenth
			lost := leader.onLost
			leader.mu.Unlock()
			if i == 9 {
				break
			}
			lost()
		}
		if leader.durable != 1 {
			t.Errorf("sent by ReportNow: %v; the leader has accepted reports up to the synced offset %d, want 1", byReportNow, leader.durable)
		}
		cancel()
		set.close()
	}
}
