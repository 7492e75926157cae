package transactions

import (
	"sync/atomic"

	"github.com/kraftgo/kraftgo/coordinator/transactions/txn"
)

// counts are the numbers of transactional ids by state, and of transactions that have ended. Any
// goroutine may read them.
type counts struct {
	ids                          [txn.CompleteAbort + 1]atomic.Int64
	committed, aborted, timedOut atomic.Int64
	nameBytes                    atomic.Int64
}

// Stats says what a coordinator has done since the node has started, and what it has to do.
type Stats struct {
	Committed, Aborted int64 // transactions that have ended
	TimedOut           int64 // those among the aborted ones that had lasted too long
	IDs                int64 // transactional ids that this broker coordinates
	Ongoing            int64 // those among them with an open transaction, whose outcome is not decided
	AwaitMarkers       int64 // those whose transaction has a decided outcome, and waits until all its partitions have their markers
}

// Stats returns the present numbers.
func (c *Coordinator) Stats() Stats {
	s := Stats{Committed: c.counts.committed.Load(), Aborted: c.counts.aborted.Load(), TimedOut: c.counts.timedOut.Load()}
	for state := range c.counts.ids {
		n := c.counts.ids[state].Load()
		s.IDs += n
		switch txn.State(state) {
		case txn.Ongoing:
			s.Ongoing += n
		case txn.PrepareCommit, txn.PrepareAbort:
			s.AwaitMarkers += n
		}
	}
	return s
}

// Kept returns the number of transactional ids in memory, and the bytes of their names.
func (c *Coordinator) Kept() (ids, nameBytes int64) { return c.Stats().IDs, c.counts.nameBytes.Load() }

// count notes that the state of a transactional id changes from before to after. A
// [txn.Transaction] is the state of an id, even if the id has no transaction now. The parameter
// before is nil if the id was not known, and after is nil if it is not known any more.
func (c *counts) count(name string, before, after *txn.Transaction) {
	if before != nil {
		c.ids[before.State].Add(-1)
		c.nameBytes.Add(-int64(len(name)))
	}
	if after == nil {
		return
	}
	c.ids[after.State].Add(1)
	c.nameBytes.Add(int64(len(name)))
	if before == nil {
		return
	}
	switch {
	case before.State == txn.PrepareCommit && after.State == txn.CompleteCommit:
		c.committed.Add(1)
	case before.State == txn.PrepareAbort && after.State == txn.CompleteAbort:
		c.aborted.Add(1)
	}
}
