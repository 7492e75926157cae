package storage

import (
	"errors"
	"fmt"
	"reflect"
	"testing"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// rebuiltState is what a log knows of its records without reading them.
type rebuiltState struct {
	end, stable wire.Offset
	bytes       int64
	producers   []Producer
	aborted     []segment.AbortedTransaction
}

// Whenever a log rebuilds its state from its batches, a flipped bit either changes nothing, or is
// reported. The checksum of a batch does not cover its offset, so those bits are included.
func TestAFlippedBitNeverChangesRebuiltState(t *testing.T) {
	batches := []testBatch{
		{records: 2},
		{records: 2, idPlusOne: 1, epoch: 1, transactional: true},
		{records: 4, idPlusOne: 2, epoch: 1, transactional: true},
		{idPlusOne: 1, epoch: 1, marker: "abort"},
		{records: 3},
		{records: 4},
	}
	options := Options{IndexInterval: 150}
	type rebuild func(t *testing.T, fs vfs.FS, k *testCheckpointStore, l *Log, flip func()) (*Log, error)
	reopenWithout := func(suffixes ...string) rebuild {
		return func(t *testing.T, fs vfs.FS, k *testCheckpointStore, l *Log, flip func()) (*Log, error) {
			end := l.End()
			if err := l.Close(); err != nil {
				t.Fatal(err)
			}
			k.kept.Clean, k.kept.RecoveryPoint = true, end
			flip()
			for _, suffix := range suffixes {
				base := wire.Offset(0)
				if suffix == format.SnapshotSuffix {
					base = end
				}
				if err := fs.Remove(segment.Path("/data/t-0", base) + suffix); err != nil {
					t.Fatal(err)
				}
			}
			l, _ = testLog(t, fs, k, options)
			return l, nil
		}
	}
	rebuilds := map[string]rebuild{
		"no snapshot": reopenWithout(format.SnapshotSuffix),
		"no indexes":  reopenWithout(segment.IndexSuffix, segment.TxnIndexSuffix),
	}
	for _, to := range []wire.Offset{4, 8, 10, 12} {
		rebuilds[fmt.Sprint("truncate to ", to)] = func(_ *testing.T, _ vfs.FS, _ *testCheckpointStore, l *Log, flip func()) (*Log, error) {
			flip()
			_, err := l.Truncate(to)
			return l, err
		}
	}
	for name, rebuild := range rebuilds {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			run := func(bit int) (state rebuiltState, isReported bool) {
				fs, k := testFS(t), &testCheckpointStore{}
				l, _ := testLog(t, fs, k, options)
				for _, b := range batches {
					mustAppend(t, l, b)
				}
				l, err := rebuild(t, fs, k, l, func() {
					if bit >= 0 {
						flipBit(t, fs, SegmentFile("/data/t-0", 0), bit)
					}
				})
				if l.Suspect() != "" {
					if err := l.Accept(); err != nil {
						t.Errorf("bit %d of byte %d: Accept: %v", bit%8, bit/8, err)
					}
					return state, true
				}
				if err == nil {
					state = rebuiltState{end: l.End(), stable: l.LastStableOffset(l.End()), bytes: l.Size(), producers: l.ActiveProducers()}
					state.aborted, err = l.AbortedTransactions(0, l.End())
				}
				if err != nil && !errors.Is(err, ErrCorrupt) {
					t.Fatalf("bit %d of byte %d: %v", bit%8, bit/8, err)
				}
				return state, err != nil
			}
			want, isReported := run(-1)
			if isReported {
				t.Fatal("a sound log was reported as corrupt")
			}
			position := 0
			for _, b := range batches {
				size := len(b.encode())
				checked := batch.HeaderSize
				if b.marker != "" {
					checked = size
				}
				for bit := position * 8; bit < (position+checked)*8; bit++ {
					if got, isReported := run(bit); !isReported && !reflect.DeepEqual(got, want) {
						t.Fatalf("bit %d of byte %d flipped: no corruption was reported, and the state is\n%+v, want\n%+v", bit%8, bit/8, got, want)
					}
				}
				position += size
			}
		})
	}
}
