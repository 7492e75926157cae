package shard

import (
	"time"

	"github.com/kraftgo/kraftgo/storage/kv"
	"github.com/kraftgo/kraftgo/wire"
)

// A machine changes its state before the records of the change are committed. If they fail, the
// state of their owner is lost: the log may have them or not. The machine drops that state, and
// calls Lose. The shard has it loaded again from the store.

// Reloader is implemented by each machine that calls [Shard.Lose].
type Reloader interface {
	// Reload loads the state of an owner from the store. No record of the owner is being written.
	Reload(store *kv.Partition, owner string) error
}

const (
	// failedWritePause is the pause between a failed write and the loading of the state. The loaded
	// state may need the same write again, which fails at once while too few replicas are in sync.
	failedWritePause = 100 * time.Millisecond
	// reloadInterval is the pause after a failed attempt to load a state again.
	reloadInterval = time.Second
)

// Lose notes that the machine has dropped the state of an owner.
//
// A batch that timed out may still be committed after the state was loaded. That is harmless if the
// next record replaces the owner's whole state. Otherwise the caller passes a barrier: records that
// change nothing. The state is loaded only when they, and so all earlier ones, are committed.
func (s *Shard) Lose(owner string, barrier ...Record) {
	if len(barrier) > 0 || !s.IsLost(owner) {
		s.lost[owner] = barrier
	}
	if now, _ := s.Now(); s.nextReload <= now || s.nextReload == never {
		s.nextReload = now + failedWritePause
	}
	s.WakeAt(s.nextReload)
}

// IsLost reports whether the state of an owner must be loaded again.
func (s *Shard) IsLost(owner string) bool {
	_, isLost := s.lost[owner]
	return isLost
}

// HasLost reports whether [Shard.IsLost] is true for any owner.
func (s *Shard) HasLost() bool { return len(s.lost) > 0 }

// WhenLoaded calls f when the state of an owner is not lost, which is usually at once. If the state
// cannot be loaded now, or the shard ends, it calls refuse instead.
func (s *Shard) WhenLoaded(owner string, f func(), refuse func(code wire.ErrorCode)) {
	switch {
	case !s.IsLost(owner):
		f()
	case s.IsWriting(owner):
		s.AfterWrites(owner, func() { s.WhenLoaded(owner, f, refuse) }, refuse)
	case s.reload(owner):
		f()
	default:
		refuse(wire.ErrCoordinatorNotAvailable)
	}
}

// reloadLost loads the states that are lost, if that is due.
func (s *Shard) reloadLost(now time.Duration) {
	if s.nextReload <= now {
		for owner := range s.lost {
			if !s.IsWriting(owner) {
				s.reload(owner)
			}
		}
		s.nextReload = never
		if len(s.lost) > 0 {
			s.nextReload = now + reloadInterval
		}
	}
	s.WakeAt(s.nextReload)
}

// reload loads the state of an owner, or writes its barrier. It reports whether the state is loaded.
func (s *Shard) reload(owner string) bool {
	if barrier := s.lost[owner]; len(barrier) > 0 {
		s.WriteFor(owner, barrier, func(code wire.ErrorCode) {
			if code == wire.ErrNone {
				s.lost[owner] = nil
				s.reload(owner)
			}
		})
		return false
	}
	store, ok := s.Store()
	if !ok {
		return false
	}
	if err := s.machine.(Reloader).Reload(store, owner); err != nil {
		s.opts.Log.Error("could not load a state of a coordinator again", "topic", s.opts.Topic, "partition", s.id.Partition, "owner", owner, "error", err)
		return false
	}
	delete(s.lost, owner)
	return true
}
