package logdirs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/disk"
	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/wire"
)

// move is a replica that moves to another directory. Its records are copied to a new log there,
// while the old log stays in use. Then the new log replaces the old one.
//
// A crash before the end leaves the old log, and a log that is marked as a copy: Open deletes the
// copy. A crash while the old log is being deleted leaves two whole logs: Open deletes one of them.
type move struct {
	replica disk.Replica
	path    string // of the new directory
	stop    context.CancelFunc
	copy    *storage.Log // nil: the copy does not exist yet; guarded by Set.mu
}

// ErrCannotMove is the error for a replica that cannot be moved now.
var ErrCannotMove = errors.New("the replica cannot be moved to another log directory")

// Move begins to move a replica to another directory, and does not wait for the end of the move. If
// the replica is still moving to a different directory, Move ends that move first. If the replica
// is already in the directory at `path`, Move does nothing else.
func (s *Set) Move(key wire.TopicIDPartition, path string) error {
	if err := s.checkMove(path); err != nil {
		return err
	}
	from := s.holder(key)
	if from == nil {
		return disk.ErrUnknownReplica
	}
	replicas, source := from.Replicas(), from.Log(key)
	at := slices.IndexFunc(replicas, func(r disk.Replica) bool { return r.Key() == key })
	if at < 0 || source == nil {
		return disk.ErrUnknownReplica // it was deleted just now
	}
	if why := source.Suspect(); why != "" {
		return fmt.Errorf("%w: it is being repaired: %s", ErrCannotMove, why)
	}
	if _, _, isMissing := source.Missing(); isMissing {
		return fmt.Errorf("%w: it is being repaired: %w", ErrCannotMove, storage.ErrMissing)
	}
	ctx, cancel := context.WithCancel(s.ctx)
	m := &move{replica: replicas[at], path: path, stop: cancel}
	s.mu.Lock()
	defer s.mu.Unlock()
	if old := s.moves[key]; old != nil {
		if old.path == path {
			cancel()
			return nil
		}
		old.stop()
		delete(s.moves, key)
	}
	if from.Dir() == path {
		cancel()
		return nil
	}
	previous := s.lastMove
	done := make(chan struct{})
	s.lastMove, s.moves[key] = done, m
	s.running.Go(func() {
		defer close(done)
		defer cancel()
		if previous != nil { // one move after the other, so that each gets the whole speed of the disks
			<-previous
		}
		err := s.runMove(ctx, m)
		s.endMove(m)
		if ctx.Err() == nil && s.holder(key) != nil { // a replica that is gone needs no move
			s.moved.note(m, err)
		}
		if s.options.OnMoved != nil && ctx.Err() == nil {
			s.options.OnMoved(m.replica, path, err)
		}
	})
	return nil
}

// runMove moves a replica.
func (s *Set) runMove(ctx context.Context, m *move) error {
	key := m.replica.Key()
	from, to := s.holder(key), s.workingAt(m.path)
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case from == nil:
		return disk.ErrUnknownReplica
	case to == nil:
		return ErrOffline
	case from == to:
		return nil // an earlier move to this directory was ended too late, and is complete
	}
	source := from.Log(key)
	if source == nil {
		return disk.ErrUnknownReplica
	}
	s.mu.Lock()
	s.copying = m
	s.mu.Unlock()
	if err := to.AddCopy(m.replica); err != nil {
		return err
	}
	s.mu.Lock()
	m.copy = to.Log(key)
	s.mu.Unlock()
	// The partition is closed while finish runs. So the copy is synced before, and then gets what
	// was appended during that sync.
	c := &copier{source: source, to: m.copy, room: to.Room()}
	err := c.catchUp(ctx, s.pace)
	if err == nil {
		err = m.copy.Sync()
	}
	if err == nil {
		err = c.catchUp(ctx, s.pace)
	}
	if err == nil {
		err = s.options.Exchange(m.replica, func() error { return s.finish(ctx, m, from, c) })
	}
	if errors.Is(err, storage.ErrCorrupt) {
		from.CheckWholeLog(key)
	}
	if err != nil {
		return errors.Join(err, to.Delete(key))
	}
	return nil
}

// finish copies what was appended to the source since it was last copied, and then deletes the
// source. The partition is closed meanwhile.
func (s *Set) finish(ctx context.Context, m *move, from *disk.Disk, c *copier) error {
	key, source := m.replica.Key(), c.source
	if from.Log(key) != source || from.Err() != nil || s.workingAt(m.path) == nil {
		return fmt.Errorf("%w: it was deleted, or a directory has failed", ErrCannotMove)
	}
	if why := source.Suspect(); why != "" {
		return fmt.Errorf("%w: corruption was found in it: %s", ErrCannotMove, why)
	}
	err := c.catchUp(ctx, func(context.Context, int, time.Duration) {}) // no pauses, since clients wait
	if err == nil {
		err = c.complete()
	}
	if err == nil {
		err = m.copy.Sync()
	}
	if err == nil {
		err = m.copy.ClearSuspect()
	}
	if err != nil {
		return err
	}
	// An error means that the old directory has failed. Unless it is the first one, it is opened
	// again later, and its replica is deleted then.
	if err := from.Delete(key); err != nil && from == s.first {
		return err
	}
	s.endMove(m)
	s.ForgetOffline(key) // the old directory may have failed just now
	return nil
}

// endMove notes that a move has ended. If it was successful, the copy is the replica's log from now
// on. Otherwise the copy was deleted.
func (s *Set) endMove(m *move) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.copying == m {
		s.copying = nil
	}
	if key := m.replica.Key(); s.moves[key] == m { // otherwise a newer move has replaced it
		delete(s.moves, key)
	}
}

// isCopyLocked reports whether the log that a directory has for a replica is an incomplete copy.
// s.mu must be locked, at least for reading.
func (s *Set) isCopyLocked(key wire.TopicIDPartition, dir string) bool {
	m := s.copying
	return m != nil && m.path == dir && m.replica.Key() == key
}

// workingAt returns the directory at a path, or nil if it does not work.
func (s *Set) workingAt(path string) *disk.Disk {
	for _, d := range s.working() {
		if d.Dir() == path {
			return d
		}
	}
	return nil
}

// maxCopyPause bounds the pause after each portion that is copied.
const maxCopyPause = 100 * time.Millisecond

// pace waits after n bytes were copied in the time `took`.
func (s *Set) pace(ctx context.Context, n int, took time.Duration) {
	s.moveRate.Wait(n, min(took, maxCopyPause), ctx.Done())
}

// SetMoveRate limits how many bytes a second are copied between directories; 0: there is no limit.
func (s *Set) SetMoveRate(bytesPerSecond float64) { s.moveRate.SetRate(bytesPerSecond) }

// Moving is a replica that moves to another directory.
type Moving struct {
	Replica disk.Replica
	Path    string // of the new directory
	Bytes   int64  // copied so far
	Lag     int64  // records that are not copied yet
}

// Moves returns the replicas that move, sorted by name.
func (s *Set) Moves() []Moving {
	s.mu.RLock()
	all := make([]*move, 0, len(s.moves))
	copies := map[*move]*storage.Log{}
	for _, m := range s.moves {
		all, copies[m] = append(all, m), m.copy
	}
	s.mu.RUnlock()
	slices.SortFunc(all, func(a, b *move) int {
		return cmp.Or(cmp.Compare(a.replica.Topic, b.replica.Topic), cmp.Compare(a.replica.Partition, b.replica.Partition))
	})
	out := make([]Moving, 0, len(all))
	for _, m := range all {
		state := Moving{Replica: m.replica, Path: m.path}
		if source := s.Log(m.replica.Key()); source != nil {
			state.Lag = int64(source.End() - source.LocalStart())
			if c := copies[m]; c != nil {
				state.Bytes, state.Lag = c.Size(), int64(max(0, source.End()-max(c.End(), source.LocalStart())))
			}
		}
		out = append(out, state)
	}
	return out
}

// copiedTo returns the offset up to which a replica that moves was copied. Nothing at or above this
// offset may be cleaned. Otherwise the cleaner could remove a tombstone that was not copied yet,
// and the copy would have to begin again.
func (s *Set) copiedTo(key wire.TopicIDPartition) wire.Offset {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if m := s.moves[key]; m != nil && m.copy != nil {
		return m.copy.End()
	}
	return wire.Offset(1<<63 - 1)
}

// dropCopies deletes replicas in a directory that was just opened: copies that a move has not
// completed, and replicas that another directory has too. Of two logs of one replica, only one
// stays. While the broker starts, the log with the lower latest leader epoch is deleted, or the
// shorter log if these epochs are equal. After the start, the log in the directory that was just
// opened is deleted, since the partition already uses the log in the other directory.
func (s *Set) dropCopies(d *disk.Disk) error {
	var dropped []error
	for _, r := range d.Replicas() {
		key := r.Key()
		if format.KindOfReason(d.Log(key).Suspect()) == format.IncompleteCopy {
			dropped = append(dropped, d.Delete(key))
			continue
		}
		for _, other := range s.working() {
			l := other.Log(key)
			if other == d || l == nil || format.KindOfReason(l.Suspect()) == format.IncompleteCopy {
				continue
			}
			own := d.Log(key)
			if s.isOpen || cmp.Or(cmp.Compare(l.LatestEpoch(), own.LatestEpoch()), cmp.Compare(l.End(), own.End())) >= 0 {
				dropped = append(dropped, d.Delete(key))
			} else {
				dropped = append(dropped, other.Delete(key))
			}
			break
		}
	}
	return errors.Join(dropped...)
}
