package storage

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// readPastDamage reads a log from an offset on, and goes on behind damage.
func readPastDamage(t *testing.T, l *Log, from wire.Offset, maxBytes int) (batches []batch.Header, damages []*segment.DamageError) {
	t.Helper()
	for from < l.End() {
		b, code, err := l.ReadVerified(from, maxBytes, l.End())
		if damage := (*segment.DamageError)(nil); errors.As(err, &damage) && damage.From >= from && damage.To > damage.From {
			damages, from = append(damages, damage), damage.To
			continue
		}
		if err != nil || code != wire.ErrNone || len(b) == 0 {
			t.Fatalf("a read from %d returns %d bytes, %s, %v; want batches or a corrupt range", from, len(b), code, err)
		}
		for ; len(b) > 0; b = b[batch.Header(b).Size():] {
			batches, from = append(batches, b[:batch.Header(b).Size()]), batch.Header(b).NextOffset()
		}
	}
	return batches, damages
}

// Whichever bit flips, a verified read returns only the batches that were written, and all of them
// but those in one short range, which it reports.
func TestAVerifiedReadReturnsNoDamage(t *testing.T) {
	fs := testFS(t)
	l, _ := testLog(t, fs, &testCheckpointStore{}, Options{SegmentBytes: 1024, IndexInterval: 200})
	fillTransactions(t, l, 2)
	mustAppend(t, l, testBatch{valueBytes: 5, timestamp: 5000})
	written, damages := readPastDamage(t, l, 0, 1<<20)
	if len(damages) > 0 || !bytes.Equal(slices.Concat(written...), readAll(t, l, 0, l.End(), 1<<20)) {
		t.Fatalf("a sound log has the corruption %v, or other batches than Read returns", damages)
	}
	if b, _, err := l.ReadVerified(1, 1<<20, 3); err != nil || !bytes.Equal(b, slices.Concat(written[1:3]...)) {
		t.Fatalf("a read of the offsets 1 and 2 returns %d bytes, %v; want their two batches", len(b), err)
	}
	for _, s := range l.currentSegments() {
		for bit := range int(s.Size()) * 8 {
			flipBit(t, fs, s.LogName, bit)
			from := wire.Offset(bit % 7)
			got, damages := readPastDamage(t, l, from, []int{1, 200, 1 << 20}[bit%3])
			want := slices.DeleteFunc(slices.Clone(written), func(h batch.Header) bool {
				return h.BaseOffset() < from || len(damages) > 0 && h.BaseOffset() >= damages[0].From && h.BaseOffset() < damages[0].To
			})
			if len(damages) > 1 || len(want) < len(written)-int(from)-2 || !bytes.Equal(slices.Concat(got...), slices.Concat(want...)) {
				t.Fatalf("%s: bit %d of byte %d flipped: from offset %d, got %d batches and the corruption %v; want %d batches as written, and at most two corrupt", s.LogName, bit%8, bit/8, from, len(got), damages, len(want))
			}
			flipBit(t, fs, s.LogName, bit)
		}
	}
}

// A follower that has a batch gets the later ones, also if the leader's copy of it has a damaged length.
func TestBatchesBehindADamagedLengthAreRead(t *testing.T) {
	fs := testFS(t)
	l, _ := testLog(t, fs, &testCheckpointStore{}, Options{SegmentBytes: 1 << 20, IndexInterval: 4096})
	for range 4 + segment.RecentBatches { // whose positions are in memory
		mustAppend(t, l, testBatch{valueBytes: 5, timestamp: 5000})
	}
	written, _ := readPastDamage(t, l, 0, 1<<20)
	s := l.currentSegments()[0]
	for bit := range 32 {
		flipBit(t, fs, s.LogName, 8*(len(written[0])+8)+bit)
		if got := readAll(t, l, 2, l.End(), 1<<20); !bytes.Equal(got, slices.Concat(written[2:]...)) {
			t.Errorf("bit %d of the length flipped: got %d bytes, want all later batches", bit, len(got))
		}
		flipBit(t, fs, s.LogName, 8*(len(written[0])+8)+bit)
	}
}
