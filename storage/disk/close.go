package disk

import (
	"errors"
	"sync"

	"github.com/kraftgo/kraftgo/storage/room"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/storage/wal"
)

// Close stops the background work and closes all logs. If there was no error, it writes the marker
// of a clean shutdown. Only the first call has an effect.
func (d *Disk) Close() error {
	d.mu.Lock()
	if d.mu.closed {
		d.mu.Unlock()
		return nil
	}
	d.mu.closed = true
	d.mu.Unlock()
	d.duties.end()
	d.scrubber.stop()
	// The repair of a log waits until a cleaning of the same log has ended, and a cleaning waits
	// until a repair has ended. So Close interrupts both the mender and the cleaner before it waits
	// for either of them.
	d.mender.interrupt()
	d.cleaner.stop()
	d.mender.ended.Wait()
	d.maintainer.stop()
	if d.wal != nil {
		d.wal.StopErasing() // after a failure of the disk, logs are closed without a sync
	}
	err := d.Err()
	var clearLimits func()
	if err == nil {
		all := d.replicasByName()
		for _, r := range all {
			r.log.StopAppends()
		}
		err = d.runWithOneSync(len(all), func() (err error) {
			clearLimits, err = d.closeLogs()
			return err
		})
	} else {
		d.eachReplica(func(r *replica) error { r.log.Abandon(); return nil })
	}
	d.syncers.close()
	d.freer.stop()
	if d.wal != nil {
		err = errors.Join(err, d.wal.Close())
	}
	fsys, dir := d.options.FS, d.options.Dir
	if err == nil {
		err = d.writeCheckpoints()
	}
	if err == nil {
		clearLimits()
		if err = d.Err(); err == nil { // clearLimits may have failed
			err = d.offsets.file.Sync()
		}
	}
	if err == nil {
		err = vfs.WriteFile(fsys, dir+"/"+cleanFile, []byte("1\n"))
	}
	if err == nil { // no start reads it now, and it may have records that were deleted since
		err = wal.Remove(fsys, dir)
	}
	if errors.Is(err, room.ErrReserved) && !vfs.IsSyncError(err) {
		err = d.Err() // the records are synced, and the next start recovers the rest
	}
	if d.allSyncer != nil {
		err = errors.Join(err, d.allSyncer.Close())
	}
	return errors.Join(err, d.manifestWriter.Close(), d.offsets.file.Close(), d.lock.Close())
}

// minReplicasForOneSync is the lowest number of replicas whose files runWithOneSync syncs with one
// call. With fewer replicas one call saves little time, and may even take longer, since such a sync
// also waits for what other programs have written to the same disk. Tests change this number.
var minReplicasForOneSync = 500

// runWithOneSync runs f. After that, one call syncs all files that f has written. f opens or closes
// logs, and the parameter replicas is their number. Each log has several small files: to sync the
// files of thousands of logs one by one took 15 seconds.
//
// While f runs, the logs skip their own syncs. Records that a log reports as durable meanwhile are
// durable nevertheless, because all earlier records are synced before f runs, and nothing is
// appended to the logs while f runs. The rest of what f writes matters only together with the
// marker files that the caller writes after runWithOneSync has returned.
func (d *Disk) runWithOneSync(replicas int, f func() error) error {
	if replicas < minReplicasForOneSync || d.allSyncer == nil {
		return f()
	}
	if err := d.allSyncer.SyncAll(); err != nil {
		return err
	}
	d.logFS.DeferSyncs(true)
	err := f()
	d.logFS.DeferSyncs(false)
	return errors.Join(err, d.allSyncer.SyncAll())
}

// closeLogs closes all logs. If a log was truncated, the checkpoint file may have a recovery point
// past the new end of the log. So the replica's slot in the offsets file has a maximum for the
// recovery point (format.Slot.Limit). The caller must call clearLimits, which removes these maxima, as
// soon as the checkpoint files have the recovery points with which the logs were closed.
func (d *Disk) closeLogs() (clearLimits func(), _ error) {
	var mu sync.Mutex
	timesLowered := map[*replica]int{}
	err := d.eachReplica(func(r *replica) error {
		n := r.keeper.timesLowered()
		err := r.log.Close()
		r.recoveryPoint = r.log.End()
		if err == nil {
			mu.Lock()
			defer mu.Unlock()
			timesLowered[r] = n
		}
		return err
	})
	return func() {
		for r, n := range timesLowered {
			r.keeper.clearLimit(n)
		}
	}, err
}
