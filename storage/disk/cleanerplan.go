package disk

import (
	"cmp"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/base/background"
	"github.com/kraftgo/kraftgo/wire"
)

// dueLog is a log that has to be cleaned.
type dueLog struct {
	*replica
	dirtyRatio float64
}

// dueLogs returns the logs that have to be cleaned and are not in `skip`, the dirtiest first. Those
// whose dirty segments are past the stored recovery point get a checkpoint now, all together.
// Otherwise they would wait for the next regular one.
func (c *cleaner) dueLogs(skip map[wire.TopicIDPartition]bool, thread *background.Worker) (due []dueLog) {
	var unchecked []*replica
	for _, r := range c.d.replicasByName() {
		settings := r.log.Options().Compaction
		if settings == nil || skip[r.Key()] || !c.mayClean(r.Key()) {
			continue
		}
		thread.Expect(0)
		dirt, needsCheckpoint, err := c.measure(r)
		switch {
		case err != nil:
			c.markUncleanable(r, err)
		case !dirt.IsDue(settings):
			c.clearFault(r.Key())
		default:
			if due = append(due, dueLog{r, dirt.Ratio()}); needsCheckpoint {
				unchecked = append(unchecked, r)
			}
		}
	}
	c.dropOutdatedFailures()
	thread.Expect(time.Duration(len(unchecked)) * slowCheckpoint)
	// On a full disk, the logs are cleaned up to their previous recovery points.
	if err := c.d.maintainer.checkpointLogs(unchecked, 1); err != nil && !storage.IsFull(err) {
		c.d.markFailed(err)
		return nil
	}
	if len(unchecked) > 0 {
		c.d.maintainer.wakeUp() // the checkpoints have scheduled the retention of these logs
	}
	slices.SortStableFunc(due, func(a, b dueLog) int { return cmp.Compare(b.dirtyRatio, a.dirtyRatio) })
	return due
}

// measure returns how much of a log could be cleaned, and whether that needs a checkpoint first.
func (c *cleaner) measure(r *replica) (dirt storage.Dirt, needsCheckpoint bool, err error) {
	if err := r.log.RollOutdated(); err != nil {
		return dirt, false, err
	}
	if dirt, err = r.log.DirtAfterCheckpoint(c.d.highWatermark(r)); err != nil || dirt.DirtyBytes == 0 {
		return dirt, false, err
	}
	now, err := r.log.Dirt(c.limit(r))
	return dirt, now.DirtyBytes < dirt.DirtyBytes, err
}

const (
	// slowCheckpoint is how long the checkpoint of one log may take on a slow disk.
	slowCheckpoint = 10 * time.Second
	// faultReportPause is how often a log that cannot be cleaned is reported and checked for damage.
	faultReportPause = 10 * time.Minute
)

// cleaningRetry says how long a log is not cleaned after a cleaning of it has failed, unless the
// disk was full or damage is repaired. Meanwhile no replica of the partition removes tombstones.
type cleaningRetry struct {
	background.Backoff
	reportedAt time.Time
}

// mayClean reports whether a log is not being cleaned, and markUncleanable has not excluded it.
func (c *cleaner) mayClean(key wire.TopicIDPartition) bool {
	now := c.d.options.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	fault := c.mu.faults[key]
	return !c.mu.busy[key] && (fault == nil || storage.IsFull(fault) || c.mu.retries[key].IsDue(now))
}

// take marks a log as busy, and the caller removes this mark after the cleaning. It returns false
// if another thread has the log.
func (c *cleaner) take(key wire.TopicIDPartition) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	wasBusy := c.mu.busy[key]
	c.mu.busy[key] = true
	return !wasBusy
}
