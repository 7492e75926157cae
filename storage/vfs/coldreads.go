package vfs

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/storage/base/platform"
	"github.com/kraftgo/kraftgo/storage/base/spareprocs"
)

const (
	// For so long after a write, a disk counts as one that writers wait for. Those that do not sync wait too,
	// when the kernel cannot write their pages fast enough.
	contendedTime = 2 * time.Second
	// minAwaitedBytes is the size up to which a read delays a sync too little to be worth a look at the page cache.
	minAwaitedBytes = 32 << 10
	// maxLoaders limits the goroutines that read ahead from one disk, since each occupies a thread.
	maxLoaders = 4
	// maxQueuedLoads limits the files that wait for them, and stay open meanwhile.
	maxQueuedLoads = 64
)

// coldReads brings ranges of the files of one disk into the page cache, so that syncs wait little for them.
type coldReads struct {
	written   atomic.Int64 // to the disk, in all
	writtenAt atomic.Int64 // in Unix nanoseconds
	syncTime  atomic.Int64 // see nextSyncTime
	pieces    operations   // for the detection of a disk that hangs
	inFlight  atomic.Int64 // changes under mu

	mu      sync.Mutex // a leaf lock
	window  int64
	streams readStreams
	waiting []awaitedRoom // oldest first
	queue   []func()      // loads that wait for a loader, oldest first
	loaders int
}

// awaitedRoom is a piece that waits for room in the window. The channel gets the bytes in flight.
type awaitedRoom struct {
	bytes    int64
	admitted chan int64
}

// unwatchedReads is for the files that are on no [Watched]. It never hears of a write.
var unwatchedReads coldReads

func coldReadsOf(f File) *coldReads {
	if w, ok := f.(interface{ coldReads() *coldReads }); ok {
		return w.coldReads()
	}
	return &unwatchedReads
}

// NeedsLoad reports whether a read at a position may have to wait for the disk. A stream calls it
// with each read, which renews its reservation: see [readStreams]. On other file systems than the
// real one, it returns false.
func NeedsLoad(f File, stream string, position int64) bool {
	c := coldReadsOf(f)
	c.mu.Lock()
	c.streams.noteRead(stream, time.Now())
	c.mu.Unlock()
	fd, ok := Descriptor(f)
	return ok && platform.IsCold(fd, position)
}

// LoadAhead brings a range of a file into the page cache in the background, unless too many ranges wait. The
// file must stay open until LoadAhead calls done, which it always does. Errors are left to the later reader.
// stream names the files that are read in sequence, such as those of one log.
func LoadAhead(f File, stream string, from, bytes int64, done func()) {
	c := coldReadsOf(f)
	c.mu.Lock()
	if len(c.queue) >= maxQueuedLoads { // many readers are behind, or the disk hangs
		c.mu.Unlock()
		done()
		return
	}
	defer c.mu.Unlock()
	c.queue = append(c.queue, func() {
		defer done()
		switch fd, ok := Descriptor(f); {
		case !ok:
		case !c.isContended():
			platform.LoadCache(fd, from, bytes)
		default:
			c.loadInPieces(fd, from, bytes, c.allowsRealReads(fd, stream))
		}
	})
	if c.loaders < maxLoaders {
		c.loaders++
		go c.runLoader()
	}
}

func (c *coldReads) runLoader() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for len(c.queue) > 0 {
		load := c.queue[0]
		c.queue = slices.Delete(c.queue, 0, 1)
		c.mu.Unlock()
		load()
		c.mu.Lock()
	}
	c.loaders--
}

// AwaitTurn must precede a read of a large range that no writer waits for. If the range is on a disk that
// writers do wait for, and is not in the page cache, AwaitTurn loads it in pieces that leave them room.
func AwaitTurn(f File, from, bytes int64) {
	if bytes <= minAwaitedBytes {
		return
	}
	// The search for a range reads the pages at its ends, and the read before it those that come first.
	fd, ok := Descriptor(f)
	if c := coldReadsOf(f); ok && c.isContended() && platform.IsKnownCold(fd, from+bytes*5/7) {
		c.loadInPieces(fd, from, bytes, false)
	}
}

func (c *coldReads) noteWrite(bytes int) {
	c.written.Add(int64(bytes))
	c.writtenAt.Store(time.Now().UnixNano())
}

// noteSync is called after each sync. wasOnly says that no other one runs.
func (c *coldReads) noteSync(took time.Duration, wasOnly bool) {
	usual := nextSyncTime(time.Duration(c.syncTime.Load()), took, wasOnly && c.inFlight.Load() == 0)
	c.syncTime.Store(int64(usual)) // of two syncs that end at once, one may not count
}

func (c *coldReads) isContended() bool {
	return time.Since(time.Unix(0, c.writtenAt.Load())).Abs() < contendedTime
}

// allowsRealReads reports whether the disk is fast enough for what the kernel reads ahead of a stream.
func (c *coldReads) allowsRealReads(fd int, stream string) bool {
	// An operator can change the disk's setting at any time.
	runBytes, isKnown := platform.ReadAheadBytes(fd)
	c.mu.Lock()
	defer c.mu.Unlock()
	if isKnown {
		// A large read makes the kernel read as much again ahead.
		c.streams.runBytes = max(runBytes, maxPieceBytes)
	}
	return c.streams.reserve(stream, time.Now())
}

// loadInPieces asks for each piece by a hint, unless isReal is set. A real read makes the kernel
// read further ahead, by up to several megabytes: see [readStreams].
func (c *coldReads) loadInPieces(fd int, from, bytes int64, isReal bool) {
	for end := from + bytes; from < end; {
		n, inFlight := c.admit(end - from)
		began, written := time.Now(), c.written.Load()
		// A real read gets no probe, which would split the kernel's run of pages.
		waits := false
		if isReal {
			platform.LoadCache(fd, from, n)
		} else {
			platform.StartRead(fd, from, n)
			waits = platform.IsKnownCold(fd, from+n/2)
			platform.AwaitRead(fd, from, n)
		}
		took := time.Since(began)
		c.release(n, waits, readSample{inFlight: inFlight, took: took, written: c.written.Load() - written, isReal: isReal})
		spareprocs.NoteWait(took)
		from += n
	}
}

// admit waits for room in the window. It returns the size of the next piece, and the bytes in flight with it.
func (c *coldReads) admit(wanted int64) (bytes, inFlight int64) {
	c.mu.Lock()
	c.window = max(c.window, minReadWindow)
	// With two pieces in flight, the disk does not idle between them.
	piece := awaitedRoom{bytes: min(wanted, c.window/2, c.streams.pieceBytes()), admitted: make(chan int64, 1)}
	c.waiting = append(c.waiting, piece)
	c.admitWaitingLocked()
	c.mu.Unlock()
	return piece.bytes, <-piece.admitted
}

// release ends a piece. A sample says something about the disk only if the piece has waited for it.
func (c *coldReads) release(bytes int64, hasWaited bool, s readSample) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if hasWaited {
		c.window = nextReadWindow(c.window, s, time.Duration(c.syncTime.Load()))
	}
	if hasWaited || s.isReal {
		c.streams.noteSample(s)
	}
	c.inFlight.Add(-bytes)
	c.pieces.ended.Add(1)
	c.admitWaitingLocked()
}

func (c *coldReads) admitWaitingLocked() {
	// One piece always goes, since the window can shrink below a piece that was cut for a larger one.
	for len(c.waiting) > 0 && (c.inFlight.Load() == 0 || c.inFlight.Load()+c.waiting[0].bytes <= c.window) {
		c.pieces.begun.Add(1)
		c.waiting[0].admitted <- c.inFlight.Add(c.waiting[0].bytes)
		c.waiting = slices.Delete(c.waiting, 0, 1)
	}
}
