package scan

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/compress"
)

// A slow browser must not hold the memory for large batches, which producers need too.
func TestRecordsOfALargeBatchAreVisitedAfterItsRelease(t *testing.T) {
	var b batch.Builder
	b.Reset(batch.Template{Codec: compress.Zstd})
	for i, size := range []int{1, 7 << 20, 7 << 20, 17 << 20, 7 << 20, 1, 1} {
		if err := b.Append(0, nil, bytes.Repeat([]byte{byte(i)}, size), nil); err != nil {
			t.Fatal(err)
		}
	}
	h, err := b.Finish()
	if err != nil {
		t.Fatal(err)
	}
	var visited []wire.Offset
	err = eachRecord(h, 1, 6, func(r *batch.Record) bool {
		expanded, err := h.Expand(MaxPlainBytes) // waits for ever unless the budget is free
		expanded.Release()
		if visited = append(visited, r.Offset); err != nil || bytes.Count(r.Value, []byte{byte(r.Offset)}) != len(r.Value) {
			t.Errorf("record %d has another value than was written (%v)", r.Offset, err)
		}
		return true
	})
	if fmt.Sprint(visited) != "[1 2 4 5]" || err == nil || !strings.Contains(err.Error(), "a compressed record has") {
		t.Errorf("visited %v, %v; want all records from 1 to 5 but the long one, and a note about that", visited, err)
	}
}
