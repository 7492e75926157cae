package shares

import (
	"context"
	"maps"
	"math"
	"slices"

	"github.com/kraftgo/kraftgo/coordinator/groups/assignor"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
)

// These epochs of a request open and close its session.
const (
	OpenEpoch  = 0
	CloseEpoch = -1
)

type sessionKey struct{ group, member string }

// session has the partitions that a member fetches from this broker. Service.mu guards it.
type session struct {
	sessionKey
	isSerial   bool
	epoch      int32                   // of the next request
	partitions []wire.TopicIDPartition // sorted; replaced, and never changed
	parking    parking
	budget     *budget
	stopWatch  func() bool // of its connection
	// endFetch ends the wait of the latest fetch. Each takes memory for all partitions, so only one may wait.
	endFetch context.CancelFunc
}

// openSession checks the epoch of a request, and applies the request to its session. A request that is
// refused changes nothing. The result has the partitions to fetch, of which added are new.
func (s *Service) openSession(r *Request, endFetch context.CancelFunc) (_ *session, partitions []wire.TopicIDPartition, added map[wire.TopicIDPartition]bool, _ wire.ErrorCode) {
	maxSessions := s.opts.Settings(s.opts.Image()).MaxSessions
	s.mu.Lock()
	defer s.mu.Unlock()
	key := sessionKey{r.Group, r.Member}
	old := s.sessions[key]
	switch {
	case r.Epoch < CloseEpoch:
		return nil, nil, nil, wire.ErrInvalidShareSessionEpoch
	case r.Epoch == OpenEpoch && old == nil && len(s.sessions) >= maxSessions:
		return nil, nil, nil, wire.ErrShareSessionLimitReached
	case r.Epoch == OpenEpoch:
	case old == nil:
		return nil, nil, nil, wire.ErrShareSessionNotFound
	case r.Epoch == CloseEpoch:
		s.removeLocked(old)
		return old, nil, nil, wire.ErrNone
	case r.Epoch != old.epoch:
		return nil, nil, nil, wire.ErrInvalidShareSessionEpoch
	default:
		partitions = old.partitions
	}
	if r.IsFetch {
		partitions, added = updated(partitions, r)
	}
	growth := len(partitions)
	if old != nil {
		growth -= len(old.partitions)
	}
	if growth > 0 && s.sessionPartitions+growth > s.opts.MaxSessionPartitions {
		return nil, nil, nil, wire.ErrShareSessionLimitReached
	}
	s.sessionPartitions += growth
	present := old
	if r.Epoch == OpenEpoch {
		present = &session{sessionKey: key, isSerial: r.IsSerial, budget: &budget{holding: map[*queue]struct{}{}}, endFetch: func() {}}
		s.countSerialLocked(present, 1)
		if old != nil { // the member keeps its locks
			s.endLocked(old)
			present.budget = old.budget
		}
		present.stopWatch = context.AfterFunc(r.Connection, func() { s.spawn(func() { s.connectionClosed(present) }) })
		s.sessions[key] = present
	}
	if r.IsFetch && !r.IsRenewal {
		present.endFetch()
		present.endFetch = endFetch
	}
	present.parking.awake = slices.AppendSeq(present.parking.awake, maps.Keys(added))
	for _, p := range r.Partitions {
		present.parking.wakeLocked(p.ID)
	}
	for _, id := range r.Forgotten {
		present.parking.wakeLocked(id)
	}
	present.partitions, present.epoch = partitions, r.Epoch%math.MaxInt32+1
	return present, partitions, added, wire.ErrNone
}

// updated returns the partitions of a session after a fetch, and which of them are new.
func updated(partitions []wire.TopicIDPartition, r *Request) (_ []wire.TopicIDPartition, added map[wire.TopicIDPartition]bool) {
	for _, p := range r.Partitions {
		if _, has := slices.BinarySearchFunc(partitions, p.ID, assignor.Compare); !has {
			if added == nil {
				added = map[wire.TopicIDPartition]bool{}
			}
			added[p.ID] = true
		}
	}
	if len(added) == 0 && len(r.Forgotten) == 0 {
		return partitions, nil
	}
	forgotten := slices.SortedFunc(slices.Values(r.Forgotten), assignor.Compare)
	partitions = slices.DeleteFunc(slices.AppendSeq(slices.Clone(partitions), maps.Keys(added)), func(id wire.TopicIDPartition) bool {
		_, isForgotten := slices.BinarySearchFunc(forgotten, id, assignor.Compare)
		return isForgotten
	})
	slices.SortFunc(partitions, assignor.Compare)
	return slices.Clone(partitions), added // without the room of the forgotten ones
}

func (s *Service) endLocked(e *session) {
	s.countSerialLocked(e, -1)
	e.stopWatch()
	e.endFetch()
	e.parking.wakeAllLocked() // so that the queues forget it
}

func (s *Service) removeLocked(e *session) {
	s.endLocked(e)
	s.sessionPartitions -= len(e.partitions)
	delete(s.sessions, e.sessionKey)
}

// isOpen reports whether a session was neither closed nor replaced.
func (s *Service) isOpen(e *session) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.sessions[e.sessionKey] == e
}

func (s *Service) connectionClosed(e *session) {
	s.mu.Lock()
	isOpen := s.sessions[e.sessionKey] == e
	if isOpen {
		s.removeLocked(e)
	}
	s.mu.Unlock()
	if isOpen {
		s.release(e.sessionKey, s.settingsOf(e.group), true)
		s.store(e.group)
	}
}

// release ends the deliveries of a closed session. It returns the tickets of the group's queues.
//
// A member that has only lost its connection may work on. So in an ordered queue it keeps its locks.
func (s *Service) release(key sessionKey, c *groupSettings, isCutOff bool) map[*queue]int64 {
	var queues []*queue
	s.mu.Lock()
	if g := s.groups[key.group]; g != nil {
		queues = slices.Collect(maps.Values(g.queues))
	}
	s.mu.Unlock()
	tickets := map[*queue]int64{}
	for _, q := range queues {
		tickets[q], _ = q.step(c, func(now wire.Timestamp) {
			s.mu.Lock()
			isBack := s.sessions[key] != nil // what it has got since must stay locked
			s.mu.Unlock()
			if !isBack && !(isCutOff && c.IsOrdered) {
				q.machine.Release(now, &c.Config, key.member)
			}
		})
	}
	return tickets
}

// WideMembers implements the function of that name in [groups.Options].
//
// A busy or dead member must not hold up the partitions of an ordered queue, so all members get all of them. But then
// each member has a session on each broker. The groups of all coordinators may use half of a broker's sessions for that.
func (s *Service) WideMembers(group string) int {
	image := s.opts.Image()
	if !control.GroupSettingsOf(image, group).HasOrderedDefaults {
		return 0
	}
	return s.opts.Settings(image).MaxSessions / 2 / max(len(image.Unfenced()), 1)
}
