package segment

import (
	"math"
	"sync"
	"sync/atomic"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// noOffset means that there is no offset.
const noOffset wire.Offset = -1

// Dir describes the directory of a log, and has what all segments of the log need. Its fields must
// not change once a segment was made.
type Dir struct {
	Path  string
	FS    vfs.FS
	Files *FileCache
	// FindAborted returns the transactions whose abort marker is in a segment. It is called if the
	// file with them is damaged or lost. A transaction may have begun in an earlier segment, so
	// FindAborted reads the batches of several segments. Meanwhile the segment's list of aborted
	// transactions is locked. So FindAborted must not ask any segment for that list, since it could
	// wait forever.
	FindAborted func(*Segment) ([]format.AbortedEntry, error)
}

// Segment is a sequence of batches in one file, with indexes. At all times
//
//	Base <= offset of any batch < End
//
// Size and End fall only when the segment is cut.
type Segment struct {
	Base wire.Offset // never changes
	Path string      // of the files, without suffix; never changes
	// LogName is the name of the .log file. It is stored because every read needs it.
	LogName string

	dir  *Dir
	size atomic.Int64 // bytes that may be read
	end  atomic.Int64 // offset past the last record

	// cursor is where the last read ended: the offset relative to Base in the upper half, the
	// position in the lower half. A read that starts at that offset needs no index. 0: no cursor is
	// stored. cursor changes only under settingCursor, a leaf lock that no reader waits for.
	cursor        atomic.Uint64
	settingCursor sync.Mutex
	cuts          atomic.Uint32 // how often the segment was cut

	logFile fileSlot
	index   sparseIndex
	txns    txnIndex
}

// New returns the segment that starts at the offset `base`. It opens no file. The caller calls
// SetSize and SetEnd if the segment has files, or Create if it has none.
func New(dir *Dir, base wire.Offset) *Segment {
	s := &Segment{dir: dir, Base: base, Path: Path(dir.Path, base)}
	s.LogName = s.Path + LogSuffix
	s.end.Store(int64(base))
	s.index.mu.maxTimestamp = unread
	return s
}

// Size returns how many bytes of the .log file may be read.
func (s *Segment) Size() int64 { return s.size.Load() }

// End returns the offset past the last record.
func (s *Segment) End() wire.Offset { return wire.Offset(s.end.Load()) }

// SetSize sets the size of the .log file. It is called only before the segment has readers.
func (s *Segment) SetSize(size int64) { s.size.Store(size) }

// SetEnd sets the offset past the last record. While the segment has readers, it may only be lowered
// to the end of its last batch.
func (s *Segment) SetEnd(end wire.Offset) { s.end.Store(int64(end)) }

// relative returns an offset as the indexes have it, or the nearest value. In a compacted log, the
// gap before or after a segment can be wider than 32 bits.
func (s *Segment) relative(o wire.Offset) int32 {
	return int32(max(math.MinInt32, min(o-s.Base, math.MaxInt32)))
}

func (s *Segment) absolute(relative int32) wire.Offset { return s.Base + wire.Offset(uint32(relative)) }

// OpenLog returns the open .log file. The caller releases it.
func (s *Segment) OpenLog() (*File, error) {
	return s.logFile.acquire(s.dir.Files, s.LogName, false)
}

// DropFiles closes the segment's files as soon as their last users release them. The files stay on
// the disk, and are opened again when they are needed.
func (s *Segment) DropFiles() {
	for _, slot := range s.slots() {
		slot.drop(s.dir.Files)
	}
}

// RetireFiles closes the segment's files like DropFiles. It is called when the files are removed or
// replaced. The segment does not open them again, because their names may soon belong to the files
// of another segment.
func (s *Segment) RetireFiles() {
	for _, slot := range s.slots() {
		slot.retire(s.dir.Files)
	}
}

// RemoveRetired removes the .log file from the disk after RetireFiles. The caller has renamed the
// file to `name`. A missing file is an error.
//
// The space of a removed file becomes free only when the file is closed, and
// [FileCache.CloseRemoved] decides when that happens.
func (s *Segment) RemoveRetired(name string) error {
	if s.dir.Files.CloseRemoved == nil {
		return s.dir.FS.Remove(name)
	}
	f, err := s.dir.FS.Open(name)
	if err != nil {
		return s.dir.FS.Remove(name)
	}
	if err := s.dir.FS.Remove(name); err != nil {
		f.Close()
		return err
	}
	s.dir.Files.Free(f)
	return nil
}

func (s *Segment) slots() [4]*fileSlot {
	return [...]*fileSlot{&s.logFile, &s.index.offsetFile, &s.index.timeFile, &s.txns.slot}
}
