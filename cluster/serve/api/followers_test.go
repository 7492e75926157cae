package api

import (
	"math"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// A follower whose connection breaks again and again leaves a session each time. These sessions are
// dropped, and the one that is in use stays.
func TestSessionsOfBrokenConnectionsAreDropped(t *testing.T) {
	now := time.Unix(0, 0)
	f := newFollowers(func() time.Time { return now })
	// fetch opens or continues a session, as a fetch of broker 2 does.
	fetch := func(m *message.FetchRequest) *replica.Session {
		t.Helper()
		if m.SessionEpoch == 0 {
			f.dropIdleSessions()
		}
		const version, follower = 17, 2
		s, _, code := f.Sessions.Open(sessionFetch(m, version, follower))
		if code != wire.ErrNone {
			t.Fatalf("fetch with session %d and epoch %d: %v, want no error", m.SessionID, m.SessionEpoch, code)
		}
		f.registerWait(s.ID, m.SessionEpoch, nil)
		s.Release()
		return s
	}
	open := func() *replica.Session {
		return fetch(&message.FetchRequest{Topics: []message.FetchRequestTopic{{TopicID: wire.TopicID{1}, Partitions: []message.FetchRequestPartition{{}}}}})
	}
	used := open()
	epoch := int32(0)
	for minute := range 1000 {
		now = now.Add(time.Minute)
		if minute%10 == 0 {
			// This session is used only every ten minutes, and a session is dropped after five idle
			// minutes. It stays nevertheless, because the time that its last fetch may wait does
			// not count as idle.
			const maxWait = 20 * time.Minute
			epoch++
			fetch(&message.FetchRequest{SessionID: used.ID, SessionEpoch: epoch, MaxWaitMs: int32(maxWait.Milliseconds())})
		}
		open() // after another break of the connection
		f.Nudge(used.ID, epoch)
	}
	// These are the session in use, and those that were opened in the last five minutes.
	if n := f.Sessions.Len(); n > 10 {
		t.Errorf("%d sessions remain, want at most 10", n)
	}
	if len(f.lastWaits) > 10 || len(f.nudged) > 10 {
		t.Errorf("%d waits and %d nudged sessions remain, want at most 10 of each", len(f.lastWaits), len(f.nudged))
	}
}

func TestANudgeWorksAfterTheSessionEpochHasWrapped(t *testing.T) {
	const session = 7
	f := NewFollowers()
	for _, epoch := range []int32{math.MaxInt32, 1} {
		f.Nudge(session, epoch)
		if mayWait := f.registerWait(session, epoch, nil); mayWait {
			t.Errorf("the fetch with epoch %d waits after its nudge, want a response at once", epoch)
		}
	}
}
