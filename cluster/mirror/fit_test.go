package mirror

import (
	"slices"
	"testing"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

func testBatch(t testing.TB, base wire.Offset, values ...string) batch.Header {
	var b batch.Builder
	b.Reset(batch.Template{})
	for _, v := range values {
		if err := b.Append(1, nil, []byte(v), nil); err != nil {
			t.Fatal(err)
		}
	}
	h, err := b.Finish()
	if err != nil {
		t.Fatal(err)
	}
	h.SetBaseOffset(base)
	return h
}

func TestOnlyWholeAndSoundBatchesAreTaken(t *testing.T) {
	first, second := testBatch(t, 10, "a", "b"), testBatch(t, 12, "c")
	damaged, old := slices.Clone(second), slices.Clone(first)
	damaged[len(damaged)-2]++
	old[16] = 1
	for name, c := range map[string]struct {
		records []byte
		from    wire.Offset
		want    int // batches; -1: an error
	}{
		"two":                       {slices.Concat(first, second), 11, 2},
		"an incomplete one":         {slices.Concat(first, second[:30]), 10, 1},
		"a wrong checksum":          {slices.Concat(first, damaged), 10, -1},
		"the wrong order":           {slices.Concat(second, first), 10, -1},
		"one from before the fetch": {first, 12, -1},
		"an old format":             {old, 10, -1},
	} {
		if list, _, err := wholeBatches(c.records, c.from); (err != nil) != (c.want < 0) || err == nil && len(list) != c.want {
			t.Errorf("%s: got %d batches and error %v, want %d", name, len(list), err, c.want)
		}
	}
}

// FuzzWholeBatches checks that what a source sends is either refused, or can be appended in its order.
func FuzzWholeBatches(f *testing.F) {
	f.Add([]byte(slices.Concat(testBatch(f, 0, "a"), testBatch(f, 5, "b", "c"))), int64(0))
	f.Fuzz(func(t *testing.T, records []byte, from int64) {
		list, size, _ := wholeBatches(records, wire.Offset(from))
		next := wire.Offset(0)
		for _, h := range list {
			if h.BaseOffset() < next || h.NextOffset() <= wire.Offset(from) || h.CheckCRC() != nil {
				t.Fatalf("a batch with the offsets %d to %d is taken after %d", h.BaseOffset(), h.LastOffset(), next)
			}
			next, size = h.NextOffset(), size-len(h)
		}
		if size != 0 {
			t.Fatalf("the size differs from that of the batches by %d", size)
		}
	})
}

func TestBatchAfterAGapNeedsASuccessor(t *testing.T) {
	first, moved := testBatch(t, 10, "a"), testBatch(t, 15, "b")
	if list, size, isUnsure := withoutUnsurePlace([]batch.Header{first, moved}, len(first)+len(moved), 10); len(list) != 1 || size != len(first) || isUnsure {
		t.Errorf("got %d batches of %d bytes, unsure: %t; want only the first", len(list), size, isUnsure)
	}
	if list, _, isUnsure := withoutUnsurePlace([]batch.Header{moved}, len(moved), 11); len(list) != 1 || !isUnsure {
		t.Errorf("got %d batches, unsure: %t; want the batch, to be confirmed", len(list), isUnsure)
	}
}
