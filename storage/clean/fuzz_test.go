package clean

import (
	"bytes"
	"encoding/binary"
	"testing"

	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/compress"
)

// FuzzAnyBytes calls ScanBatch and FilterBatch with any bytes as the batch. Both must return an
// error or a right result. Half of the inputs get a right length and checksum first, since nearly
// all inputs without these are refused at once.
func FuzzAnyBytes(f *testing.F) {
	for _, codec := range []compress.Codec{compress.None, compress.Gzip, compress.Snappy, compress.LZ4, compress.Zstd} {
		l := newTestLog(f)
		l.append(batch.Template{Codec: codec}, testRecord{key: []byte("a"), value: []byte("1")}, testRecord{key: []byte("a")})
		l.append(batch.Template{Codec: codec, Idempotent: true, ProducerID: 1, Transactional: true}, testRecord{key: []byte("b")}, testRecord{})
		l.endTransaction(1, false, 0)
		for _, h := range l.batches {
			f.Add([]byte(h), true)
		}
	}
	m := NewOffsetMap(1<<10, Seed{})
	f.Fuzz(func(t *testing.T, b []byte, mended bool) {
		b = bytes.Clone(b)
		if mended && len(b) >= batch.HeaderSize {
			const lengthAt = 8
			binary.BigEndian.PutUint32(b[lengthAt:], uint32(len(b)-batch.Overhead))
			batch.Header(b).SetCRC()
		}
		original := bytes.Clone(b)
		aborted := []AbortedTransaction{{ProducerID: 1, First: 0, Last: 10}}
		s := NewScanner(m, 0, 1<<20)
		s.AddAborted(aborted)
		_, scanErr := s.ScanBatch(b)
		filter := NewFilter(m, Options{End: s.End(), Now: 5, HighWatermark: 4, MaxPlainBytes: 1 << 20})
		filter.AddAborted(aborted)
		kept, err := filter.FilterBatch(b)
		if !bytes.Equal(b, original) {
			t.Fatal("the input was changed")
		}
		if err != nil || kept == nil {
			return
		}
		if scanErr != nil && s.End() > 0 {
			t.Errorf("batch was accepted by FilterBatch, but ScanBatch returned %v", scanErr)
		}
		h := batch.Header(b)
		if kept.BaseOffset() != h.BaseOffset() || kept.LastOffset() != h.LastOffset() || kept.Count() > h.Count() ||
			kept.ProducerID() != h.ProducerID() || kept.LastSequence() != h.LastSequence() {
			t.Errorf("FilterBatch returned % x for batch % x; want the same first and last offset, producer id and last sequence number, and no more records", kept, h)
		}
		again := NewFilter(m, Options{End: s.End(), Now: 5, HighWatermark: 4, MaxPlainBytes: 2 << 20})
		again.AddAborted(aborted)
		if _, err := again.FilterBatch(bytes.Clone(kept)); err != nil {
			t.Errorf("batch % x was changed to % x, which is refused: %v", h, kept, err)
		}
	})
}

// For a batch that cannot be read, ScanBatch and FilterBatch return an error. The errors should
// name the offset of the batch. The test does not check this, but logs the errors.
func TestUnreadableBatchesAreErrors(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(h batch.Header) batch.Header
	}{
		{"cut short", func(h batch.Header) batch.Header { return h[:len(h)-1] }},
		{"format 1", func(h batch.Header) batch.Header { h[16] = 1; return h }},
		{"checksum", func(h batch.Header) batch.Header { h[len(h)-1]++; return h }},
		{"codec", func(h batch.Header) batch.Header { h[22] |= 7; h.SetCRC(); return h }},
		{"record count", func(h batch.Header) batch.Header { h[60]++; h.SetCRC(); return h }},
		{"offset delta", func(h batch.Header) batch.Header { h[batch.HeaderSize+3] = 2; h.SetCRC(); return h }},
		{"too early", func(h batch.Header) batch.Header { h.SetBaseOffset(1); return h }},
	} {
		t.Run(c.name, func(t *testing.T) {
			l := newTestLog(t)
			l.append(batch.Template{}, testRecord{key: []byte("a")}, testRecord{key: []byte("b")})
			l.append(batch.Template{}, testRecord{key: []byte("c")}, testRecord{key: []byte("d")})
			s, f := NewScanner(NewOffsetMap(1<<10, Seed{}), 0, 1<<20), NewFilter(NewOffsetMap(1<<10, Seed{}), Options{End: 4, MaxPlainBytes: 1 << 20})
			bad := c.change(l.batches[1])
			if _, err := s.ScanBatch(l.batches[0]); err != nil {
				t.Fatal(err)
			}
			if _, err := f.FilterBatch(l.batches[0]); err != nil {
				t.Fatal(err)
			}
			_, err := s.ScanBatch(bad)
			kept, filterErr := f.FilterBatch(bad)
			if err == nil || filterErr == nil || kept != nil {
				t.Fatalf("ScanBatch returned %v, and FilterBatch %v; want errors", err, filterErr)
			}
			t.Log(err)
			t.Log(filterErr)
		})
	}
}
