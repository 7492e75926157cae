package disk

import (
	"context"

	"github.com/kraftgo/kraftgo/storage/base/background"
)

// taskWorkers has the workers through which a directory reports its background work.
type taskWorkers struct {
	// ctx ends when the directory is closed or has failed. Its failure is reported by itself.
	ctx context.Context
	end context.CancelFunc

	retention, checkpoints, scrubbing *background.Worker
	// compaction has the results of all threads. Each reports its progress through its own worker.
	compaction *background.Worker
}

func (d *Disk) startDuties() {
	d.duties.ctx, d.duties.end = context.WithCancel(context.Background())
	d.duties.retention = d.startWorker(background.Retention)
	d.duties.checkpoints = d.startWorker(background.Checkpoints)
	d.duties.scrubbing = d.startWorker(background.Scrubbing)
	d.duties.compaction = d.startWorker(background.Compaction)
}

func (d *Disk) startWorker(kind background.Kind) *background.Worker {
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
