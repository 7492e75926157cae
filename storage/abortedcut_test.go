package storage

import (
	"testing"

	"github.com/kraftgo/kraftgo/wire"
)

// If a log was truncated and the process is then killed, the .txnindex file may still have an
// aborted transaction that was cut off. Open must remove this entry, even if nothing was appended
// after the truncation. The producer's next transaction gets the same offsets, and must not count
// as aborted.
func TestTruncatedTransactionsDoNotComeBack(t *testing.T) {
	fs, k := testFS(t), &testCheckpointStore{}
	l, _ := testLog(t, fs, k, Options{})
	mustAppend(t, l, testBatch{})
	transact := func(marker string, sequence wire.Sequence) {
		mustAppend(t, l, testBatch{idPlusOne: 1, epoch: 1, sequence: sequence, transactional: true})
		mustAppend(t, l, testBatch{idPlusOne: 1, epoch: 1, marker: marker})
	}
	transact("abort", 0)
	point, err := l.Checkpoint()
	if err != nil {
		t.Fatal(err)
	}
	k.kept.RecoveryPoint = point
	if _, err := l.Truncate(1); err != nil {
		t.Fatal(err)
	}
	l, _ = testLog(t, fs, k, Options{}) // the process was killed
	transact("commit", 0)
	if got, err := l.AbortedTransactions(0, l.End()); err != nil || len(got) > 0 {
		t.Errorf("AbortedTransactions returned %v, %v; want none", got, err)
	}
}
