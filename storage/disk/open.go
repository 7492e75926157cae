package disk

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/storage/wal"
	"github.com/kraftgo/kraftgo/wire"
)

// Open opens a log directory and the logs of all replicas in its manifest. If there is no manifest,
// Open creates one. It returns an error if another process uses the directory. The caller must
// close the Disk.
func Open(o Options) (*Disk, Report, error) {
	o = o.withDefaults()
	if err := o.validate(); err != nil {
		return nil, Report{}, fmt.Errorf("log directory options: %w", err)
	}
	if o.Room != nil {
		o.Room.PrepareStart()
		o.FS = vfs.WithRoom(o.FS, o.Room)
	}
	logs := &vfs.DeferredSyncFS{FS: o.FS}
	d := &Disk{options: o, logFS: logs, files: segment.NewFileCache(logs, o.OpenFiles), allSyncer: vfs.NewAllSyncer(o.FS, o.Dir)}
	d.files.CloseIdleOnShortage()
	d.syncers.limit, d.maintainer.d, d.cleaner = o.Syncers, d, newCleaner(d)
	d.scrubber, d.mender, d.freer = newScrubber(d), newRepairWorker(d), newFreer(o.Dir, o.Room)
	if o.Schedule == nil {
		d.files.CloseRemoved = d.freer.close
	}
	d.mu.replicas = map[wire.TopicIDPartition]*replica{}
	lock, err := o.FS.Lock(o.Dir + "/" + lockFile)
	if err != nil {
		return nil, Report{}, fmt.Errorf("log directory %s: %w", o.Dir, err)
	}
	d.lock, d.syncers.all = lock, vfs.NewAllSyncer(o.FS, o.Dir)
	d.startDuties()
	report, err := d.open()
	if err != nil {
		if vfs.IsSyncError(err) {
			d.writeFaultMarker()
		}
		d.closeAfterFailedOpen()
		return nil, report, fmt.Errorf("log directory %s: %w", o.Dir, err)
	}
	if o.Room != nil {
		o.Room.OnLow(d.freeDeleted)
	}
	for _, r := range d.replicasByName() {
		d.mender.noteMissing(r)
	}
	if o.Schedule == nil {
		d.maintainer.start()
	}
	return d, report, nil
}

// closeAfterFailedOpen closes what a failed Open had opened.
func (d *Disk) closeAfterFailedOpen() {
	d.duties.end()
	for _, r := range d.mu.replicas {
		r.log.Abandon()
	}
	d.syncers.close()
	d.freer.stop()
	if d.wal != nil {
		d.wal.Close()
	}
	if d.offsets != nil {
		d.offsets.file.Close()
	}
	if d.manifestWriter != nil {
		d.manifestWriter.Close()
	}
	if d.allSyncer != nil {
		d.allSyncer.Close()
	}
	d.lock.Close()
}

// open does what Open does after the directory was locked.
func (d *Disk) open() (r Report, err error) {
	fsys, dir := d.options.FS, d.options.Dir
	_, err = fsys.Stat(dir + "/" + faultFile)
	hadFault := err == nil || d.options.HadFault
	if hadFault {
		d.dropCaches(dir)
	}
	if d.manifest, err = loadManifest(fsys, dir); err != nil {
		return r, err
	}
	if d.manifest == nil {
		r.New = true
		d.manifest = &manifest{entries: map[wire.TopicIDPartition]*entry{}}
		if _, err := io.ReadFull(d.options.Random, d.manifest.uuid[:]); err != nil {
			return r, err
		}
	}
	d.uuid, r.UUID = d.manifest.uuid, d.manifest.uuid
	d.detectIgnoredCase()
	d.dropCaseCollisions()
	err = d.manifest.rewrite(fsys, dir)
	if storage.IsFull(err) {
		d.removeDeletedNow()
		err = d.manifest.rewrite(fsys, dir)
	}
	if err != nil {
		return r, err
	}
	if d.offsets, err = openOffsets(fsys, dir); err != nil {
		return r, err
	}
	if r.Clean, r.Lossy, err = d.consumeMarkers(r.New, hadFault); err != nil {
		return r, err
	}
	d.cleanStop = r.Clean
	if err := d.readOffsets(&r); err != nil {
		return r, err
	}
	if err := d.separateSharedSlots(r.Clean); err != nil {
		return r, err
	}
	if d.manifestWriter, err = fsys.Open(dir + "/" + format.ManifestFile); err != nil {
		return r, err
	}
	if err := d.scheduleDeletedRemovals(); err != nil {
		return r, err
	}
	if err := d.findAside(); err != nil {
		return r, err
	}
	if !r.Clean {
		// A killed process may have removed the limit of a recovery point, and not synced that.
		if err := d.offsets.sync(); err != nil {
			return r, fmt.Errorf("sync %s: %w", format.SlotsFile, err)
		}
		if r.WALDamage, err = wal.FindDamage(fsys, dir, d.uuid); err != nil {
			return r, fmt.Errorf("check the write-ahead log: %w", err)
		}
		if r.Restored, err = d.restore(len(r.WALDamage) > 0); err != nil {
			return r, err
		}
	}
	if d.options.WALBytes > 0 {
		var syncLogs func([]wire.TopicIDPartition)
		if d.allSyncer != nil {
			syncLogs = d.syncLogs
		}
		d.wal = wal.New(wal.Options{
			SyncLogs: syncLogs, FS: fsys, Dir: dir, DirectoryID: d.uuid, MaxBytes: d.options.WALBytes, MinFileBytes: d.options.WALFileBytes, MaxFileBytes: 8 * d.options.WALFileBytes, OnFault: d.markFailed,
			MaxClients: d.options.OpenFiles, MayGrow: d.mayGrowWAL,
			MayCompress: d.options.MayCompressWAL, CompressesAlways: d.options.CompressesWALAlways,
		})
	}
	open := func() (err error) {
		if r.Replicas, err = d.openAll(r.Clean); err != nil {
			return err
		}
		return d.suspectAfterWALDamage(&r)
	}
	if r.Clean { // openAll writes nothing then
		err = open()
	} else {
		err = d.runWithOneSync(len(d.manifest.entries), open)
	}
	// The write-ahead log can be removed only now. After a kill, the segments may have records that
	// are not synced, and that are durable only in the write-ahead log. Opening the logs has synced
	// these records.
	if err == nil {
		err = wal.Remove(fsys, dir)
	}
	if err == nil && hadFault {
		if err = fsys.Remove(dir + "/" + faultFile); errors.Is(err, fs.ErrNotExist) {
			err = nil // see Options.HadFault
		}
	}
	return r, err
}

// writeFaultMarker creates a file that shows the next Open that the disk has failed. The file is
// not synced, since that might fail too. A sync is not necessary either: only an Open under the
// same kernel needs the file, because that kernel may still cache pages that never reached the disk
// ([vfs.DropCache]).
func (d *Disk) writeFaultMarker() {
	if f, err := d.options.FS.Create(d.options.Dir + "/" + faultFile); err == nil {
		f.Close()
	}
}

// dropCaches makes the kernel forget its cached pages of all files in dir and below, so that they
// are read from the disk again. Files that cannot be opened are skipped: if one is needed, opening
// it later returns the error.
func (d *Disk) dropCaches(dir string) {
	names, _ := d.options.FS.List(dir)
	for _, name := range names {
		name = dir + "/" + name
		if info, err := d.options.FS.Stat(name); err != nil {
			continue
		} else if info.IsDir {
			d.dropCaches(name)
		} else if f, err := d.options.FS.Open(name); err == nil {
			vfs.DropCache(f)
			f.Close()
		}
	}
}

// removeDeletedNow removes the directories of deleted replicas without the usual delay, to make
// room.
func (d *Disk) removeDeletedNow() {
	names, _ := d.options.FS.List(d.options.Dir)
	for _, name := range names {
		if deletedPattern.MatchString(name) {
			// The caller's next write finds out whether there is room.
			_ = d.options.FS.RemoveAll(d.options.Dir + "/" + name)
		}
	}
}

// ClearLossMarker removes the marker file of a possible loss of records. As long as this file
// exists, every Open returns [Report.Lossy]. Call ClearLossMarker only after the loss was reported
// to the controller. If the process stops before that, the next Open must return Lossy again.
func (d *Disk) ClearLossMarker() error {
	fsys, dir := d.options.FS, d.options.Dir
	err := fsys.Remove(dir + "/" + lossyFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = fsys.SyncDir(dir)
	}
	if err != nil {
		err = fmt.Errorf("remove the marker of lost records: %w", err)
	}
	return err
}

// consumeMarkers reads the marker files that the last process has left. hadFault says that the disk
// has failed since the directory was last opened. consumeMarkers removes the marker of a clean
// shutdown, durably, so that the next shutdown counts as clean only if Close has written it again.
// The results clean and lossy are the fields Clean and Lossy of [Report].
func (d *Disk) consumeMarkers(isNew, hadFault bool) (clean, lossy bool, err error) {
	fsys, dir := d.options.FS, d.options.Dir
	names, err := fsys.List(dir)
	if err != nil {
		return false, false, err
	}
	clean = slices.Contains(names, cleanFile) || isNew && slices.Contains(names, kafkaCleanFile)
	for _, name := range []string{cleanFile, kafkaCleanFile} {
		if slices.Contains(names, name) {
			if err := fsys.Remove(dir + "/" + name); err != nil {
				return false, false, err
			}
		}
	}
	bootID, lastBootID := d.options.BootID(), ""
	if slices.Contains(names, bootFile) {
		b, err := vfs.ReadFile(fsys, dir+"/"+bootFile, maxSmallFileBytes)
		if err != nil {
			return false, false, err
		}
		lastBootID = string(bytes.TrimSpace(b))
	}
	lossy = slices.Contains(names, lossyFile)
	if !lossy && !isNew && !clean && (hadFault || bootID == "" || bootID != lastBootID) {
		lossy = true
		if err := vfs.WriteFile(fsys, dir+"/"+lossyFile, []byte("1\n")); err != nil {
			return false, false, err
		}
	}
	// WriteFile syncs the directory too, and with it the removal of the markers.
	if err := vfs.WriteFile(fsys, dir+"/"+bootFile, []byte(bootID+"\n")); err != nil {
		return false, false, err
	}
	return clean, lossy, nil
}

// openAll opens all logs of the manifest, several at a time.
func (d *Disk) openAll(clean bool) (map[wire.TopicIDPartition]storage.OpenReport, error) {
	found := make(map[wire.TopicIDPartition]storage.OpenReport, len(d.manifest.entries))
	err := inParallel(d.options.Openers, d.manifest.entriesBySlot(), func(e *entry) error {
		r, recovery, err := d.openReplica(e, clean, true)
		if err != nil {
			return err
		}
		d.mu.Lock() // a log that stores its start while it opens reads the map
		defer d.mu.Unlock()
		found[e.Key()] = recovery
		d.mu.replicas[e.Key()] = r
		return nil
	})
	return found, err
}

// openReplica opens a replica's log. The parameter clean means that the last shutdown was clean.
// The parameter listed means that the manifest has the replica.
func (d *Disk) openReplica(e *entry, clean, listed bool) (*replica, storage.OpenReport, error) {
	key := e.Key()
	slot, err := d.offsets.read(e.slot, key)
	if err != nil {
		return nil, storage.OpenReport{}, err
	}
	if !listed && !e.hadFiles {
		// The replica is new and has no files. If its slot has data, the directory had the same
		// replica before, and the data is from that time. The offsets in the checkpoint files may
		// belong to an earlier topic of the same name, because these files identify a log by the
		// name of its directory. So neither the slot nor the checkpoint files are used.
		slot = format.Slot{Key: key}
	}
	// If there is a limit, the start in the checkpoint file may be too high, for example because
	// the log was truncated after that file was written.
	if slot.Limit == format.NoLimit {
		slot.Start = max(slot.Start, d.logStarts[e.DirName()])
	}
	point, known := d.recoveryPoints[e.DirName()]
	first := min(point, slot.Limit)
	r := &replica{entry: e, keeper: &checkpointStore{d: d, entry: e, data: slot, storedPoint: first}, recoveryPoint: first, timesLowered: -1}
	config := storage.Config{
		FS: d.logFS, Dir: d.options.Dir + "/" + e.DirName(), TopicID: e.TopicID, Partition: e.Partition, Listed: listed, Files: d.files,
		Kept: storage.Kept{
			RecoveryPoint: r.recoveryPoint, LogStart: slot.Start, Noted: slot.Durable, Clean: clean && known && point <= slot.Limit, Started: e.hadFiles,
			Tier: storage.TierMark{IsSet: slot.HasTier, Start: slot.TierStart},
		},
		WAL: d.wal, Keeper: r.keeper, Schedule: d.options.Schedule, OnFault: d.markFailed, Now: d.options.Now, AgreedTime: d.options.AgreedTime,
		OnDirty: func() { d.markDirty(r) }, OnRetention: func() { d.rescheduleRetention(r) }, OnAppended: d.countAppended,
		CheckRoom: d.options.Room.CheckCheckpoint, KeepTierMark: r.keeper.keepTierMark,
	}
	// Older versions store the start after retention only with a checkpoint. None of them opens a
	// directory that has a position.
	config.Kept.MayHaveStaleStart = listed && !clean && d.manifest.position.Branch.IsZero()
	if config.Schedule == nil {
		config.Schedule = d.syncers.schedule
	}
	if d.options.OnDurable != nil {
		config.OnDurable = func(o wire.Offset) { d.options.OnDurable(key, o) }
	}
	if d.options.OnDeletion != nil {
		config.OnDeletion = func(deletion storage.Deletion) { d.options.OnDeletion(e.Replica, deletion) }
	}
	config.OnMissing = func() { d.mender.noteMissing(r) }
	config.OnDamage = func(error) { d.CheckWholeLog(key) }
	log, recovery, err := storage.Open(config, d.options.LogOptions(e.Replica))
	if err != nil {
		return nil, recovery, err
	}
	if err := r.keeper.limitWatermark(log.End()); err != nil {
		return nil, recovery, errors.Join(err, log.Close())
	}
	r.log = log
	if log.Size() > 0 || recovery.Suspect != "" {
		d.markDirty(r) // schedules its first checkpoint and retention
	}
	return r, recovery, nil
}
