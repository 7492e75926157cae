package clean

import (
	"fmt"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// Scanner makes the first pass of a cleaning: it fills an [OffsetMap].
type Scanner struct {
	offsets       *OffsetMap
	from, end     wire.Offset
	maxPlainBytes int
	order         batchChecker
	transactions  transactions
	keyless       int64
}

// NewScanner returns a scanner that fills the map m, which it resets first. from is the first dirty
// offset. maxPlainBytes is that of [Options].
func NewScanner(m *OffsetMap, from wire.Offset, maxPlainBytes int) *Scanner {
	m.Reset()
	return &Scanner{offsets: m, from: from, end: from, maxPlainBytes: maxPlainBytes}
}

// AddAborted adds aborted transactions. Each must be added before its first batch is scanned. A
// transaction is only in the .txnindex file of the segment that has its marker, and that segment
// may be a later one than the segment with the first batch. So the caller must read the .txnindex
// files of the later segments too. The same transaction may be added several times.
func (s *Scanner) AddAborted(list []AbortedTransaction) { s.transactions.add(list) }

// End returns the offset up to which the map has all keys. The cleaned range ends there. It may be
// in the middle of a batch.
func (s *Scanner) End() wire.Offset { return s.end }

// KeylessRecords returns how many records without a key were scanned so far.
func (s *Scanner) KeylessRecords() int64 { return s.keyless }

// SkipTo says that there are no more batches below the offset o, for example since an earlier
// cleaning has removed the last ones of a segment. End then returns at least o.
func (s *Scanner) SkipTo(o wire.Offset) { s.end = max(s.end, o) }

// ScanBatch adds the keys of the next batch to the map. h must be a whole batch. The first one may
// begin before the first dirty offset. No batch may belong to a transaction that is still open.
// isFull means that the map is full, and the pass is over.
func (s *Scanner) ScanBatch(h batch.Header) (isFull bool, err error) {
	if err := s.order.check(h); err != nil {
		return false, err
	}
	if h.Control() {
		_, _, err = s.transactions.readControl(h)
	} else if isAborted := s.transactions.readData(h); !isAborted && h.Count() > 0 {
		isFull, err = s.scanRecords(h)
	}
	if err != nil {
		return false, fmt.Errorf("batch at offset %d: %w", h.BaseOffset(), err)
	}
	if !isFull {
		s.end = max(s.end, h.NextOffset())
	}
	return isFull, nil
}

func (s *Scanner) scanRecords(h batch.Header) (isFull bool, err error) {
	expanded, err := h.Expand(s.maxPlainBytes)
	if err != nil {
		return false, err
	}
	defer expanded.Release()
	var r batch.Record
	it := iterate(h, expanded.Records)
	for it.Next(&r) {
		if r.Offset < s.from {
			continue
		}
		if r.Key == nil {
			s.keyless++
			continue
		}
		if !s.offsets.put(r.Key, r.Offset) {
			return true, nil
		}
		s.end = max(s.end, r.Offset+1)
	}
	return false, it.Err()
}
