package storage

import (
	"slices"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// agingLog is a log with a clock that the test sets.
type agingLog struct {
	*Log
	t      *testing.T
	fs     vfs.FS
	keeper testCheckpointStore
	now    *time.Time
}

func newAgingLog(t *testing.T, now *time.Time) *agingLog {
	a := &agingLog{t: t, fs: testFS(t), now: now}
	a.open()
	return a
}

func (a *agingLog) must(err error) {
	a.t.Helper()
	if err != nil {
		a.t.Fatal(err)
	}
}

func (a *agingLog) open() {
	c := testConfig(a.fs, &a.keeper)
	c.Now = func() time.Time { return *a.now }
	var err error
	a.Log, _, err = Open(c, Options{RetentionAge: Unlimited})
	a.must(err)
}

func (a *agingLog) restart() {
	a.must(a.Close())
	a.keeper.kept.RecoveryPoint = a.End()
	a.open()
}

// copyFrom copies one batch at a time, and returns the most producers that the copy has known.
func (a *agingLog) copyFrom(source *Log) (most int) {
	for a.End() < source.End() {
		var sent, received logcopy.Description
		batches, err := Source{source}.Append(nil, a.End(), 1, source.End(), &sent)
		a.must(err)
		sent.Producers = Source{source}.LiveProducers(a.End())
		a.must(received.Decode(sent.AppendTo(nil)))
		mustReceive(a.t, a.Log, batches, &received)
		most = max(most, a.ProducerCount())
	}
	return most
}

func (a *agingLog) checkProducers(when string, want []Producer) {
	a.t.Helper()
	if got := a.ActiveProducers(); !slices.Equal(got, want) {
		a.t.Errorf("%s: got the producers %+v, want %+v", when, got, want)
	}
}

// The producers of newOldLog that have not expired.
const (
	steadyProducer    wire.ProducerID = 5  // writes every day, with timestamps of 1970
	hangingProducer   wire.ProducerID = 6  // has a transaction open since the first day
	returningProducer wire.ProducerID = 12 // had expired, and has written again
)

// newOldLog returns a log in which most producers have expired. Their timestamps lie in the future.
func newOldLog(t *testing.T, now *time.Time) *agingLog {
	l := newAgingLog(t, now)
	mustAppend(t, l.Log, txnBatch(hangingProducer, 0, 0))
	id := wire.ProducerID(10)
	for day := range wire.Sequence(4) {
		for range 10 {
			b := seqBatch(id, 0, 0, 1)
			b.timestamp = wire.Timestamp(now.Add(100 * time.Hour).UnixMilli())
			mustAppend(t, l.Log, b)
			id++
		}
		mustAppend(t, l.Log, txnBatch(id, 0, 0))
		mustAppend(t, l.Log, txnMarker(id, 1, "abort", 0))
		id++
		*now = now.Add(25 * time.Hour)
		mustAppend(t, l.Log, seqBatch(steadyProducer, 0, day, 1))
		_, err := l.Retain(l.End())
		l.must(err)
	}
	mustAppend(t, l.Log, seqBatch(returningProducer, 0, 1, 1))
	return l
}

func TestACopyEndsWithTheProducersOfItsSource(t *testing.T) {
	for _, restartsSource := range []bool{false, true} {
		now := time.UnixMilli(1_000_000)
		source := newOldLog(t, &now)
		if restartsSource {
			source.restart()
		}
		want := source.ActiveProducers()
		if len(want) != 3 {
			t.Fatalf("the source has the producers %+v, want 3", want)
		}
		first := newAgingLog(t, &now)
		if most := first.copyFrom(source.Log); most > len(want)+1 {
			t.Errorf("the copy has known %d producers at a time, want at most those of the source and an open transaction", most)
		}
		first.checkProducers("the copy", want)
		second := newAgingLog(t, &now)
		second.copyFrom(first.Log)
		second.checkProducers("the copy of the copy", want)
		second.restart()
		second.checkProducers("after a restart", want)

		if aborted, err := first.AbortedTransactions(0, first.End()); len(aborted) != 4 || err != nil {
			t.Errorf("the copy has the aborted transactions %v (%v), want 4", aborted, err)
		}
		if got := first.LastStableOffset(first.End()); got != 0 {
			t.Errorf("the last stable offset of the copy is %d, want 0", got)
		}
		if r := mustAppend(t, first.Log, seqBatch(steadyProducer, 0, 0, 1)); !r.Duplicate {
			t.Errorf("a retry was appended to the copy at offset %d, want a duplicate", r.First)
		}
	}
}

func TestATruncationRevivesNoProducer(t *testing.T) {
	now := time.UnixMilli(1_000_000)
	l := newOldLog(t, &now)
	want, end := l.ActiveProducers(), l.End()
	mustAppend(t, l.Log, seqBatch(1000, 0, 0, 1))
	_, err := l.Truncate(end)
	l.must(err)
	l.checkProducers("after the truncation", want)
}

// A producer that had expired at some offset may be a live one in the history that replaces it.
func TestACutLogKnowsNothingOfTheProducersAfterTheCut(t *testing.T) {
	for name, cut := range map[string]func(*Log) error{
		"truncated": func(l *Log) error { _, err := l.Truncate(1); return err },
		"emptied":   func(l *Log) error { return l.TruncateFullyAndStartAt(0) },
	} {
		now := time.UnixMilli(1_000_000)
		source := newOldLog(t, &now)
		source.must(cut(source.Log))
		mustAppend(t, source.Log, seqBatch(10, 0, 0, 1))
		copied := newAgingLog(t, &now)
		copied.copyFrom(source.Log)
		copied.checkProducers(name, source.ActiveProducers())
	}
}

func TestASmallCopyWithoutProducersHasNoneAfterARestart(t *testing.T) {
	now := time.UnixMilli(1_000_000)
	source := newAgingLog(t, &now)
	mustAppend(t, source.Log, seqBatch(1, 0, 0, 1))
	now = now.Add(25 * time.Hour)
	_, err := source.Retain(source.End())
	source.must(err)
	copied := newAgingLog(t, &now)
	copied.copyFrom(source.Log)
	copied.restart()
	copied.checkProducers("after a restart", nil)
}

func TestAMirrorKeepsOnlyTheProducersWithOpenTransactions(t *testing.T) {
	now := time.UnixMilli(1_000_000)
	source := newOldLog(t, &now)
	mirror := newAgingLog(t, &now)
	_, code, err := mirror.AppendMirrored(readAll(t, source.Log, 0, source.End(), 1<<20), wire.LeaderEpoch(0).NextRange(true), 0)
	if code != wire.ErrNone || err != nil {
		t.Fatalf("AppendMirrored returned %v, %v; want no error", code, err)
	}
	mirror.checkProducers("the mirror", source.OpenTransactions())
	follower := newAgingLog(t, &now)
	follower.copyFrom(mirror.Log)
	follower.checkProducers("its follower", source.OpenTransactions())
}
