package storage

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// sparseBatches returns a batch of one record at each offset, in the leader epochs of a source.
func sparseBatches(source *logcopy.Description, offsets []wire.Offset) (all []byte) {
	for _, o := range offsets {
		h := batch.Header(testBatch{valueBytes: 10, timestamp: 999_000}.encode())
		h.SetBaseOffset(o)
		h.SetLeaderEpoch(source.EpochAt(o))
		all = append(all, h...)
	}
	return all
}

func mustReceive(t *testing.T, l *Log, batches []byte, source *logcopy.Description) {
	t.Helper()
	if err := (Receiver{l}).Apply(logcopy.Decision{Kind: logcopy.Continue}, batches, source); err != nil {
		t.Fatal(err)
	}
}

func TestRecoveryKeepsTheRecordsAfterAWideGap(t *testing.T) {
	source := &logcopy.Description{Epochs: []wire.EpochStart{{Epoch: 1, Start: 0}, {Epoch: 2, Start: 1000}}}
	for _, offsets := range [][]wire.Offset{
		{0, 1, 1 << 31, 1<<31 + 1},
		{0, 1, 1<<31 + 1, 1<<31 + 2},
		{0, 1, 1 << 33, 1<<33 + 1, 1 << 40},
		{0, 1, 1 << 30, 1<<30 + 1<<31 - 2},
	} {
		fs, k := testFS(t), &testCheckpointStore{}
		l, _ := testLog(t, fs, k, Options{})
		want := sparseBatches(source, offsets)
		first := len(want) / len(offsets) * 2
		mustReceive(t, l, want[:first], source)
		mustReceive(t, l, want[first:], source)
		if err := l.Sync(); err != nil {
			t.Fatal(err)
		}
		l, report := testLog(t, fs.Copy(), k, Options{})
		if got := readAll(t, l, 0, l.End(), 1<<20); !bytes.Equal(got, want) || report.Suspect != "" {
			t.Fatalf("offsets %d: recovery has left %d bytes, and the suspicion %q; want %d bytes, and none", offsets, len(got), report.Suspect, len(want))
		}
		if _, end := l.EpochEndOffset(1); end != 1000 {
			t.Errorf("offsets %d: epoch 1 ends at %d, want 1000 as in the source", offsets, end)
		}
	}
}

// The records before a gap must not be lost while those after it are kept.
func TestAPowerLossLeavesABeginningOfASparseLog(t *testing.T) {
	source := &logcopy.Description{Epochs: []wire.EpochStart{{Epoch: 1, Start: 0}}}
	for seed := range uint64(300) {
		random := rand.New(rand.NewPCG(seed, 0))
		offsets := []wire.Offset{0}
		for range 6 {
			gaps := []wire.Offset{1, 1, 1 << 30, 1<<31 - 2, 1 << 31, 1 << 33}
			offsets = append(offsets, offsets[len(offsets)-1]+gaps[random.IntN(len(gaps))])
		}
		fs, k := testFS(t), &testCheckpointStore{}
		l, _ := testLog(t, fs, k, Options{})
		want := sparseBatches(source, offsets)
		size := len(want) / len(offsets)
		mustReceive(t, l, want[:size], source)
		if err := l.Sync(); err != nil {
			t.Fatal(err)
		}
		mustReceive(t, l, want[size:], source)
		if err := fs.SyncDir(l.config.Dir); err != nil { // the file system may store the names at any time
			t.Fatal(err)
		}
		durable := l.Durable()
		l, _ = testLog(t, fs.Crash(random), k, Options{})
		if got := readAll(t, l, 0, l.End(), 1<<20); !bytes.HasPrefix(want, got) || l.End() < durable {
			t.Fatalf("seed %d, offsets %d: got %d batches up to %d, want a beginning of the log up to %d or more", seed, offsets, len(got)/size, l.End(), durable)
		}
	}
}

// A segment's indexes have 32 bits for an offset, and offsets in the gap after it must not wrap into them.
func TestAReadWithinAWideGapReturnsTheNextBatch(t *testing.T) {
	source := &logcopy.Description{Epochs: []wire.EpochStart{{Epoch: 1, Start: 0}}}
	offsets := []wire.Offset{0, 1, 2, 1 << 33}
	fs, k := testFS(t), &testCheckpointStore{}
	l, _ := testLog(t, fs, k, Options{})
	all := sparseBatches(source, offsets)
	mustReceive(t, l, all, source)
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	k.kept.RecoveryPoint = l.End()
	l, _ = testLog(t, fs, k, Options{})
	for _, from := range []wire.Offset{3, 1 << 31, 1<<32 + 1} {
		slice, _, err := l.Read(0, 1, l.End(), true) // leaves the cursor of the segment at offset 1
		if err != nil {
			t.Fatal(err)
		}
		slice.Release()
		if got, want := readAll(t, l, from, l.End(), 1<<20), sparseBatches(source, offsets[3:]); !slices.Equal(got, want) {
			t.Errorf("a read from offset %d has returned %d bytes, want the %d of the last batch", from, len(got), len(want))
		}
	}
}

// Releases up to 0.6 began a segment after a wide gap without a sync, so a power loss could keep that
// segment and cost the end of the one before it.
func TestRecoveryTrustsAWideGapOnlyWithProof(t *testing.T) {
	source := &logcopy.Description{Epochs: []wire.EpochStart{{Epoch: 1, Start: 0}}}
	const afterGap = 1 << 33
	all := sparseBatches(source, []wire.Offset{0, 1, 2, afterGap})
	size := len(all) / 4
	olderRelease := func(beforeGap []byte) func(vfs.FS, *testCheckpointStore) {
		return func(fs vfs.FS, k *testCheckpointStore) {
			l, _ := testLog(t, fs, k, Options{})
			mustReceive(t, l, beforeGap, source)
			if err := errors.Join(l.Sync(), vfs.WriteFile(fs, segment.Path(l.config.Dir, afterGap)+segment.LogSuffix, all[3*size:])); err != nil {
				t.Fatal(err)
			}
		}
	}
	thisRelease := func(fs vfs.FS, k *testCheckpointStore) {
		l, _ := testLog(t, fs, k, Options{})
		mustReceive(t, l, all, source)
		if err := l.Sync(); err != nil {
			t.Fatal(err)
		}
	}
	for name, test := range map[string]struct {
		write func(vfs.FS, *testCheckpointStore)
		noted wire.Offset
		want  []byte
	}{
		"torn by an older release":              {olderRelease(all[:2*size]), 2, all[:2*size]},
		"synced by an older release":            {olderRelease(all[:3*size]), afterGap + 1, all},
		"synced, and the note of that was lost": {thisRelease, 0, all},
	} {
		fs, k := testFS(t), &testCheckpointStore{}
		test.write(fs, k)
		k.kept.Noted = test.noted
		l, _ := testLog(t, fs.Copy(), k, Options{})
		if got := readAll(t, l, 0, l.End(), 1<<20); !bytes.Equal(got, test.want) {
			t.Errorf("%s: recovery has left %d batches up to offset %d, want %d", name, len(got)/size, l.End(), len(test.want)/size)
		}
	}
}
