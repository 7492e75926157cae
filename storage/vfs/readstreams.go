package vfs

import (
	"maps"
	"time"
)

const (
	// streamIdleTime is the time without a read after which a stream loses its reservation.
	streamIdleTime = 2 * time.Second
	// A piece has slowPieceBytes at most, unless the disk is fast. There it needs more, or one reader
	// would measure only the disk's latency, and not its rate.
	slowPieceBytes, maxPieceBytes = 256 << 10, 1 << 20
)

// readStreams decides which sequential readers of a disk may use real reads beside writers.
//
// The kernel serves a hint with single pages, and a real read with large runs of pages, which cost a
// fraction of the CPU time. But a real read makes the kernel read the next run too, and so does each
// later read that reaches such a run. These runs cannot wait for room in the window. So a stream
// reserves one run for as long as it reads, and the reservations together get what the disk transfers
// in minReadDelay. On a slow disk, that is less than one run.
type readStreams struct {
	// budget is what the disk transfers for readers in minReadDelay. Unlike the window, it does not
	// grow with busy writers or slow syncs, whose latency real reads would add to.
	budget   int64
	runBytes int64                // the most that the kernel reads ahead at once; 0: unknown
	lastRead map[string]time.Time // of each stream with a reservation
}

func (s *readStreams) reservedBytes() int64 { return int64(len(s.lastRead)) * s.runBytes }

// pieceBytes returns the largest size of a piece that suits the disk's rate.
func (s *readStreams) pieceBytes() int64 { return min(max(s.budget, slowPieceBytes), maxPieceBytes) }

// noteSample adjusts the budget after a hint that has waited for the disk, or a real read.
func (s *readStreams) noteSample(sample readSample) {
	if sample.took <= 0 {
		return // the clock of a simulation stands still
	}
	wanted := sample.inFlight * int64(minReadDelay) / int64(sample.took)
	// The kernel may have begun a real read long before it was asked for, and then the disk seems
	// faster than it is. So such a read raises the budget no further than the reservations need.
	if sample.isReal {
		wanted = min(wanted, max(s.budget, s.reservedBytes()))
	}
	// One read that was nearly done must not pass for a fast disk.
	wanted = min(wanted, max(2*s.budget, slowPieceBytes), maxReadWindow)
	s.budget += (wanted - s.budget) / windowSmoothing
}

// noteRead renews the reservation of a stream, if it has one.
func (s *readStreams) noteRead(stream string, now time.Time) {
	if _, ok := s.lastRead[stream]; ok {
		s.lastRead[stream] = now
	}
}

// reserve reports whether a stream has a reservation, and makes one if the budget allows it.
func (s *readStreams) reserve(stream string, now time.Time) bool {
	maps.DeleteFunc(s.lastRead, func(_ string, last time.Time) bool { return now.Sub(last) >= streamIdleTime })
	if _, ok := s.lastRead[stream]; ok {
		// This limit is wider than the one below, so that a budget that varies changes nothing.
		if s.reservedBytes() <= 2*s.budget {
			return true
		}
		delete(s.lastRead, stream)
		return false
	}
	if s.runBytes == 0 || s.reservedBytes()+s.runBytes > s.budget {
		return false
	}
	if s.lastRead == nil {
		s.lastRead = map[string]time.Time{}
	}
	s.lastRead[stream] = now
	return true
}
