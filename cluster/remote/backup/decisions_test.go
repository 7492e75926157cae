package backup

import (
	"testing"

	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
	"github.com/kraftgo/kraftgo/coordinator/transactions/txn"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/record"
)

// Producer 7 has a transaction open in epoch 5.
func TestOnlyAProvenCommitIsRestored(t *testing.T) {
	type entry struct {
		state   txn.State
		epoch   wire.ProducerEpoch
		version int16
		gaps    int
	}
	for name, c := range map[string]struct {
		log                     []entry
		isInOrder               bool
		wantsCommit, wantsFence bool
	}{
		"it is open":                           {[]entry{{txn.PrepareCommit, 5, 2, 0}, {txn.CompleteCommit, 5, 2, 0}, {txn.Ongoing, 5, 2, 0}}, true, false, true},
		"its epoch shows the commit":           {[]entry{{txn.Ongoing, 5, 2, 0}, {txn.PrepareCommit, 6, 2, 1}, {txn.Ongoing, 6, 2, 2}, {txn.PrepareAbort, 7, 2, 2}}, false, true, false},
		"the cleaner has left only its end":    {[]entry{{txn.CompleteCommit, 6, 2, 1}}, false, true, false},
		"only the end of the one before":       {[]entry{{txn.CompleteCommit, 5, 2, 1}}, true, false, false},
		"only the end of an old client's":      {[]entry{{txn.CompleteCommit, 6, 0, 1}}, true, false, false},
		"only the next one is committed":       {[]entry{{txn.PrepareAbort, 6, 2, 0}, {txn.Ongoing, 6, 2, 0}, {txn.PrepareCommit, 7, 2, 0}}, true, false, false},
		"only the one before is known":         {[]entry{{txn.PrepareCommit, 5, 2, 0}, {txn.CompleteAbort, 6, 2, 1}}, true, false, false},
		"an old client commits":                {[]entry{{txn.PrepareCommit, 5, 0, 3}, {txn.CompleteCommit, 5, 0, 3}}, true, true, false},
		"an old client, and a reused name":     {[]entry{{txn.PrepareCommit, 5, 0, 0}}, false, false, false},
		"an old client's abort was cleaned":    {[]entry{{txn.PrepareCommit, 5, 0, 0}, {txn.CompleteAbort, 5, 0, 1}}, true, false, false},
		"an old client has begun the next one": {[]entry{{txn.PrepareCommit, 5, 0, 0}, {txn.CompleteCommit, 5, 0, 0}, {txn.Ongoing, 5, 0, 0}}, true, false, true},
	} {
		d := newDecisions("orders", c.isInOrder, []backupstatus.Transaction{{Partition: 1, ProducerID: 7, ProducerEpoch: 5}})
		for _, e := range c.log {
			v := &record.TransactionLogValue{ProducerID: 7, ProducerEpoch: e.epoch, TransactionStatus: int8(e.state), ClientTransactionVersion: e.version}
			if e.state < txn.CompleteCommit {
				v.TransactionPartitions = []record.TransactionLogValueTransactionPartition{{Topic: "orders", PartitionIDs: []wire.Partition{0, 1}}}
			}
			if r := (&batch.Record{Key: record.AppendKey(nil, &record.TransactionLogKey{TransactionalID: "id"}), Value: record.Append(nil, v, 1)}); d.isWanted(r) {
				d.visit(r, place{gaps: e.gaps})
			}
		}
		if commits, toAbort := d.result(); (commits != nil) != c.wantsCommit || (toAbort != nil) != c.wantsFence {
			t.Errorf("%s: got the commits %v, and %v to abort; want a commit: %t, one to abort: %t", name, commits, toAbort, c.wantsCommit, c.wantsFence)
		}
	}
}
