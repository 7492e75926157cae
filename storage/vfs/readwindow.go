package vfs

import "time"

// A sync waits for all reads that the disk has been given before it. So the bytes of cold reads in flight are
// limited to what the disk transfers in a short time. That is still enough to keep it busy.
const (
	minReadWindow, maxReadWindow = 256 << 10, 16 << 20
	// minReadDelay is the delay that any sync can bear.
	minReadDelay = 2 * time.Millisecond
	// maxSyncTime keeps a time of trouble from making the window large.
	maxSyncTime = 50 * time.Millisecond
	// windowSmoothing is about how many samples an estimate needs to follow a change.
	windowSmoothing = 8
)

// readSample is one read that has waited for the disk.
type readSample struct {
	inFlight int64 // of all cold reads when it began, with its own
	took     time.Duration
	written  int64 // to the disk meanwhile
	isReal   bool  // it was no hint, and may not have waited: see readStreams
}

// nextReadWindow returns how many bytes may be in flight after a read. The parameter syncTime is how long a sync
// takes when it has the disk to itself.
func nextReadWindow(window int64, s readSample, syncTime time.Duration) int64 {
	if s.took <= 0 {
		return window // the clock of a simulation stands still
	}
	rate := float64(s.inFlight) / s.took.Seconds()
	wanted := int64(rate * (2*syncTime + minReadDelay).Seconds())
	// Writers can fill the disk's queue by themselves. The readers then keep a third of the disk, so that a replica catches up.
	wanted = max(wanted, s.written/2)
	window += (min(wanted, 2*window) - window) / windowSmoothing
	return min(max(window, minReadWindow), maxReadWindow)
}

// nextSyncTime returns the usual time of a sync after one more. A slow one counts only if it was alone, since the
// reads would otherwise widen their window by the delay that they cause.
func nextSyncTime(usual, took time.Duration, wasAlone bool) time.Duration {
	if usual == 0 {
		usual = time.Millisecond // as on a network disk
	}
	if took < usual || wasAlone {
		usual += (min(took, 2*usual) - usual) / windowSmoothing
	}
	return min(usual, maxSyncTime)
}
