package replica

import (
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/wire"
)

// TierWait is the time between the election of a replica and the end of its comparison with the bucket.
// The replica has no role meanwhile, and only the holder of the wait writes to its log.
type TierWait struct {
	Partition *Partition
	Epoch     wire.LeaderEpoch // of the election; no record has it yet
	// UnansweredSince is when a transaction coordinator first failed to answer. Only the holder uses it.
	UnansweredSince time.Time

	isDone  atomic.Bool
	failure atomic.Pointer[error]
}

func (p *Partition) awaitTier(epoch wire.LeaderEpoch) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.retired == wire.ErrNone {
		p.mu.tierWait = &TierWait{Partition: p, Epoch: epoch}
	}
}

// TierWait returns the wait of this replica, or nil.
func (p *Partition) TierWait() *TierWait {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mu.tierWait
}

// Write calls change, unless the replica has got a role meanwhile. A new role waits for change, which
// therefore must not call the bucket.
func (w *TierWait) Write(change func(*storage.Log) error) error {
	p := w.Partition
	p.roleLock.RLock()
	defer p.roleLock.RUnlock()
	if p.TierWait() != w {
		return storage.ErrLogChanged
	}
	defer p.lowerWatermark()
	return change(p.log)
}

// Report notes the result of a comparison.
func (w *TierWait) Report(err error) {
	if err != nil {
		w.failure.Store(&err)
	}
	w.isDone.Store(err == nil)
}

// IsDone reports whether the log has, durably, all that it can take from the bucket.
func (w *TierWait) IsDone() bool { return w.isDone.Load() }

// State says what the replica waits for.
func (w *TierWait) State() string {
	if err := w.failure.Load(); err != nil && !w.IsDone() {
		return (*err).Error()
	}
	return "that is under way"
}
