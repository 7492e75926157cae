package clean

import (
	"testing"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/compress"
)

const benchKeys = 100_000

// benchLog returns a log to which benchKeys keys were written, and then every second of them again.
// The result dirty is the offset at which the second round begins. Batches have about 16 KiB.
func benchLog(t testing.TB, valueBytes int, codec compress.Codec) (l *testLog, dirty wire.Offset) {
	l = newTestLog(t)
	value := make([]byte, valueBytes)
	for i := range value {
		value[i] = byte(i * i >> 3)
	}
	perBatch := 16 << 10 / (valueBytes + 24)
	for step := 1; step <= 2; step++ {
		dirty = l.end
		var list []testRecord
		for k := 0; k < benchKeys; k += step {
			list = append(list, testRecord{key: numberKey(nil, 16, uint64(k)), value: value})
			if len(list) == perBatch || k+step >= benchKeys {
				l.append(batch.Template{Codec: codec}, list...)
				list = list[:0]
			}
		}
	}
	return l, dirty
}

// scanKeys returns a map of the keys from the offset `dirty` on.
func scanKeys(t testing.TB, l *testLog, dirty wire.Offset) *OffsetMap {
	m := NewOffsetMap(128<<20, Seed{1, 2})
	s := NewScanner(m, dirty, testPlainLimit)
	for _, h := range l.batches {
		if h.LastOffset() >= dirty {
			if isFull, err := s.ScanBatch(h); isFull || err != nil {
				t.Fatalf("ScanBatch returned isFull %v, error %v; want false and no error", isFull, err)
			}
		}
	}
	return m
}

// After the first batches, nothing is allocated for uncompressed ones.
func TestCleaningAllocatesNothingPerBatch(t *testing.T) {
	l, dirty := benchLog(t, 20, compress.None)
	m := scanKeys(t, l, dirty)
	f := NewFilter(m, Options{End: l.end, MaxPlainBytes: testPlainLimit})
	s := NewScanner(NewOffsetMap(1<<20, Seed{}), 0, testPlainLimit)
	next := 0
	step := func() {
		h := l.batches[next]
		next++
		if _, err := f.FilterBatch(h); err != nil {
			t.Fatal(err)
		}
		if _, err := s.ScanBatch(h); err != nil {
			t.Fatal(err)
		}
	}
	for range 50 {
		step()
	}
	if n := testing.AllocsPerRun(100, step); n > 0 {
		t.Errorf("FilterBatch and ScanBatch allocate %v times per batch; want 0", n)
	}
}
