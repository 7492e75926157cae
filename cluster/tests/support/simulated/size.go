package simulated

import (
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/room"
	"github.com/kraftgo/kraftgo/storage/vfs"
)

// size limits each log directory of a disk.
type size struct {
	capacity atomic.Int64 // 0: there is no limit
	foreign  sync.Map     // by directory: the bytes that another program has
}

// SetCapacity gives each log directory a file system of this size.
func (d *Disk) SetCapacity(bytes int64) { d.size.capacity.Store(bytes) }

// Crowd lets another program take all but some of the free bytes of a directory, until undo is called.
func (d *Disk) Crowd(dir string, leave int64) (undo func()) {
	free := d.size.capacity.Load() - d.CurrentFiles().UsedBytes(dir)
	d.size.foreign.Store(dir, max(free-leave, 0))
	return func() { d.size.foreign.Delete(dir) }
}

// Measure returns the room of a log directory, which follows from its files.
func (m Mount) Measure(dir string) (room.Space, error) {
	capacity := m.disk.size.capacity.Load()
	if capacity == 0 {
		return room.Space{}, nil
	}
	used := m.files.UsedBytes(dir)
	if foreign, ok := m.disk.size.foreign.Load(dir); ok {
		used += foreign.(int64)
	}
	return room.Space{Capacity: capacity, Free: max(capacity-used, 0)}, nil
}

// checkRoom fails a write to a crowded directory without a free byte. Other directories are not
// measured for each write, which would take too long.
func (m Mount) checkRoom(dir string, op vfs.Op, name string) error {
	if _, isCrowded := m.disk.size.foreign.Load(dir); !isCrowded || op != vfs.OpWrite {
		return nil
	}
	base := path.Base(name)
	isOverwritten := base == format.SlotsFile || strings.HasPrefix(base, format.WALPrefix)
	if space, _ := m.Measure(dir); space.Free == 0 && !isOverwritten {
		return syscall.ENOSPC
	}
	return nil
}
