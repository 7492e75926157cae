package storage

import (
	"slices"
	"sort"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// maxBatchRuns is about how many runs the dirty segments of a cleaning are divided into. They then
// take 1 MiB of memory, however large the log is.
const maxBatchRuns = 1 << 14

// batchRun is a range of successive batches in one segment.
type batchRun struct {
	segment        *logSegment
	position, size int64       // in the .log file
	first, next    wire.Offset // of the first batch, and past the last one
	records        int64
	keylessRecords int64
	isNeeded       bool // the second pass must read these batches
}

// batchRuns finds the parts of a log that the second pass of a cleaning need not read, since
// nothing of them stays. Where keys are written again and again, that is most of the dirty
// segments.
//
// The first pass calls add for the batches that it has scanned. Then keep is called for each offset
// that stays, and outdated returns the runs without such an offset.
type batchRuns struct {
	runBytes int64      // a run of this size gets no further batch
	runs     []batchRun // ascending
}

func newBatchRuns(dirtyBytes int64) *batchRuns {
	return &batchRuns{runBytes: dirtyBytes / maxBatchRuns}
}

// add adds the batch at a position of a segment. The offset map must have the keys of all its
// records. keylessRecords is how many of them have no key.
func (b *batchRuns) add(s *logSegment, position int64, h batch.Header, keylessRecords int64) {
	if n := len(b.runs); n == 0 || !b.runs[n-1].endsAt(s, position) || b.runs[n-1].size >= b.runBytes {
		b.runs = append(b.runs, batchRun{segment: s, position: position, first: h.BaseOffset()})
	}
	r := &b.runs[len(b.runs)-1]
	r.size += int64(len(h))
	r.next = h.NextOffset()
	r.records += int64(h.Count())
	r.keylessRecords += keylessRecords
	// The filter must see every batch of a transaction, to decide whether its marker stays.
	r.isNeeded = r.isNeeded || h.Transactional() || h.Control()
}

func (r *batchRun) endsAt(s *logSegment, position int64) bool {
	return r.segment == s && r.position+r.size == position
}

// keep makes the second pass read the batch that has the offset o.
func (b *batchRuns) keep(o wire.Offset) {
	i := sort.Search(len(b.runs), func(i int) bool { return b.runs[i].next > o })
	if i < len(b.runs) && b.runs[i].first <= o {
		b.runs[i].isNeeded = true
	}
}

// outdated returns the runs of which nothing stays. b must not be used afterwards.
func (b *batchRuns) outdated() batchRuns {
	return batchRuns{runs: slices.DeleteFunc(b.runs, func(r batchRun) bool { return r.isNeeded })}
}

// takeAt removes and returns the first run, if it begins at this position of this segment.
func (b *batchRuns) takeAt(s *logSegment, position int64) (r batchRun, ok bool) {
	if len(b.runs) == 0 || b.runs[0].segment != s || b.runs[0].position != position {
		return r, false
	}
	r, b.runs = b.runs[0], b.runs[1:]
	return r, true
}
