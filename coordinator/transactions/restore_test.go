package transactions

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/kraftgo/kraftgo/storage/kv"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

const restoreEpochGap = 1000

// A transaction that was open at a restore point may lack records, so its producer must not commit it.
func TestARestoreAbortsOpenTransactions(t *testing.T) {
	for name, c := range map[string]struct {
		restoredAfter time.Duration // from the start of the transaction, by the two clocks
		skippedEpochs wire.LeaderEpoch
		isAborted     bool
	}{
		"the clocks agree":                       {time.Hour, restoreEpochGap, true},
		"the original's clock was ahead":         {-time.Hour, restoreEpochGap, true},
		"the first coordinator has not finished": {time.Hour, 0, true},
		"it has begun after the restore":         {-time.Hour, 0, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, 1, 2)
				w.journal.FailsRandomly = false
				store, err := kv.OpenFS("store", vfs.NewMem())
				if err != nil {
					t.Fatal(err)
				}
				defer w.closeLogs()
				defer store.Close()
				original := w.start(store)
				p, at := &producer{w: w, name: "a"}, wire.TopicPartition{Topic: "t"}
				p.init()
				if code := p.write(at, "value"); code != wire.ErrNone {
					t.Fatal(code)
				}
				w.stop(original)

				w.restoredAt = time.Now().Add(c.restoredAfter)
				w.epoch += c.skippedEpochs
				defer w.stop(w.start(store))
				_, code := repeat(w, func(c *Coordinator, reply func(*message.EndTxnResponse)) {
					c.EndTxn(5, &message.EndTxnRequest{TransactionalID: p.name, ProducerID: p.id, ProducerEpoch: p.epoch, Committed: true}, reply)
				}, func(a *message.EndTxnResponse) wire.ErrorCode { return a.ErrorCode })
				p.init() // waits for the markers
				values, open := committed(t, w.partitions[at])
				if (code != wire.ErrNone) != c.isAborted || (len(values) == 0) != c.isAborted || open > 0 {
					t.Errorf("the commit gets %v, and the log has %q and %d open transactions; want aborted: %t", code, values, open, c.isAborted)
				}
			})
		})
	}
}
