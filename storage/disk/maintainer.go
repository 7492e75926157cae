package disk

import (
	"container/heap"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/wire"
)

// maintainer has the goroutine that does a directory's background work. This goroutine writes
// checkpoints of changed logs, applies retention, and removes files.
type maintainer struct {
	d        *Disk
	wake     chan struct{}  // interrupts the wait for the next work; created by wakeChannel
	stopping chan struct{}  // closed by stop; nil: the goroutine was not started
	ended    sync.WaitGroup // waits for the goroutine

	appendedBytes atomic.Int64 // to all logs, since the last checkpoint began
	dirtyLogs     atomic.Int64 // of the next checkpoint, or of the last one if that had more
	hastened      atomic.Bool  // the next checkpoint begins early, because of appendedBytes
	mustRelieve   atomic.Bool  // see [Disk.Relieve]
	mustSeal      atomic.Bool  // the relief also seals segments for compaction

	// noting is held while the results of checkpoints are written. The cleaner makes checkpoints too.
	noting sync.Mutex

	// No other lock is taken while mu is locked.
	mu struct {
		sync.Mutex
		dirty        []*replica      // logs to include in the next checkpoint
		checkpointAt time.Time       // zero: no checkpoint is due, since nothing is dirty
		maintenance  maintenanceHeap // earliest first
		removals     []scheduledRemoval
	}
}

// scheduledRemoval is a directory to remove at a certain time.
type scheduledRemoval struct {
	dir   string
	at    time.Time
	bytes int64 // of its records; 0 if that is not known
}

// scheduledMaintenance says when maintainLog is to run for a replica.
type scheduledMaintenance struct {
	at time.Time
	r  *replica
}

type maintenanceHeap []scheduledMaintenance

func (h maintenanceHeap) Len() int           { return len(h) }
func (h maintenanceHeap) Less(i, j int) bool { return h[i].at.Before(h[j].at) }
func (h maintenanceHeap) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *maintenanceHeap) Push(x any)        { *h = append(*h, x.(scheduledMaintenance)) }
func (h *maintenanceHeap) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}

func (m *maintainer) start() {
	m.stopping = make(chan struct{})
	m.ended.Go(m.run)
	m.ended.Go(func() { m.d.syncNotes(m.stopping) })
	m.wakeUp()
}

func (m *maintainer) stop() {
	if m.stopping == nil {
		return
	}
	close(m.stopping)
	m.ended.Wait()
}

func (m *maintainer) wakeUp() {
	select {
	case m.wakeChannel() <- struct{}{}:
	default:
	}
}

func (m *maintainer) wakeChannel() chan struct{} {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.wake == nil {
		m.wake = make(chan struct{}, 1)
	}
	return m.wake
}

// markDirty adds a replica to the next checkpoint, and schedules a check of its retention.
func (d *Disk) markDirty(r *replica) {
	if r.dirty.Load() || r.dirty.Swap(true) {
		return
	}
	m := &d.maintainer
	m.mu.Lock()
	now := d.options.Now()
	m.mu.dirty = append(m.mu.dirty, r)
	m.dirtyLogs.Store(max(m.dirtyLogs.Load(), int64(len(m.mu.dirty))))
	wakesEarlier := m.mu.checkpointAt.IsZero()
	if wakesEarlier {
		m.mu.checkpointAt = now.Add(d.intervals().Checkpoint)
	}
	// If the checkpoint comes first, it checks the retention too.
	if d.intervals().firstCheck() < d.intervals().Checkpoint {
		wakesEarlier = m.scheduleLocked(r, now.Add(d.intervals().firstCheck())) || wakesEarlier
	}
	m.mu.Unlock()
	if wakesEarlier {
		m.wakeUp()
	}
}

// rescheduleRetention is called when a log's records or producers may expire earlier than its
// maintenance is scheduled. markDirty alone schedules nothing for a log that is dirty already.
func (d *Disk) rescheduleRetention(r *replica) {
	d.markDirty(r)
	m := &d.maintainer
	m.mu.Lock()
	wakesEarlier := m.scheduleLocked(r, d.options.Now().Add(d.intervals().firstCheck()))
	m.mu.Unlock()
	if wakesEarlier {
		m.wakeUp()
	}
}

// The checkpoint of a log takes about ten I/Os, in which a cloud disk could write 400 KiB of records. The default
// of Options.CheckpointBytes is ten times as much for each of usualCheckpointLogs. With more logs, a checkpoint
// waits for more bytes, but only up to maxCheckpointLogs, since a recovery reads these bytes.
const usualCheckpointLogs, maxCheckpointLogs = 128, 512

// checkpointBytes returns how many appended bytes make a checkpoint begin early.
func (m *maintainer) checkpointBytes() int64 {
	usual := m.d.options.CheckpointBytes
	return max(usual, usual/usualCheckpointLogs*min(m.dirtyLogs.Load(), maxCheckpointLogs))
}

// countAppended counts bytes that were appended to any log. When they reach
// checkpointBytes, the next checkpoint begins at once.
func (d *Disk) countAppended(bytes int) {
	m := &d.maintainer
	if m.appendedBytes.Add(int64(bytes)) < m.checkpointBytes() || !m.hastened.CompareAndSwap(false, true) {
		return
	}
	m.mu.Lock()
	scheduled := !m.mu.checkpointAt.IsZero()
	if scheduled {
		m.mu.checkpointAt = d.options.Now()
	}
	m.mu.Unlock()
	// After a checkpoint has begun, none is scheduled until a log is marked dirty again. So if
	// there is none, the next append tries again to make a checkpoint begin early.
	if !scheduled {
		m.hastened.Store(false)
		return
	}
	m.wakeUp()
}

// bringCheckpointForward makes the scheduled checkpoint begin at once, whatever number of bytes was
// appended. If no checkpoint is scheduled, it begins none.
func (m *maintainer) bringCheckpointForward() {
	m.mu.Lock()
	if !m.mu.checkpointAt.IsZero() {
		m.mu.checkpointAt = m.d.options.Now()
	}
	m.mu.Unlock()
	m.wakeUp()
}

// checkpointRetryPause is the longest time from a failed checkpoint to the next one.
const checkpointRetryPause = 20 * time.Second

// retryCheckpointSoon is called after a failed checkpoint, which has scheduled the next one.
func (m *maintainer) retryCheckpointSoon() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if latest := m.d.options.Now().Add(checkpointRetryPause); m.mu.checkpointAt.After(latest) {
		m.mu.checkpointAt = latest
	}
}

// markDirtyIfOpen marks a replica dirty, unless its log is still being opened. It is called by
// keeper.Start, which [storage.Open] may call before the replica has an open log.
func (d *Disk) markDirtyIfOpen(key wire.TopicIDPartition) {
	d.mu.RLock()
	r := d.mu.replicas[key]
	d.mu.RUnlock()
	if r != nil {
		d.markDirty(r)
	}
}

// removeLater schedules the removal of the directory of a deleted replica. The directory has a new
// name already. Until the removal, an operator can give it the old name again.
func (m *maintainer) removeLater(dir string, after time.Duration, bytes int64) {
	m.mu.Lock()
	m.mu.removals = append(m.mu.removals, scheduledRemoval{dir, m.d.options.Now().Add(after), bytes})
	m.mu.Unlock()
	m.wakeUp()
}

// FreeingBytes returns how much of the disk becomes free soon, since replicas were deleted.
func (d *Disk) FreeingBytes() int64 {
	m := &d.maintainer
	m.mu.Lock()
	defer m.mu.Unlock()
	sum := d.freer.waitingBytes.Load()
	for _, r := range m.mu.removals {
		sum += r.bytes
	}
	return sum
}

// takeRemovalsLocked returns the directories that are due for removal, and deletes them from the
// schedule.
func (m *maintainer) takeRemovalsLocked(now time.Time) (dirs []string) {
	m.mu.removals = slices.DeleteFunc(m.mu.removals, func(c scheduledRemoval) bool {
		if c.at.After(now) {
			return false
		}
		dirs = append(dirs, c.dir)
		return true
	})
	return dirs
}

func (m *maintainer) run() {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		next := m.runDue()
		if next.IsZero() {
			timer.Stop()
		} else {
			timer.Reset(max(time.Millisecond, next.Sub(m.d.options.Now())))
		}
		select {
		case <-m.stopping:
			return
		case <-m.wakeChannel():
		case <-timer.C:
		}
	}
}

// RunMaintenance does the background work that is due: checkpoints, retention and the removal of
// files. Only directories with [Options.Schedule] need this call. All others have a goroutine for
// this work.
func (d *Disk) RunMaintenance() { d.maintainer.runDue() }

// runDue does what is due, and returns when the next work is due. It returns the zero time if there
// is none.
func (m *maintainer) runDue() (next time.Time) {
	d := m.d
	now := d.options.Now()
	m.mu.Lock()
	isCheckpointDue := !m.mu.checkpointAt.IsZero() && !m.mu.checkpointAt.After(now)
	m.mu.Unlock()
	if d.Err() != nil {
		return time.Time{}
	}
	if isCheckpointDue {
		// A full disk does not take the directory offline here. A log that cannot continue without
		// room has called OnFault itself.
		d.duties.checkpoints.Expect(0)
		err := m.checkpointSlowly()
		d.refreshPosition()
		d.duties.checkpoints.Report("", err)
		d.duties.checkpoints.Rest()
		if storage.IsFull(err) {
			m.retryCheckpointSoon()
		} else if err != nil {
			d.markFailed(err)
		}
	}
	m.maintainDue()
	m.mu.Lock()
	defer m.mu.Unlock()
	next = m.mu.checkpointAt
	if len(m.mu.maintenance) > 0 && (next.IsZero() || m.mu.maintenance[0].at.Before(next)) {
		next = m.mu.maintenance[0].at
	}
	for _, c := range m.mu.removals {
		if next.IsZero() || c.at.Before(next) {
			next = c.at
		}
	}
	return next
}

// maintainDue removes the directories that are due for removal, and maintains the logs that are
// due.
func (m *maintainer) maintainDue() {
	d := m.d
	now := d.options.Now()
	m.mu.Lock()
	dirsToRemove := m.takeRemovalsLocked(now)
	var dueLogs []*replica
	for len(m.mu.maintenance) > 0 && !m.mu.maintenance[0].at.After(now) {
		e := heap.Pop(&m.mu.maintenance).(scheduledMaintenance)
		if e.at.Equal(e.r.maintenanceAt) { // otherwise an earlier entry has replaced this one
			e.r.maintenanceAt = time.Time{}
			dueLogs = append(dueLogs, e.r)
		}
	}
	m.mu.Unlock()
	d.duties.retention.Expect(0)
	defer d.duties.retention.Rest()
	for _, dir := range dirsToRemove {
		d.duties.retention.Progress()
		if err := removeDir(d.options.FS, d.files, dir); err != nil {
			d.markFailed(fmt.Errorf("remove %s: %w", dir, err))
		}
	}
	for _, r := range dueLogs {
		m.maintainLog(r)
	}
	m.relieveLogs()
}

// retentionLimit returns the offset below which retention may delete.
func (m *maintainer) retentionLimit(r *replica) wire.Offset {
	if format.KindOfReason(r.log.Suspect()) == format.IncompleteCopy {
		return 0 // a copy gets its start from its source, and would begin again if it started later
	}
	return m.d.highWatermark(r)
}

// maintainLog applies retention to a log, removes its old files, and schedules its next
// maintenance.
func (m *maintainer) maintainLog(r *replica) {
	d := m.d
	_, err := r.log.Retain(m.retentionLimit(r))
	var next time.Time
	if err == nil {
		next, err = r.log.EmptyTrash()
	}
	if !errors.Is(err, storage.ErrClosed) {
		d.duties.retention.Report("", err)
	}
	if err != nil {
		// ErrClosed means that the log was deleted meanwhile, or that it has reported its fault
		// itself. In both cases there is nothing to do.
		if !errors.Is(err, storage.ErrClosed) {
			d.markFailed(err)
		}
		return
	}
	earliest := d.options.Now().Add(d.intervals().Retention)
	at, ok := r.log.RetentionDue()
	if ok && at.Before(earliest) {
		at = earliest
	}
	// If records were appended since the last checkpoint, the log may be too large by the next
	// check.
	if r.dirty.Load() && d.intervals().Retention < d.intervals().Checkpoint {
		at, ok = earliest, true
	}
	if ok && (next.IsZero() || at.Before(next)) {
		next = at
	}
	// A log that is dirty gets no new schedule from its next append, which may bring a new producer.
	if at, ok = r.log.ProducersDue(); ok || r.dirty.Load() && d.intervals().Producers < d.intervals().Checkpoint {
		if earliest := d.options.Now().Add(d.intervals().Producers); at.Before(earliest) {
			at = earliest
		}
		if next.IsZero() || at.Before(next) {
			next = at
		}
	}
	if next.IsZero() {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.scheduleLocked(r, next)
}

// highWatermark returns the high watermark of a replica. Without replication that is the end of the
// durable records.
func (d *Disk) highWatermark(r *replica) wire.Offset {
	if d.options.HighWatermark != nil {
		return d.options.HighWatermark(r.Key())
	}
	return r.log.Durable()
}

// scheduleLocked schedules maintenance of a log. It reports whether this is now the earliest
// maintenance of all.
func (m *maintainer) scheduleLocked(r *replica, at time.Time) bool {
	if !r.maintenanceAt.IsZero() && !at.Before(r.maintenanceAt) {
		return false
	}
	r.maintenanceAt = at
	heap.Push(&m.mu.maintenance, scheduledMaintenance{at, r})
	return m.mu.maintenance[0].r == r
}
