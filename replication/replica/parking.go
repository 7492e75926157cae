package replica

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/replication"
	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/wire"
)

// SessionClient says how the client of a session reads.
type SessionClient struct {
	Follower       wire.BrokerID // NoBroker: a consumer
	BrokerEpoch    wire.BrokerEpoch
	ReadsCommitted bool
}

// sessionParking is the part of a session that its partitions use too. Its lock is a leaf lock.
type sessionParking struct {
	sync.Mutex
	parked int              // number of targets
	woken  []*SessionTarget // since the last call of Session.Targets
	wait   *FetchWait       // is ended by the next target that wakes; may be nil

	fetches   int64         // that the session has had
	fetchedAt time.Duration // when the last of them arrived, on the clock of env
	env       *Env          // nil: no target was parked yet
}

// parkedTarget is the state of a target that fetches skip. It changes only under the locks of both
// the partition and the session. The target's other fields do not change while it is parked.
type parkedTarget struct {
	partition *Partition // nil: the target is not parked
	role      uint32
	counted   int64 // the session's fetches that the partition has counted
	index     int   // in the partition's list; needs only the partition's lock
}

// Targets returns the partitions that a fetch must read, in the order in which to read them. These are
// all but the parked ones. The result is valid until the next call.
func (s *Session) Targets() []*SessionTarget {
	s.awake = slices.DeleteFunc(s.awake, func(t *SessionTarget) bool { return t.isSkipped || t.isDropped })
	s.parking.Lock()
	for _, t := range s.parking.woken {
		if t.isSkipped = false; !t.isDropped {
			s.awake = append(s.awake, t)
		}
	}
	clear(s.parking.woken)
	s.parking.woken = s.parking.woken[:0]
	s.parking.Unlock()
	slices.SortFunc(s.awake, func(a, b *SessionTarget) int { return cmp.Compare(a.turn, b.turn) })
	return s.awake
}

// Len returns the number of partitions in the session, also the parked ones.
func (s *Session) Len() int { return len(s.targets) }

// SetClient wakes all targets, and sets for whom they are parked from now on. It must be called before the
// first call of [Session.Park], and whenever something outside the partitions may change the result of a read.
func (s *Session) SetClient(c SessionClient) {
	s.wakeAll()
	s.client = c
}

// CountFetch notes that a fetch has arrived, and skips the parked targets.
func (s *Session) CountFetch() {
	s.parking.Lock()
	defer s.parking.Unlock()
	s.parking.fetches++
	if s.parking.env != nil {
		s.parking.fetchedAt = s.parking.env.Now()
	}
}

// Park makes fetches skip a target for as long as [replication.View.MayPark] allows it, and reports
// whether it does. The present fetch must have read the target from p without an error or a divergence,
// after a call of [Partition.Role] that has returned role.
func (s *Session) Park(t *SessionTarget, p *Partition, role uint32) bool {
	if s.ID == 0 || !t.sent || t.Failed {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	// The count rises before the view is taken, so a change without this lock is in the view, or finds the count.
	p.parkedCount.Add(1)
	if view := p.viewLocked(); !view.MayPark(new(t.reader(role))) {
		p.parkedCount.Add(-1)
		return false
	}
	list := p.parkedListLocked(s)
	s.parking.Lock()
	defer s.parking.Unlock()
	t.isSkipped, t.parked = true, parkedTarget{partition: p, role: role, counted: s.parking.fetches, index: len(*list)}
	*list = append(*list, t)
	s.parking.parked++
	s.parking.env = p.env
	return true
}

func (t *SessionTarget) reader(role uint32) replication.Reader {
	c := &t.session.client
	return replication.Reader{
		Role: role, Offset: t.Offset, SentHighWatermark: t.SentHighWatermark, SentStart: t.SentLogStart, ReadsCommitted: c.ReadsCommitted,
		Follower: c.Follower, BrokerEpoch: c.BrokerEpoch, Start: max(t.LogStart, 0), Compaction: logcopy.Compaction{CleanedTo: t.CleanedTo, RemovedBelow: t.RemovedBelow},
	}
}

// wake ends the parking of a target, if it is parked. No fetch of the session may be waiting.
func (s *Session) wake(t *SessionTarget) {
	if !t.isSkipped {
		return
	}
	s.parking.Lock()
	p := t.parked.partition
	s.parking.Unlock()
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if t.parked.partition == p {
		p.unparkLocked(t, new(wakeups))
	}
}

func (s *Session) wakeAll() {
	for _, t := range s.targets {
		s.wake(t)
	}
}

// WatchParked ends the wait when a parked target of the session wakes, or at once if one has.
func (w *FetchWait) WatchParked(s *Session) {
	s.parking.Lock()
	s.parking.wait = w
	hasWoken := len(s.parking.woken) > 0
	s.parking.Unlock()
	if hasWoken {
		w.markEnded()
	}
}

// Role returns a number that changes with the role and the leader epoch of the replica.
func (p *Partition) Role() uint32 { return p.role.Load() }

func (p *Partition) viewLocked() replication.View {
	high := p.HighWatermark()
	return replication.View{
		Role: p.Role(), ServesReads: p.checkServesReadsLocked(wire.NoLeaderEpoch) == wire.ErrNone, Leader: p.mu.leader, Now: p.env.Now(),
		Start: p.log.Start(), LastStable: p.log.LastStableOffset(high), HighWatermark: high, End: p.log.End(), RemovedBelow: p.log.Compacted().RemovedBelow,
	}
}

func (p *Partition) parkedListLocked(s *Session) *[]*SessionTarget {
	if s.client.Follower == wire.NoBroker {
		return &p.mu.parkedConsumers
	}
	return &p.mu.parkedFollowers
}

// wakeParkedLocked wakes the targets that may not stay parked. It must follow each change of the partition's view.
func (p *Partition) wakeParkedLocked(woken *wakeups) {
	if p.parkedCount.Load() == 0 {
		return
	}
	if len(p.mu.parkedFollowers) > 0 {
		p.advanceRemovalLocked() // as their next fetch would
	}
	view := p.viewLocked()
	for _, list := range [...][]*SessionTarget{p.mu.parkedFollowers, p.mu.parkedConsumers} {
		for _, t := range slices.Backward(list) { // a removal moves only the last element
			if !view.MayPark(new(t.reader(t.parked.role))) {
				p.unparkLocked(t, woken)
			}
		}
	}
}

// unparkLocked hands a target back to its session, and adds the session's wait to woken.
func (p *Partition) unparkLocked(t *SessionTarget, woken *wakeups) {
	s := t.session
	list := p.parkedListLocked(s)
	last := len(*list) - 1
	(*list)[last].parked.index = t.parked.index
	(*list)[t.parked.index] = (*list)[last]
	*list = slices.Delete(*list, last, last+1)
	p.parkedCount.Add(-1)

	s.parking.Lock()
	defer s.parking.Unlock()
	p.countSkipsLocked(t)
	t.parked.partition = nil
	s.parking.parked--
	s.parking.woken = append(s.parking.woken, t)
	if w := s.parking.wait; w != nil {
		woken.fetches, s.parking.wait = append(woken.fetches, w), nil
	}
}

// countSkipsLocked counts the fetches that have skipped a parked target, as if they had read it. The caller
// also holds the lock of the target's session.
func (p *Partition) countSkipsLocked(t *SessionTarget) {
	s := t.session
	skips := s.parking.fetches - t.parked.counted
	if skips == 0 {
		return
	}
	t.parked.counted += skips
	p.traffic.Fetches.Add(skips)
	if l := p.mu.leader; l != nil && t.parked.role == p.Role() {
		l.FollowerSkipped(s.parking.fetchedAt, s.client.Follower, s.client.BrokerEpoch)
	}
}

// countAllSkipsLocked brings the metrics and the leader state up to date for those who read them.
func (p *Partition) countAllSkipsLocked(parked []*SessionTarget) {
	for _, t := range parked {
		t.session.parking.Lock()
		p.countSkipsLocked(t)
		t.session.parking.Unlock()
	}
}

// noteChange must follow a change of the replica that neither updateMarksLocked nor changeRole sees.
func (p *Partition) noteChange() {
	p.wakeInFetcher()
	if p.parkedCount.Load() > 0 {
		p.wakeParked()
	}
}

// noteLogChange is noteChange for [storage.Log.OnChange], whose caller may hold any lock.
func (p *Partition) noteLogChange() {
	p.wakeInFetcher()
	if p.parkedCount.Load() > 0 {
		go p.wakeParked()
	}
}

func (p *Partition) wakeParked() {
	var woken wakeups
	p.mu.Lock()
	p.wakeParkedLocked(&woken)
	p.mu.Unlock()
	woken.run()
}

func (p *Partition) wakeInFetcher() {
	if f := p.fetcher.Load(); f != nil {
		f.noteChange(p)
	}
}
