package room

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/vfs"
)

// ErrReserved is the error of work that would need the reserve of a disk.
var ErrReserved = fmt.Errorf("%w, apart from its reserve", syscall.ENOSPC)

const (
	// releaseBytes is added to what a write needs. It is small, since another program may take it.
	releaseBytes = 8 << 10
	// growthBytes is allocated with each Tend. So a node that lives for seconds allocates little.
	growthBytes = 4 << 20
	// failureLasts is how long a failed write makes a disk full. No measurement shows a used-up quota.
	failureLasts = 3 * time.Second
)

// Guard watches the disk of one log directory. Any goroutine may use it.
type Guard struct {
	dir     string
	measure func(dir string) (Space, error)

	// These are read without the lock, which is held while a disk hangs.
	last    atomic.Pointer[balance]
	state   atomic.Int32
	written atomic.Int64 // since the last measurement
	copied  atomic.Int64 // by followers, since the disk became full

	mu struct {
		sync.Mutex
		reserve    reserve
		holdsFiles bool
		failedAt   time.Time
		// createsWithoutInodes says that a file was created although no free inode was reported.
		createsWithoutInodes bool
		onLow                func()
		filled               int64 // bytes that the disk has lost since the last Tend
	}
}

// NewGuard returns the guard of a directory on the real file system. It does not touch the disk.
func NewGuard(dir string, maxReserve int64, measure func(dir string) (Space, error)) *Guard {
	g := &Guard{dir: dir, measure: measure}
	g.last.Store(&balance{sizing: sizing{maxReserve: maxReserve}})
	g.UseFS(vfs.OS)
	return g
}

// UseFS sets the file system that has the directory.
func (g *Guard) UseFS(fsys vfs.FS) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.mu.reserve = reserve{fsys, g.dir + "/" + ReserveFile}
}

// Resize sets the bytes of the directory's records, from which the thresholds follow. A positive
// setReserve overrides the reserve. The next [Guard.Tend] acts on them.
func (g *Guard) Resize(recordBytes, setReserve int64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	b := *g.last.Load()
	b.recordBytes = recordBytes
	b.setReserve = setReserve
	g.last.Store(&b)
}

// Thresholds returns those of the directory on a disk of a capacity. It does not touch the disk.
func (g *Guard) Thresholds(capacity int64) Thresholds { return g.last.Load().thresholds(capacity) }

// OnLow sets a callback for each measurement after which [Guard.IsLow] is true. It must neither block
// nor write to the disk.
func (g *Guard) OnLow(f func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.mu.onLow = f
}

// IsLow reports whether the disk is so near to full that deleted records must be freed without delay.
func (g *Guard) IsLow() bool { return g != nil && g.last.Load().isLow() }

// IsFull reports whether only the reserve is left.
func (g *Guard) IsFull() bool { return g != nil && state(g.state.Load()) >= full }

// IsExhausted reports whether the rest of the reserve is needed for deletions and a restart.
func (g *Guard) IsExhausted() bool { return g != nil && state(g.state.Load()) == exhausted }

// Fits reports whether bytes can be written without making the disk full.
func (g *Guard) Fits(bytes int64) bool {
	if g == nil {
		return true
	}
	b := g.last.Load()
	return !g.IsFull() && (b.Capacity == 0 || g.written.Load()+bytes+b.slack() <= b.spare())
}

// MayCopy reports whether a follower on a full disk may append bytes, and counts them if so. What
// leaders send before they know of the full disk cannot take the share of those whose leader waits.
func (g *Guard) MayCopy(bytes int64, leaderWaits bool) bool {
	b := g.last.Load()
	allowance := b.toHold() / 4
	if leaderWaits {
		allowance = b.reserve() / 2
	}
	if g.copied.Load()+bytes > allowance || b.left()-bytes < 2*b.slack() {
		return false
	}
	g.copied.Add(bytes)
	return true
}

// CheckCheckpoint returns [ErrReserved] if the checkpoint of a log must wait. Those of many logs would
// take all of the reserve.
func (g *Guard) CheckCheckpoint() error {
	if !g.IsFull() {
		return nil
	}
	if b := g.last.Load(); b.left() < 3*b.slack() || b.FreeFiles < b.fileReserve()/2 {
		return ErrReserved
	}
	return nil
}

func isReplacement(name string) bool { return strings.HasSuffix(name, format.CleanedSuffix) }

// Take implements [vfs.Room].
func (g *Guard) Take(name string, bytes int) error {
	if g.written.Load() >= g.last.Load().unmeasured() && g.mu.TryLock() {
		g.measureLocked()
		g.mu.Unlock()
	}
	if isReplacement(name) && !g.mayBorrow(int64(bytes)) {
		return ErrReserved
	}
	g.written.Add(int64(bytes))
	return nil
}

// mayBorrow reports whether the replacement of a segment may grow by bytes.
func (g *Guard) mayBorrow(bytes int64) bool {
	b := g.last.Load()
	return g.Fits(bytes) || g.IsFull() && g.written.Load()+bytes+b.slack() <= b.Free
}

// Recover implements [vfs.Room].
func (g *Guard) Recover(name string, bytes int, err error) bool {
	return !isReplacement(name) && g.release(int64(bytes), err)
}

// MakeRoom is Recover for the other files on the disk.
func (g *Guard) MakeRoom(err error) bool { return g != nil && g.release(2*releaseBytes, err) }

func lacksRoom(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// release gives up a part of the reserve if err is that of a full disk, and reports whether it has.
func (g *Guard) release(bytes int64, err error) bool {
	if !lacksRoom(err) {
		return false
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.mu.failedAt = time.Now()
	g.mu.createsWithoutInodes = false
	b := g.measureLocked()
	// The error does not say whether blocks or inodes are lacking.
	step := bytes + releaseBytes
	lacksFiles := b.Files > 0 && b.FreeFiles == 0
	lacksOnlyFiles := lacksFiles && b.Free > step
	if b.Free > step+b.slack() {
		step += b.held / 2 // only a quota could be helped, so few attempts must tell
	}
	if !lacksOnlyFiles && b.held > 0 && g.mu.reserve.resize(b.held, max(b.held-step, 0)) == nil {
		return true
	}
	if !lacksFiles && !errors.Is(err, syscall.EDQUOT) {
		return false
	}
	g.mu.holdsFiles = false
	return g.mu.reserve.releaseFile()
}

// PrepareStart frees what the start of a node needs, if the disk lacks it.
func (g *Guard) PrepareStart() {
	g.mu.Lock()
	defer g.mu.Unlock()
	b := g.measureLocked()
	if lacking := b.slack() - b.Free; lacking > 0 && b.held > 0 {
		_ = g.mu.reserve.resize(b.held, max(b.held-lacking, 0)) // the start finds out whether there is room
	}
	for free := b.FreeFiles; b.Files > 0 && free < lastFiles/4 && g.mu.reserve.releaseFile(); free++ {
	}
}

// measureLocked measures the disk. It never ends the state full: that needs a whole reserve.
func (g *Guard) measureLocked() balance {
	b := *g.last.Load()
	written := g.written.Swap(0)
	leftBefore := b.left()
	if space, err := g.measure(g.dir); err == nil { // a disk that fails is reported by its logs
		b.Space, b.held = g.verifyInodesLocked(space), g.mu.reserve.size()
	}
	if b.FreeFiles < min(b.fileReserve(), lastFiles) { // otherwise they do not matter
		b.heldFiles = g.mu.reserve.countFiles()
	}
	// Deletions hide our own writes from a measurement, and only a measurement shows those of others.
	g.mu.filled += max(written, leftBefore-b.left())
	b.bytesPerSecond = max(b.bytesPerSecond, g.mu.filled)
	g.last.Store(&b)
	if g.mu.onLow != nil && b.isLow() {
		g.mu.onLow()
	}
	was := state(g.state.Load())
	now := b.next(was)
	if was != roomy || g.hasFailedLocked() {
		now = max(now, full)
	}
	g.state.Store(int32(now))
	return b
}

// verifyInodesLocked believes that no inode is free only if creating a file fails. Some file systems do
// not count their inodes, and always report 0.
func (g *Guard) verifyInodesLocked(s Space) Space {
	if s.Files == 0 || s.FreeFiles > 0 {
		g.mu.createsWithoutInodes = false
		return s
	}
	if !g.mu.createsWithoutInodes {
		err := g.mu.reserve.probeCreate()
		if lacksRoom(err) {
			return s
		}
		g.mu.createsWithoutInodes = err == nil
	}
	s.Files = 0
	return s
}

func (g *Guard) hasFailedLocked() bool { return time.Since(g.mu.failedAt) < failureLasts }

// Tend measures the disk, adjusts the files of the reserve, and finds out whether
// there is room again. It should be called each second. A full disk is no error.
func (g *Guard) Tend() (err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	b := g.measureLocked()
	b.bytesPerSecond = g.mu.filled
	g.mu.filled = 0
	g.last.Store(&b)
	if g.hasFailedLocked() {
		return nil // a write may still be taking the reserve, and would never end if that grew again
	}
	if b.Capacity > 0 {
		err = g.holdLocked(b)
	}
	if lacksRoom(err) {
		g.mu.failedAt = time.Now()
		return nil
	}
	if g.IsFull() && b.next(full) == roomy {
		g.copied.Store(0)
		g.state.Store(int32(roomy))
	}
	return err
}

func (g *Guard) holdLocked(b balance) error {
	wanted := b.wantedHeld()
	if !g.IsFull() {
		wanted = min(wanted, b.held+growthBytes)
	}
	if wanted != b.held {
		if err := g.mu.reserve.resize(b.held, wanted); err != nil {
			return err
		}
		g.measureLocked()
	}
	if g.mu.holdsFiles || b.Files == 0 || b.FreeFiles < b.fileReserve()+2*heldFiles {
		return nil
	}
	err := g.mu.reserve.holdFiles()
	g.mu.holdsFiles = err == nil
	return err
}

// Status is the last measurement of a disk, in bytes.
type Status struct {
	Capacity, Reserve int64
	Held              int64 // the part of the reserve that is allocated
	Spare             int64 // for new records; negative by as much as is gone of the reserve
	LacksFiles        bool
}

// Status does not touch the disk.
func (g *Guard) Status() Status {
	b := g.last.Load()
	return Status{b.Capacity, b.reserve(), b.held, b.spare(), b.FreeFiles < b.fileReserve()}
}
