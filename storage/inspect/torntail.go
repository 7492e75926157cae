package inspect

import (
	"slices"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/wire"
)

// A power cut can tear more than the last bytes of a log: it leaves holes, and a segment without its end
// before a new one. The check follows the rules by which a start cuts these off without suspicion.

// mayBeTorn reports whether the records from here on may never have been synced.
func (l *logCheck) mayBeTorn() bool {
	return l.stop == stopKilled && l.recorded.isKraftgo() && l.next >= l.recordedEnd()
}

// noteHole is called with a range of invalid bytes.
func (s *segmentCheck) noteHole(from, to int64) {
	if s.mayBeTorn() && !s.r.isBad(from, to) && format.HasHole(from, to, s.r.read) {
		s.isTorn = true
	}
}

// noteUnfinishedRoll is called at the end of a sealed segment, with the bases of the later ones.
func (l *logCheck) noteUnfinishedRoll(later []wire.Offset) {
	if l.next < later[0] && l.mayBeTorn() && !slices.ContainsFunc(later, l.mayHaveBatch) {
		l.settleGap()
		l.isTorn = true
	}
}

func (l *logCheck) mayHaveBatch(base wire.Offset) bool {
	r, err := openReader(l.c.fsys, segment.Path(l.dir, base)+logSuffix, l.wal.patchesOf(segmentKey{l.recorded.replica, base}))
	if err != nil {
		return true
	}
	defer r.close()
	if _, err := r.batchAt(0); err == nil {
		return true
	}
	_, found := r.findNext(0, base, base)
	return found || r.err != nil
}

// asTornTail returns the note that replaces a finding in the torn part of a log.
func asTornTail(f Finding) Finding {
	if f.Kind != DamagedBatch && f.Kind != MissingRecords {
		return f
	}
	note := f
	note.Kind, note.End, note.original = UnfinishedTail, f.First, &f
	note.Detail = "a power loss has torn the unsynced end of the log: " + f.Detail
	return note
}
