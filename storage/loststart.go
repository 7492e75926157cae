package storage

import (
	"math"

	"github.com/kraftgo/kraftgo/storage/format"
)

// beginsLateLocked reports whether the files begin above the stored start, and no tier explains that.
func (p *opener) beginsLateLocked() bool {
	l := p.log
	switch {
	case !l.config.Listed: // the keeper has never seen these files
		return false
	case p.tier != nil, p.kept.Tier.IsSet: // the tier has its own checks
		return false
	}
	return l.LocalStart() > l.mu.savedStart
}

// hasLostStartLocked reports whether the oldest files of the log are lost.
func (p *opener) hasLostStartLocked() bool { return p.beginsLateLocked() && !p.kept.MayHaveStaleStart }

// checkStartLocked makes the replica suspect if its oldest files are lost, so that elections prefer a
// complete one.
func (p *opener) checkStartLocked() error {
	l := p.log
	switch {
	case !p.beginsLateLocked():
		return nil
	case p.kept.MayHaveStaleStart:
		return ignoreFull(l.saveStartLocked(l.Start()))
	}
	return l.suspect.markSuspectLocked(format.LostStartReason(l.mu.savedStart, l.LocalStart()))
}

// beginsWithGapLocked reports whether the log counts as a compacted copy whose first batches were too far
// from its start for one segment. Its first file is then named after the first batch. The log keeps its
// stored start, or a consumer whose offset is in the gap would be out of range.
func (p *opener) beginsWithGapLocked() bool {
	l := p.log
	if !l.config.Listed || p.kept.MayHaveStaleStart || p.tier != nil || p.kept.Tier.IsSet {
		return false // the stored start may not be that of these files
	}
	segments := l.currentSegments()
	isCompacted := l.mu.options.Compaction != nil || l.CleanedTo() > l.mu.savedStart
	return isCompacted && len(segments) > 0 && segments[0].End()-l.mu.savedStart > math.MaxInt32
}

// HasOnlyLostStart reports whether the replica is suspect only because its oldest segments are
// missing. The rest of its log is intact.
func (d Deleter) HasOnlyLostStart() bool {
	return format.KindOfReason(d.Log.Suspect()) == format.LostStart
}

// hasGraveReason reports whether the replica is suspect for a reason that a later one must not replace.
func (m *suspectMark) hasGraveReason() bool {
	return m.log.Suspect() != "" && !Deleter{Log: m.log}.HasOnlyLostStart()
}

// markEmptiedLocked is called before the log is emptied. If it has lacked only its oldest segments, it
// then lacks its newest records too, and must not lead without an operator.
func (m *suspectMark) markEmptiedLocked() error {
	if !(Deleter{Log: m.log}).HasOnlyLostStart() {
		return nil
	}
	before := m.suspicion.Load()
	err := m.markSuspectLocked("the log was emptied to copy its missing oldest segments, and the copy is incomplete")
	if err != nil {
		m.suspicion.Store(before) // the next attempt must write the file again
	}
	return err
}
