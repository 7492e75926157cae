package disk

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/wire"
)

// CheckpointNow syncs all logs that have changed since the last checkpoint, and then writes the
// offsets from which recovery would read them. The background work does the same, but slowly, at
// the times that [Options] determine.
//
// If the disk is full ([storage.IsFull]), the previous checkpoint stays valid, and recovery would
// read from there. The next checkpoint then includes the same logs again. CheckpointNow also
// applies the retention of the logs, even if the disk is full. That may make room.
func (d *Disk) CheckpointNow() error {
	return d.maintainer.checkpointLogs(d.maintainer.takeDirty(), d.options.Syncers)
}

// takeDirty returns the logs that have changed since the last checkpoint. The next checkpoint is
// scheduled when another log changes.
func (m *maintainer) takeDirty() []*replica {
	m.appendedBytes.Store(0)
	m.hastened.Store(false)
	m.mu.Lock()
	defer m.mu.Unlock()
	dirty := m.mu.dirty
	m.dirtyLogs.Store(int64(len(dirty)))
	m.mu.dirty, m.mu.checkpointAt = nil, time.Time{}
	return dirty
}

// A checkpoint in the background should not delay producers, who wait for the same disk: when the
// files of a thousand logs were synced at once, the disk was busy for two seconds. So the logs are
// checkpointed one after the other, with pauses. If there are many logs, the whole checkpoint takes
// about half of the interval between two checkpoints. On a slow disk it takes longer, because the
// pause after each log lasts at least as long as the checkpoint of that log took, up to
// maxCheckpointPause.
const (
	// maxCheckpointPause is the longest pause after the checkpoint of a log. During a pause, the
	// goroutine does no other work, and the new recovery points are not written yet.
	maxCheckpointPause = 100 * time.Millisecond
	// logsPerPointWrite is the number of logs after which their new recovery points are written.
	logsPerPointWrite = 256
	// The logs are checkpointed within 1/intervalDivisor of the interval between two checkpoints.
	intervalDivisor = 2
)

// checkpointSlowly is CheckpointNow with pauses. If the directory is closed meanwhile,
// checkpointSlowly returns early, and [Disk.Close] makes the checkpoint of the remaining logs.
func (m *maintainer) checkpointSlowly() error {
	dirty := m.takeDirty()
	if m.stopping == nil { // a simulation has no goroutine that could wait
		return m.checkpointLogs(dirty, m.d.options.Syncers)
	}
	var errs []error
	pause := m.d.intervals().Checkpoint / time.Duration(intervalDivisor*max(1, len(dirty)))
	for list := range slices.Chunk(dirty, logsPerPointWrite) {
		results := make([]checkpointResult, 0, len(list))
		for _, r := range list {
			begun := time.Now()
			c, err := checkpointLog(r)
			if err != nil {
				return err
			}
			if c != nil {
				results = append(results, *c)
			}
			took := time.Since(begun)
			m.d.duties.checkpoints.Rest()
			m.maintainDue() // retention does not wait for the checkpoint
			m.d.duties.checkpoints.Expect(0)
			if !m.wait(min(max(pause-took, took), maxCheckpointPause)) {
				return nil
			}
		}
		errs = append(errs, m.noteCheckpoints(results))
	}
	return errors.Join(errs...)
}

// wait waits, unless so much was appended that the checkpoint must end soon. It returns false if
// the background work is to stop.
func (m *maintainer) wait(d time.Duration) bool {
	if m.appendedBytes.Load() >= m.checkpointBytes() {
		d = 0
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-m.stopping:
		return false
	case <-timer.C:
		return true
	}
}

// checkpointResult is the result of a log's checkpoint that has succeeded, or has failed only
// because the disk was full.
type checkpointResult struct {
	r             *replica
	timesLowered  int // result of keeper.timesLowered before the checkpoint; clearLimit needs it
	recoveryPoint wire.Offset
	fullErr       error // the disk was full; nil: the checkpoint succeeded
}

// checkpointLog checkpoints a log. It returns nil if the log was deleted meanwhile.
func checkpointLog(r *replica) (*checkpointResult, error) {
	r.dirty.Store(false)
	lowered := r.keeper.timesLowered()
	point, err := r.log.Checkpoint()
	switch {
	case errors.Is(err, storage.ErrClosed) && r.log.Err() == nil:
		return nil, nil
	case err == nil || storage.IsFull(err) && r.log.Err() == nil:
		return &checkpointResult{r, lowered, point, err}, nil
	}
	return nil, fmt.Errorf("checkpoint: %w", err)
}

// checkpointLogs checkpoints logs, at most `syncers` at a time.
func (m *maintainer) checkpointLogs(dirty []*replica, syncers int) error {
	if len(dirty) == 0 {
		return nil
	}
	var mu sync.Mutex
	var all []checkpointResult
	err := inParallel(syncers, dirty, func(r *replica) error {
		c, err := checkpointLog(r)
		if c != nil {
			mu.Lock()
			defer mu.Unlock()
			all = append(all, *c)
		}
		return err
	})
	if err != nil {
		return err
	}
	return m.noteCheckpoints(all)
}

// noteCheckpoints writes the new recovery points of logs, and applies the retention of these logs.
// If the disk was full, the next checkpoint includes the logs again.
func (m *maintainer) noteCheckpoints(all []checkpointResult) error {
	d := m.d
	m.noting.Lock()
	defer m.noting.Unlock()
	d.mu.Lock()
	// The cleaner may have made a later checkpoint of a log meanwhile, and cleaned up to it. So the
	// recovery point goes back only after a truncation.
	all = slices.DeleteFunc(all, func(c checkpointResult) bool {
		return c.fullErr == nil && cmp.Or(cmp.Compare(c.timesLowered, c.r.timesLowered), cmp.Compare(c.recoveryPoint, c.r.recoveryPoint)) < 0
	})
	for _, c := range all {
		if c.fullErr == nil {
			c.r.recoveryPoint, c.r.timesLowered = c.recoveryPoint, c.timesLowered
		}
	}
	d.mu.Unlock()
	writeErr := d.writeCheckpoints()
	if writeErr != nil && !storage.IsFull(writeErr) {
		return fmt.Errorf("checkpoint: %w", writeErr)
	}
	if writeErr == nil {
		if err := d.clearLimitsDurably(all); err != nil {
			return fmt.Errorf("checkpoint: %w", err)
		}
	}
	var err error
	for _, c := range all {
		if c.fullErr = cmp.Or(writeErr, c.fullErr); c.fullErr == nil {
			c.r.keeper.noteStoredPoint(c.recoveryPoint, c.timesLowered)
		} else {
			d.markDirty(c.r)
			err = fmt.Errorf("checkpoint: %w", c.fullErr)
		}
		m.maintainLog(c.r)
		d.duties.checkpoints.Progress()
	}
	return err
}

// clearLimitsDurably removes the limits on the recovery points of logs whose new points were
// written. If a limit came back after a power cut, recovery would begin there, among records that
// may be cleaned by then. A failed sync takes the directory offline, as in keeper.writeDurably.
func (d *Disk) clearLimitsDurably(all []checkpointResult) error {
	hasWritten := false
	for _, c := range all {
		if c.fullErr == nil && c.r.keeper.clearLimit(c.timesLowered) {
			hasWritten = true
		}
	}
	if !hasWritten {
		return nil
	}
	if err := d.offsets.sync(); err != nil {
		d.markFailed(fmt.Errorf("sync %s: %w", format.SlotsFile, err))
	}
	return d.Err()
}
