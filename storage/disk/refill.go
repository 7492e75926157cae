package disk

import (
	"errors"
	"time"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/wire"
)

const (
	// missingAt stands for the missing records of a log in a suspicionKey. No segment starts there.
	missingAt wire.Offset = -1
	// maxRefillRetryPause is short, since a failed attempt costs little, and consumers wait.
	maxRefillRetryPause = 2 * time.Second
)

// noteMissing makes the mender copy the records that a log misses, if there are any.
func (m *repairWorker) noteMissing(r *replica) {
	from, to, isMissing := r.log.ToRefill()
	if !isMissing {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	key := suspicionKey{r.Key(), missingAt}
	delete(m.mu.suspicions, key) // an attempt that is just ending would remove it
	m.mu.total.Found++
	m.addLocked(&suspicion{suspicionKey: key, damage: &storage.Damage{From: from, To: to, Err: storage.ErrMissing}})
}

// refill makes one attempt to copy the missing records of a log.
func (m *repairWorker) refill(r *replica, s *suspicion, current suspicion) {
	d := m.d
	hasCopied, err := r.log.Refill(storage.Repair{Limit: d.cleaner.limit(r), Copy: func(q storage.Wanted) (storage.Copied, error) {
		if d.options.CopyMissing == nil {
			return storage.Copied{Source: &logcopy.Description{Start: q.UpTo}}, nil
		}
		return d.options.CopyMissing(m.ctx, r.Key(), q)
	}})
	if m.ctx.Err() != nil {
		return
	}
	if errors.Is(err, storage.ErrNotSealed) && d.highWatermark(r) >= current.damage.To {
		d.markDirty(r)
		d.maintainer.bringCheckpointForward()
	}
	if err != nil {
		m.retryLater(s, err)
		return
	}
	m.remove(s)
	m.noteMissing(r) // a reader may have found the next hole meanwhile
	if hasCopied {
		d.rescheduleRetention(r) // the log has older segments now
		m.finish(s, current)
	}
}
