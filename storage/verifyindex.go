package storage

import (
	"slices"

	"github.com/kraftgo/kraftgo/storage/format"
)

// repairIndexes writes those index files again that do not fit the batches. All batches must be
// sound.
func (c *segmentCheck) repairIndexes() (repaired bool, err error) {
	s := c.segment
	if !c.index.Finish() {
		repaired, err = c.runIfRepairable(c.index.Repair)
	}
	if err != nil {
		return repaired, err
	}
	entries, isRight, err := c.checkAborted()
	if err != nil || isRight {
		return repaired, err
	}
	repairedAborted, err := c.runIfRepairable(func() error {
		s.ReplaceAborted(entries)
		return s.FlushAborted()
	})
	return repaired || repairedAborted, err
}

// runIfRepairable calls repair while the segment cannot be cut, replaced or deleted. If one of
// these has happened already, runIfRepairable does nothing. It also does nothing if the segment is
// the active one, or was not synced yet. The result repaired is true if repair was
// called and has succeeded.
func (c *segmentCheck) runIfRepairable(repair func() error) (repaired bool, err error) {
	l := c.log
	l.syncing.Lock()
	defer l.syncing.Unlock()
	l.mu.Lock()
	err = l.checkOpenLocked()
	isUnfinished := slices.Contains(l.syncer.unsynced, c.segment) || l.activeLocked() == c.segment
	l.mu.Unlock()
	if err != nil || isUnfinished || !c.isCurrent() {
		return false, err
	}
	err = repair()
	return err == nil, err
}

// checkAborted compares the .txnindex file with the batches. It returns the entries that the file
// should have. If the segment was cleaned, its batches do not show any more which transactions were
// aborted. checkAborted then only checks whether the entries in the file are valid. If such a
// segment has no file, it needs none, since the cleaner has removed the records of aborted
// transactions.
func (c *segmentCheck) checkAborted() (entries []format.AbortedEntry, isRight bool, err error) {
	l, s := c.log, c.segment
	stored, exists, isValid, err := s.ReadAborted()
	if err != nil {
		return nil, false, err
	}
	if !exists && !c.hasMarkers {
		return nil, true, nil
	}
	if s.Base < l.CleanedTo() && isValid {
		return nil, true, nil
	}
	entries, err = l.abortedIn(s.Segment, l.CleanedTo())
	// The batches of this segment are sound. So an earlier segment is damaged, which abortedIn must
	// read too. Until that segment is repaired, the file cannot be checked, and counts as right.
	if IsDamage(err) {
		return nil, true, nil
	}
	return entries, isValid && slices.Equal(stored, entries), err
}
