package quorum

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"github.com/hashicorp/raft"
)

// verifyFiles returns an error unless an intact snapshot and the intact entries after it have all that the
// node has stored. It removes damaged snapshots and entries that the node can do without.
func verifyFiles(entries *logFile, snapshots *snapshotFiles, log *slog.Logger) error {
	base, damaged, err := verifySnapshots(snapshots)
	if err != nil {
		return err
	}
	scan := entries.atOpen
	hasGap := scan.last > base && scan.tailStart > base+1
	for _, d := range damaged {
		// The log stands in for a newer snapshot only if it leads to the same entry.
		var entry raft.Log
		if d.index > base && (hasGap || entries.GetLog(d.index, &entry) != nil || entry.Term != d.term) {
			return damageIn(filepath.Join(snapshots.dir, d.id), d.cause)
		}
	}
	if hasGap {
		return damageIn(entries.name, fmt.Errorf("neither it nor a snapshot has the entries before index %d", scan.tailStart))
	}
	if scan.lastDamaged > base {
		return damageIn(entries.name, scan.entryDamage)
	}
	for _, d := range damaged {
		folder := filepath.Join(snapshots.dir, d.id)
		log.Warn("removing a corrupt metadata snapshot that is not needed", "folder", folder, "reason", d.cause)
		if err := os.RemoveAll(folder); err != nil {
			return err
		}
	}
	if scan.lastDamaged == 0 {
		return nil
	}
	log.Warn("removing corrupt metadata entries that a snapshot has replaced", "file", entries.name, "reason", scan.entryDamage)
	return entries.DeleteRange(0, scan.lastDamaged)
}

type damagedSnapshot struct {
	storedSnapshot
	cause error
}

// verifySnapshots returns the index of the newest intact snapshot, or 0, and the damaged snapshots.
func verifySnapshots(snapshots *snapshotFiles) (base uint64, damaged []damagedSnapshot, err error) {
	list, err := snapshots.stored()
	if err != nil {
		return 0, nil, fmt.Errorf("list the metadata snapshots: %w", err)
	}
	for _, s := range list {
		_, content, err := snapshots.Open(s.id)
		if _, isIOError := errors.AsType[*fs.PathError](err); isIOError && !errors.Is(err, fs.ErrNotExist) {
			return 0, nil, fmt.Errorf("read a metadata snapshot: %w", err) // a missing permission is no damage
		}
		if err != nil {
			damaged = append(damaged, damagedSnapshot{s, err})
			continue
		}
		_ = content.Close() // it was only read
		snapshots.addChecksum(s.id)
		if base == 0 {
			base = s.index
		}
	}
	return base, damaged, nil
}

// GetLog implements raft.LogStore. A damaged entry stops the node, whose next start repairs or refuses the file.
func (g *guardedStore) GetLog(index uint64, entry *raft.Log) error {
	err := g.Store.GetLog(index, entry)
	if errors.Is(err, ErrDamaged) {
		g.reportFatal(err)
	}
	return err
}

// raftLog is the log as raft's own goroutines read it.
type raftLog struct{ *guardedStore }

// GetLog implements raft.LogStore. raft may panic if it gets an error. So after damage, the calling
// goroutine ends as in [guardedStore.SetUint64].
func (l raftLog) GetLog(index uint64, entry *raft.Log) error {
	err := l.guardedStore.GetLog(index, entry)
	if errors.Is(err, ErrDamaged) && l.raftStarted.Load() {
		runtime.Goexit()
	}
	return err
}

// replaceUncheckedEntries replaces the entries of older releases, up to an index, by a snapshot. Damage from
// before the upgrade could hide in them, and be sent to a new voter. It runs until that is done, or Close is called.
func (q *Quorum) replaceUncheckedEntries(log raft.LogStore, upTo uint64) {
	const interval = 5 * time.Second
	for ; !q.isClosing.Load(); q.pause(interval) {
		// The last entry always stays, since guardedStore takes its deletion for a conflict with the leader.
		if q.raft.AppliedIndex() <= upTo {
			continue
		}
		_ = q.raft.Snapshot().Error() // the list shows whether it has succeeded
		if list, _ := q.snapshots.List(); len(list) == 0 || list[0].Index < upTo {
			continue
		}
		if log.DeleteRange(0, upTo) == nil {
			return
		}
	}
}
