package shares

import (
	"cmp"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/replication/share"
)

// batchTurn is how long the fetches of a group may keep to a batch that is partly delivered. If each began with another
// partition, the batches of many partitions would push each other out of the cache of excerpts.
const batchTurn = 100 * time.Millisecond

// serving says when a queue has last had its turn among the others. Service.mu guards it.
type serving struct {
	since         time.Duration // since the start of the service; 0: never
	isWithinBatch bool
}

func (v serving) keepsTurn(now time.Duration) bool { return v.isWithinBatch && now < v.since+batchTurn }

// inTurn returns the targets that have a queue, the one that has waited longest for its turn first.
func (e *exchange) inTurn(targets []target) []*target {
	now, list := time.Since(e.s.started), make([]*target, 0, len(targets))
	e.s.mu.Lock()
	for i := range targets {
		if t := &targets[i]; t.queue != nil {
			if list, t.rank = append(list, t), t.queue.serving.since; t.queue.serving.keepsTurn(now) {
				t.rank = -1
			}
		}
	}
	e.s.mu.Unlock()
	slices.SortStableFunc(list, func(a, b *target) int { return cmp.Compare(a.rank, b.rank) })
	return list
}

// noteGrant is called for each grant with records.
func (q *queue) noteGrant(g *share.Grant) {
	now := time.Since(q.s.started)
	q.s.mu.Lock()
	defer q.s.mu.Unlock()
	if !q.serving.keepsTurn(now) {
		q.serving.since = max(now, q.group.lastTurn+1) // a coarse clock must not make two queues equal
		q.group.lastTurn = q.serving.since
	}
	q.serving.isWithinBatch = g.EndsWithinBatch
}
