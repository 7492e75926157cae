package batch

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"runtime"
	"slices"
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/compress"
)

// batchOfSizes returns a batch whose values have the given sizes, and consist of their offset.
func batchOfSizes(t *testing.T, codec compress.Codec, sizes ...int) Header {
	var b Builder
	b.Reset(Template{Codec: codec})
	for i, size := range sizes {
		if err := b.Append(wire.Timestamp(i), []byte("key"), bytes.Repeat([]byte{byte(i)}, size), []RecordHeader{{Key: []byte("own")}}); err != nil {
			t.Fatal(err)
		}
	}
	h, err := b.Finish()
	if err != nil {
		t.Fatal(err)
	}
	return h
}

func allocatedBy(f func()) int {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return int(after.TotalAlloc - before.TotalAlloc)
}

// readSelected returns the offsets that are visited, and checks the content of those that are needed.
func readSelected(t *testing.T, h Header, sizes []int, maxRecordBytes int, needed ...wire.Offset) (visited int, err error) {
	err = h.EachRecord(Selection{NeedsContent: func(o wire.Offset) bool { return slices.Contains(needed, o) }, MaxRecordBytes: maxRecordBytes}, func(r *Record) bool {
		isWhole := string(r.Key) == "key" && bytes.Count(r.Value, []byte{byte(r.Offset)}) == sizes[r.Offset] && r.HeaderCount() == 1
		if r.Offset != wire.Offset(visited) || r.Timestamp != wire.Timestamp(visited) || slices.Contains(needed, r.Offset) && !isWhole {
			t.Errorf("record %d has offset %d, time %d and %d bytes; want it as written", visited, r.Offset, r.Timestamp, r.ContentBytes())
		}
		visited++
		return true
	})
	return visited, err
}

func TestALargeBatchIsReadInPieces(t *testing.T) {
	sizes := slices.Repeat([]int{500_000}, 200)
	for codec := compress.None; codec <= compress.Zstd; codec++ {
		h := batchOfSizes(t, codec, sizes...)
		allocated := allocatedBy(func() {
			if visited, err := readSelected(t, h, sizes, 0, 0, 77, 199); visited != len(sizes) || err != nil {
				t.Errorf("%s: %d records, %v; want all", codec, visited, err)
			}
		})
		if allocated > 40<<20 {
			t.Errorf("%s: %d MiB were allocated for a batch of 100 MB, want at most 40", codec, allocated>>20)
		}
	}
}

func TestALongRecordIsReadOnlyIfItIsNeededAndAllowed(t *testing.T) {
	sizes := []int{10, 9 << 20, 10}
	h := batchOfSizes(t, compress.Zstd, sizes...)
	for _, c := range []struct {
		needed       wire.Offset
		limit, count int
		want         error
	}{{2, 0, 3, nil}, {1, 10 << 20, 3, nil}, {1, 0, 1, compress.ErrTooLarge}} {
		if visited, err := readSelected(t, h, sizes, c.limit, c.needed); visited != c.count || !errors.Is(err, c.want) {
			t.Errorf("%+v: got %d records, %v", c, visited, err)
		}
	}
	h = slices.Clone(h[:len(h)-20])
	if _, err := readSelected(t, h, sizes, 0, 2); err == nil {
		t.Error("a batch that is cut short is read without an error")
	}
}

// A stream takes one slot, or all if its codec needs a large window.
func TestAStreamTakesItsMemoryFromTheBudget(t *testing.T) {
	plain := batchOfSizes(t, compress.None, 9<<20, 9<<20)
	for window, taken := range map[int]int64{1 << 20: 1, 32 << 20: expansionSlots} {
		compressed := bytes.NewBuffer(slices.Clone(plain[:HeaderSize]))
		w, err := zstd.NewWriter(compressed, zstd.WithWindowSize(window))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := w.Write(plain.Records()); errors.Join(err, w.Close()) != nil {
			t.Fatal("could not compress")
		}
		h, visited := Header(compressed.Bytes()), 0
		h[attributesAt+1] |= byte(compress.Zstd)
		err = h.forEachTime(32<<20, func(wire.Offset, wire.Timestamp) bool {
			if visited++; freeSlots.TryAcquire(expansionSlots - taken + 1) {
				t.Fatalf("a window of %d bytes takes fewer than %d slots", window, taken)
			}
			return true
		})
		if err != nil || visited != 2 || !freeSlots.TryAcquire(expansionSlots) {
			t.Fatalf("a window of %d bytes: %d records, %v; want 2, and all slots free afterwards", window, visited, err)
		}
		freeSlots.Release(expansionSlots)
	}
}

func TestHeadersAreAddedToARecordWithoutDecodingItsOwn(t *testing.T) {
	var b Builder
	b.Reset(Template{})
	if err := b.Append(5, nil, []byte("value"), slices.Repeat([]RecordHeader{{Key: []byte("own")}}, 63)); err != nil {
		t.Fatal(err)
	}
	h, _ := b.Finish()
	var r Record
	it := h.Iterate(h.Records())
	it.Next(&r)
	r = r.Clone()
	b.Reset(Template{})
	err := b.AppendRecordWith(&r, []RecordHeader{{Key: []byte("more"), Value: []byte("x")}}) // the count gets a byte longer
	h, _ = b.Finish()
	if it = h.Iterate(h.Records()); !it.Next(&r) || errors.Join(err, it.Check()) != nil || fmt.Sprintf("%s %s", r.Value, r.Headers(nil)[62:]) != "value [{own } {more x}]" {
		t.Errorf("got %s with %d headers, %v; want the record with one more header", r.Value, r.HeaderCount(), errors.Join(err, it.Err()))
	}
}

func TestAConversionIsBounded(t *testing.T) {
	const limit = 1 << 20
	many := bytes.Repeat(batchOfSizes(t, compress.None, 100_000), 100)
	if set, err := ToLegacy(nil, many, 1, 0, limit); err != nil || len(set) < limit || len(set) > 2*limit {
		t.Errorf("10 MB are converted to %d bytes, %v; want a little more than the limit", len(set), err)
	}
	tiny := batchOfSizes(t, compress.Gzip, make([]int, 40_000)...) // a message has more bytes than its record
	if _, err := ToLegacy(nil, tiny, 1, 0, limit); !errors.Is(err, compress.ErrTooLarge) {
		t.Errorf("messages above the limit: got %v, want ErrTooLarge", err)
	}
}

func TestAConversionHidesNoDamage(t *testing.T) {
	h := batchOfSizes(t, compress.None, 100)
	h[len(h)-50] ^= 1
	if set, err := ToLegacy(nil, h, 1, 0, 1<<20); !errors.Is(err, ErrCRC) {
		t.Errorf("a corrupt batch is converted to %d bytes, %v; want ErrCRC", len(set), err)
	}
}

func TestKeysOfLargeRecordsAreReadWithoutTheirValues(t *testing.T) {
	keys := [][]byte{nil, {}, []byte("key"), bytes.Repeat([]byte("long"), 5<<20), []byte("last")}
	var b Builder
	b.Reset(Template{Codec: compress.Zstd})
	for _, key := range keys {
		if err := b.Append(0, key, make([]byte, 3<<20), nil); err != nil {
			t.Fatal(err)
		}
	}
	h, err := b.Finish()
	if err != nil {
		t.Fatal(err)
	}
	var got [][]byte
	err = h.EachRecord(Selection{KeyBytes: 6}, func(r *Record) bool {
		got = append(got, bytes.Clone(r.Key))
		return true
	})
	if keys[3] = keys[3][:6]; err != nil || !reflect.DeepEqual(got, keys) {
		t.Errorf("got the keys %.10q (%v), want %q", got, err, keys)
	}
}
