package storage

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/kraftgo/kraftgo/storage/clean"
	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

var refillOptions = Options{SegmentBytes: 1024, KeepOld: true}

// transactionalLog returns a log with several leader epochs, whose transactions span segments.
func transactionalLog(t *testing.T, fs vfs.FS, k *testCheckpointStore, seed uint64) *Log {
	l, _ := testLog(t, fs, k, refillOptions)
	random := rand.New(rand.NewPCG(seed, 0))
	var sequences [2]wire.Sequence
	add := func(b testBatch) {
		if _, code, err := l.AppendAsLeader(Append{Batches: b.encode(), LeaderEpoch: wire.LeaderEpoch(l.End() / 25), Origin: originOf(b)}); code != 0 || err != nil {
			t.Fatalf("append at %d: %v, %v", l.End(), code, err)
		}
	}
	for range 6 {
		for range 10 {
			id := random.IntN(2)
			add(testBatch{idPlusOne: wire.ProducerID(id + 1), sequence: sequences[id], transactional: true, records: 2, valueBytes: 20})
			sequences[id] += 2
		}
		for id := range wire.ProducerID(2) {
			add(testBatch{idPlusOne: id + 1, marker: []string{"commit", "abort"}[random.IntN(2)]})
		}
	}
	if _, err := l.Checkpoint(); err != nil {
		t.Fatal(err)
	}
	return l
}

// committedBatches returns the offsets of the batches that a read_committed consumer keeps.
func committedBatches(t *testing.T, l *Log) (offsets []wire.Offset) {
	t.Helper()
	for from := l.Start(); from < l.End(); {
		part, code, err := l.Tiers().ReadAny(Request{From: from, UpTo: l.End(), MaxBytes: 1, MinOneBatch: true, IsCommitted: true})
		if code != 0 || err != nil {
			t.Fatalf("read from %d: %v, %v", from, code, err)
		}
		h, err := part.Slice.ReadBatch()
		if part.Slice.Release(); err != nil {
			t.Fatal(err)
		}
		isAborted := slices.ContainsFunc(part.Aborted, func(a segment.AbortedTransaction) bool {
			return a.ProducerID == h.ProducerID() && a.FirstOffset <= h.BaseOffset()
		})
		if from = h.NextOffset(); !isAborted && !h.Control() && h.Count() > 0 {
			offsets = append(offsets, h.BaseOffset())
		}
	}
	return offsets
}

// loseOldestFiles closes a log, removes its first segments, and opens it again.
func loseOldestFiles(t *testing.T, l *Log, fs vfs.FS, k *testCheckpointStore, count int) *Log {
	t.Helper()
	lost, options := l.currentSegments()[:count], l.Options()
	err := l.Close()
	for _, s := range lost {
		err = errors.Join(err, fs.Remove(s.LogName))
	}
	if err := errors.Join(err, fs.SyncDir(l.Dir())); err != nil {
		t.Fatal(err)
	}
	k.kept.RecoveryPoint = l.End()
	return openListed(t, fs, k, options)
}

func openListed(t *testing.T, fs vfs.FS, k *testCheckpointStore, o Options) *Log {
	t.Helper()
	c := testConfig(fs, k)
	c.Listed = true
	l, _, err := Open(c, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(l.Abandon)
	return l
}

func refillFrom(l, source *Log) error {
	_, err := l.Refill(Repair{Limit: l.End(), Copy: func(q Wanted) (Copied, error) { return Source{source}.Copy(q, source.End()) }})
	return err
}

// The power fails at each step of the copy. The log then has no gap, and the next attempt completes it.
func TestMissingRecordsAreCopiedBack(t *testing.T) {
	for seed := range uint64(3) {
		source := transactionalLog(t, testFS(t), &testCheckpointStore{}, seed)
		fs, k, random := testFS(t), &testCheckpointStore{}, rand.New(rand.NewPCG(seed, 1))
		type crash struct {
			fs   *vfs.Mem
			kept Kept
		}
		var crashes []crash
		injected := vfs.Inject(fs, func(op vfs.Op, _ string) error {
			if crashes != nil && op != vfs.OpRead {
				crashes = append(crashes, crash{fs.Crash(random), k.kept})
			}
			return nil
		})
		l := loseOldestFiles(t, transactionalLog(t, fs, k, seed), injected, k, 3)
		if _, _, err := l.Tiers().ReadAny(Request{From: 0, UpTo: l.End(), MaxBytes: 1000}); l.Start() != 0 || !errors.Is(err, ErrMissing) {
			t.Fatalf("the log starts at %d, and a read there returns %v; want 0 and ErrMissing", l.Start(), err)
		}
		if _, err := l.BatchAtTimestamp(0, 0); !errors.Is(err, ErrMissing) {
			t.Errorf("a look-up of the earliest time returns %v, want ErrMissing", err)
		}
		check := func(l *Log) {
			if err := refillFrom(l, source); err != nil {
				t.Fatal(err)
			}
			if !bytes.Equal(readAll(t, l, 0, l.End(), 1<<20), readAll(t, source, 0, source.End(), 1<<20)) || !slices.Equal(l.EpochStarts(99), source.EpochStarts(99)) {
				t.Fatalf("the log differs from its source; its epochs are %v, want %v", l.EpochStarts(99), source.EpochStarts(99))
			}
			if got, want := committedBatches(t, l), committedBatches(t, source); !slices.Equal(got, want) {
				t.Fatalf("the committed batches are %v, want %v", got, want)
			}
		}
		crashes = []crash{}
		check(l)
		if got, want := len(l.currentSegments()), len(source.currentSegments()); got != want {
			t.Errorf("the log has %d segments, want %d", got, want)
		}
		for _, c := range crashes {
			check(openListed(t, c.fs, &testCheckpointStore{c.kept}, refillOptions))
		}
	}
}

// The copy has never seen the first records of the transactions that are open at its first file.
func TestACopyThatBeganLateGetsNoAbortedRecordsBack(t *testing.T) {
	for seed := range uint64(8) {
		source := transactionalLog(t, testFS(t), &testCheckpointStore{}, seed)
		l, _ := testLog(t, testFS(t), &testCheckpointStore{}, refillOptions)
		begin := source.currentSegments()[2].Base
		err := errors.Join(l.TruncateFullyAndStartAt(begin), Receiver{l}.MarkMissing(0))
		err = errors.Join(err, Receiver{l}.Apply(logcopy.Decision{Kind: logcopy.Continue}, readAll(t, source, begin, source.End(), 1<<20), nil))
		if err := errors.Join(err, refillFrom(l, source)); err != nil {
			t.Fatal(err)
		}
		if got, want := committedBatches(t, l), committedBatches(t, source); !slices.Equal(got, want) {
			t.Errorf("seed %d: the committed batches are %v, want %v", seed, got, want)
		}
	}
}

func TestOnlyRecordsThatNoReplicaHasAreGivenUp(t *testing.T) {
	for _, sourceStart := range []wire.Offset{5, 100} { // within a batch, and past the missing records
		source := transactionalLog(t, testFS(t), &testCheckpointStore{}, 1)
		fs, k := testFS(t), &testCheckpointStore{}
		l := loseOldestFiles(t, transactionalLog(t, fs, k, 1), fs, k, 2)
		if _, err := (Source{l}).Copy(Wanted{From: 0, UpTo: 10, Described: true}, l.End()); !errors.Is(err, ErrMissing) {
			t.Errorf("a repair of another replica gets %v, want ErrMissing and no claim of a deletion", err)
		}
		want := min(sourceStart, l.LocalStart())
		_, err := source.SetLogStart(sourceStart)
		if err := errors.Join(err, refillFrom(l, source)); err != nil {
			t.Fatal(err)
		}
		if _, _, isMissing := l.Missing(); isMissing || l.Start() != want || k.kept.LogStart != want {
			t.Errorf("the log starts at %d, has stored %d, and misses records: %t; want %d", l.Start(), k.kept.LogStart, isMissing, want)
		}
	}
}

// keyedLogs returns a compacted log that was cleaned, and a replica of it that was not.
func keyedLogs(t *testing.T, fs vfs.FS, k *testCheckpointStore) (cleaned, other *Log) {
	var logs [2]*Log
	options := refillOptions
	options.Compaction = &Compaction{}
	logs[0], _ = testLog(t, testFS(t), &testCheckpointStore{}, options)
	logs[1], _ = testLog(t, fs, k, options)
	var b batch.Builder
	for _, l := range logs {
		for i := range 100 {
			b.Reset(batch.Template{})
			err := b.Append(1000, []byte{byte(min(i%3, 1) * i)}, []byte("value"), nil) // each third record has the same key
			h, finishErr := b.Finish()
			_, _, appendErr := l.AppendAsLeader(Append{Batches: h, LeaderEpoch: 1})
			_, checkpointErr := l.Checkpoint()
			if err := errors.Join(err, finishErr, appendErr, checkpointErr); err != nil {
				t.Fatal(err)
			}
		}
	}
	cleanAll(t, logs[0])
	return logs[0], logs[1]
}

func cleanAll(t *testing.T, l *Log) {
	t.Helper()
	if _, err := l.Clean(Cleaning{Limit: l.End(), Keys: clean.NewOffsetMap(1<<16, clean.Seed{})}); err != nil {
		t.Fatal(err)
	}
}

func TestAHoleInACompactedLogIsNoGap(t *testing.T) {
	for _, wasCleaned := range []bool{false, true} {
		fs, k := testFS(t), &testCheckpointStore{}
		source, l := keyedLogs(t, fs, k)
		if wasCleaned {
			cleanAll(t, l)
		}
		l, from, _ := makeHole(t, l, fs, k, false)
		cleanAll(t, l)
		if _, _, err := l.Read(from, 1000, l.End(), true); !errors.Is(err, ErrMissing) {
			t.Fatalf("cleaned before: %t; a read in the hole returns %v, want ErrMissing", wasCleaned, err)
		}
		if err := refillFrom(l, source); err != nil {
			t.Fatal(err)
		}
		got := committedBatches(t, l)
		if want := committedBatches(t, source); slices.ContainsFunc(want, func(o wire.Offset) bool { return !slices.Contains(got, o) }) {
			t.Errorf("cleaned before: %t; the log has the batches %v, want at least %v", wasCleaned, got, want)
		}
	}
}

func TestNoLookUpPassesOverAHole(t *testing.T) {
	fs, k := testFS(t), &testCheckpointStore{}
	l, _ := testLog(t, fs, k, refillOptions)
	var b batch.Builder
	for i := range wire.Timestamp(100) {
		b.Reset(batch.Template{})
		err := b.Append(1000+i, nil, []byte("value"), nil)
		h, finishErr := b.Finish()
		_, _, appendErr := l.AppendAsLeader(Append{Batches: h, LeaderEpoch: 1})
		_, checkpointErr := l.Checkpoint()
		if err := errors.Join(err, finishErr, appendErr, checkpointErr); err != nil {
			t.Fatal(err)
		}
	}
	l, from, _ := makeHole(t, l, fs, k, false)
	if _, err := l.BatchAtTimestamp(1001+wire.Timestamp(from), 0); !errors.Is(err, ErrMissing) {
		t.Errorf("a look-up of a time in the hole returns %v, want ErrMissing", err)
	}
	if _, _, err := l.ReadVerified(from, 1000, l.End()); !errors.Is(err, ErrMissing) {
		t.Errorf("a verified read in the hole returns %v, want ErrMissing", err)
	}
	if _, err := l.AbortedTransactions(0, from); !errors.Is(err, ErrMissing) {
		t.Errorf("a look-up of the transactions that may end in the hole returns %v, want ErrMissing", err)
	}
}

func TestMissingRecordsOfACompactedLogAreCopiedBack(t *testing.T) {
	fs, k := testFS(t), &testCheckpointStore{}
	source, l := keyedLogs(t, fs, k)
	l = loseOldestFiles(t, l, fs, k, 2)
	to := l.LocalStart()
	if err := refillFrom(l, source); err != nil {
		t.Fatal(err)
	}
	below := func(list []wire.Offset) []wire.Offset {
		return slices.DeleteFunc(list, func(o wire.Offset) bool { return o >= to })
	}
	if got, want := below(committedBatches(t, l)), below(committedBatches(t, source)); !slices.Equal(got, want) || len(want) == int(to) {
		t.Errorf("the log has the batches %v, want %v with gaps", got, want)
	}
}

// makeHole closes a log, removes two segments in its middle with all their files or cuts one to nothing, and
// opens it again.
func makeHole(t *testing.T, l *Log, fs vfs.FS, k *testCheckpointStore, cuts bool) (_ *Log, from, to wire.Offset) {
	t.Helper()
	segments, options := l.currentSegments(), l.Options()
	err := l.Close()
	for _, s := range segments[2:4] {
		for _, suffix := range append(slices.Clone(segment.Suffixes), format.SnapshotSuffix) {
			err = errors.Join(err, removeIfExists(fs, s.Path+suffix))
		}
	}
	if cuts {
		err = errors.Join(err, vfs.WriteFile(fs, segments[2].LogName, nil))
	}
	if err := errors.Join(err, fs.SyncDir(l.Dir())); err != nil {
		t.Fatal(err)
	}
	k.kept.RecoveryPoint = l.End()
	return openListed(t, fs, k, options), segments[2].Base, segments[4].Base
}

func TestAHoleIsNoGapAndIsRefilled(t *testing.T) {
	for seed := range uint64(8) {
		source := transactionalLog(t, testFS(t), &testCheckpointStore{}, seed)
		fs, k := testFS(t), &testCheckpointStore{}
		l, from, to := makeHole(t, transactionalLog(t, fs, k, seed), fs, k, seed%4 > 1)
		if seed%2 == 0 {
			if _, _, err := l.Read(from, 1000, l.End(), true); !errors.Is(err, ErrMissing) {
				t.Fatalf("seed %d: a read in the hole returns %v, want ErrMissing", seed, err)
			}
		} else if _, _, err := l.VerifySegment(from, nil); err != nil {
			t.Fatal(err)
		}
		if gotFrom, gotTo, _ := l.ToRefill(); gotFrom != from || gotTo != to {
			t.Fatalf("seed %d: the log misses %d to %d, want %d to %d", seed, gotFrom, gotTo, from, to)
		}
		if err := refillFrom(l, source); err != nil {
			t.Fatal(err)
		}
		for _, l := range []*Log{l, openListed(t, fs.Crash(rand.New(rand.NewPCG(seed, 2))), &testCheckpointStore{k.kept}, refillOptions)} {
			if !bytes.Equal(readAll(t, l, 0, l.End(), 1<<20), readAll(t, source, 0, source.End(), 1<<20)) {
				t.Errorf("seed %d: the log differs from its source", seed)
			}
			if got, want := committedBatches(t, l), committedBatches(t, source); !slices.Equal(got, want) {
				t.Errorf("seed %d: the committed batches are %v, want %v", seed, got, want)
			}
		}
	}
}

func TestAHoleThatNoReplicaCanFillBringsNoAbortedRecordBack(t *testing.T) {
	for seed := range uint64(8) {
		fs, k := testFS(t), &testCheckpointStore{}
		l := transactionalLog(t, fs, k, seed)
		committed := committedBatches(t, l)
		l, from, to := makeHole(t, l, fs, k, false)
		if c, err := (Source{l}).Copy(Wanted{From: from, UpTo: to, Described: true}, l.End()); err != nil || len(c.Batches) > 0 || c.Next != to || c.Source.Start != 0 {
			t.Fatalf("another replica with the same hole gets %+v and %v, want a gap", c, err)
		}
		_, err := l.Refill(Repair{Limit: l.End(), Copy: func(q Wanted) (Copied, error) { return Copied{Source: &logcopy.Description{Start: q.UpTo}}, nil }})
		if err != nil {
			t.Fatal(err)
		}
		got := committedBatches(t, l)
		if slices.ContainsFunc(got, func(o wire.Offset) bool { return !slices.Contains(committed, o) }) ||
			slices.ContainsFunc(committed, func(o wire.Offset) bool { return o >= to && !slices.Contains(got, o) }) {
			t.Errorf("seed %d: with a hole from %d to %d, the committed batches are %v, and were %v", seed, from, to, got, committed)
		}
	}
}
