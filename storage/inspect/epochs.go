package inspect

import (
	"fmt"
	"math"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/wire"
)

// epochCheck compares the leader epochs of the batches with leader-epoch-checkpoint, while the
// batches are read. The checksum of a batch does not cover its epoch.
//
// If the file has no epoch for a batch, epochCheck only checks that the epochs do not descend.
type epochCheck struct {
	starts  []format.EpochStart // of the file, ascending; nil: it is missing or damaged
	current int                 // index in starts of the epoch at the last batch; -1: before the first
	next    wire.Offset         // offset past the last batch
	file    string              // the path of leader-epoch-checkpoint
	// mustBeRight reports whether the file must have the right epoch for an offset. After a node
	// was killed, the next start makes the epochs from the recovery point on again.
	mustBeRight func(wire.Offset) bool
	report      func(Finding)
	// coveredFrom is the offset from which on the file must have an epoch for each batch. It is
	// known only after a clean stop.
	coveredFrom wire.Offset

	highest wire.LeaderEpoch // of the batches so far
	// raisedBy is the batch that has raised the field highest to its present value, which was
	// highestBefore until then. If a later batch has a lower epoch, the epoch of raisedBy may be
	// the wrong one. If a later batch has the same epoch as raisedBy, that epoch is right, and
	// raisedBy becomes nil.
	highestBefore wire.LeaderEpoch
	raisedBy      *epochRun

	run *epochRun // the batches with a wrong epoch up to the last batch; nil: the last one is right
}

// epochRun is a sequence of batches in one segment whose epoch differs from the expected one.
type epochRun struct {
	file       string
	from, to   int64 // bytes
	base, last wire.Offset
	batches    int
	got, want  wire.LeaderEpoch
}

func newEpochCheck(file string, starts []format.EpochStart, mustBeRight func(wire.Offset) bool, report func(Finding)) *epochCheck {
	return &epochCheck{file: file, starts: starts, current: -1, mustBeRight: mustBeRight, report: report, coveredFrom: math.MaxInt64, highest: wire.NoLeaderEpoch, highestBefore: wire.NoLeaderEpoch}
}

// see compares the epoch of a valid batch in a segment's file.
func (f *epochCheck) see(file string, s *storedBatch) {
	if s.epoch == wire.NoLeaderEpoch {
		return
	}
	for f.current+1 < len(f.starts) && f.starts[f.current+1].Start <= s.base {
		f.current++
		// The first epoch starts where the log does, which may be in the middle of a batch.
		if e := f.starts[f.current]; f.current > 0 && e.Start < f.next && f.mustBeRight(e.Start) {
			f.reportFile(fmt.Sprintf("epoch %d starts at offset %d, in the middle of a batch that ends at %d", e.Epoch, e.Start, f.next-1))
		}
	}
	f.next = s.next()
	isCovered := f.current >= 0 || len(f.starts) > 0 && s.base >= f.coveredFrom
	if !isCovered || !f.mustBeRight(s.base) {
		f.endRun()
		f.checkOrder(file, s)
		return
	}
	f.highest, f.raisedBy = max(f.highest, s.epoch), nil
	want := wire.NoLeaderEpoch
	if f.current >= 0 {
		want = f.starts[f.current].Epoch
	}
	if f.run != nil && (f.run.file != file || f.run.got != s.epoch || f.run.want != want) {
		f.endRun()
	}
	switch {
	case s.epoch == want:
		f.endRun()
	case f.run == nil:
		f.run = newEpochRun(file, s, want)
	default:
		f.run.to, f.run.last = s.end, s.last
		f.run.batches++
	}
}

func newEpochRun(file string, s *storedBatch, want wire.LeaderEpoch) *epochRun {
	return &epochRun{file, s.position, s.end, s.base, s.last, 1, s.epoch, want}
}

// checkOrder reports a batch whose epoch is lower than that of an earlier batch. If the earlier
// batch may be the one with the wrong epoch, checkOrder reports that batch instead.
func (f *epochCheck) checkOrder(file string, s *storedBatch) {
	switch {
	case s.epoch > f.highest:
		f.highestBefore, f.highest, f.raisedBy = f.highest, s.epoch, newEpochRun(file, s, f.highest)
	case s.epoch == f.highest:
		f.raisedBy = nil
	case f.raisedBy != nil && s.epoch >= f.highestBefore:
		f.reportRun(f.raisedBy, fmt.Sprintf("the batch after it has %d", s.epoch))
		f.highest, f.raisedBy = s.epoch, nil
	default:
		f.reportRun(newEpochRun(file, s, f.highest), fmt.Sprintf("an earlier batch has %d", f.highest))
	}
}

// endRun reports the batches with a wrong epoch, if there are any.
func (f *epochCheck) endRun() {
	if f.run == nil {
		return
	}
	compared := format.EpochsFile + " has none there"
	if f.run.want != wire.NoLeaderEpoch {
		compared = fmt.Sprintf("%s has %d", format.EpochsFile, f.run.want)
	}
	f.reportRun(f.run, compared)
	f.run = nil
}

func (f *epochCheck) reportRun(r *epochRun, compared string) {
	what := fmt.Sprintf("the batch at offset %d has", r.base)
	if r.batches > 1 {
		what = fmt.Sprintf("%d batches at offsets %d to %d have", r.batches, r.base, r.last)
	}
	f.report(Finding{Kind: WrongEpoch, File: r.file, From: r.from, To: r.to, Detail: fmt.Sprintf("%s leader epoch %d, and %s", what, r.got, compared)})
}

func (f *epochCheck) reportFile(detail string) {
	f.report(Finding{Kind: WrongEpoch, File: f.file, Detail: detail})
}

// finish is called after the last batch of the log. The parameter end is the offset at which the
// log ends. The last epoch may start there, if its leader has appended nothing, but not later.
func (f *epochCheck) finish(end wire.Offset) {
	f.endRun()
	if n := len(f.starts); n > 0 && f.starts[n-1].Start > end && f.mustBeRight(f.starts[n-1].Start) {
		f.reportFile(fmt.Sprintf("epoch %d starts at offset %d, and the log ends at %d", f.starts[n-1].Epoch, f.starts[n-1].Start, end))
	}
}
