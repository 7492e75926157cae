package room

// Space is the measurement of a file system. One that does not tell its size has the Capacity 0, and
// one without a limit of inodes has the Files 0.
type Space struct{ Capacity, Free, Files, FreeFiles int64 }

const (
	maxHeldBytes = 64 << 20
	maxFreeFiles = 512
	// lastFiles are for a start, and for the logs that were just begun: each takes three.
	lastFiles = 32
	// lowSeconds is the time that retention and the file system get to free deleted records.
	lowSeconds = 5
)

// state is how full a disk is.
type state int32

const (
	roomy state = iota
	full
	exhausted
)

// balance is a disk with the bytes and the inodes that its reserve holds.
type balance struct {
	Space
	held, heldFiles int64
	sizing
	bytesPerSecond int64 // at which the disk has lately been filled
}

func (b balance) reserve() int64 { return b.thresholds(b.Capacity).Reserve }

// toHold is the part of the reserve that is allocated.
func (b balance) toHold() int64 { return min(b.reserve()/4*3, maxHeldBytes) }

// slack is how much stays free for writers that cannot ask for the reserve, such as the node's log.
func (b balance) slack() int64 { return b.toHold() / 8 }

func (b balance) fileReserve() int64 { return min(b.Files/16, maxFreeFiles) }

// left is how much this node can still write.
func (b balance) left() int64 { return b.Free + b.held }

// spare is how much is left for new records. It is negative on a full disk.
func (b balance) spare() int64 { return b.left() - b.reserve() }

// isLow reports whether the disk is nearly full, or will be within lowSeconds.
func (b balance) isLow() bool {
	if b.Capacity == 0 {
		return false
	}
	return b.spare() < b.thresholds(b.Capacity).TierHeadroom+lowSeconds*b.bytesPerSecond || b.FreeFiles < 2*b.fileReserve()
}

// next returns the state after a measurement. A full disk needs a margin to count as roomy, so that
// its replicas do not come and go with each segment.
func (b balance) next(was state) state {
	bytes, files := b.reserve(), b.fileReserve()
	if was != roomy {
		bytes, files = bytes+bytes/4, files+files/4
	}
	switch {
	case b.left() < b.slack(), b.FreeFiles+b.heldFiles < min(b.fileReserve(), lastFiles):
		return exhausted
	case b.left() < bytes, b.FreeFiles < files:
		return full
	}
	return roomy
}

// wantedHeld returns the size that the reserve's file should have now. Only half of it goes for the
// slack, since a program that goes on writing takes each byte that is released.
func (b balance) wantedHeld() int64 {
	if b.Free < b.slack() {
		return min(b.held, max(b.left()-b.slack(), b.toHold()/2))
	}
	return min(b.held+max(b.Free-2*b.slack(), 0), b.toHold())
}

// unmeasured returns how much may be written until the next measurement. Others may share the disk.
func (b balance) unmeasured() int64 {
	if b.Capacity == 0 {
		return maxHeldBytes
	}
	return min(max(b.spare()/8, b.slack()/4), maxHeldBytes)
}
