package shares

import (
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/coordinator/groups/assignor"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/wire"
)

// setWaiting says whether the member counts as one that waits for work. It does so also while it is awake to
// look for some, since new records wake all members at once.
func (e *exchange) setWaiting(isWaiting bool) {
	if e.isWaiting == isWaiting {
		return
	}
	e.s.mu.Lock()
	defer e.s.mu.Unlock()
	e.isWaiting = isWaiting
	fetches := e.s.waiting[e.Group]
	if !isWaiting {
		if delete(fetches, e); len(fetches) == 0 {
			delete(e.s.waiting, e.Group)
		}
	} else if fetches == nil {
		e.s.waiting[e.Group] = map[*exchange]struct{}{e: {}}
	} else {
		fetches[e] = struct{}{}
	}
}

// waitingFor returns the members of a group that wait for the records of a partition.
func (s *Service) waitingFor(group string, id wire.TopicIDPartition) (members []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for e := range s.waiting[group] {
		if _, has := slices.BinarySearchFunc(e.partitions, id, assignor.Compare); has {
			members = append(members, e.Member)
		}
	}
	return members
}

// wait returns when a partition may have records for the fetch, or after a time.
func (e *exchange) wait(targets []target, timeout time.Duration) {
	wake := make(chan struct{}, 1)
	logs := replica.NewFetchWait(true, func() { signal(wake) })
	eachQueue := func(f func(*target)) {
		for i := range targets {
			if targets[i].queue != nil {
				f(&targets[i])
			}
		}
	}
	eachQueue(func(t *target) {
		if logs.Watch(t.partition, t.highWatermark); t.pending != nil {
			logs.WatchContext(t.pending)
		}
	})
	if !logs.Start(timeout) {
		return
	}
	e.s.mu.Lock()
	if k := &e.session.parking; e.fetching.Err() == nil { // otherwise the session's next fetch may be waiting
		if k.wake = wake; k.wakeups != e.wakeups {
			signal(wake)
		}
	}
	eachQueue(func(t *target) {
		if t.queue.waiting == nil {
			t.queue.waiting = map[chan struct{}]struct{}{}
		}
		if t.queue.waiting[wake] = struct{}{}; t.queue.wakeups != t.wakeups || t.queue.dropped != wire.ErrNone {
			signal(wake)
		}
	})
	e.s.mu.Unlock()
	select {
	case <-wake:
	case <-e.fetching.Done():
	case <-e.s.ctx.Done():
	}
	logs.Cancel()
	e.s.mu.Lock()
	eachQueue(func(t *target) { delete(t.queue.waiting, wake) })
	e.s.mu.Unlock()
}
