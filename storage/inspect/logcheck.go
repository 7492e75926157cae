package inspect

import (
	"errors"
	"fmt"
	"slices"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// logCheck checks the log of one partition: it reads the batches from the first to the last, and
// compares them with each other, with the indexes, and with what the log directory has recorded.
//
// The checksum of a batch does not cover its base offset, its length and its leader epoch. A wrong
// length gives a wrong checksum. A wrong offset is found because the batches must follow each
// other, and a wrong epoch because leader-epoch-checkpoint has another one.
type logCheck struct {
	c        *checker
	name     string // of the partition's directory
	dir      string
	recorded recordedLog
	stop     stop // how the node that used the files has stopped
	wal      *walPatches

	segments []wire.Offset // base offsets
	orphans  []wire.Offset // base offsets for which there is an offset index, and no .log file
	// next is the offset past the last valid batch. The next batch begins there, unless compaction
	// has removed records.
	next wire.Offset
	last lastBatch
	// isLastRejected means that the last valid batch turned out to have a wrong offset.
	isLastRejected bool
	// damage is the sequence of invalid batches up to the current position; nil: the last batch is
	// valid.
	damage *damage
	isTorn bool // the next start cuts the log off before the current position
	// isCompacted means that there is a sign of a compaction, so that gaps are right.
	isCompacted bool
	gaps        struct {
		count, offsets int64
		first          Finding // about the first gap
	}
	epochs       *epochCheck
	transactions transactions
}

// lastBatch is the last valid batch. If the next batch cannot follow it, the last batch may be the
// one with the wrong offset.
type lastBatch struct {
	file          string
	position, end int64
	base          wire.Offset
	expectedBase  wire.Offset // logCheck.next before this batch
	hasGap        bool        // there are offsets between the batch before it and this one
	previous      *lastBatch  // the batch before it, if hasGap is true
}

// damage is a sequence of invalid batches in one segment.
type damage struct {
	file     string
	from, to int64 // bytes
	first    wire.Offset
	reason   error
}

// errOrder means that a batch with a right checksum has an offset that it cannot have there.
var errOrder = errors.New("wrong offset")

// compactedTopics are the topics that are compacted in every cluster.
var compactedTopics = []string{"__consumer_offsets", "__transaction_state", "__share_group_state", "__kraftgo_schemas"}

func newLogCheck(c *checker, s *Source, name string) *logCheck {
	l := &logCheck{c: c, name: name, dir: s.partitionPath(name)}
	if d := s.directory; d != nil {
		l.stop, l.wal = d.stop, d.wal
		if r := d.logs[name]; r != nil {
			l.recorded = *r
		}
	}
	owner, _ := splitDirName(name)
	l.isCompacted = l.recorded.cleaned || slices.Contains(compactedTopics, owner.Topic)
	return l
}

// reportFinding passes on a finding about this partition. Records below the log's start were
// deleted, so they do not count as lost.
func (l *logCheck) reportFinding(f Finding) {
	f.Partition = l.name
	if f.First < f.End {
		f.First = max(f.First, l.recorded.start)
		f.End = max(f.End, f.First)
	}
	if l.isTorn {
		f = asTornTail(f)
	}
	l.c.reportFinding(f)
}

// mustBeRight reports whether the index entries and the leader epoch for an offset must be right.
// After the node was killed, they may be wrong from the recovery point on, because the next start
// makes them anew.
func (l *logCheck) mustBeRight(o wire.Offset) bool {
	return l.stop != stopKilled || o < l.recorded.point
}

func (l *logCheck) run() {
	files, err := listPartition(l.c.fsys, l.dir)
	if err != nil {
		l.reportMissingDirectory(err)
		return
	}
	if files.swap != "" {
		l.reportFinding(Finding{Kind: UnfinishedCompaction, File: l.dir + "/" + files.swap, Detail: "a compaction was interrupted, so the partition was not checked"})
		return
	}
	l.segments, l.orphans = files.segments, files.orphans
	if n := len(files.snapshots); n > 0 && l.stop == stopUnknown {
		// When the snapshot was written, the log had all records below its offset.
		l.recorded.durable = files.snapshots[n-1]
	}
	starts := l.checkSmallFiles(&files)
	l.epochs = newEpochCheck(l.dir+"/"+format.EpochsFile, starts, l.mustBeRight, l.reportFinding)
	if l.stop == stopClean && len(l.segments) > 0 {
		l.epochs.coveredFrom = max(l.recorded.start, l.segments[0])
	}
	if len(l.segments) == 0 {
		if end := l.recordedEnd(); end > l.recorded.start {
			l.reportFinding(Finding{Kind: MissingRecords, File: l.dir, First: l.recorded.start, End: end, Detail: "there is no segment"})
		}
		return
	}
	l.begin(files.snapshots)
	for i := range l.segments {
		l.checkSegment(i)
	}
	l.finish()
}

// recordedEnd returns the lowest offset at which the log may end, according to what the log
// directory has recorded.
func (l *logCheck) recordedEnd() wire.Offset {
	if l.recorded.hasPoint {
		return max(l.recorded.point, l.recorded.durable)
	}
	return l.recorded.durable
}

// begin prepares the check of the first segment.
func (l *logCheck) begin(snapshots []wire.Offset) {
	base := l.segments[0]
	l.next = base
	cleanedTo := readCleanedTo(l.c.fsys, l.dir)
	l.isCompacted = l.isCompacted || cleanedTo > 0
	l.transactions = transactions{open: map[wire.ProducerID]wire.Offset{}, isPartial: base > 0 || l.isCompacted, mustBeRight: l.mustBeRight, cleanedTo: cleanedTo}
	if slices.Contains(snapshots, base) {
		// A damaged snapshot was reported already.
		if producers, err := parseSnapshot(l.readFile(fmt.Sprintf("%020d%s", base, format.SnapshotSuffix))); err == nil {
			l.transactions.begin(producers)
			l.transactions.isPartial = l.isCompacted
		}
	}
	// This is not checked for logs of Kafka. Kafka records the start of a log only if the start is
	// within a segment. If it has deleted whole segments, d.start is 0, although no segment is
	// missing.
	if d := l.recorded; l.stop == stopClean && d.isKraftgo() && d.start < base {
		l.reportFinding(Finding{Kind: MissingRecords, File: segment.Path(l.dir, base) + logSuffix, First: d.start, End: base, Detail: "the segments before this one are gone"})
	}
}

// checkOffset returns an error if a batch cannot follow the batches before it. But the wrong offset
// may be that of the batch right before it. If so, checkOffset rejects that earlier batch instead.
func (l *logCheck) checkOffset(s *storedBatch, base wire.Offset) error {
	if s.base == noOffset { // a compressed message of an old format, of which only the last offset is known
		s.base = min(max(l.next, base), s.last)
	}
	switch {
	case s.base < base, s.last-base >= maxSegmentOffsets:
		return fmt.Errorf("%w: the batch has offset %d, and the segment begins at %d", errOrder, s.base, base)
	case s.base < l.next && !l.rejectLast(s.base):
		return fmt.Errorf("%w: the batch has offset %d, and the batch before it ends at %d", errOrder, s.base, l.next-1)
	// Some batch has ended at l.recorded.durable, up to which the log was durable. So the last
	// offset of that batch cannot be in a gap between two batches.
	case l.damage == nil && l.stop == stopKilled && l.recorded.lacksLastDurableBatch(max(l.next, base), s.base):
		return fmt.Errorf("%w: the batch has offset %d, and the log had a batch that ended at %d", errOrder, s.base, l.recorded.durable-1)
	}
	return nil
}

// rejectLast decides whether the last batch has an offset that is too high, because the batch or
// the segment after it begins at the offset `following`. If so, it reports the last batch, and
// returns true.
func (l *logCheck) rejectLast(following wire.Offset) bool {
	b := l.last
	if !b.hasGap || following < b.expectedBase {
		return false
	}
	l.reportFinding(Finding{Kind: DamagedBatch, File: b.file, From: b.position, To: b.end, First: b.expectedBase, End: following,
		Detail: fmt.Sprintf("%v: the batch has offset %d, and what follows begins at %d", errOrder, b.base, following)})
	l.next, l.last, l.isLastRejected = following, lastBatch{}, true
	l.transactions.isPartial = true
	return true
}

// accept takes a batch as valid.
func (l *logCheck) accept(file string, s *storedBatch) {
	l.settleGap()
	l.isCompacted = l.isCompacted || s.lacksRecords()
	b := lastBatch{file: file, position: s.position, end: s.end, base: s.base, expectedBase: l.next}
	if l.damage != nil {
		l.endDamage(s.base)
	} else if s.base > l.next {
		before := l.last
		before.previous = nil
		b.hasGap, b.previous = true, &before
	}
	if b.hasGap || l.isCompacted {
		l.transactions.isPartial = true
	}
	l.last, l.next = b, s.next()
	l.c.report.Batches++
}

// settleGap is called when the offset of the last batch is certain. It counts the gap before that
// batch. If the gap cannot come from a compaction, it reports the missing records.
func (l *logCheck) settleGap() {
	b := l.last
	if !b.hasGap {
		return
	}
	l.last.hasGap = false
	f := Finding{Kind: MissingRecords, File: b.file, From: b.position, To: b.position, First: b.expectedBase, End: b.base}
	f.Detail = fmt.Sprintf("no batch has the offsets %d to %d", b.expectedBase, b.base-1)
	isLost := slices.ContainsFunc(l.orphans, func(o wire.Offset) bool { return b.expectedBase <= o && o < b.base })
	if isLost {
		f.Detail += ", and a segment in between has an index, but no .log file"
	} else if !l.isCompacted && l.gaps.count < maxGapsToExamine && l.hasNullKey(b.previous) {
		f.Detail += "; compaction is not the cause, since the batch before them still has a record without a key"
		isLost = true
	}
	if isLost {
		l.reportFinding(f)
		return
	}
	if l.gaps.count++; l.gaps.count == 1 {
		l.gaps.first = f
	}
	l.gaps.offsets += int64(b.base - b.expectedBase)
}

const (
	// maxGapsToExamine is how many gaps are examined closely. A compacted log has many.
	maxGapsToExamine = 16
	// maxExaminedBytes is the maximum size of a batch that is examined, both as it is stored and
	// uncompressed.
	maxExaminedBytes = 4 << 20
)

// hasNullKey reports whether a batch has a record without a key. Compaction removes such records.
// So if there is one, nothing up to there was compacted.
func (l *logCheck) hasNullKey(b *lastBatch) bool {
	if b.file == "" || b.end-b.position > maxExaminedBytes {
		return false
	}
	r, err := openReader(l.c.fsys, b.file, nil)
	if err != nil {
		return false
	}
	defer r.close()
	h, err := batch.Parse(r.readAll(b.position, b.end))
	if err != nil || h.Control() {
		return false
	}
	plain, err := h.Plain(nil, maxExaminedBytes)
	if err != nil {
		return false
	}
	var record batch.Record
	for it := h.Iterate(plain); it.Next(&record); {
		if record.Key == nil {
			return true
		}
	}
	return false
}

// addDamage notes that the bytes [from, to) of a segment are invalid.
func (l *logCheck) addDamage(file string, from, to int64, reason error) {
	if l.damage == nil {
		l.settleGap()
		l.damage = &damage{file: file, from: from, first: l.next, reason: reason}
	}
	l.damage.to = to
	l.transactions.isPartial = true
	l.last = lastBatch{}
}

// endDamage reports the invalid batches before the offset `following`, at which a valid batch or
// the next segment begins.
func (l *logCheck) endDamage(following wire.Offset) {
	d := l.damage
	l.damage = nil
	l.next = max(l.next, following)
	l.reportFinding(Finding{Kind: DamagedBatch, File: d.file, From: d.from, To: d.to, First: d.first, End: max(d.first, following), Detail: d.reason.Error()})
}

// endLog is called after the last batch of the last segment. It compares the end of the log with
// what the log directory has recorded.
func (l *logCheck) endLog(file string) {
	end := l.recordedEnd()
	if l.stop == stopClean && l.recorded.hasPoint {
		end = l.recorded.point
		if b := l.last; l.next > end && !l.rejectLast(end) {
			l.reportFinding(Finding{Kind: DamagedBatch, File: b.file, From: b.position, To: b.end, Detail: fmt.Sprintf("%v: the log ends at offset %d, and ended at %d when the node was stopped", errOrder, l.next, end)})
		}
	}
	l.settleGap()
	switch d := l.damage; {
	case d != nil && d.first >= end && l.mayBeUnfinished(d.reason):
		l.damage = nil
		l.reportFinding(Finding{Kind: UnfinishedTail, File: d.file, From: d.from, To: d.to, First: d.first, End: d.first, Detail: "the last bytes are no whole batch: " + d.reason.Error()})
	case d != nil:
		l.endDamage(end)
	case l.next < end && end > l.recorded.start:
		l.reportFinding(Finding{Kind: MissingRecords, File: file, First: l.next, End: end, Detail: fmt.Sprintf("the log ends at offset %d, and had records up to %d", l.next, end-1)})
	}
}

// mayBeUnfinished reports whether the last bytes of the log may be invalid because the node was
// killed while it wrote them. If it is not known how the node has stopped, a whole batch with a
// wrong checksum counts as damaged.
func (l *logCheck) mayBeUnfinished(reason error) bool {
	return l.stop == stopKilled || l.stop == stopUnknown && !errors.Is(reason, errChecksum)
}

// finish is called after the last segment was checked.
func (l *logCheck) finish() {
	l.epochs.finish(l.next)
	g := l.gaps
	if g.count == 0 || l.isCompacted {
		return
	}
	g.first.Kind = Gap
	if g.count > 1 {
		g.first.Detail = fmt.Sprintf("%d offsets have no record, in %d places; the first is %d", g.offsets, g.count, g.first.First)
	}
	g.first.End = g.first.First
	l.reportFinding(g.first)
}

// reportMissingDirectory reports a partition whose directory cannot be listed.
func (l *logCheck) reportMissingDirectory(err error) {
	f := Finding{Kind: Unreadable, File: l.dir, Detail: errorWithoutPath(err).Error()}
	if isNotExist(err) {
		f.Kind, f.First, f.End, f.Detail = MissingRecords, l.recorded.start, l.recordedEnd(), "the partition's directory is missing"
		// Kafka may have deleted the partition, and may have been killed before it removed the
		// partition from its checkpoint files.
		if l.stop != stopClean && !l.recorded.isKraftgo() {
			return
		}
	}
	l.reportFinding(f)
}
