package clean

import (
	"bytes"
	"fmt"
	"math"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// Options are the properties of a cleaning that a [Filter] needs.
type Options struct {
	// End is the end of the cleaned range, from [Scanner.End].
	End wire.Offset
	// Now is the time at which the cleaning began.
	Now wire.Timestamp
	// IsTimeInDoubt says that Now may be wrong. Then no delete horizon passes, and none is set.
	IsTimeInDoubt bool
	// DeleteRetentionMs is the topic's delete.retention.ms.
	DeleteRetentionMs int64
	// KeepExpired makes tombstones and markers stay, even if their delete horizon has passed. It does
	// not apply to batches that end at or below RemoveBelow.
	KeepExpired bool
	RemoveBelow wire.Offset
	// HighWatermark is that of the partition. A batch that ends there stays, if need be without
	// records: consumers advance only with the batches that they read, and could not reach the
	// high watermark without it.
	HighWatermark wire.Offset
	// LastBatch returns what the log knows of a producer id. isActive is false if it has forgotten
	// the producer. Nil: there are no active producers.
	LastBatch func(wire.ProducerID) (last ProducerBatch, isActive bool)
	// MaxPlainBytes is how many bytes the records of a compressed batch may have when they are
	// decompressed. If a batch has more, FilterBatch returns an error.
	MaxPlainBytes int
}

// ProducerBatch describes the last data batch of a producer.
type ProducerBatch struct {
	// LastOffset is the batch's last offset, or -1 if the log has only a transaction marker of the
	// producer's current epoch.
	LastOffset wire.Offset
	Epoch      wire.ProducerEpoch
}

// Report says what a [Filter] did with the batches of a segment.
type Report struct {
	RecordsRead, RecordsKept int64
	BytesRead, BytesKept     int64
	// KeylessRecords is how many records were removed because they have no key.
	KeylessRecords int64
	// MaxTimestamp is the largest timestamp of the batches that are kept, or [wire.NoTimestamp].
	// MaxTimestampAt is the last offset of the batch that has it.
	MaxTimestamp   wire.Timestamp
	MaxTimestampAt wire.Offset
	// FirstDeleteHorizon is the time from which a cleaning can remove the first tombstone or
	// marker, or [wire.NoTimestamp] if none has a delete horizon.
	FirstDeleteHorizon wire.Timestamp
	// Aborted has the aborted transactions that the .txnindex file of the new segment needs.
	Aborted []AbortedTransaction
}

// Filter makes the second pass of a cleaning: it removes records.
type Filter struct {
	offsets      *OffsetMap
	options      Options
	order        batchChecker
	transactions transactions
	rewriter     batch.Rewriter
	isKept       []bool // for each record of the batch; reused
	keepNext     bool   // see KeepNext
	report       Report
	keptExpired  wire.Offset // see KeptExpired
}

// NewFilter returns a filter that removes the older records of the keys in m.
func NewFilter(m *OffsetMap, o Options) *Filter {
	return &Filter{offsets: m, options: o, report: emptyReport}
}

var emptyReport = Report{MaxTimestamp: wire.NoTimestamp, MaxTimestampAt: noOffset, FirstDeleteHorizon: wire.NoTimestamp}

// AddAborted adds aborted transactions, under the same conditions as [Scanner.AddAborted].
func (f *Filter) AddAborted(list []AbortedTransaction) { f.transactions.add(list) }

// EndSegment returns what was done since the last call. The caller calls it when a new segment is
// complete.
func (f *Filter) EndSegment() Report {
	r := f.report
	f.report = emptyReport
	return r
}

// KeepNext makes the next batch stay, if need be without records.
func (f *Filter) KeepNext() { f.keepNext = true }

// FilterBatch returns what stays of the next batch, which may be nothing (nil). h must be a whole
// batch. The result is h itself if nothing changes. Otherwise it is valid until the next call.
func (f *Filter) FilterBatch(h batch.Header) (kept batch.Header, err error) {
	defer func() { f.keepNext = false }()
	if err := f.order.check(h); err != nil {
		return nil, err
	}
	if h.Control() {
		kept, err = f.filterControl(h)
	} else {
		kept, err = f.filterData(h)
	}
	if err != nil {
		return nil, fmt.Errorf("batch at offset %d: %w", h.BaseOffset(), err)
	}
	f.report.RecordsRead += int64(h.Count())
	f.report.BytesRead += int64(len(h))
	if kept == nil {
		return nil, nil
	}
	f.report.RecordsKept += int64(kept.Count())
	f.report.BytesKept += int64(len(kept))
	if t := kept.MaxTimestamp(); t > f.report.MaxTimestamp {
		f.report.MaxTimestamp, f.report.MaxTimestampAt = t, kept.LastOffset()
	}
	return kept, nil
}

// filterControl is FilterBatch for control batches.
func (f *Filter) filterControl(h batch.Header) (batch.Header, error) {
	isNeeded, aborted, err := f.transactions.readControl(h)
	if err != nil {
		return nil, err
	}
	isPastEnd := h.BaseOffset() >= f.options.End
	if aborted.ProducerID != wire.NoProducerID && (isNeeded || isPastEnd) {
		f.report.Aborted = append(f.report.Aborted, aborted)
	}
	if isPastEnd {
		return h, nil
	}
	if h.Count() == 0 {
		return f.removeAll(h)
	}
	horizon, hasHorizon := h.DeleteHorizon()
	switch {
	case isNeeded:
		return h, nil
	case hasHorizon && f.mayRemove(h, horizon):
		return f.removeAll(h)
	case hasHorizon:
		f.noteKept(h, horizon)
		return h, nil
	}
	if horizon = f.newHorizon(); horizon == wire.NoTimestamp {
		return h, nil
	}
	return f.rewrite(h, h.Records(), horizon, nil)
}

// filterData is FilterBatch for batches with data.
func (f *Filter) filterData(h batch.Header) (batch.Header, error) {
	isAborted := f.transactions.readData(h)
	switch {
	case h.BaseOffset() >= f.options.End:
		return h, nil
	case isAborted || h.Count() == 0:
		return f.removeAll(h)
	}
	kept, err := f.filterRecords(h)
	if err != nil || kept != nil {
		return kept, err
	}
	return f.removeAll(h)
}

// filterRecords returns the batch with those of its records that stay, or nil if none does.
func (f *Filter) filterRecords(h batch.Header) (batch.Header, error) {
	expanded, err := h.Expand(f.options.MaxPlainBytes)
	if err != nil {
		return nil, err
	}
	defer expanded.Release()
	horizon, hasHorizon := h.DeleteHorizon()
	kept, hasTombstone, err := f.chooseRecords(h, expanded.Records, hasHorizon && f.mayRemove(h, horizon))
	if err != nil || kept == 0 {
		return nil, err
	}
	switch {
	case !hasTombstone:
	case hasHorizon:
		f.noteKept(h, horizon)
	case h.LastOffset() < f.options.End:
		horizon = f.newHorizon()
	default:
		// The cleaned range ends in the middle of this batch. This cleaning does not remove the
		// older records of the keys that come after that point. The retention time of a tombstone
		// must begin only when the older records with its key are removed. So the batch gets its
		// delete horizon in the next cleaning.
	}
	if kept == len(f.isKept) && hasHorizon == (horizon != wire.NoTimestamp) {
		return h, nil
	}
	return f.rewrite(h, expanded.Records, horizon, f.isKept)
}

// chooseRecords sets isKept for each record of the batch h. It returns how many records stay, and
// whether there is a tombstone among them. removesTombstones means that tombstones are removed.
func (f *Filter) chooseRecords(h batch.Header, plain []byte, removesTombstones bool) (kept int, hasTombstone bool, err error) {
	f.isKept = f.isKept[:0]
	var r batch.Record
	it := iterate(h, plain)
	for it.Next(&r) {
		isKept := r.Offset >= f.options.End || f.isNewest(&r) && (r.Value != nil || !removesTombstones)
		f.isKept = append(f.isKept, isKept)
		if isKept {
			kept++
			hasTombstone = hasTombstone || r.Value == nil
		}
	}
	return kept, hasTombstone, it.Err()
}

// isNewest reports whether no newer record has the key of r. If r has no key, isNewest returns
// false, and also adds 1 to Report.KeylessRecords, since r will be removed.
func (f *Filter) isNewest(r *batch.Record) bool {
	if r.Key == nil {
		f.report.KeylessRecords++
		return false
	}
	return r.Offset >= f.offsets.get(r.Key)
}

// removeAll returns what stays of a batch without its records: nothing, or an empty batch.
func (f *Filter) removeAll(h batch.Header) (batch.Header, error) {
	if !f.keepNext && h.NextOffset() != f.options.HighWatermark && !f.isLastOfProducer(h) {
		return nil, nil
	}
	f.rewriter.Reset(h, wire.NoTimestamp)
	empty, err := f.rewriter.Finish()
	if err == nil && bytes.Equal(empty, h) {
		return h, nil
	}
	return empty, err
}

// isLastOfProducer reports whether h is the batch that has the last sequence number of its
// producer. If the log has only markers of the producer, it reports whether h is a marker of the
// last epoch.
func (f *Filter) isLastOfProducer(h batch.Header) bool {
	if h.ProducerID() == wire.NoProducerID || f.options.LastBatch == nil {
		return false
	}
	last, isActive := f.options.LastBatch(h.ProducerID())
	switch {
	case !isActive:
		return false
	case last.LastOffset >= 0:
		return h.LastOffset() == last.LastOffset
	}
	return h.Control() && h.ProducerEpoch() == last.Epoch
}

// rewrite returns h with the records for which isKept is true, or all if isKept is nil. The batch
// gets the delete horizon, unless that is [wire.NoTimestamp].
func (f *Filter) rewrite(h batch.Header, plain []byte, horizon wire.Timestamp, isKept []bool) (batch.Header, error) {
	f.rewriter.Reset(h, horizon)
	f.rewriter.Grow(len(plain) + len(plain)/64) // a delete horizon makes the times longer
	var r batch.Record
	it := h.Iterate(plain)
	for i := 0; it.Next(&r); i++ {
		if isKept != nil && !isKept[i] {
			continue
		}
		if err := f.rewriter.Append(&r); err != nil {
			return nil, err
		}
	}
	if err := it.Err(); err != nil {
		return nil, err
	}
	return f.rewriter.Finish()
}

// mayRemove reports whether the tombstones or the marker of a batch with this delete horizon are
// removed.
func (f *Filter) mayRemove(h batch.Header, horizon wire.Timestamp) bool {
	return f.hasPassed(horizon) && (!f.options.KeepExpired || h.NextOffset() <= f.options.RemoveBelow)
}

func (f *Filter) hasPassed(horizon wire.Timestamp) bool {
	return horizon <= f.options.Now && !f.options.IsTimeInDoubt
}

// noteKept is called for a batch with a delete horizon whose tombstones or marker stay.
func (f *Filter) noteKept(h batch.Header, horizon wire.Timestamp) {
	if f.noteHorizon(horizon); f.hasPassed(horizon) && f.keptExpired == 0 {
		f.keptExpired = h.NextOffset()
	}
}

// KeptExpired returns the offset past the first batch whose tombstones or marker have stayed only
// because of Options.KeepExpired. It returns 0 if there is none.
func (f *Filter) KeptExpired() wire.Offset { return f.keptExpired }

// newHorizon returns the delete horizon for tombstones and markers that have none yet. It is
// [wire.NoTimestamp] if they must stay for ever, or until a later cleaning.
func (f *Filter) newHorizon() wire.Timestamp {
	if f.options.IsTimeInDoubt || f.options.DeleteRetentionMs > math.MaxInt64-int64(f.options.Now) {
		return wire.NoTimestamp
	}
	horizon := f.options.Now + wire.Timestamp(f.options.DeleteRetentionMs)
	f.noteHorizon(horizon)
	return horizon
}

func (f *Filter) noteHorizon(t wire.Timestamp) {
	if first := f.report.FirstDeleteHorizon; first == wire.NoTimestamp || t < first {
		f.report.FirstDeleteHorizon = t
	}
}
