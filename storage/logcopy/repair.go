package logcopy

import (
	"math"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/mutant" // mistakes that only test builds make, on purpose
)

// Repair is the replacement of the records in a range of a log by those of other replicas. Each
// part that they send is passed to [Repair.Add].
type Repair struct {
	own       Compaction
	base, end wire.Offset
	// cleanedTo is how far the records below the range, and the parts so far, are cleaned.
	cleanedTo    wire.Offset
	removedBelow wire.Offset // the highest of the parts so far, but at most end
}

// NewRepair begins to replace the range [base, end) of a log. isFirst means that the log has no
// records below the range.
func NewRepair(own Compaction, base, end wire.Offset, isFirst bool) Repair {
	m := Repair{own: own, base: base, end: end, cleanedTo: own.CleanedTo}
	if isFirst {
		m.cleanedTo = math.MaxInt64
	}
	return m
}

// Next begins to replace the range that follows, after this one was replaced.
func (m Repair) Next(base, end wire.Offset) Repair {
	return Repair{own: m.Result(), base: base, end: end, cleanedTo: m.cleanedTo}
}

// Needed returns how far a source must be cleaned. Otherwise it may send a record whose tombstone
// or marker this log has removed.
func (m Repair) Needed() wire.Offset {
	if m.base >= m.own.RemovedBelow {
		return 0
	}
	return m.own.RemovedBelow
}

// Fit says whether a part may replace records of a log.
type Fit uint8

const (
	// Fits means that the part may be used.
	Fits Fit = iota
	// SourceIsBehind means that the source must be cleaned further first.
	SourceIsBehind
	// SourceIsAhead means that the source may have removed tombstones or markers of records that
	// the log has below the range. All records of the log must be replaced, from its start up to
	// the end of the range, in ascending order.
	SourceIsAhead
)

// Add reports whether a part of a source fits, and notes the part if it does.
func (m *Repair) Add(source Compaction) Fit {
	removed := min(source.RemovedBelow, m.end)
	if removed <= m.base {
		removed = 0
	}
	switch {
	case source.CleanedTo < max(m.Needed(), removed):
		return SourceIsBehind
	case m.cleanedTo < removed && !mutant.ContinueAfterRemoval.On():
		return SourceIsAhead
	}
	m.cleanedTo, m.removedBelow = min(m.cleanedTo, max(source.CleanedTo, m.base)), max(m.removedBelow, removed)
	if m.cleanedTo < m.removedBelow && !mutant.ContinueAfterRemoval.On() {
		return SourceIsBehind // an earlier part came from a source that is further
	}
	return Fits
}

// Result returns the state of the log after the range was replaced by the parts. A lower CleanedTo
// and a higher RemovedBelow must be durable before the replacement, and a higher CleanedTo only
// after it.
func (m Repair) Result() Compaction {
	return Compaction{
		CleanedTo: min(m.cleanedTo, max(m.own.CleanedTo, m.end)), CleanedEpoch: m.own.CleanedEpoch,
		RemovedBelow: max(m.own.RemovedBelow, m.removedBelow),
	}
}
