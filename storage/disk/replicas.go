package disk

import (
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"regexp"
	"syscall"
	"time"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// Add adds replicas to the manifest, durably, and opens their logs. A log is empty, unless the
// replica's directory exists already. Add skips replicas that the manifest has already.
//
// The name of a replica's directory may be taken by something that does not belong to the replica,
// such as a file, or a copy of another topic's log. Add renames that file or directory, and keeps
// it ([Options.OnSetAside]).
func (d *Disk) Add(replicas ...Replica) error { return d.add(replicas, "") }

// AddLost is Add for replicas that are known to have had records. If the manifest does not have
// such a replica, and no files of it exist, its records were lost. The new log is then marked
// suspect.
func (d *Disk) AddLost(replicas ...Replica) error {
	return d.add(replicas, "the log directory does not have this replica, though it was one of the last in-sync replicas")
}

// AddCopy adds a replica that another log directory has too, and whose records the caller copies.
// The new log is marked suspect, so that an incomplete copy does not count as the replica. When the
// copy is complete, the caller removes the mark with [storage.Log.ClearSuspect].
func (d *Disk) AddCopy(r Replica) error { return d.add([]Replica{r}, format.CopyReason) }

// add implements Add, AddLost and AddCopy. Unless suspectReason is empty, a replica without files
// is marked suspect for this reason.
func (d *Disk) add(replicas []Replica, suspectReason string) (err error) {
	if err := d.Err(); err != nil || len(replicas) == 0 {
		return err
	}
	d.manifestMu.Lock()
	defer d.manifestMu.Unlock()
	if err := d.checkCaseLocked(replicas); err != nil {
		return fmt.Errorf("add replica: %w", err)
	}
	var changes []string
	var added []*replica
	if d.slots == nil {
		d.slots = newSlots(d.manifest.entries)
	}
	var allocated []int // slots; released if add fails
	defer func() {
		if err != nil {
			for _, slot := range allocated {
				d.slots.release(slot)
			}
		}
	}()
	for _, r := range replicas {
		if d.manifest.entries[r.Key()] != nil {
			continue
		}
		e := &entry{Replica: r, slot: d.slots.allocate()}
		allocated = append(allocated, e.slot)
		if _, err := d.options.FS.Stat(d.options.Dir + "/" + r.DirName()); err == nil {
			e.hadFiles = true
		}
		// The OpenReport is ignored. It says whether the log is suspect, but that is also stored in
		// the log's own files.
		opened, _, err := d.openReplica(e, e.hadFiles && d.cleanStop, false)
		if e.hadFiles && isForeign(err) && !d.holdsDirNameLocked(r) {
			if err = d.setDirAside(r, err); err == nil {
				e.hadFiles = false
				opened, _, err = d.openReplica(e, false, false)
			}
		}
		if err != nil {
			for _, a := range added {
				a.log.Abandon()
			}
			return fmt.Errorf("add replica: %w", err)
		}
		added = append(added, opened)
		if suspectReason != "" && d.hasNoData(opened) {
			if err := opened.log.MarkSuspect(suspectReason); err != nil {
				for _, a := range added {
					a.log.Abandon()
				}
				return fmt.Errorf("add replica: %w", err)
			}
		}
		changes = append(changes, format.AdditionText(e.Key(), e.listed()))
	}
	err = d.writeNewSlots(added)
	if err == nil && len(changes) > 0 {
		err = d.writeWithPositionLocked(changes)
	}
	if err != nil {
		for _, a := range added {
			a.log.Abandon()
		}
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, a := range added {
		d.manifest.entries[a.Key()] = a.entry
		d.mu.replicas[a.Key()] = a
	}
	return nil
}

// isForeign reports whether opening a replica failed because something that does not belong to it
// has the name of its directory.
func isForeign(err error) bool {
	return errors.Is(err, storage.ErrWrongTopic) || errors.Is(err, storage.ErrCorrupt) || errors.Is(err, syscall.ENOTDIR) || errors.Is(err, fs.ErrExist)
}

// holdsDirNameLocked reports whether the manifest still has a replica with the same directory name.
// That replica belongs to an earlier topic of this name, which is about to be deleted. Its files
// must stay until then.
func (d *Disk) holdsDirNameLocked(r Replica) bool {
	for _, e := range d.manifest.entries {
		if e.DirName() == r.DirName() {
			return true
		}
	}
	return false
}

// setDirAside renames the file or directory that has the name of a new replica's directory.
// setDirAside does not remove it, since it may be the only copy of some records.
func (d *Disk) setDirAside(r Replica, why error) error {
	from, to := d.options.Dir+"/"+r.DirName(), d.options.Dir+"/"+d.uniqueName(r, asideSuffix)
	if err := d.options.FS.Rename(from, to); err != nil {
		return fmt.Errorf("%w; and %s cannot be renamed: %w", why, from, err)
	}
	if err := d.options.FS.SyncDir(d.options.Dir); err != nil {
		return fmt.Errorf("quarantine %s: %w", from, err)
	}
	d.recordAside(to)
	if d.options.OnSetAside != nil {
		d.options.OnSetAside(from, to, why)
	}
	return nil
}

// hasNoData reports whether no files of a replica exist. An empty directory may exist, if the
// process was killed just after it had created it.
func (d *Disk) hasNoData(r *replica) bool {
	if !r.hadFiles {
		return true
	}
	_, isNamed, err := storage.Owns(d.options.FS, d.options.Dir+"/"+r.DirName(), r.Key())
	return err == nil && !isNamed && r.log.Size() == 0
}

// writeNewSlots writes the slots of new replicas, and syncs them.
//
// The checkpoint files identify a replica by the name of its directory, so they may still have the
// offsets of an earlier replica with that name. A replica that has no files yet must not get these
// offsets after a restart. So its slot has 0 as the maximum recovery point (format.Slot.Limit), and
// the checkpoint files are not used.
func (d *Disk) writeNewSlots(added []*replica) error {
	var errs []error
	for _, r := range added {
		errs = append(errs, d.offsets.write(r.slot, r.keeper.data))
	}
	if len(added) > 0 {
		errs = append(errs, d.offsets.sync())
	}
	err := errors.Join(errs...)
	if err != nil {
		err = fmt.Errorf("write the offsets of new replicas: %w", err)
		// If the disk is full, nothing was written, and the replicas can be added later.
		if !storage.IsFull(err) || vfs.IsSyncError(err) {
			d.markFailed(err)
		}
	}
	return err
}

// separateSharedSlots gives each replica a slot of its own. An earlier version gave the same slot
// to two replicas. Such a slot has the data of only one of them, and the other one gets a new slot.
// If the last shutdown was not clean, the recovery point of a replica with a new slot is not used,
// and recovery reads its whole log.
func (d *Disk) separateSharedSlots(clean bool) error {
	owners := map[int]*entry{} // by shared slot: the replica whose data is in it
	var lacking []*entry       // the other replicas that share a slot
	all := d.manifest.entriesBySlot()
	for i, e := range all {
		if (i == 0 || all[i-1].slot != e.slot) && (i+1 == len(all) || all[i+1].slot != e.slot) {
			continue
		}
		isOwner, err := d.offsets.has(e.slot, e.Key())
		if err != nil {
			return err
		}
		if isOwner && owners[e.slot] == nil {
			owners[e.slot] = e
		} else {
			lacking = append(lacking, e)
		}
	}
	if len(lacking) == 0 {
		return nil
	}
	free := newSlots(d.manifest.entries)
	for _, e := range lacking {
		n := format.Slot{Key: e.Key(), Limit: format.NoLimit, Start: d.logStarts[e.DirName()]}
		if !clean {
			n.Limit = 0
		}
		e.slot = free.allocate()
		if err := d.offsets.write(e.slot, n); err != nil {
			return err
		}
	}
	if err := d.offsets.sync(); err != nil {
		return err
	}
	return d.manifest.rewrite(d.options.FS, d.options.Dir)
}

// manifestChange is a change that is to be appended to the manifest. apply makes the same change in
// memory, once the change is durable.
type manifestChange struct {
	text  []string
	apply func()
	done  bool // the change was written, or failed with err; guarded by manifestMu
	err   error
}

// changeManifest appends the changes in text to the manifest, syncs it, and then calls apply, which
// makes the same changes in memory. While one call writes, all further calls wait. Then a single
// sync makes the changes of all waiting calls durable. Otherwise a sync for each would take long
// when thousands of replicas get their first files at once.
func (d *Disk) changeManifest(text []string, apply func()) error {
	c := &manifestChange{text: text, apply: apply}
	d.pendingChanges.Lock()
	d.pendingChanges.waiting = append(d.pendingChanges.waiting, c)
	d.pendingChanges.Unlock()
	d.manifestMu.Lock()
	defer d.manifestMu.Unlock()
	if c.done {
		return c.err
	}
	d.pendingChanges.Lock()
	all := d.pendingChanges.waiting
	d.pendingChanges.waiting = nil
	d.pendingChanges.Unlock()
	var texts []string
	for _, c := range all {
		texts = append(texts, c.text...)
	}
	err := d.writeManifestLocked(texts)
	for _, c := range all {
		if err == nil {
			c.apply()
		}
		c.done, c.err = true, err
	}
	return err
}

// writeManifestLocked appends a line with changes to the manifest, and syncs it. Any error except
// that of a full disk takes the directory offline.
func (d *Disk) writeManifestLocked(changes []string) error {
	if len(changes) == 0 {
		return nil
	}
	lines := format.ManifestLine(changes...)
	_, err := d.manifestWriter.WriteAt(lines, d.manifest.size)
	if err != nil && storage.IsFull(err) {
		// Cut off the part of the line that was written. If the next line is shorter, the rest of
		// this line would otherwise follow it.
		if truncateErr := d.manifestWriter.Truncate(d.manifest.size); truncateErr == nil {
			return fmt.Errorf("write manifest: %w", err)
		}
	}
	if err == nil {
		err = d.manifestWriter.Sync()
	}
	if err != nil {
		err = fmt.Errorf("write manifest: %w", err)
		d.markFailed(err)
		return err
	}
	d.manifest.size += int64(len(lines))
	return nil
}

// Delete removes replicas from the manifest. The number of syncs does not depend on the number of
// replicas. Their files are removed after the delay for deleted segments ([storage.Options]). If
// the cluster's metadata deletes the topic or moves the replicas away, the metadata record that
// does so must be committed before the call.
func (d *Disk) Delete(keys ...wire.TopicIDPartition) error {
	return d.remove(keys, true, func(*storage.Log) error { return nil }, d.deletedName, d.maintainer.removeLater)
}

// SetAside takes a replica out of use and keeps its files under another name, which this package
// ignores. It is for a replica that the metadata does not have, and that may be the only copy of
// its records.
func (d *Disk) SetAside(key wire.TopicIDPartition) error {
	// Some records may be only in the write-ahead log.
	checkpoint := func(l *storage.Log) error {
		_, err := l.Checkpoint()
		if storage.IsFull(err) && l.Err() == nil {
			return nil // the records are synced, and the other files can be rebuilt from them
		}
		return err
	}
	name := func(r Replica) string { return d.uniqueName(r, asideSuffix) }
	return d.remove([]wire.TopicIDPartition{key}, false, checkpoint, name, func(dir string, _ time.Duration, _ int64) { d.recordAside(dir) })
}

// remove takes replicas out of use, in these steps:
//
//  1. For each replica it calls prepare, and then renames the replica's directory to the result of
//     newName.
//  2. It removes the replicas from the manifest.
//  3. For each renamed directory it calls afterRename, with the delay for deleted files. It does so
//     even if step 2 has failed.
//
// If the directory does not hold one of the replicas, remove still removes the others, and then
// returns an error. The parameter makesRoom means that the renamed directories may be removed at
// once if the disk is full.
func (d *Disk) remove(keys []wire.TopicIDPartition, makesRoom bool, prepare func(*storage.Log) error, newName func(Replica) string, afterRename func(dir string, removalDelay time.Duration, bytes int64)) error {
	var errs []error
	var removals []string
	var removed []wire.TopicIDPartition
	type renamedDir struct {
		path         string
		removalDelay time.Duration
		bytes        int64
	}
	var renamed []renamedDir
	for _, key := range keys {
		if l := d.Log(key); l != nil {
			if err := prepare(l); err != nil {
				errs = append(errs, err)
				continue
			}
		}
		d.mu.Lock()
		r := d.mu.replicas[key]
		delete(d.mu.replicas, key)
		d.mu.Unlock()
		if r == nil {
			errs = append(errs, ErrUnknownReplica)
			continue
		}
		d.duties.compaction.Forget(r.DirName())
		if makesRoom && d.options.OnDeletion != nil && r.log.Start() < r.log.End() { // otherwise no record goes
			d.options.OnDeletion(r.Replica, storage.Deletion{From: r.log.Start(), To: r.log.End(), Reason: storage.DeletedWithReplica})
		}
		bytes := r.log.Size()
		r.log.Abandon()
		r.keeper.stopWrites()
		removals, removed = append(removals, format.RemovalText(key)), append(removed, key)
		from, to := d.options.Dir+"/"+r.DirName(), d.options.Dir+"/"+newName(r.Replica)
		if _, err := d.options.FS.Stat(from); err != nil {
			continue
		}
		if err := d.options.FS.Rename(from, to); err != nil {
			d.markFailed(err)
			return fmt.Errorf("rename %s: %w", from, err)
		}
		renamed = append(renamed, renamedDir{to, r.log.Options().FileDeleteDelay, bytes})
	}
	if len(renamed) > 0 {
		if err := d.options.FS.SyncDir(d.options.Dir); err != nil {
			d.markFailed(err)
			return fmt.Errorf("rename replicas in %s: %w", d.options.Dir, err)
		}
	}
	defer func() {
		for _, l := range renamed {
			afterRename(l.path, l.removalDelay, l.bytes)
		}
	}()
	writeRemovals := func() error {
		return d.changeManifest(removals, func() {
			for _, key := range removed {
				if e := d.manifest.entries[key]; e != nil && d.slots != nil {
					d.slots.release(e.slot)
				}
				delete(d.manifest.entries, key)
			}
		})
	}
	err := writeRemovals()
	// If the disk is full, the replicas were perhaps deleted to make room. So their files are
	// removed now instead of later.
	if storage.IsFull(err) && makesRoom {
		for _, l := range renamed {
			if err := d.options.FS.RemoveAll(l.path); err != nil {
				d.markFailed(err)
				return fmt.Errorf("remove %s: %w", l.path, err)
			}
		}
		renamed = nil
		err = writeRemovals()
	}
	// The manifest still has the replicas, but their directories have other names or are gone. Only
	// the next Open can repair that, so this directory goes offline.
	if storage.IsFull(err) {
		d.markFailed(err)
	}
	return errors.Join(append(errs, err)...)
}

const asideSuffix = "-aside"

// deletedName returns a new name for the directory of a replica that is being removed.
func (d *Disk) deletedName(r Replica) string { return d.uniqueName(r, "-delete") }

// uniqueName returns an unused directory name of at most 255 bytes.
func (d *Disk) uniqueName(r Replica, suffix string) string {
	var unique [16]byte
	_, _ = io.ReadFull(d.options.Random, unique[:]) // never fails
	suffix = "." + hex.EncodeToString(unique[:]) + suffix
	name := r.DirName()
	return name[:min(len(name), 255-len(suffix))] + suffix
}

var deletedPattern = regexp.MustCompile(`\.[0-9a-f]{32}-delete$`)

// scheduleDeletedRemovals schedules the removal of the directories of deleted replicas that an
// earlier process has left. The manifest does not have their topics any more, so the delay is the
// one that holds for any topic.
func (d *Disk) scheduleDeletedRemovals() error {
	removalDelay := d.options.LogOptions(Replica{}).FileDeleteDelay
	names, err := d.options.FS.List(d.options.Dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		if deletedPattern.MatchString(name) {
			d.maintainer.removeLater(d.options.Dir+"/"+name, removalDelay, 0)
		}
	}
	return nil
}
