package transactions

import (
	"github.com/kraftgo/kraftgo/coordinator/transactions/txn"
	"github.com/kraftgo/kraftgo/wire"
)

// Abort ends the transaction that a producer has begun at a time as a timeout does, if it is still open. It is for one that
// has lost records with their topic. Abort calls reply when the transaction cannot be committed any more, or has ended before.
func (c *Coordinator) Abort(name string, producer wire.ProducerID, startedAt wire.Timestamp, reply func(wire.ErrorCode)) {
	done := func() { reply(wire.ErrNone) }
	c.runOnShard(name, func(m *machine) {
		m.handleRequest(&request{name: name, isTimeout: true, refuse: reply, decide: func(c txn.Config, t *txn.Transaction, call txn.Call) (txn.Decision, func()) {
			return txn.AbortBegunAt(c, t, producer, startedAt, call), done
		}})
	}, reply)
}
