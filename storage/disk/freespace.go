package disk

import (
	"errors"
	"maps"
	"slices"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/room"
)

// Room returns the guard of the directory's disk, or nil.
func (d *Disk) Room() *room.Guard { return d.options.Room }

// RecordBytes returns the size of all logs in the directory.
func (d *Disk) RecordBytes() (sum int64) {
	d.mu.RLock()
	defer d.mu.RUnlock()
	for _, r := range d.mu.replicas {
		sum += r.log.Size()
	}
	return sum
}

// Relieve makes the next maintenance free all that it may, without the usual delays: the files of
// deleted replicas and segments, and the segments that retention does not keep. It is for a full disk.
func (d *Disk) Relieve() {
	d.maintainer.mustSeal.Store(true)
	d.freeDeleted()
}

// freeDeleted is Relieve for a disk that still takes records. It seals no segment for compaction, which
// would make many small ones.
func (d *Disk) freeDeleted() {
	m := &d.maintainer
	m.mu.Lock()
	for i := range m.mu.removals {
		m.mu.removals[i].at = d.options.Now()
	}
	m.mu.Unlock()
	m.mustRelieve.Store(true)
	m.wakeUp()
}

// relieveLogs does that for the logs, if it was asked for.
func (m *maintainer) relieveLogs() {
	if !m.mustRelieve.Swap(false) {
		return
	}
	free := storage.Deleter.FreeDeleted
	if m.mustSeal.Swap(false) {
		free = storage.Deleter.FreeSpace
	}
	d := m.d
	d.mu.RLock()
	all := slices.Collect(maps.Values(d.mu.replicas))
	d.mu.RUnlock()
	for _, r := range all {
		d.duties.retention.Progress()
		err := free(storage.Deleter{Log: r.log}, m.retentionLimit(r))
		if err != nil && !errors.Is(err, storage.ErrClosed) {
			d.markFailed(err)
		}
	}
}

// mayGrowWAL reports whether the write-ahead log may get another file. Its files stay until the next
// start, so they must leave most of the room to the records.
func (d *Disk) mayGrowWAL(bytes int64) bool { return d.options.Room.Fits(4 * bytes) }
