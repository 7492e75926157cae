package shares

import (
	"fmt"

	"github.com/cespare/xxhash/v2"

	"github.com/kraftgo/kraftgo/replication/share"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

var (
	fullLookAhead = share.LookAhead{Records: 100_000, Bytes: 256 << 20, Ranges: 1000}
	// leastLookAhead holds while the broker's memory for ordered queues is used up. Each queue still moves.
	leastLookAhead = share.LookAhead{Records: 64, Bytes: fullLookAhead.Bytes, Ranges: fullLookAhead.Ranges}
)

const (
	// A scan begins no further batch at scanRecords or scanBytes, since a fetch waits for it.
	scanRecords = 2048
	scanBytes   = 512 << 10
	// scanMemory is the most that one scan adds to the look-ahead, if a batch has very many records.
	scanMemory = 4 << 20
	// maxKeyBytes is how much of a key is compared. A compressed record may be too large to hold in memory.
	maxKeyBytes = 4 << 10
)

// lookAhead reads further keys of an ordered queue, if its members lack work. It reads without the queue's turn,
// which the storing of all queues of the group needs.
func (e *exchange) lookAhead(t *target, a *attempt) *unreadableError {
	q, c := t.queue, e.settings
	var scan share.Scan
	var r *reader
	q.step(c, func(wire.Timestamp) {
		c.LookAhead = q.s.lookAheadNow() // the scans of this pass in other partitions count too
		next, isDue := q.machine.NextScan(&c.Config)
		if limit := t.limit(c); isDue && !q.isScanning && next.First < limit {
			scan, r, q.isScanning = next, newReader(t.partition.Log(), limit, c, 0, false), true
		}
	})
	if r == nil {
		return nil
	}
	records, end := r.readKeys(scan, int(c.LookAhead.Records/4))
	r.finish()
	q.step(c, func(wire.Timestamp) {
		if q.isScanning, q.scanProblem = false, ""; r.err != nil {
			q.scanProblem = fmt.Sprintf("the key at offset %d cannot be read, so all later records wait; the leader's log says why, "+
				"and a reset of the group can skip it", end)
		}
		if q.machine.AddKeys(scan, records, end); end > scan.First {
			q.next = -1 // wakes the fetches that have left the scan to this one
		}
	})
	t.pending, a.hasMore = r.pending, a.hasMore || r.hasMore || end > scan.First
	return r.unreadable()
}

// readKeys returns the first records of a scan, and the offset up to which the log has no others to deliver.
func (r *reader) readKeys(scan share.Scan, most int) (records []share.Record, end wire.Offset) {
	end = max(scan.First, r.log.Start())
	for size := int64(0); end <= scan.Last && size < scanBytes && len(records) < min(scanRecords, most); size += r.size {
		b, ok := r.Batch(end)
		if !ok {
			break
		}
		more, next := records, b.Last+1
		if !b.IsSkipped {
			if more, next, r.err = r.appendKeys(records, end, most); r.err != nil {
				break
			}
		}
		records, end = more, next
	}
	return records, end
}

// appendKeys appends the records of the current batch from an offset on, until there are most. It returns the
// offset at which it has stopped.
func (r *reader) appendKeys(records []share.Record, from wire.Offset, most int) (_ []share.Record, end wire.Offset, _ error) {
	h, err := r.wholeBatch()
	if err != nil {
		return nil, 0, err
	}
	end, size := h.NextOffset(), int32(h.Size())/h.Count()
	err = h.EachRecord(batch.Selection{KeyBytes: maxKeyBytes}, func(record *batch.Record) bool {
		if record.Offset < from {
			return true
		}
		if len(records) == most {
			end = record.Offset
			return false
		}
		// All leaders need the same hash, since those of locked records are stored.
		hash := xxhash.Sum64(record.Key[:min(len(record.Key), maxKeyBytes)])
		records = append(records, share.Record{Offset: record.Offset, KeyHash: hash, HasKey: record.Key != nil, Bytes: size})
		return true
	})
	if err != nil {
		return nil, 0, fmt.Errorf("decode the batch at offset %d: %w", h.BaseOffset(), err)
	}
	return records, end, nil
}

// lookAheadNow returns the limits for ordered queues.
func (s *Service) lookAheadNow() share.LookAhead {
	if s.KeptBytes()+scanMemory > s.opts.MemoryBound() {
		return leastLookAhead
	}
	return fullLookAhead
}

// KeptBytes returns about how much memory the look-ahead of all queues and the cache of batches take.
func (s *Service) KeptBytes() int64 { return s.lookAheadBytes.Load() + s.excerpts.bytes.Load() }

// noteLookAheadLocked keeps what others need to know of the look-ahead, without the queue's turn.
func (q *queue) noteLookAheadLocked(blocked, bytes int64) {
	if q.dropped != wire.ErrNone {
		blocked, bytes = 0, 0
	}
	q.s.lookAheadBytes.Add(bytes - q.lookAheadBytes)
	q.blocked, q.lookAheadBytes = blocked, bytes
}
