package lifecycle

import (
	"context"
	"log/slog"
	"net"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kraftgo/kraftgo/metadata/feed"
	"github.com/kraftgo/kraftgo/metadata/quorum"
	"github.com/kraftgo/kraftgo/storage/base/background"
	"github.com/kraftgo/kraftgo/wire"
)

// loneStreams are those of a node that reaches no other.
type loneStreams struct{ listener net.Listener }

func (s loneStreams) Accepted() net.Listener { return s.listener }

func (loneStreams) Dial(context.Context, string, wire.UUID) (net.Conn, error) {
	return nil, net.ErrClosed
}

func TestAFailedElectionOfPreferredLeadersIsReportedAndRepeatedSoon(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	local := feed.NewLocalCopy(feed.Options{})
	defer local.Close()
	q, err := quorum.Open(quorum.Options{ // it never leads, so each change fails
		ID: wire.UUID{1}, Address: "test:1", Metadata: local, Streams: loneStreams{listener}, Store: raft.NewInmemStore(), Snapshots: raft.NewInmemSnapshotStore(),
	})
	if err != nil {
		t.Fatal(err)
	}
	defer q.Close()
	board := background.NewTaskStatuses()
	board.SetLimits(background.Limits{Attempts: 2})
	l := NewSupervisor(SupervisorOptions{Quorum: q, Controller: NewController(q, nil), Log: slog.New(slog.DiscardHandler)})
	h := repairState{balancedIndex: q.Image().Index() + 1, elections: board.Start(t.Context(), background.Elections, "")}
	begin := time.Now()
	for _, c := range []struct {
		at      time.Duration
		failing int
	}{{0, 0}, {repairInterval, 0}, {background.RetryPause, 1}} {
		l.balanceLeaders(t.Context(), &h, begin.Add(c.at))
		if s := board.Statuses()[0]; s.Failing.Count != c.failing {
			t.Errorf("after %s the status is %+v, want %d failing", c.at, s, c.failing)
		}
	}
}
