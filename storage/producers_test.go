package storage

import (
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// step is one append, with its expected result.
type step struct {
	batch         testBatch
	markerVersion int16 // TransactionVersion of the append of a marker
	wantCode      wire.ErrorCode
	wantDuplicate bool
	wantFirst     wire.Offset // 0: not checked
}

// seqBatch returns a batch of an idempotent producer, with count records. The producer id goes into
// testBatch.idPlusOne, where 0 means that the batch has none.
func seqBatch(id wire.ProducerID, epoch wire.ProducerEpoch, sequence wire.Sequence, count int32) testBatch {
	return testBatch{idPlusOne: id + 1, epoch: epoch, sequence: sequence, records: count, timestamp: 999_000}
}

// txnBatch returns a batch of one record in a transaction.
func txnBatch(id wire.ProducerID, epoch wire.ProducerEpoch, sequence wire.Sequence) testBatch {
	b := seqBatch(id, epoch, sequence, 1)
	b.transactional = true
	return b
}

// txnMarker returns a marker that ends a transaction. result is "commit" or "abort", and
// coordinator is the coordinator epoch.
func txnMarker(id wire.ProducerID, epoch wire.ProducerEpoch, result string, coordinator int32) testBatch {
	return testBatch{idPlusOne: id + 1, epoch: epoch, marker: result, coordEpoch: coordinator, timestamp: 999_000}
}

const outOfOrder = wire.ErrOutOfOrderSequenceNumber

func TestProducerRules(t *testing.T) {
	for name, steps := range map[string][]step{
		"sequences follow":                       {{batch: seqBatch(1, 0, 0, 3)}, {batch: seqBatch(1, 0, 3, 2)}, {batch: seqBatch(1, 0, 6, 1), wantCode: outOfOrder}, {batch: seqBatch(1, 0, 4, 1), wantCode: outOfOrder}, {batch: seqBatch(1, 0, 5, 1)}},
		"an unknown producer may start anywhere": {{batch: seqBatch(1, 5, 77, 1)}, {batch: seqBatch(1, 5, 78, 1)}},
		"the last batches are recognised when they are retried": {
			{batch: seqBatch(1, 0, 0, 1)}, {batch: seqBatch(1, 0, 1, 2)}, {batch: seqBatch(1, 0, 3, 1)}, {batch: seqBatch(1, 0, 4, 1)}, {batch: seqBatch(1, 0, 5, 1)}, {batch: seqBatch(1, 0, 6, 1)},
			{batch: seqBatch(1, 0, 1, 2), wantDuplicate: true, wantFirst: 1}, {batch: seqBatch(1, 0, 6, 1), wantDuplicate: true, wantFirst: 6},
			{batch: seqBatch(1, 0, 0, 1), wantDuplicate: true}, {batch: seqBatch(1, 0, 1, 1), wantCode: outOfOrder}, {batch: seqBatch(1, 0, 7, 1), wantFirst: 7},
		},
		"the sequence wraps around": {
			{batch: seqBatch(1, 0, math.MaxInt32-1, 2)}, {batch: seqBatch(1, 0, 0, 1)}, {batch: seqBatch(1, 0, 1, 1)},
			{batch: seqBatch(1, 0, math.MaxInt32-1, 2), wantDuplicate: true},
		},
		"the sequence wraps around within a batch": {
			{batch: seqBatch(1, 0, math.MaxInt32, 3)}, {batch: seqBatch(1, 0, 2, 1)}, {batch: seqBatch(1, 0, math.MaxInt32, 3), wantDuplicate: true},
		},
		"a new epoch starts at 0": {
			{batch: seqBatch(1, 0, 0, 3)}, {batch: seqBatch(1, 1, 3, 1), wantCode: outOfOrder}, {batch: seqBatch(1, 1, 0, 1)}, {batch: seqBatch(1, 0, 3, 1), wantCode: wire.ErrInvalidProducerEpoch},
			{batch: seqBatch(1, 0, 0, 3), wantCode: wire.ErrInvalidProducerEpoch},
		},
		"producers do not affect one another": {{batch: seqBatch(1, 0, 0, 1)}, {batch: seqBatch(2, 0, 0, 1)}, {batch: seqBatch(1, 0, 1, 1)}, {batch: seqBatch(2, 0, 1, 1)}},
		"a transaction ends with its marker": {
			{batch: txnBatch(1, 0, 0)}, {batch: txnBatch(1, 0, 1)}, {batch: seqBatch(1, 0, 2, 1), wantCode: wire.ErrInvalidTxnState}, {batch: txnMarker(1, 0, "commit", 3)},
			{batch: seqBatch(1, 0, 2, 1)},
		},
		"an older coordinator is fenced": {
			{batch: txnBatch(1, 0, 0)}, {batch: txnMarker(1, 0, "commit", 3)}, {batch: txnBatch(1, 0, 1)}, {batch: txnMarker(1, 0, "abort", 2), wantCode: wire.ErrTransactionCoordinatorFenced},
			{batch: txnMarker(1, 0, "abort", 3)},
		},
		"a marker of version 2 has a higher epoch": {
			{batch: txnBatch(1, 4, 0)}, {batch: txnMarker(1, 4, "commit", 0), markerVersion: 2, wantCode: wire.ErrInvalidProducerEpoch}, {batch: txnMarker(1, 5, "commit", 0), markerVersion: 2},
			{batch: txnMarker(1, 5, "commit", 0), markerVersion: 2}, {batch: txnBatch(1, 4, 1), wantCode: wire.ErrInvalidProducerEpoch},
			{batch: txnBatch(1, 5, 1), wantCode: outOfOrder}, {batch: txnBatch(1, 5, 0)}, {batch: txnMarker(1, 5, "abort", 0), markerVersion: 2, wantCode: wire.ErrInvalidProducerEpoch},
		},
		"a marker of version 1 has the same epoch": {{batch: txnBatch(1, 4, 0)}, {batch: txnMarker(1, 3, "commit", 0), markerVersion: 1, wantCode: wire.ErrInvalidProducerEpoch}, {batch: txnMarker(1, 4, "commit", 0), markerVersion: 1}},
		"a marker with a higher epoch fences":      {{batch: txnBatch(1, 4, 0)}, {batch: txnMarker(1, 5, "abort", 0)}, {batch: txnBatch(1, 4, 1), wantCode: wire.ErrInvalidProducerEpoch}},
	} {
		t.Run(name, func(t *testing.T) {
			l, _ := testLog(t, testFS(t), &testCheckpointStore{}, Options{})
			for i, s := range steps {
				end := l.End()
				r, code, err := l.AppendAsLeader(Append{Batches: s.batch.encode(), LeaderEpoch: 1, Origin: originOf(s.batch), TransactionVersion: s.markerVersion})
				if err != nil || code != s.wantCode || r.Duplicate != s.wantDuplicate {
					t.Fatalf("step %d returned %+v, %v (%v); want %v, duplicate: %v", i, r, code, err, s.wantCode, s.wantDuplicate)
				}
				if s.wantFirst != 0 && r.First != s.wantFirst {
					t.Fatalf("step %d: first offset %d, want %d", i, r.First, s.wantFirst)
				}
				if (code != 0 || r.Duplicate) && l.End() != end {
					t.Fatalf("step %d: a refused or duplicate batch moved the end of the log to %d; want %d", i, l.End(), end)
				}
			}
			before := l.ActiveProducers()
			if err := l.Close(); err != nil {
				t.Fatal(err)
			}
			checkSameProducers(t, l, before)
		})
	}
}

// checkSameProducers opens a closed log again twice: as after a clean stop, and with a recovery.
// Each time it compares the producers with `before`.
func checkSameProducers(t *testing.T, l *Log, before []Producer) {
	t.Helper()
	for _, kept := range []Kept{{Clean: true, RecoveryPoint: l.End(), Started: true}, {Started: true}} {
		c := l.config
		c.Kept = kept
		reopened, _, err := Open(c, Options{})
		if err != nil {
			t.Fatal(err)
		}
		after := reopened.ActiveProducers()
		if len(after) != len(before) {
			t.Fatalf("producers are %+v after a restart, want %+v", after, before)
		}
		for i := range after {
			if after[i] != before[i] {
				t.Errorf("producer is %+v after a restart, want %+v", after[i], before[i])
			}
		}
		reopened.Abandon()
	}
}

func TestLastStableOffsetIsBelowOpenTransactions(t *testing.T) {
	l, _ := testLog(t, testFS(t), &testCheckpointStore{}, Options{})
	mustAppend(t, l, seqBatch(9, 0, 0, 1)) // offset 0
	mustAppend(t, l, txnBatch(1, 0, 0))    // 1
	mustAppend(t, l, txnBatch(2, 0, 0))    // 2
	checkStable := func(highWatermark, stable wire.Offset) {
		t.Helper()
		if got := l.LastStableOffset(highWatermark); got != stable {
			t.Fatalf("last stable offset for the high watermark %d is %d, want %d", highWatermark, got, stable)
		}
	}
	checkStable(1, 1)
	checkStable(3, 1)
	if late, recent := l.HasLateTransaction(-time.Minute), l.HasLateTransaction(time.Minute); !late || recent {
		t.Fatalf("HasLateTransaction returned %v for -1m, and %v for 1m; want true and false", late, recent)
	}
	mustAppend(t, l, txnMarker(1, 0, "abort", 0)) // 3
	checkStable(3, 1)                             // the marker is not below the high watermark
	checkStable(4, 2)
	mustAppend(t, l, txnMarker(2, 0, "commit", 0)) // 4
	checkStable(4, 2)
	checkStable(5, 5)
	if l.HasLateTransaction(-time.Minute) {
		t.Fatal("HasLateTransaction returned true without an open transaction, want false")
	}
	if l.HasOpenTransaction(1, 0) {
		t.Fatal("HasOpenTransaction returned true for an aborted transaction, want false")
	}
	aborted, err := l.AbortedTransactions(0, 5)
	if err != nil || len(aborted) != 1 || aborted[0] != (segment.AbortedTransaction{ProducerID: 1, FirstOffset: 1}) {
		t.Fatalf("AbortedTransactions(0, 5) returned %+v, %v; want the one of producer 1, from offset 1", aborted, err)
	}
	if aborted, err = l.AbortedTransactions(4, 5); err != nil || len(aborted) != 0 {
		t.Fatalf("AbortedTransactions(4, 5) returned %+v, %v; want none", aborted, err)
	}
}

func TestUnverifiedTransactionIsRefused(t *testing.T) {
	l, _ := testLog(t, testFS(t), &testCheckpointStore{}, Options{VerifyTransactions: true})
	add := func(b testBatch, g VerificationGuard) wire.ErrorCode {
		t.Helper()
		_, code, err := l.AppendAsLeader(Append{Batches: b.encode(), LeaderEpoch: 1, Guard: g, Origin: originOf(b)})
		if err != nil {
			t.Fatal(err)
		}
		return code
	}
	if code := add(txnBatch(1, 0, 0), 0); code != wire.ErrInvalidTxnState {
		t.Fatalf("append without a guard: %v, want INVALID_TXN_STATE", code)
	}
	guard, needed := l.StartVerification(1, 0, 0, false)
	if !needed || guard == 0 {
		t.Fatalf("StartVerification returned %d, %v; want a guard, and true", guard, needed)
	}
	// A marker that is appended while the coordinator verifies the transaction must make the guard
	// invalid. Otherwise a late batch of the aborted transaction would open it again.
	if code := add(txnMarker(1, 0, "abort", 0), 0); code != 0 {
		t.Fatalf("append of a marker: %v, want no error", code)
	}
	if code := add(txnBatch(1, 0, 0), guard); code != wire.ErrInvalidTxnState {
		t.Fatalf("append with an invalid guard: %v, want INVALID_TXN_STATE", code)
	}
	if guard, needed = l.StartVerification(1, 0, 0, false); !needed {
		t.Fatal("StartVerification returned needed = false, want true: the transaction is not open")
	}
	if code := add(txnBatch(1, 0, 0), guard); code != 0 {
		t.Fatalf("append with a valid guard: %v, want no error", code)
	}
	if _, needed = l.StartVerification(1, 0, 1, true); needed {
		t.Fatal("StartVerification returned needed = true, want false: the transaction is open")
	}
	if code := add(txnBatch(1, 0, 1), 0); code != 0 {
		t.Fatalf("append to the open transaction without a guard: %v, want no error", code)
	}
	// A producer that uses a new epoch for each transaction begins a transaction with the epoch of
	// the previous transaction's marker. That marker may still be on its way.
	guard, _ = l.StartVerification(4, 1, 0, true)
	if code := add(txnMarker(4, 1, "commit", 0), 0); code != 0 {
		t.Fatalf("append of the marker of the previous transaction: %v, want no error", code)
	}
	if code := add(txnBatch(4, 1, 0), guard); code != 0 {
		t.Fatalf("append after the marker of the previous transaction: %v, want no error: the guard is still valid", code)
	}
	guard, _ = l.StartVerification(5, 1, 0, true)
	if code := add(txnMarker(5, 2, "abort", 0), 0); code != 0 {
		t.Fatalf("append of the marker of this transaction: %v, want no error", code)
	}
	if code := add(txnBatch(5, 1, 0), guard); code == 0 {
		t.Fatal("a late batch of an aborted transaction was appended")
	}
	if guard, _ = l.StartVerification(2, 0, 5, true); add(txnBatch(2, 0, 5), guard) != outOfOrder {
		t.Fatal("an unknown producer with an epoch for each transaction started at sequence 5; want OUT_OF_ORDER_SEQUENCE_NUMBER")
	}
	if code := add(seqBatch(3, 0, 9, 1), 0); code != 0 {
		t.Fatalf("append without a transaction: %v, want no verification", code)
	}
}

// A replica was copied after a producer's batches were deleted, and has only the marker of its last
// transaction. If it refused the next batch, a client could change its epoch within a transaction.
func TestAProducerThatIsKnownOnlyByAMarkerGoesOn(t *testing.T) {
	for hasEpochForEach, want := range map[bool]wire.ErrorCode{false: wire.ErrNone, true: outOfOrder} {
		l, _ := testLog(t, testFS(t), &testCheckpointStore{}, Options{VerifyTransactions: true})
		mustAppend(t, l, txnMarker(1, 3, "commit", 0))
		guard, _ := l.StartVerification(1, 3, 7, hasEpochForEach)
		if _, code, err := l.AppendAsLeader(Append{Batches: txnBatch(1, 3, 7).encode(), LeaderEpoch: 1, Guard: guard}); code != want || err != nil {
			t.Errorf("an epoch for each transaction: %t; sequence 7 gets %v, %v; want %v", hasEpochForEach, code, err, want)
		}
	}
}

// A producer that got no response to its last five batches retries all of them. The log must
// recognise each batch, and return its offset. That must be so even after several restarts without
// an append between them. With Kafka's snapshots, which have only the last batch, the log would
// have to search its files for the others.
func TestFiveBatchesAreKnownAcrossRestarts(t *testing.T) {
	for _, crash := range []bool{false, true} {
		fs, k := testFS(t), &testCheckpointStore{}
		l, _ := testLog(t, fs, k, Options{})
		for i := range 7 {
			mustAppend(t, l, seqBatch(1, 0, wire.Sequence(i), 1))
		}
		for range 3 {
			if crash {
				if _, err := l.Checkpoint(); err != nil {
					t.Fatal(err)
				}
				l.Abandon()
			} else if err := l.Close(); err != nil {
				t.Fatal(err)
			}
			l, _ = testLog(t, fs, k, Options{})
		}
		for i := range 5 {
			r := mustAppend(t, l, seqBatch(1, 0, wire.Sequence(2+i), 1))
			if !r.Duplicate || r.First != wire.Offset(2+i) {
				t.Fatalf("crash %v: retried sequence %d returned %+v, want a duplicate with that offset", crash, 2+i, r)
			}
		}
		if r := mustAppend(t, l, seqBatch(1, 0, 1, 1)); !r.Duplicate || r.First != 1 {
			t.Fatalf("crash %v: retried sequence 1 returned %+v, want a duplicate at offset 1", crash, r)
		}
	}
}

// A retried batch is found in the log even if the producer's state no longer has it, because the
// producer has written many batches since. For example, a leader with a hung disk does not respond
// to five requests, but another broker has replicated these five batches. That broker becomes the
// next leader, and appends later batches of the client. Then the client retries the five batches.
// If the next leader returned OUT_OF_ORDER_SEQUENCE_NUMBER, all later batches would wait until the
// five deliveries have timed out.
func TestOldBatchesAreFoundInTheLog(t *testing.T) {
	for name, o := range map[string]Options{"one segment": {IndexInterval: 200}, "many segments": {IndexInterval: 200, SegmentBytes: 4096}, "no index": {IndexInterval: 1 << 30}} {
		fs, k := testFS(t), &testCheckpointStore{}
		l, _ := testLog(t, fs, k, o)
		firstOffsets := map[wire.Sequence]wire.Offset{} // by the first sequence of the batch
		const firstSequence = math.MaxInt32 - 100       // so that the sequences wrap around in the middle of the test
		next := wire.Sequence(firstSequence)
		for i := range 100 {
			r := mustAppend(t, l, seqBatch(1, 3, next, 2))
			firstOffsets[next] = r.First
			if next += 2; int64(next) > math.MaxInt32 || next < 0 {
				next = wire.Sequence(int64(next) - math.MaxInt32 - 1)
			}
			for j := range i % 3 {
				mustAppend(t, l, testBatch{records: 1, idPlusOne: wire.ProducerID(100 + i), sequence: wire.Sequence(j), valueBytes: 50})
			}
		}
		retry := func(b testBatch) (Appended, wire.ErrorCode) {
			r, code, err := l.AppendAsLeader(Append{Batches: b.encode(), LeaderEpoch: 1})
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			return r, code
		}
		for s, first := range firstOffsets {
			if r, code := retry(seqBatch(1, 3, s, 2)); code != 0 || !r.Duplicate || r.First != first || r.Last != first+1 {
				t.Fatalf("%s: retried sequence %d of offset %d returned %+v, %v; want a duplicate at that offset", name, s, first, r, code)
			}
		}
		end := l.End()
		for what, b := range map[string]testBatch{
			"another length":   seqBatch(1, 3, firstSequence+2, 1),
			"another start":    seqBatch(1, 3, firstSequence+3, 2),
			"before the first": seqBatch(1, 3, firstSequence-2, 2),
			"after a gap":      seqBatch(1, 3, next+2, 2),
		} {
			if r, code := retry(b); code != outOfOrder {
				t.Errorf("%s: %s: append returned %+v, %v; want OUT_OF_ORDER_SEQUENCE_NUMBER", name, what, r, code)
			}
		}
		if _, code := retry(seqBatch(1, 2, firstSequence+4, 2)); code != wire.ErrInvalidProducerEpoch {
			t.Errorf("%s: append with an older epoch returned %v, want INVALID_PRODUCER_EPOCH", name, code)
		}
		if l.End() != end {
			t.Errorf("%s: refused or duplicate batches moved the end of the log to %d; want %d", name, l.End(), end)
		}
	}
}

// A producer is known until it has written nothing for producer.id.expiration.ms, whatever the
// timestamps of its records are. Otherwise a producer that copies old records, and whose last
// response was lost, would write them twice. The time of its last write survives restarts, and a
// restart does not renew it.
func TestProducersExpireAfterTheirLastWrite(t *testing.T) {
	const day = 24 * time.Hour
	for name, restart := range map[string]func(*Log) error{
		"no restart": nil,
		"clean":      (*Log).Close,
		"killed":     func(l *Log) error { _, err := l.Checkpoint(); l.Abandon(); return err },
	} {
		fs, k, now := testFS(t), &testCheckpointStore{}, time.UnixMilli(0).Add(100*day)
		var l *Log
		open := func() {
			t.Helper()
			c := testConfig(fs, k)
			c.Now = func() time.Time { return now }
			var err error
			if l, _, err = Open(c, Options{RetentionAge: Unlimited}); err != nil {
				t.Fatal(err)
			}
		}
		// checkKnown removes the expired producers, and checks how many are left.
		checkKnown := func(n int) {
			t.Helper()
			if _, err := l.Retain(l.End()); err != nil {
				t.Fatal(err)
			}
			if p := l.ActiveProducers(); len(p) != n {
				t.Fatalf("%s: producers %+v, want %d", name, p, n)
			}
		}
		open()
		b := seqBatch(1, 0, 0, 1)
		b.timestamp = 1
		mustAppend(t, l, b)
		for range 3 {
			checkKnown(1)
			if r := mustAppend(t, l, b); !r.Duplicate || r.First != 0 {
				t.Fatalf("%s: retried append returned %+v, want a duplicate at offset 0", name, r)
			}
			if now = now.Add(day / 4); restart != nil {
				if err := restart(l); err != nil {
					t.Fatal(err)
				}
				k.kept.RecoveryPoint = l.End()
				open()
			}
		}
		// By default, a producer expires a day after its last write. The retried batches were
		// duplicates, so they were not written, and did not renew that time.
		now = now.Add(day/4 - time.Millisecond)
		checkKnown(1)
		now = now.Add(time.Millisecond)
		checkKnown(0)
	}
}

// The process ends while a log is being emptied, after its segments were removed and before its
// snapshots were. These snapshots have the producers of records that no longer exist. The next Open
// must ignore the snapshots.
func TestAnEmptiedLogKnowsNoProducers(t *testing.T) {
	mem, k, killed := testFS(t), &testCheckpointStore{}, false
	fs := vfs.Inject(mem, func(op vfs.Op, name string) error {
		if killed = killed || op == vfs.OpRemove && strings.HasSuffix(name, format.SnapshotSuffix); killed {
			return syscall.EIO
		}
		return nil
	})
	l, _ := testLog(t, fs, k, Options{})
	for i := range 10 {
		mustAppend(t, l, seqBatch(1, 0, wire.Sequence(i), 1))
	}
	if _, err := l.Checkpoint(); err != nil {
		t.Fatal(err)
	}
	if err := l.TruncateFullyAndStartAt(0); err == nil || !killed {
		t.Fatal("TruncateFullyAndStartAt succeeded, want an error before it removes the snapshots")
	}
	l, r := testLog(t, mem, k, Options{})
	if l.End() != 0 || r.Suspect != "" {
		t.Fatalf("log has the end %d, and opened with %+v; want it empty, and not suspect", l.End(), r)
	}
	for range 12 { // past offset 10, the offset of the snapshots
		mustAppend(t, l, testBatch{})
	}
	if err := l.Sync(); err != nil {
		t.Fatal(err)
	}
	l.Abandon()
	l, _ = testLog(t, mem, k, Options{})
	if r := mustAppend(t, l, seqBatch(1, 0, 9, 1)); r.Duplicate {
		t.Fatalf("append returned %+v, want no duplicate: the earlier batch was removed", r)
	}
}

// A sync is writing a sealed segment, and has not yet written the snapshot of the producers at the
// end of that segment. Then the segment is deleted, and the process ends. A producer that wrote
// only to this segment must still be known. Otherwise a batch that this producer retries would be
// appended twice.
func TestADeletionDuringASyncForgetsNoProducer(t *testing.T) {
	mem, k := testFS(t), &testCheckpointStore{}
	var l *Log
	var killed atomic.Bool
	deleted := make(chan struct{})
	fs := vfs.Inject(mem, func(op vfs.Op, name string) error {
		if killed.Load() {
			return syscall.EIO
		}
		if op == vfs.OpSync && strings.HasSuffix(name, "/00000000000000000000.log") {
			go func() {
				defer close(deleted)
				_, _ = l.SetLogStart(l.End())
			}()
			select { // the deletion may wait for the sync
			case <-deleted:
			case <-time.After(100 * time.Millisecond):
			}
			killed.Store(true)
			return syscall.EIO
		}
		return nil
	})
	l, _ = testLog(t, fs, k, Options{SegmentBytes: 1024})
	mustAppend(t, l, seqBatch(1, 0, 0, 1))
	for range 10 {
		mustAppend(t, l, testBatch{valueBytes: 200})
	}
	if err := l.Sync(); err == nil {
		t.Fatal("Sync succeeded, want an error")
	}
	<-deleted
	l, r := testLog(t, mem, k, Options{SegmentBytes: 1024})
	if got := l.ActiveProducers(); len(got) != 1 {
		t.Errorf("producers are %+v, want 1; opened with %+v, from offset %d to %d", got, r, l.Start(), l.End())
	}
}

// Retention deletes all segments, and with them records that are later than the last snapshot. That
// snapshot must not be used any more: it lacks the producer's latest batch.
func TestNoOldSnapshotIsUsedAfterRetention(t *testing.T) {
	for _, cut := range []bool{false, true} { // true: a truncation reloads the producers; false: a restart
		fs, k := testFS(t), &testCheckpointStore{}
		// The clock is at 1_000_000 ms, and seqBatch has the timestamp 999_000.
		o := Options{RetentionAge: 500 * time.Millisecond}
		l, _ := testLog(t, fs, k, o)
		mustAppend(t, l, seqBatch(1, 0, 0, 1))
		point, err := l.Checkpoint()
		if err != nil {
			t.Fatal(err)
		}
		k.kept.RecoveryPoint = point
		mustAppend(t, l, seqBatch(1, 0, 1, 1))
		if n, err := l.Retain(l.End()); n != 1 || err != nil {
			t.Fatalf("Retain returned %v, %v; want 1 deleted segment", n, err)
		}
		for range 2 {
			mustAppend(t, l, testBatch{timestamp: 1_000_000})
		}
		if err := l.Sync(); err != nil {
			t.Fatal(err)
		}
		if cut {
			_, err = l.Truncate(3)
		} else {
			l.Abandon()
			l, _ = testLog(t, fs, k, o)
		}
		if err != nil {
			t.Fatal(err)
		}
		if r := mustAppend(t, l, seqBatch(1, 0, 1, 1)); !r.Duplicate {
			t.Errorf("cut %t: append of a retried batch returned %+v, want a duplicate", cut, r)
		}
		mustAppend(t, l, seqBatch(1, 0, 2, 1))
	}
}

// If a snapshot is too large to be read, the log is opened without it, and finds the producers in
// its batches.
func TestATooLargeSnapshot(t *testing.T) {
	fs, k := testFS(t), &testCheckpointStore{}
	l, _ := testLog(t, fs, k, Options{})
	for id := range wire.ProducerID(10) {
		mustAppend(t, l, seqBatch(id+1, 0, 0, 1))
	}
	if _, err := l.Checkpoint(); err != nil {
		t.Fatal(err)
	}
	l.Abandon()
	defer func(n int64) { maxSnapshotFileBytes = n }(maxSnapshotFileBytes)
	maxSnapshotFileBytes = 100
	l, _ = testLog(t, fs, k, Options{})
	if n := len(l.ActiveProducers()); n != 10 {
		t.Errorf("%d producers are known, want 10", n)
	}
}

// While the index of aborted transactions is synced, consumers can read it, and producers can abort
// further transactions.
func TestNothingWaitsForTheSyncOfAbortedTransactions(t *testing.T) {
	whileSyncing := func() {}
	fs := vfs.Inject(testFS(t), func(op vfs.Op, name string) error {
		if op == vfs.OpSync && strings.HasSuffix(name, segment.TxnIndexSuffix) {
			whileSyncing()
		}
		return nil
	})
	k := &testCheckpointStore{}
	l, _ := testLog(t, fs, k, Options{})
	for i := range wire.Sequence(2) {
		mustAppend(t, l, txnBatch(1, 0, i))
		mustAppend(t, l, txnMarker(1, 0, "abort", 0))
	}
	mustAppend(t, l, txnBatch(1, 0, 2))
	whileSyncing = func() {
		whileSyncing = func() {}
		done := make(chan struct{})
		go func() {
			defer close(done)
			if aborted, err := l.AbortedTransactions(0, l.End()); err != nil || len(aborted) != 2 {
				t.Errorf("during the sync: %d aborted transactions (%v), want 2", len(aborted), err)
			}
			marker := Append{Batches: txnMarker(1, 0, "abort", 0).encode(), LeaderEpoch: 1, Origin: FromCoordinator}
			if _, code, err := l.AppendAsLeader(marker); code != wire.ErrNone || err != nil {
				t.Errorf("during the sync: append of a marker returned %v, %v; want no error", code, err)
			}
		}()
		select {
		case <-done:
		case <-time.After(5 * time.Second):
			t.Error("a reader or an append waits for the sync, want both to return meanwhile")
		}
	}
	for range 2 { // the second checkpoint writes the transaction that was aborted during the first one
		point, err := l.Checkpoint()
		if err != nil {
			t.Fatal(err)
		}
		k.kept.RecoveryPoint = point
	}
	l.Abandon()
	l, _ = testLog(t, fs, k, Options{})
	if aborted, err := l.AbortedTransactions(0, l.End()); err != nil || len(aborted) != 3 {
		t.Errorf("after a restart: %d aborted transactions (%v), want 3", len(aborted), err)
	}
}

// If all index files of a segment are lost, the log finds the aborted transactions in its records.
// But it searches for them only while the segment has no .index file, and the next checkpoint
// writes a new one. The aborted transactions must be found even if a consumer asks for them only
// after that checkpoint.
func TestACheckpointForgetsNoAbortedTransaction(t *testing.T) {
	for _, clean := range []bool{true, false} {
		fs, k, o := testFS(t), &testCheckpointStore{}, Options{IndexInterval: 1}
		l, _ := testLog(t, fs, k, o)
		for i := range wire.Sequence(3) {
			mustAppend(t, l, txnBatch(1, 0, i))
			mustAppend(t, l, txnMarker(1, 0, "abort", 0))
		}
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
		for _, suffix := range []string{segment.IndexSuffix, segment.TimeIndexSuffix, segment.TxnIndexSuffix} {
			if err := fs.Remove("/data/t-0/00000000000000000000" + suffix); err != nil {
				t.Fatal(err)
			}
		}
		k.kept.RecoveryPoint, k.kept.Clean = l.End(), clean
		reads := 0
		l, _ = testLog(t, vfs.Inject(fs, func(op vfs.Op, _ string) error {
			if op == vfs.OpRead || op == vfs.OpOpen {
				reads++
			}
			return nil
		}), k, o)
		mustAppend(t, l, testBatch{})
		reads = 0
		// The first append must have loaded the aborted transactions. For that it reads the whole
		// segment, and the segment may be much longer later.
		if _, err := l.activeLocked().AbortedEntries(); err != nil || reads > 0 {
			t.Errorf("%d reads for the aborted transactions after the first append (%v), want none: the append must have loaded them", reads, err)
		}
		if _, err := l.Checkpoint(); err != nil {
			t.Fatal(err)
		}
		if aborted, err := l.AbortedTransactions(0, l.End()); err != nil || len(aborted) != 3 {
			t.Errorf("clean stop %v: %d aborted transactions (%v), want 3", clean, len(aborted), err)
		}
	}
}

// txnEntryBytes is the size of an entry of a .txnindex file.
const txnEntryBytes = 34

// If the index of aborted transactions lacked entries, consumers would get the records of these
// transactions. So a damaged index is rebuilt from the log, also if the log is truncated before a
// consumer reads the index.
func TestADamagedIndexOfAbortedTransactionsIsRebuilt(t *testing.T) {
	for name, damage := range map[string]func(b []byte) []byte{
		"a wrong version":   func(b []byte) []byte { b[1] = 9; return b },
		"a torn last entry": func(b []byte) []byte { return b[:len(b)-1] },
		"entries reordered": func(b []byte) []byte { return append(b[txnEntryBytes:len(b):len(b)], b[:txnEntryBytes]...) },
	} {
		for _, withSnapshot := range []bool{true, false} {
			fs, k := testFS(t), &testCheckpointStore{}
			l, _ := testLog(t, fs, k, Options{SegmentBytes: 1024})
			for i := range wire.Sequence(24) { // the transactions of producer 2 extend over several segments
				mustAppend(t, l, txnBatch(1, 0, i))
				if i%4 == 0 {
					mustAppend(t, l, txnBatch(2, 0, i/4))
				}
				mustAppend(t, l, txnMarker(1, 0, "abort", 0))
				if i%4 == 3 {
					mustAppend(t, l, txnMarker(2, 0, "abort", 0))
				}
			}
			want, err := l.AbortedTransactions(0, l.End())
			if err != nil || len(want) != 30 { // 24 of producer 1, and 6 of producer 2
				t.Fatalf("%d aborted transactions (%v), want 30", len(want), err)
			}
			last := l.End()
			mustAppend(t, l, seqBatch(9, 0, 0, 1))
			if err := l.Close(); err != nil {
				t.Fatal(err)
			}
			k.kept.RecoveryPoint, k.kept.Clean = last+1, true
			names, err := fs.List("/data/t-0")
			if err != nil {
				t.Fatal(err)
			}
			damaged := 0
			for _, n := range names {
				path := "/data/t-0/" + n
				if strings.HasSuffix(n, format.SnapshotSuffix) && !withSnapshot {
					if err := fs.Remove(path); err != nil {
						t.Fatal(err)
					}
				}
				if !strings.HasSuffix(n, segment.TxnIndexSuffix) {
					continue
				}
				b, err := vfs.ReadFile(fs, path, 1<<20)
				if err != nil {
					t.Fatal(err)
				}
				if len(b) < 2*txnEntryBytes {
					continue
				}
				damaged++
				if err := vfs.WriteFile(fs, path, damage(b)); err != nil {
					t.Fatal(err)
				}
			}
			if damaged < 2 {
				t.Fatalf("%d indexes of aborted transactions were corrupt, want at least 2; files are %q", damaged, names)
			}
			l, _ = testLog(t, fs, k, Options{SegmentBytes: 1024})
			checkAborted := func(when string) {
				t.Helper()
				if got, err := l.AbortedTransactions(0, l.End()); err != nil || !slices.Equal(got, want) {
					t.Errorf("%s, snapshots %v, %s: aborted transactions %v (%v), want %v", name, withSnapshot, when, got, err, want)
				}
			}
			if _, err := l.Truncate(last); err != nil {
				t.Fatal(err)
			}
			checkAborted("after a cut")
			if err := l.Close(); err != nil {
				t.Fatal(err)
			}
			k.kept.RecoveryPoint = last
			l, _ = testLog(t, fs, k, Options{SegmentBytes: 1024})
			checkAborted("after a restart")
			if err := l.Close(); err != nil {
				t.Fatal(err)
			}
		}
	}
}
