package api

import (
	"math"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/replication/replica"
)

// Followers has the fetch sessions of the followers that fetch from this broker, and their fetches
// that wait here. A follower that wants to add a partition to its next fetch sends a message to
// this broker, which then calls Nudge. This ends the wait of the follower's present fetch.
type Followers struct {
	Sessions *replica.Sessions

	mu        sync.Mutex         // a leaf lock, for the maps
	lastWaits map[int32]lastWait // by session id
	// nudged has the last session epoch for which Nudge was called, by session id. Nudge may be
	// called before the fetch with this epoch arrives, or while the fetch reads again between two
	// waits. There is no wait to end then. But registerWait finds the epoch here, and the fetch
	// does not begin to wait.
	nudged map[int32]int32
}

// lastWait is the last wait that a session's fetch has registered. The wait may be over.
type lastWait struct {
	sessionEpoch int32
	wait         *replica.FetchWait
}

// maxFollowerSessions limits the sessions of followers. It is far more than a cluster needs, and
// only bounds the memory if sessions pile up.
const maxFollowerSessions = 10_000

// followerSessionTimeout limits how long a session may be unused. A session is dropped if no fetch
// has used it for this long, not counting the time that its last fetch was allowed to wait. The
// follower of such a session has stopped, has nothing to fetch here, or has opened another session.
const followerSessionTimeout = 5 * time.Minute

// dropIdleSessions drops the sessions that were unused for longer than followerSessionTimeout. A
// follower whose connection breaks opens another session. If connections break often, there would
// otherwise be thousands of sessions, each with all partitions.
func (f *Followers) dropIdleSessions() {
	expired := f.Sessions.Expire(followerSessionTimeout)
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, id := range expired {
		delete(f.lastWaits, id)
		delete(f.nudged, id)
	}
}

// NewFollowers returns an empty Followers.
func NewFollowers() *Followers { return newFollowers(time.Now) }

func newFollowers(now func() time.Time) *Followers {
	return &Followers{Sessions: replica.NewSessions(maxFollowerSessions, math.MaxInt, now), lastWaits: map[int32]lastWait{}, nudged: map[int32]int32{}}
}

// registerWait stores the wait of a fetch that is about to wait. It returns false if the fetch must
// not wait, because Nudge was called for it already.
func (f *Followers) registerWait(session, epoch int32, w *replica.FetchWait) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.lastWaits[session] = lastWait{epoch, w}
	nudgedEpoch, ok := f.nudged[session]
	if ok && isEarlierEpoch(nudgedEpoch, epoch) {
		delete(f.nudged, session)
	}
	return !ok || nudgedEpoch != epoch
}

// isEarlierEpoch compares two epochs of a session, which go on at 1 after the largest int32.
func isEarlierEpoch(a, b int32) bool { return a != b && (b-a)&math.MaxInt32 < math.MaxInt32/2 }

// Nudge ends the wait of a fetch, so that the response is sent at once. If the fetch does not wait
// yet, it will not begin to. The fetch is given by its session id and session epoch.
func (f *Followers) Nudge(session, epoch int32) {
	f.mu.Lock()
	last := f.lastWaits[session]
	if len(f.nudged) > maxFollowerSessions {
		// Most of these sessions are old, and do not need their entries any more. At worst, the
		// entry of a fetch that has not begun to wait is lost. This fetch then waits until its
		// timeout.
		clear(f.nudged)
	}
	if known, ok := f.nudged[session]; !ok || isEarlierEpoch(known, epoch) { // the calls may arrive out of order
		f.nudged[session] = epoch
	}
	f.mu.Unlock()
	if last.wait != nil && last.sessionEpoch == epoch {
		last.wait.Cancel()
	}
}
