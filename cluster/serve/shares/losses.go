package shares

import (
	"time"

	"github.com/kraftgo/kraftgo/replication/share"
	"github.com/kraftgo/kraftgo/wire"
)

// lossLogInterval is the least time in milliseconds between two log lines about the losses of a queue.
const lossLogInterval = 60_000

// lossNoticeTime is how long the status of a group reports a loss.
const lossNoticeTime = 24 * time.Hour

// logLosses is called with the queue's turn. It returns when it must be called again, or [share.Never].
func (q *queue) logLosses(now wire.Timestamp) wire.Timestamp {
	switch {
	case !q.machine.HasLosses():
	case now < q.nextLossLog:
		return q.nextLossLog
	default:
		l := q.machine.TakeLosses()
		q.nextLossLog = now + lossLogInterval
		q.s.opts.Log.Warn("a share group has ended records that no member has accepted, and no dead letter has", "group", q.group.id, "partition", q.name,
			"dead_without_letter", l.WithoutLetter, "deleted", l.Deleted, "first_offset", l.First)
	}
	return share.Never
}

// hasRecentLoss also finds the records that were deleted while no leader had the queue open.
func hasRecentLoss(now wire.Timestamp, p *share.Progress, counts share.Counts) bool {
	return counts.Lost > p.Lost || p.LossAt > 0 && int64(now-p.LossAt) < lossNoticeTime.Milliseconds()
}
