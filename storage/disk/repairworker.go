package disk

import (
	"context"
	"errors"
	"maps"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/wire"
)

// ErrNoCopy means that no other replica can repair a damaged one.
var ErrNoCopy = errors.New("no other replica is in sync")

// repairWorker finds out what exactly is damaged in logs that seem to be damaged, and replaces damaged
// segments by the records of other replicas. Its goroutine runs while there is something to do.
type repairWorker struct {
	d     *Disk
	ctx   context.Context // ends when the directory is closed
	stop  context.CancelFunc
	ended sync.WaitGroup // waits for the goroutine
	wake  chan struct{}  // has a token after a suspicion was added

	// No other lock is taken while mu is locked.
	mu struct {
		sync.Mutex
		isRunning  bool
		suspicions map[suspicionKey]*suspicion
		total      Scrubbed
	}
}

// suspicionKey identifies a segment by one of its offsets. Once damage was found, that is the
// offset at which the segment starts.
type suspicionKey struct {
	replica wire.TopicIDPartition
	at      wire.Offset
}

// suspicion is a segment that may be damaged, or certainly is. It is removed when the segment was
// repaired, or is gone. If the segment was sound, it is removed some time later, so that a reader
// who tries again and again does not cause a check each time.
//
// The fields from damage on are guarded by mender.mu.
type suspicion struct {
	suspicionKey
	coversLaterSegments bool            // the later segments must be checked too
	damage              *storage.Damage // nil: none was found
	end                 wire.Offset     // of the segment; 0: it was not checked yet
	err                 error           // of the last attempt to repair the segment
	failures            int             // attempts that have failed in a row
	pause               time.Duration   // after the last of them
	reported            bool            // OnDamage was called
	due                 time.Time
}

const (
	// maxSuspicions bounds how many segments wait for a check. If there are more, the scrubber
	// finds them.
	maxSuspicions = 1000
	// After a segment was found to be sound, readers cannot cause another check of the segment for
	// the time minRecheckPause.
	minRecheckPause = time.Minute
	// notSealedRetryPause is the pause before another attempt to repair a segment that was still in
	// use for appends.
	notSealedRetryPause = time.Second
	// maxRepairRetryPause is the longest pause between two attempts to repair a segment.
	maxRepairRetryPause = 10 * time.Minute
	// failuresToReport is how many attempts must fail before the damage is reported. A single
	// attempt may have failed only because another broker was restarting.
	failuresToReport = 4
)

func newRepairWorker(d *Disk) *repairWorker {
	m := &repairWorker{d: d, wake: make(chan struct{}, 1)}
	m.ctx, m.stop = context.WithCancel(context.Background())
	m.mu.suspicions = map[suspicionKey]*suspicion{}
	return m
}

// CheckLog schedules a check of the segment that has the offset `at` of a log. If the segment is
// damaged, it is repaired. CheckLog is called when a reader has found something wrong there. It
// does not block.
func (d *Disk) CheckLog(key wire.TopicIDPartition, at wire.Offset) {
	d.mender.add(&suspicion{suspicionKey: suspicionKey{key, at}})
}

// CheckWholeLog is CheckLog for all segments.
func (d *Disk) CheckWholeLog(key wire.TopicIDPartition) {
	d.mender.add(&suspicion{suspicionKey: suspicionKey{key, 0}, coversLaterSegments: true})
}

// RepairNow checks and repairs what [Disk.CheckLog] has scheduled. Only directories with
// [Options.Schedule] need this call. All others have a goroutine for this work.
func (d *Disk) RepairNow() { d.mender.mendDue() }

// add adds a suspicion, unless there is one for the same segment.
func (m *repairWorker) add(s *suspicion) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for key, has := range m.mu.suspicions {
		if key.replica == s.replica && key.at <= s.at && s.at < max(has.end, key.at+1) && !s.coversLaterSegments {
			return
		}
	}
	if len(m.mu.suspicions) < maxSuspicions {
		m.addLocked(s)
	}
}

// addLocked adds a suspicion, unless the segment is already known to be damaged. In that case the
// mender keeps the suspicion that it has for the segment. If the new suspicion is only for this
// segment, it is dropped. If it covers the later segments too, it is added for the segments after
// the damaged one.
func (m *repairWorker) addLocked(s *suspicion) {
	for has := m.mu.suspicions[s.suspicionKey]; has != nil && has.damage != nil; has = m.mu.suspicions[s.suspicionKey] {
		if !s.coversLaterSegments {
			return
		}
		s.at = has.end
	}
	m.mu.suspicions[s.suspicionKey] = s
	select {
	case m.wake <- struct{}{}:
	default:
	}
	if m.d.options.Schedule == nil && !m.mu.isRunning && m.ctx.Err() == nil {
		m.mu.isRunning = true
		m.ended.Go(m.run)
	}
}

// interrupt makes the goroutine end soon. The caller then waits for it with m.ended.
func (m *repairWorker) interrupt() {
	m.mu.Lock() // add starts no goroutine from now on
	defer m.mu.Unlock()
	m.stop()
}

// noteVerified counts what a check of a segment has found. If the segment is damaged, noteVerified
// also adds a suspicion, so that the segment is repaired.
func (m *repairWorker) noteVerified(r *replica, v storage.Verified) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.total.Bytes += v.Bytes
	if v.Reindexed {
		m.mu.total.Reindexed++
	}
	key := suspicionKey{r.Key(), v.Base}
	if has := m.mu.suspicions[key]; v.Damage == nil || has != nil && has.damage != nil {
		return
	}
	m.mu.total.Found++
	m.addLocked(&suspicion{suspicionKey: key, damage: v.Damage, end: v.End})
}

func (m *repairWorker) run() {
	for {
		next, ok := m.mendDue()
		m.mu.Lock()
		if m.ctx.Err() != nil || !ok && len(m.mu.suspicions) == 0 {
			m.mu.isRunning = false
			m.mu.Unlock()
			return
		}
		m.mu.Unlock()
		timer := time.NewTimer(max(next.Sub(m.d.options.Now()), time.Millisecond))
		select {
		case <-timer.C:
		case <-m.wake:
		case <-m.ctx.Done():
		}
		timer.Stop()
	}
}

// mendDue checks and repairs what is due, and returns when the next suspicion is due. ok is false
// if there is none.
func (m *repairWorker) mendDue() (next time.Time, ok bool) {
	for m.ctx.Err() == nil {
		var first *suspicion
		var current suspicion
		m.mu.Lock()
		for _, s := range m.mu.suspicions {
			if first == nil || s.due.Before(first.due) {
				first, current = s, *s
			}
		}
		m.mu.Unlock()
		if first == nil {
			return next, false
		}
		if current.due.After(m.d.options.Now()) {
			return current.due, true
		}
		m.mend(first, current)
	}
	return next, false
}

// mend checks a segment that may be damaged, or repairs one that is. The parameter current is a
// copy of the suspicion.
func (m *repairWorker) mend(s *suspicion, current suspicion) {
	d := m.d
	d.mu.RLock()
	r := d.mu.replicas[s.replica]
	d.mu.RUnlock()
	switch {
	// The replica was deleted, or the segment was found to be sound some time ago.
	case r == nil, current.damage == nil && current.end > 0:
		m.remove(s)
	case current.damage == nil:
		m.verify(r, s)
	case s.at == missingAt:
		m.refill(r, s, current)
	case !errors.Is(current.err, storage.ErrNotSealed) && m.isGone(r, s.at):
		m.remove(s)
		d.cleaner.clearFault(s.replica)
	default:
		hasReplaced, err := m.repair(r, s.at)
		if err == nil && hasReplaced {
			err = m.verifyRepaired(r, s.at)
		}
		if m.ctx.Err() != nil {
			return
		}
		if errors.Is(err, storage.ErrNotSealed) && r.dirty.Load() && d.highWatermark(r) >= current.end {
			d.maintainer.bringCheckpointForward() // the repair waits only for a checkpoint, and readers get errors until then
		}
		if err != nil {
			m.retryLater(s, err)
			return
		}
		m.remove(s)
		if d.cleaner.clearFault(s.replica); hasReplaced {
			m.finish(s, current)
		}
	}
}

// isGone checks a damaged segment again before it is repaired or reported. It reports whether the
// damage is gone, for example because the segment was cut or replaced.
func (m *repairWorker) isGone(r *replica, base wire.Offset) bool {
	v, isChecked, err := r.log.VerifySegment(base, func(int) error { return m.ctx.Err() })
	if !isChecked || err != nil {
		return false
	}
	if v.Base != base {
		m.noteVerified(r, v) // the damage may be in a segment with another start now
	}
	return v.Base != base || v.Damage == nil
}

// repair replaces the segment that starts at an offset by the records of another replica.
func (m *repairWorker) repair(r *replica, base wire.Offset) (hasReplaced bool, err error) {
	return r.log.Repair(base, storage.Repair{Limit: m.d.cleaner.limit(r), Copy: func(q storage.Wanted) (storage.Copied, error) {
		if m.d.options.CopyRecords == nil {
			return storage.Copied{}, ErrNoCopy
		}
		return m.d.options.CopyRecords(m.ctx, r.Key(), q)
	}})
}

// verifyRepaired returns an error if a segment that was replaced is damaged on the disk again.
func (m *repairWorker) verifyRepaired(r *replica, base wire.Offset) error {
	v, _, err := r.log.VerifySegment(base, func(int) error { return m.ctx.Err() })
	if err == nil && v.Base == base && v.Damage != nil {
		err = v.Damage.Err
	}
	return err
}

// finish counts and reports a repaired segment.
func (m *repairWorker) finish(s *suspicion, current suspicion) {
	m.mu.Lock()
	m.mu.total.Repaired++
	m.mu.Unlock()
	m.report(s.replica, Damage{Damage: *current.damage, IsRepaired: true})
}

// verify checks a segment of which it is not known yet whether it is damaged.
func (m *repairWorker) verify(r *replica, s *suspicion) {
	portionEnd := time.Now()
	v, more, err := r.log.VerifySegment(s.at, func(int) error {
		if m.d.options.Schedule == nil {
			backoff.Sleep(m.ctx, min(time.Since(portionEnd), maxPortionPause)) // clients have half of the disk's time
		}
		portionEnd = time.Now()
		return m.ctx.Err()
	})
	if m.ctx.Err() != nil {
		return
	}
	m.remove(s)
	if !more || err != nil {
		return
	}
	m.noteVerified(r, v)
	if v.Damage == nil {
		r.log.DropCache(v.Base)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if v.Damage == nil && !s.coversLaterSegments {
		m.addLocked(&suspicion{suspicionKey: suspicionKey{s.replica, v.Base}, end: v.End, due: m.d.options.Now().Add(minRecheckPause)})
	}
	if s.coversLaterSegments {
		m.addLocked(&suspicion{suspicionKey: suspicionKey{s.replica, v.End}, coversLaterSegments: true})
	}
}

// retryLater notes why a segment could not be repaired, and when it is tried again.
func (m *repairWorker) retryLater(s *suspicion, err error) {
	m.mu.Lock()
	s.err = err
	if errors.Is(err, storage.ErrNotSealed) {
		s.due = m.d.options.Now().Add(notSealedRetryPause)
	} else {
		longest := maxRepairRetryPause
		if s.at == missingAt {
			longest = maxRefillRetryPause
		}
		s.pause = backoff.Double(s.pause, time.Second, longest) // no jitter: failures are counted
		s.due = m.d.options.Now().Add(s.pause)
		s.failures++
	}
	mustReport := !s.reported && (s.failures >= failuresToReport || errors.Is(err, ErrNoCopy))
	s.reported = s.reported || mustReport
	damage := Damage{Damage: *s.damage, RepairError: err}
	m.mu.Unlock()
	if mustReport {
		m.report(s.replica, damage)
	}
}

func (m *repairWorker) report(key wire.TopicIDPartition, damage Damage) {
	if m.d.options.OnDamage != nil {
		m.d.options.OnDamage(key, damage)
	}
}

// remove removes a suspicion, unless another one has taken its place.
func (m *repairWorker) remove(s *suspicion) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mu.suspicions[s.suspicionKey] == s {
		delete(m.mu.suspicions, s.suspicionKey)
	}
}

// Damages returns the damaged ranges that were found and not repaired yet.
func (d *Disk) Damages() map[wire.TopicIDPartition][]Damage {
	m := d.mender
	all := map[wire.TopicIDPartition][]Damage{}
	m.mu.Lock()
	for key, s := range m.mu.suspicions {
		if s.damage != nil {
			all[key.replica] = append(all[key.replica], Damage{Damage: *s.damage, RepairError: s.err})
		}
	}
	m.mu.Unlock()
	maps.DeleteFunc(all, func(key wire.TopicIDPartition, _ []Damage) bool { return d.Log(key) == nil })
	return all
}
