package transactions

import (
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/kraftgo/kraftgo/storage/kv"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// A coordinator without a proof of its leadership verifies no transaction, and fences no producer.
func TestACoordinatorThatIsCutOffAnswersNothingFromMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, 2)
		w.journal.FailsRandomly = false
		store, err := kv.OpenFS("store", vfs.NewMem())
		if err != nil {
			t.Fatal(err)
		}
		defer w.closeLogs()
		defer store.Close()
		c := w.start(store)
		defer w.stop(c)
		p := &producer{w: w, name: "a"}
		p.init()
		if code := p.write(wire.TopicPartition{Topic: "t"}, "value"); code != wire.ErrNone {
			t.Fatal(code)
		}
		verify := func(epoch wire.ProducerEpoch) wire.ErrorCode {
			code := make(chan wire.ErrorCode, 1)
			c.AddPartitions(5, &message.AddPartitionsToTxnRequest{Transactions: []message.AddPartitionsToTxnRequestTransaction{{
				TransactionalID: "a", ProducerID: p.id, ProducerEpoch: epoch, VerifyOnly: true, Topics: []message.AddPartitionsToTxnRequestTopic{{Name: "t", Partitions: []wire.Partition{0}}},
			}}}, func(a *message.AddPartitionsToTxnResponse) {
				code <- a.ResultsByTransaction[0].TopicResults[0].ResultsByPartition[0].PartitionErrorCode
			})
			return <-code
		}
		if own, newer := verify(p.epoch), verify(p.epoch+1); own != wire.ErrNone || newer != wire.ErrProducerFenced {
			t.Errorf("with a proof, the producer's epoch gets %v, and a newer one %v; want none and PRODUCER_FENCED", own, newer)
		}
		w.isCutOff.Store(true)
		if own, newer := verify(p.epoch), verify(p.epoch+1); own != wire.ErrNotCoordinator || newer != wire.ErrNotCoordinator {
			t.Errorf("without a proof, the producer's epoch gets %v, and a newer one %v; want NOT_COORDINATOR", own, newer)
		}
	})
}
