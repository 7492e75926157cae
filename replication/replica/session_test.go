package replica

import (
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/wire"
)

func target(topic string, p wire.Partition) FetchTarget {
	return FetchTarget{Topic: topic, Partition: p}
}

// A response has only those partitions of a session that have changed. Requests that do not fit the
// session are refused. If the cache is full, only sessions that were idle for evictAfter are
// removed.
func TestSessionsSendOnlyWhatChanged(t *testing.T) {
	now := time.Unix(1000, 0)
	c := NewSessions(1, 10, func() time.Time { return now })
	s, full, code := c.Open(SessionFetch{Epoch: 0, Targets: []FetchTarget{target("t", 0), target("t", 1)}})
	if code != wire.ErrNone || !full || s.ID == 0 {
		t.Fatalf("new session %+v, full %v, %s; want one that is kept, and a full response", s, full, code)
	}
	for _, x := range s.Targets() {
		if !s.NoteResult(x, 0, false, 5, 0) {
			t.Fatal("a partition is not in the first response")
		}
	}
	s.Release()
	reopened, full, code := c.Open(SessionFetch{SessionID: s.ID, Epoch: 1})
	if reopened != s || full || code != wire.ErrNone {
		t.Fatalf("same session %v, full %v, %s; want the same session, and no full response", reopened == s, full, code)
	}
	first, second := s.Targets()[0], s.Targets()[1]
	if s.NoteResult(first, 0, false, 5, 0) || !s.NoteResult(second, 0, false, 6, 0) {
		t.Fatal("the first partition is in the response, or the second is not; want only the second, since its high watermark moved")
	}
	if !s.NoteResult(first, 100, false, 7, 0) || s.Targets()[1] != first {
		t.Fatal("the partition with records is not in this response, or the next fetch does not read it last; want it in the response, and last in the order of the next fetch")
	}
	if !s.NoteResult(second, 0, true, -1, -1) || !s.NoteResult(second, 0, false, 6, 0) {
		t.Fatal("the partition with an error is not in this response, or not in the next one; want it in both")
	}
	s.Release()
	if _, _, code := c.Open(SessionFetch{SessionID: s.ID, Epoch: 1}); code != wire.ErrInvalidFetchSessionEpoch {
		t.Fatalf("fetch with the last session epoch again: %s, want INVALID_FETCH_SESSION_EPOCH", code)
	}
	if _, _, code := c.Open(SessionFetch{SessionID: s.ID + 1, Epoch: 1}); code != wire.ErrFetchSessionIDNotFound {
		t.Fatalf("fetch with an unknown session id: %s, want FETCH_SESSION_ID_NOT_FOUND", code)
	}
	if _, _, code := c.Open(SessionFetch{SessionID: s.ID, Epoch: 2, ByID: true}); code != wire.ErrFetchSessionTopicIDError {
		t.Fatalf("fetch by topic id in a session by topic name: %s, want FETCH_SESSION_TOPIC_ID_ERROR", code)
	}
	// The cache has room for one session. Another client is served without a kept session, until
	// the first session was idle for evictAfter.
	if o, _, _ := c.Open(SessionFetch{Epoch: 0, Targets: []FetchTarget{target("u", 0)}}); o.ID != 0 {
		t.Fatal("a session in use was removed to make room")
	}
	now = now.Add(3 * time.Minute)
	if o, _, _ := c.Open(SessionFetch{Epoch: 0, Targets: []FetchTarget{target("u", 0)}}); o.ID == 0 {
		t.Fatal("an idle session was not removed to make room")
	}
	if _, _, code := c.Open(SessionFetch{SessionID: s.ID, Epoch: 2}); code != wire.ErrFetchSessionIDNotFound {
		t.Fatalf("fetch with the session that was removed: %s, want FETCH_SESSION_ID_NOT_FOUND", code)
	}
}

// In each leader epoch, a follower reports what it has synced only after a first response from the
// leader. The leader must send this response at once, also if the leader stays and only the epoch
// rises, as when a reassignment is cancelled. If the leader waited until something is written, it
// could wait for ever: a coordinator, or a producer with acks=all while the ISR is too small, may
// be able to write only after the follower's report.
func TestTheFirstResponseInALeaderEpochIsSent(t *testing.T) {
	c := NewSessions(10, 10, time.Now)
	targetIn := func(epoch wire.LeaderEpoch) FetchTarget { return FetchTarget{Topic: "t", LeaderEpoch: epoch} }
	s, _, _ := c.Open(SessionFetch{Targets: []FetchTarget{targetIn(4)}})
	// respond completes the present fetch, and reports whether its response has the partition.
	respond := func() (included bool) {
		x := s.Targets()[0]
		neverSent := s.NeverSent(x)
		included = s.NoteResult(x, 0, false, 5, 0)
		if included != neverSent {
			t.Errorf("NeverSent returned %t, NoteResult %t; want the same", neverSent, included)
		}
		s.Release()
		return included
	}
	if !respond() || respond() {
		t.Error("want the partition in the first response only")
	}
	for i, epoch := range []wire.LeaderEpoch{4, 5, 5} {
		if _, _, code := c.Open(SessionFetch{SessionID: s.ID, Epoch: int32(i + 1), Targets: []FetchTarget{targetIn(epoch)}}); code != wire.ErrNone {
			t.Fatalf("request %d: %s, want NONE", i, code)
		}
		if respond() != (i == 1) {
			t.Errorf("request %d, leader epoch %d: want the partition only in the first response of an epoch", i, epoch)
		}
	}
	if o, _, _ := c.Open(SessionFetch{Epoch: -1, Targets: []FetchTarget{targetIn(4)}}); o.NeverSent(o.Targets()[0]) {
		t.Error("NeverSent must be false for a session that is not kept")
	}
}

// A session is removed when a request removes its last partition.
func TestAnEmptiedSessionIsForgotten(t *testing.T) {
	c := NewSessions(10, 10, time.Now)
	s, _, _ := c.Open(SessionFetch{Epoch: 0, Targets: []FetchTarget{target("t", 0)}})
	s.Release()
	if o, _, code := c.Open(SessionFetch{SessionID: s.ID, Epoch: 1, Forgotten: []FetchTarget{target("t", 0)}}); code != wire.ErrNone || o.ID != 0 || c.Len() != 0 {
		t.Fatalf("session %+v, code %s, %d sessions kept; want id 0, NONE and no session", o, code, c.Len())
	}
}

// One fetch at a time uses a session. If a client sends a second fetch before it has the response
// to the first one, the second fetch is refused. Otherwise the second fetch would change the
// partitions of the session while the first fetch still reads them.
func TestOneFetchAtATimeUsesASession(t *testing.T) {
	c := NewSessions(10, 10, time.Now)
	s, _, _ := c.Open(SessionFetch{Targets: []FetchTarget{target("t", 0), target("t", 1)}})
	next := SessionFetch{SessionID: s.ID, Epoch: 1, Targets: []FetchTarget{target("t", 2)}, Forgotten: []FetchTarget{target("t", 0)}}
	for range 2 {
		if _, _, code := c.Open(next); code != wire.ErrInvalidFetchSessionEpoch || len(s.Targets()) != 2 {
			t.Fatalf("second fetch: code %s, %d targets; want INVALID_FETCH_SESSION_EPOCH, and 2 targets", code, len(s.Targets()))
		}
	}
	s.Release()
	if o, _, code := c.Open(next); code != wire.ErrNone || o != s || len(o.Targets()) != 2 {
		t.Fatalf("second fetch after the first has released the session: code %s; want NONE, and the same session with 2 targets", code)
	}
}

// The number of partitions in all sessions together is limited. If there is no room, a new client
// is served without a kept session, and a session that grows too large is removed. Idle sessions
// are removed to make room.
func TestSessionsLimitTheirPartitions(t *testing.T) {
	now := time.Unix(1000, 0)
	c := NewSessions(10, 5, func() time.Time { return now })
	// request returns a fetch that adds n partitions. Their numbers begin at the parameter first.
	request := func(id, epoch int32, first, n int) SessionFetch {
		f := SessionFetch{SessionID: id, Epoch: epoch}
		for i := range n {
			f.Targets = append(f.Targets, target("t", wire.Partition(first+i)))
		}
		return f
	}
	open := func(f SessionFetch) *Session {
		t.Helper()
		s, _, code := c.Open(f)
		if code != wire.ErrNone {
			t.Fatalf("fetch %+v: %s, want NONE", f, code)
		}
		s.Release()
		return s
	}
	a, b := open(request(0, 0, 0, 2)), open(request(0, 0, 0, 2))
	if a.ID == 0 || b.ID == 0 {
		t.Fatal("the cache has no room for four partitions, though its limit is five")
	}
	if s := open(request(0, 0, 0, 2)); s.ID != 0 || len(s.Targets()) != 2 {
		t.Errorf("session id %d, want 0, since the limit is five partitions; %d partitions are served, want 2", s.ID, len(s.Targets()))
	}
	if s := open(request(a.ID, 1, 2, 2)); s.ID != 0 || len(s.Targets()) != 4 || c.Len() != 1 {
		t.Errorf("session id %d, want 0, since there is no room for its fourth partition; %d partitions are served, want 4; %d sessions are kept, want 1", s.ID, len(s.Targets()), c.Len())
	}
	forget := request(b.ID, 1, 2, 1)
	forget.Forgotten = []FetchTarget{target("t", 0), target("t", 1)}
	if open(forget); c.partitionCount != 1 {
		t.Errorf("%d partitions are counted, want 1", c.partitionCount)
	}
	now = now.Add(3 * time.Minute)
	if s := open(request(0, 0, 0, 5)); s.ID == 0 || c.Len() != 1 || c.partitionCount != 5 {
		t.Errorf("session id %d, want another than 0; %d sessions are kept with %d partitions, want 1 with 5", s.ID, c.Len(), c.partitionCount)
	}
}

// While a client opens a session with very many partitions, or adds them to its session, the
// fetches of other clients continue.
func TestLongFetchesDoNotHoldBackOthers(t *testing.T) {
	c := NewSessions(10, 1_000_000, time.Now)
	f := SessionFetch{Targets: make([]FetchTarget, 100_000)}
	for i := range f.Targets {
		f.Targets[i] = target("t", wire.Partition(i))
	}
	s, _, _ := c.Open(SessionFetch{Targets: []FetchTarget{target("u", 0)}})
	s.Release()
	for _, id := range []int32{0, s.ID} {
		if id != 0 {
			f.SessionID, f.Epoch = id, 1
		}
		took := make(chan time.Duration)
		go func() {
			begun := time.Now()
			if _, _, code := c.Open(f); code != wire.ErrNone {
				t.Errorf("session %d: %s, want NONE", id, code)
			}
			took <- time.Since(begun)
		}()
		for longest, isOpen := time.Duration(0), false; !isOpen; {
			begun := time.Now()
			c.Len() // takes the lock that all fetches take
			longest = max(longest, time.Since(begun))
			select {
			case all := <-took:
				if isOpen = true; longest > all/2 {
					t.Errorf("session %d: Open took %s, and another goroutine waited for the lock for up to %s; want less than half the time of Open", id, all, longest)
				}
			default:
			}
		}
	}
}

func TestANearlyFullCacheNamesItsOwners(t *testing.T) {
	now := time.Unix(1000, 0)
	clock := func() time.Time { return now }
	owner := SessionOwner{User: "u", Address: "a"}
	for limit, c := range map[string]*Sessions{"sessions": NewSessions(5, 100, clock), "partitions": NewSessions(100, 5, clock)} {
		for i, want := range []int{0, 0, 0, 4, 5, 5} {
			c.Open(SessionFetch{Targets: []FetchTarget{target("t", 0)}, Owner: owner})
			if got := c.NearlyFull()[owner]; got != want {
				t.Errorf("limit of %s, fetch %d: %d sessions are reported, want %d", limit, i, got, want)
			}
		}
		now = now.Add(evictAfter)
		if got := c.NearlyFull(); got != nil {
			t.Errorf("limit of %s: idle sessions are reported: %v", limit, got)
		}
	}
}
