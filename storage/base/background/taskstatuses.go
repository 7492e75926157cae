package background

import (
	"context"
	"maps"
	"sync"
	"time"
)

// tickInterval is how often a board notes that the process runs.
const tickInterval = 10 * time.Second

// TaskStatuses has the duties of one node.
type TaskStatuses struct {
	mu        sync.Mutex // also guards the evidence of all workers
	limits    Limits
	tickedAt  time.Time
	counted   time.Duration // the clock at tickedAt
	workers   map[*Worker]bool
	histories map[Kind]*history
}

// history is what remains of all workers of a duty. The times are never until there is one.
type history struct{ succeededAt, failedAt time.Duration }

const never time.Duration = -1

// NewTaskStatuses returns an empty board. The caller calls [TaskStatuses.Run].
func NewTaskStatuses() *TaskStatuses {
	return &TaskStatuses{limits: defaultLimits, tickedAt: time.Now(), workers: map[*Worker]bool{}, histories: map[Kind]*history{}}
}

// SetLimits lets a test see a verdict without waiting for minutes.
func (b *TaskStatuses) SetLimits(l Limits) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.limits = l
}

// Run advances the board's clock until ctx ends.
func (b *TaskStatuses) Run(ctx context.Context) {
	tick := time.NewTicker(tickInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		b.mu.Lock()
		b.counted = b.nowLocked()
		b.tickedAt = time.Now()
		b.dropEndedLocked()
		b.mu.Unlock()
	}
}

// nowLocked returns for how long the process has run. While ticks are missing, it is suspended, and
// no duty can make progress.
func (b *TaskStatuses) nowLocked() time.Duration {
	return b.counted + min(time.Since(b.tickedAt), 2*tickInterval)
}

func (b *TaskStatuses) dropEndedLocked() {
	maps.DeleteFunc(b.workers, func(w *Worker, _ bool) bool { return w.ctx.Err() != nil })
}

// Start adds a worker, which rests at first. It counts until ctx ends or [Worker.End] is called.
// place is where it works, such as a directory, or "".
func (b *TaskStatuses) Start(ctx context.Context, kind Kind, place string) *Worker {
	if b == nil {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.histories[kind] == nil {
		b.histories[kind] = &history{never, never}
	}
	w := &Worker{board: b, ctx: ctx, place: place, history: b.histories[kind]}
	b.workers[w] = true
	return w
}
