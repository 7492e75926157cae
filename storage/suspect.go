package storage

import (
	"errors"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// suspectMark says whether a replica is suspect, and from where its log is damaged. It keeps both in
// the suspect file.
type suspectMark struct {
	log *Log

	// A replica is suspect if it may lack acknowledged records. suspicion is the reason; nil: the
	// replica is not suspect. The pointer is changed under Log.mu.
	suspicion observedPointer[string]

	// The fields from here on are guarded by Log.mu.

	damagedAt   wire.Offset // first damaged offset; noOffset: none
	opened      bool        // Open has returned
	damagedLate bool        // damage was found after Open
}

// markDamagedLocked marks the log as damaged from the offset `at` on, and the replica as suspect.
// The log then refuses appends until it is truncated to that offset, or below it. If the log is
// marked as damaged from a lower offset already, nothing changes.
func (m *suspectMark) markDamagedLocked(at wire.Offset, reason string) error {
	if m.damagedAt != noOffset && m.damagedAt <= at {
		return nil
	}
	m.damagedAt = at
	m.damagedLate = m.damagedLate || m.opened
	if !m.hasGraveReason() {
		m.suspicion.Store(&reason)
	}
	return m.writeSuspicionLocked()
}

// forgetDamageLocked removes the offset of the damage from the suspect file, because the damage is
// about to be cut off. The replica stays suspect.
//
// The offset is removed before the damage is cut off. In the opposite order, a crash between the
// two steps would leave a log that refuses appends for no reason. In this order, the next start
// after such a crash finds the damage again: a truncation lowers the recovery point first, and the
// next start verifies all records from the recovery point on. The offset is in the last line of the
// file, so its removal needs no free space. That matters on a full disk, where the cut may free
// some space.
func (m *suspectMark) forgetDamageLocked() error {
	l := m.log
	if m.damagedAt == noOffset {
		return nil
	}
	f, err := l.config.FS.Open(l.config.Dir + "/" + format.SuspectFile)
	if err != nil {
		return err
	}
	err = f.Truncate(int64(len(l.Suspect()) + 1))
	if err == nil {
		err = f.Sync()
	}
	m.damagedAt, m.damagedLate = noOffset, false
	return errors.Join(err, f.Close())
}

// markSuspectLocked makes the replica suspect, durably. An earlier reason stays.
func (m *suspectMark) markSuspectLocked(reason string) error {
	if m.hasGraveReason() {
		return nil
	}
	m.suspicion.Store(&reason)
	return m.writeSuspicionLocked()
}

// writeSuspicionLocked writes the suspect file.
func (m *suspectMark) writeSuspicionLocked() error {
	l := m.log
	if !l.mu.dirMade {
		if err := l.config.FS.Mkdir(l.config.Dir); err != nil {
			return err
		}
		l.mu.dirMade = true
		if err := l.config.FS.SyncDir(l.parentDir); err != nil {
			return err
		}
	}
	return vfs.WriteFile(l.config.FS, l.config.Dir+"/"+format.SuspectFile, format.EncodeSuspect(l.Suspect(), m.damagedAt))
}
