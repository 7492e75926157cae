package disk

import (
	"context"

	"github.com/kraftgo/kraftgo/storage/base/duty"
)

// duties has the workers through which a directory reports its background work.
type duties struct {
	// ctx ends when the directory is closed or has failed. Its failure is reported by itself.
	ctx context.Context
	end context.CancelFunc

	retention, checkpoints, scrubbing *duty.Worker
	// compaction has the results of all threads. Each reports its progress through its own worker.
	compaction *duty.Worker
}

func (d *Disk) startDuties() {
	d.duties.ctx, d.duties.end = context.WithCancel(context.Background())
	d.duties.retention = d.startWorker(duty.Retention)
	d.duties.checkpoints = d.startWorker(duty.Checkpoints)
	d.duties.scrubbing = d.startWorker(duty.Scrubbing)
	d.duties.compaction = d.startWorker(duty.Compaction)
}

func (d *Disk) startWorker(kind duty.Kind) *duty.Worker {
	return d.options.Duties.Start(d.duties.ctx, kind, d.options.Dir)
}

// dropOutdatedFailures forgets the failures of logs that were repaired or deleted, or are no longer
// compacted.
func (c *cleaner) dropOutdatedFailures() {
	faults := c.d.Uncleanable()
	names := map[string]bool{}
	c.d.mu.RLock()
	for key := range faults {
		if r := c.d.mu.replicas[key]; r != nil {
			names[r.DirName()] = true
		}
	}
	c.d.mu.RUnlock()
	c.d.duties.compaction.KeepOnly(names)
}
