package inspect

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// futureLog is what the log of a partition has after a repair: which bytes of the old segments are
// kept, and where records are lost. It is made from the findings of a check, and reads only the
// headers of the batches.
type futureLog struct {
	source   *Source
	name     string // of the partition's directory
	dir      string
	recorded recordedLog
	epochs   []format.EpochStart // of leader-epoch-checkpoint; nil: it is missing or damaged

	invalid    map[string][]byteRange // by file: the bytes that are no valid batches, ascending
	wrongEpoch map[string][]byteRange // by file: the batches with a wrong leader epoch, ascending
	lost       []offsetRange          // the offsets that the check has found to be lost

	lacksFirstSegments bool

	segments []*newSegment // ascending
	gaps     []*gap        // ascending
	next     wire.Offset   // offset past the last batch that was read
	// lastEpoch is the leader epoch of that batch. largestTimestamp is the largest timestamp up to
	// there.
	lastEpoch        wire.LeaderEpoch
	largestTimestamp wire.Timestamp
	transactions     openTransactions
	foundEpochs      []format.EpochStart // those of the batches

	afterGap struct { // the valid records past the first gap
		records        int64
		oldest, newest wire.Timestamp
	}
}

// offsetRange is the range [from, to) of offsets.
type offsetRange struct{ from, to wire.Offset }

// newSegment is a segment as it will be.
type newSegment struct {
	base      wire.Offset
	pieces    []piece
	isChanged bool // it differs from the old one
}

// piece is a part of a new segment: bytes of the old one, or batches that fill a gap.
type piece struct {
	byteRange // of the old segment
	// hasNewEpoch means that the piece is a single batch, which gets another leader epoch.
	hasNewEpoch bool
	epoch       wire.LeaderEpoch
	gap         *gap // nil: the piece has bytes of the old segment
}

// surveyLog reads the log of a partition according to its findings.
func surveyLog(s *Source, p *Plan) (*futureLog, error) {
	v := &futureLog{source: s, name: p.Partition, dir: s.partitionPath(p.Partition), invalid: map[string][]byteRange{}, wrongEpoch: map[string][]byteRange{}, lastEpoch: wire.NoLeaderEpoch, largestTimestamp: wire.NoTimestamp}
	if l := s.directory.logs[p.Partition]; l != nil {
		v.recorded = *l
	}
	v.afterGap.oldest, v.afterGap.newest = wire.NoTimestamp, wire.NoTimestamp
	areEpochsValid := true
	for _, f := range p.Findings {
		switch f.Kind {
		case DamagedBatch, UnfinishedTail:
			if f.To > f.From {
				v.invalid[f.File] = append(v.invalid[f.File], byteRange{f.From, f.To})
			}
		case WrongEpoch:
			v.wrongEpoch[f.File] = append(v.wrongEpoch[f.File], byteRange{f.From, f.To})
		}
		areEpochsValid = areEpochsValid && f.File != v.dir+"/"+format.EpochsFile
		if f.Lost() > 0 {
			v.lost = append(v.lost, offsetRange{f.First, f.End})
		}
	}
	for _, ranges := range v.invalid {
		slices.SortFunc(ranges, func(a, b byteRange) int { return cmp.Compare(a.from, b.from) })
	}
	files, err := listPartition(s.fsys, v.dir)
	if err != nil && !isNotExist(err) {
		return nil, err
	}
	if areEpochsValid {
		if b, err := readWhole(s.fsys, v.dir+"/"+format.EpochsFile); err == nil {
			v.epochs, _ = parseEpochs(b) // the check has parsed it
		}
	}
	v.transactions.load(v, &files, p.Findings)
	err = v.readSegments(files.segments)
	v.transactions.correctAborted(v.gaps)
	return v, err
}

// readSegments reads all segments, and plans new ones where there are none.
func (v *futureLog) readSegments(bases []wire.Offset) error {
	v.next = v.recorded.start
	if len(bases) > 0 {
		// The first segment may begin past the recorded start of the log, although no record is
		// lost. This is usual in Kafka's logs, and in logs that were compacted. v.next is then the
		// start of the segment.
		if v.next = min(v.next, bases[0]); !v.isLost(v.next, bases[0]) {
			v.next = bases[0]
		}
	}
	if end := v.endAfter(bases, -1); v.next < end && (len(bases) == 0 || v.next < bases[0]) {
		v.lacksFirstSegments = true
		v.addSegments(end)
	}
	for i, base := range bases {
		if err := v.readSegment(base, v.endAfter(bases, i)); err != nil {
			return err
		}
	}
	return nil
}

// endAfter returns the offset at which segment i must end: where the next one begins, or where the
// log ended. If that is not known, it returns 0.
func (v *futureLog) endAfter(bases []wire.Offset, i int) wire.Offset {
	if i+1 < len(bases) {
		return bases[i+1]
	}
	end := wire.Offset(0)
	if v.source.directory.stop == stopClean && v.recorded.hasPoint {
		end = v.recorded.point
	}
	for _, l := range v.lost {
		end = max(end, l.to)
	}
	return end
}

// isLost reports whether the check has found that offsets of a range are lost.
func (v *futureLog) isLost(from, to wire.Offset) bool {
	return slices.ContainsFunc(v.lost, func(l offsetRange) bool { return l.from < to && from < l.to })
}

// addSegments adds segments without records for the offsets in [v.next, end).
func (v *futureLog) addSegments(end wire.Offset) {
	for v.next < end {
		n := &newSegment{base: v.next}
		v.segments = append(v.segments, n)
		v.fill(n, min(end, v.next+math.MaxInt32))
	}
}

// fill adds a gap from v.next up to an offset.
func (v *futureLog) fill(n *newSegment, to wire.Offset) {
	g := &gap{offsetRange: offsetRange{v.next, to}, epochs: v.epochs, epochBefore: v.lastEpoch, after: v.largestTimestamp, before: wire.NoTimestamp}
	g.markers = v.transactions.endTransactionsIn(g.offsetRange, n.base)
	n.pieces, n.isChanged = append(n.pieces, piece{gap: g}), true
	v.gaps, v.next = append(v.gaps, g), to
}

// readSegment reads the headers of a segment's batches, and plans the new segment. The parameter
// end is the offset at which the segment must end; 0: unknown.
func (v *futureLog) readSegment(base, end wire.Offset) error {
	file := segment.Path(v.dir, base) + logSuffix
	r, err := openReader(v.source.fsys, file, v.source.directory.wal.patchesOf(segmentKey{v.recorded.replica, base}))
	if err != nil {
		return err
	}
	defer r.close()
	n := &newSegment{base: base}
	v.segments = append(v.segments, n)
	invalid, hasDropped := v.invalid[file], false
	for position := int64(0); position < r.size; {
		if len(invalid) > 0 && position >= invalid[0].from {
			if to := min(invalid[0].to, r.size); to > position {
				position, hasDropped, n.isChanged = to, true, true
			}
			invalid = invalid[1:]
			continue
		}
		s, err := r.headAt(position)
		if err == nil && len(invalid) > 0 && s.end > invalid[0].from {
			err = errCutShort
		}
		if err != nil {
			return fmt.Errorf("%s at position %d: %w", file, position, err)
		}
		if hasDropped {
			r.findBase(&s)
		}
		if s.base > v.next && (hasDropped || v.isLost(v.next, s.base)) {
			v.fill(n, s.base)
		}
		v.keep(r, n, &s, v.hasWrongEpoch(file, position))
		position, hasDropped = s.end, false
	}
	if end-base > math.MaxInt32 {
		return fmt.Errorf("the offsets from %d to %d are lost, and a segment can have at most %d offsets", v.next, end-1, math.MaxInt32)
	}
	if end > v.next && (hasDropped || v.isLost(v.next, end)) {
		v.fill(n, end)
	}
	return nil
}

func (v *futureLog) hasWrongEpoch(file string, position int64) bool {
	return slices.ContainsFunc(v.wrongEpoch[file], func(b byteRange) bool { return b.from <= position && position < b.to })
}

// keep adds a valid batch to a new segment.
func (v *futureLog) keep(r *reader, n *newSegment, s *storedBatch, hasWrongEpoch bool) {
	p := piece{byteRange: byteRange{s.position, s.end}}
	if hasWrongEpoch {
		p.epoch = epochAt(v.epochs, s.base, v.lastEpoch)
		p.hasNewEpoch = p.epoch != s.epoch
	}
	if p.hasNewEpoch {
		n.isChanged = true
		v.lastEpoch = p.epoch
	} else {
		v.lastEpoch = s.epoch
	}
	if last := len(n.pieces) - 1; last >= 0 && !p.hasNewEpoch && !n.pieces[last].hasNewEpoch && n.pieces[last].gap == nil && n.pieces[last].to == p.from {
		n.pieces[last].to = p.to
	} else {
		n.pieces = append(n.pieces, p)
	}
	if n := len(v.foundEpochs); v.lastEpoch >= 0 && (n == 0 || v.lastEpoch > v.foundEpochs[n-1].Epoch) {
		v.foundEpochs = append(v.foundEpochs, format.EpochStart{Epoch: v.lastEpoch, Start: s.base})
	}
	v.transactions.see(r, s)
	if i := len(v.gaps) - 1; i >= 0 {
		if v.gaps[i].before == wire.NoTimestamp {
			v.gaps[i].before = s.maxTimestamp
		}
		v.countAfterGap(s)
	}
	v.next, v.largestTimestamp = s.next(), max(v.largestTimestamp, s.maxTimestamp)
}

// countAfterGap counts the records of a valid batch, which would be lost if the log were cut.
func (v *futureLog) countAfterGap(s *storedBatch) {
	count := int64(1) // an old message; if it is compressed, it may have more records, which are not counted
	if s.magic == batch.Magic {
		if s.header().Control() {
			return
		}
		count = int64(s.header().Count())
	}
	a, t := &v.afterGap, s.maxTimestamp
	a.records += count
	if t != wire.NoTimestamp {
		if a.oldest == wire.NoTimestamp || t < a.oldest {
			a.oldest = t
		}
		a.newest = max(a.newest, t)
	}
}

// losses has two results: what is lost if all valid records are kept, and what is lost if the log
// is cut at its first gap.
func (v *futureLog) losses() (lost []LostRange, cut *Cut) {
	for _, g := range v.gaps {
		lost = append(lost, LostRange{g.from, g.to, g.after, g.before})
	}
	if len(lost) > 0 {
		cut = &Cut{lost[0].From, v.next, v.afterGap.records, v.afterGap.oldest, v.afterGap.newest}
	}
	return lost, cut
}

// cutAtFirstGap removes the first gap, and all that follows it.
func (v *futureLog) cutAtFirstGap() {
	for i, n := range v.segments {
		at := slices.IndexFunc(n.pieces, func(p piece) bool { return p.gap != nil })
		if at < 0 {
			continue
		}
		v.next = n.pieces[at].gap.from
		n.pieces, n.isChanged = n.pieces[:at], true
		if v.segments = v.segments[:i+1]; at == 0 && i > 0 {
			v.segments = v.segments[:i]
		}
		v.gaps = nil
		return
	}
}

// newBytes returns how many bytes of the old segments are copied into new files.
func (v *futureLog) newBytes() (total int64) {
	for _, n := range v.segments {
		for _, p := range n.pieces {
			if n.isChanged {
				total += p.to - p.from
			}
		}
	}
	return total
}

// epochAt returns the leader epoch that a list of epochs has for an offset. If it has none,
// epochAt returns `otherwise`.
func epochAt(epochs []format.EpochStart, o wire.Offset, otherwise wire.LeaderEpoch) wire.LeaderEpoch {
	for _, e := range slices.Backward(epochs) {
		if e.Start <= o {
			return e.Epoch
		}
	}
	return otherwise
}
