package batch

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/compress"
)

func TestAnExcerptHasExactlyTheWantedRecords(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		const base = 1 << 40
		h := build(t, Template{Codec: rapid.SampledFrom(everyCodec).Draw(rt, "codec"), BaseOffset: base, LeaderEpoch: 3, Idempotent: true, ProducerID: 7}, drawRecords(rt))
		if rapid.Bool().Draw(rt, "stamped") {
			h.SetLogAppendTime(12345)
			h.SetCRC()
		}
		for range 2 { // the second source has holes, as after a compaction
			bounds := rapid.SliceOfNDistinct(rapid.Int64Range(base-2, int64(h.LastOffset())+4), 2, 20, rapid.ID).Draw(rt, "bounds")
			slices.Sort(bounds)
			ranges := func(yield func(first, last wire.Offset) bool) {
				for i := 1; i < len(bounds) && yield(wire.Offset(bounds[i-1]), wire.Offset(bounds[i])); i += 2 {
				}
			}
			want := slices.DeleteFunc(unpack(t, h), func(r decodedRecord) bool {
				for first, last := range ranges {
					if first <= r.Offset && r.Offset <= last {
						return false
					}
				}
				return true
			})
			index, err := NewIndex(h, plainLimit)
			if err != nil {
				rt.Fatal(err)
			}
			got := index.Excerpt(ranges, plainLimit)
			if (got == nil) != (len(want) == 0) || got != nil && index.Excerpt(ranges, len(got)-1) != nil {
				rt.Fatalf("got %d bytes for %d records, or as many above the limit", len(got), len(want))
			}
			if got == nil {
				return
			}
			if err := compareRecords(want, unpack(t, got)); err != nil || got.CheckCRC() != nil || got.Size() != len(got) {
				rt.Fatalf("the excerpt differs (%v), or its checksum or size is wrong", err)
			}
			if got.BaseOffset() != base || got.LastOffset() != h.LastOffset() || got.LeaderEpoch() != 3 || got.ProducerID() != 7 {
				rt.Fatal("the excerpt has other offsets, another epoch or another producer than its source")
			}
			h = got
		}
	})
}

func TestADamagedBatchHasNoIndex(t *testing.T) {
	h := batchOfSizes(t, compress.None, 10, 10)
	h[len(h)-10] ^= 1
	if _, err := NewIndex(h, plainLimit); err == nil {
		t.Error("got an index, whose excerpts would have sound checksums")
	}
}

func FuzzExcerpt(f *testing.F) {
	for _, codec := range everyCodec {
		f.Add([]byte(build(f, Template{Codec: codec}, kafkaRecords(2, compress.None, 0))), uint8(1), uint8(2))
	}
	f.Fuzz(func(t *testing.T, raw []byte, skipped, count uint8) {
		h, err := Parse(raw)
		if err != nil {
			return
		}
		h = slices.Clone(h)
		h.SetBaseOffset(0)
		h.SetCRC()
		index, err := NewIndex(h, plainLimit)
		if err != nil {
			return
		}
		first, last := wire.Offset(skipped), wire.Offset(skipped)+wire.Offset(count)
		if got := index.Excerpt(func(yield func(_, _ wire.Offset) bool) { yield(first, last) }, plainLimit); got != nil {
			for _, r := range unpack(t, got) {
				if r.Offset < first || r.Offset > last {
					t.Fatalf("the excerpt from %d to %d has offset %d", first, last, r.Offset)
				}
			}
		}
	})
}
