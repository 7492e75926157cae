package replica

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/replication"
	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/wire"
)

// FetchTarget is one partition of a fetch request.
type FetchTarget struct {
	Topic       string       // before Fetch v13
	TopicID     wire.TopicID // from Fetch v13 on
	Partition   wire.Partition
	Offset      wire.Offset
	MaxBytes    int32
	LeaderEpoch wire.LeaderEpoch // the leader epoch that the client expects, or NoLeaderEpoch
	LastEpoch   wire.LeaderEpoch // the leader epoch of the record before Offset, or NoLeaderEpoch
	LogStart    wire.Offset      // start of a follower's log
	// CleanedTo and RemovedBelow say how far a follower's log is compacted (see package logcopy).
	CleanedTo, RemovedBelow wire.Offset
	Run                     replication.RunID // only in a stream
}

func (t *FetchTarget) position() logcopy.Position {
	return logcopy.Position{Offset: t.Offset, LastEpoch: t.LastEpoch}
}

type targetKey struct {
	topic     string
	id        wire.TopicID
	partition wire.Partition
}

func (t *FetchTarget) key() targetKey { return targetKey{t.Topic, t.TopicID, t.Partition} }

// SessionTarget is a partition of a session. SentHighWatermark and SentLogStart are the leader's
// marks as the client last received them.
type SessionTarget struct {
	FetchTarget
	// Cursor moves only in a stream. In other sessions, it stays where the client has fetched from.
	Cursor            replication.Cursor
	SentHighWatermark wire.Offset
	SentLogStart      wire.Offset
	Failed            bool // the last response had an error for this partition, so the next one must include it
	sent              bool // a response in the present leader epoch has included this partition

	session   *Session
	turn      int64 // targets are read in this order; those that had records most recently are last
	isSkipped bool  // the target was parked, and Session.Targets has not seen it wake
	isDropped bool  // the target has left the session
	parked    parkedTarget
}

// Unsent returns the target that a read must use. It begins behind the records that are in flight.
func (t *SessionTarget) Unsent() FetchTarget {
	unsent, next := t.FetchTarget, t.Cursor.Next()
	unsent.Offset, unsent.LastEpoch = next.Offset, next.LastEpoch
	return unsent
}

// Session is an incremental fetch session (KIP-227). Requests and responses contain only the
// partitions that have changed, and a fetch reads only those that are not parked (see [Session.Park]).
//
// One fetch at a time uses a session, from [Sessions.Open] until [Session.Release], and needs no
// lock meanwhile.
type Session struct {
	ID   int32 // 0: the session is not kept after this fetch
	byID bool  // requests name topics by id
	// isStream says that responses may precede their fetches. The session is then kept even without
	// partitions, since the fetches that are under way name it.
	isStream bool
	created  time.Time
	owner    SessionOwner
	busy     atomic.Bool // a fetch is using the session

	// CrossesRacks and CollectsUntil are for a follower's session. Until that time, the leader collects
	// records for a response through the bucket.
	CrossesRacks  bool
	CollectsUntil time.Time
	// Conditions is for the fetches. They keep here under which conditions they have parked targets.
	Conditions any

	client  SessionClient
	parking sessionParking
	// isForgotten says that the cache has removed the session. It is guarded by parking.
	isForgotten bool

	countedTargets int   // how many targets of this session are in the total that Sessions keeps; guarded by Sessions.mu
	epoch          int32 // the session epoch that the next request must have
	targets        map[targetKey]*SessionTarget
	awake          []*SessionTarget // the last result of Targets, and the targets that were added since
	lastTurn       int64
	// usedUntil is the time up to which the session counts as used. For the fetch that opens the
	// session, this is the beginning of the fetch. For later fetches, SessionFetch.Wait is added.
	// usedUntil is guarded by Sessions.mu.
	usedUntil time.Time
}

// Release ends the use of the session by a fetch. It must be called before the response is sent,
// since the client may send the next fetch as soon as it has the response.
func (s *Session) Release() {
	s.parking.Lock()
	defer s.parking.Unlock()
	s.parking.wait = nil
	s.busy.Store(false)
	s.leavePartitionsLocked()
}

// leavePartitionsLocked wakes the targets of a session that no fetch will use again. Otherwise idle
// partitions would keep it in memory.
func (s *Session) leavePartitionsLocked() {
	if s.isForgotten && !s.busy.Load() && s.parking.parked > 0 {
		go s.wakeAll() // the caller may hold the lock of the cache
	}
}

// putLast makes a target the last one to be read.
func (s *Session) putLast(t *SessionTarget) {
	s.lastTurn++
	t.turn = s.lastTurn
}

// NoteResult stores what the response has for a partition, and reports whether the response must
// include the partition. This is so if there are records or an error, if the last response had an
// error, if the partition was not sent in this leader epoch yet, or if its high watermark or log
// start has changed.
func (s *Session) NoteResult(t *SessionTarget, records int, failed bool, highWatermark, logStart wire.Offset) bool {
	changed := !t.sent || records > 0 || failed || t.Failed || t.SentHighWatermark != highWatermark || t.SentLogStart != logStart
	t.sent, t.Failed, t.SentHighWatermark, t.SentLogStart = true, failed, highWatermark, logStart
	if records > 0 {
		s.putLast(t)
	}
	return changed
}

// NeverSent reports whether no response has included a partition yet in the leader epoch that the
// client expects. For a session that is not kept, NeverSent returns false. Each fetch without a
// kept session is the first one of a new session. If NeverSent returned true, the leader would
// respond to all these fetches at once, and none would wait for records.
func (s *Session) NeverSent(t *SessionTarget) bool { return s.ID != 0 && !t.sent }

// StartMoved reports whether logStart is above the log start that the client last received.
func (t *SessionTarget) StartMoved(logStart wire.Offset) bool {
	return t.sent && logStart > t.SentLogStart
}

// WatermarkMoved reports whether highWatermark is above the one that the client last received.
func (t *SessionTarget) WatermarkMoved(highWatermark wire.Offset) bool {
	return t.sent && highWatermark > t.SentHighWatermark
}

func (s *Session) put(t FetchTarget) {
	k := t.key()
	if old := s.targets[k]; old != nil {
		s.wake(old)
		// In another leader epoch a follower must get a response before it knows that its log
		// agrees with the leader's.
		old.sent = old.sent && old.LeaderEpoch == t.LeaderEpoch
		if !s.isStream {
			old.Cursor = replication.NewCursor(0, t.position())
		} else if hasBegun := old.Cursor.Fetched(t.Run, t.position()); hasBegun {
			old.sent = false // the follower drops the responses of the last run, with their marks
		}
		old.FetchTarget = t
		return
	}
	st := &SessionTarget{FetchTarget: t, Cursor: replication.NewCursor(t.Run, t.position()), SentHighWatermark: -1, SentLogStart: -1, session: s}
	s.putLast(st)
	s.awake = append(s.awake, st)
	s.targets[k] = st
}

func (s *Session) drop(k targetKey) {
	if t := s.targets[k]; t != nil {
		s.wake(t)
		t.isDropped = true
		delete(s.targets, k)
	}
}

// Sessions is the broker's cache of fetch sessions. If there is no room for the session of a
// client, the client must name all partitions in each fetch.
type Sessions struct {
	// FirstEpoch is the epoch that the second request of a session must have [1]. Only tests set it,
	// before the first request, so that epochs wrap soon.
	FirstEpoch int32

	mu             sync.Mutex
	maxSessions    int
	maxPartitions  int // in all sessions together
	partitionCount int // partitions in all sessions now
	sessions       map[int32]*Session
	now            func() time.Time
}

// evictAfter is how long a session must have been idle before it may be removed to make room for
// another one (Kafka's min.incremental.fetch.session.eviction.ms).
const evictAfter = 2 * time.Minute

// maxSessionEpoch is the highest session epoch. The next one after it is 1, since epoch 0 opens a
// session and epoch -1 closes it.
const maxSessionEpoch = 1<<31 - 1

// NewSessions returns a cache. The first parameter limits the number of sessions. The second one
// limits the number of partitions in all sessions together.
func NewSessions(maxSessions, partitions int, now func() time.Time) *Sessions {
	return &Sessions{maxSessions: maxSessions, maxPartitions: partitions, sessions: map[int32]*Session{}, now: now}
}

// SetMaxSessions changes how many sessions there may be. Sessions that exist stay.
func (c *Sessions) SetMaxSessions(n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.maxSessions = n
}

// Len returns the number of sessions.
func (c *Sessions) Len() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.sessions)
}

// SessionFetch is the part of a fetch request that concerns its session.
type SessionFetch struct {
	SessionID, Epoch int32
	ByID             bool // the request names topics by id
	IsStream         bool // of a new session
	// Wait is how long the response may take. The session counts as used for that time. Wait must
	// be 0 for consumers: they could request long waits to keep other clients out of the cache.
	Wait      time.Duration
	Targets   []FetchTarget
	Forgotten []FetchTarget // the partitions to remove from the session
	Owner     SessionOwner  // of a new session
}

// Open returns the session for a request. Its ID is 0 if the session is not kept. The second result
// says that the response must include every partition. If code is not ErrNone, there is no session,
// and the response has only this code. Otherwise the caller must call [Session.Release] later.
//
// A request may name a hundred thousand partitions. They are added to the session without the lock
// of the cache, since all other fetches need that lock.
func (c *Sessions) Open(f SessionFetch) (s *Session, full bool, code wire.ErrorCode) {
	if f.Epoch <= 0 { // a full fetch, which opens a session (0) or none (-1)
		s := newSession(f)
		c.replace(f.SessionID, s, f.Epoch == 0)
		return s, true, wire.ErrNone
	}
	if s, code = c.use(f); code != wire.ErrNone {
		return nil, false, code
	}
	for _, t := range f.Targets {
		s.put(t)
	}
	for _, t := range f.Forgotten {
		s.drop(t.key())
	}
	if len(f.Targets)+len(f.Forgotten) > 0 || len(s.targets) == 0 {
		c.recountTargets(s)
	}
	return s, false, wire.ErrNone
}

// replace removes the session with the id old, if it exists, and keeps the new session s if mayKeep
// is true and there is room for it.
func (c *Sessions) replace(old int32, s *Session, mayKeep bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.forgetLocked(old)
	if mayKeep && c.makeRoomLocked(1, len(s.targets)) {
		c.keepLocked(s)
	}
}

// use returns the session that an incremental fetch names, and begins its use by this fetch. If the
// fetch does not fit the session, use returns an error code, and does not change the session.
func (c *Sessions) use(f SessionFetch) (*Session, wire.ErrorCode) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.sessions[f.SessionID]
	switch {
	case s == nil:
		return nil, wire.ErrFetchSessionIDNotFound
	// A client may send the next fetch only after the response to the last one, so a busy session
	// is an error of the client.
	case s.busy.Load(), s.epoch != f.Epoch:
		return nil, wire.ErrInvalidFetchSessionEpoch
	case s.byID != f.ByID && len(s.targets) > 0:
		return nil, wire.ErrFetchSessionTopicIDError
	}
	s.byID = f.ByID
	s.usedUntil = c.now().Add(f.Wait)
	s.busy.Store(true)
	s.epoch = nextSessionEpoch(s.epoch)
	return s, wire.ErrNone
}

// recountTargets must be called after a request has added partitions to a session or removed some.
// It counts the session's partitions again. If the session has none any more, or if the cache has
// no room for them, recountTargets removes the session from the cache.
func (c *Sessions) recountTargets(s *Session) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.sessions[s.ID] != s { // it was removed meanwhile
		s.ID = 0
		return
	}
	if len(s.targets) == 0 && !s.isStream || !c.makeRoomLocked(0, len(s.targets)-s.countedTargets) {
		c.forgetLocked(s.ID)
		s.ID = 0
		return
	}
	c.countLocked(s, len(s.targets))
}

func newSession(f SessionFetch) *Session {
	s := &Session{byID: f.ByID, isStream: f.IsStream, owner: f.Owner, targets: make(map[targetKey]*SessionTarget, len(f.Targets))}
	for _, t := range f.Targets {
		s.put(t)
	}
	return s
}

func nextSessionEpoch(epoch int32) int32 { return epoch%maxSessionEpoch + 1 }

func (c *Sessions) keepLocked(s *Session) {
	for s.ID == 0 || c.sessions[s.ID] != nil {
		s.ID = rand.Int32N(maxSessionEpoch-1) + 1
	}
	s.created, s.usedUntil = c.now(), c.now()
	s.epoch = max(c.FirstEpoch, 1)
	s.busy.Store(true)
	c.sessions[s.ID] = s
	c.countLocked(s, len(s.targets))
}

func (c *Sessions) countLocked(s *Session, targets int) {
	c.partitionCount += targets - s.countedTargets
	s.countedTargets = targets
}

// forgetLocked removes a session, if it exists. A fetch that uses the session may continue to do
// so.
func (c *Sessions) forgetLocked(id int32) {
	if s := c.sessions[id]; s != nil {
		delete(c.sessions, id)
		c.countLocked(s, 0)
		s.parking.Lock()
		defer s.parking.Unlock()
		s.isForgotten = true
		s.leavePartitionsLocked()
	}
}

// Expire removes the sessions that were unused for longer than the duration idle, and returns their
// ids.
func (c *Sessions) Expire(idle time.Duration) (expired []int32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for id, s := range c.sessions {
		if c.now().Sub(s.usedUntil) > idle {
			c.forgetLocked(id)
			expired = append(expired, id)
		}
	}
	return expired
}

// makeRoomLocked makes room for the given numbers of further sessions and partitions, by removing
// sessions that were idle for evictAfter. It returns false if there is not enough room.
func (c *Sessions) makeRoomLocked(sessions, partitions int) bool {
	for len(c.sessions)+sessions > c.maxSessions || c.partitionCount+partitions > c.maxPartitions {
		var oldest *Session
		for _, s := range c.sessions {
			if oldest == nil || s.usedUntil.Before(oldest.usedUntil) {
				oldest = s
			}
		}
		if oldest == nil || c.now().Sub(oldest.usedUntil) < evictAfter {
			return false
		}
		c.forgetLocked(oldest.ID)
	}
	return true
}
