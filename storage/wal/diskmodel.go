package wal

import (
	"math"
	"time"
)

// diskModel says that a write takes a fixed latency, plus the time to transfer the bytes that are in
// flight. It learns both from the writes of groups, so its rate is what other work leaves of the disk.
// Its methods are pure functions.
type diskModel struct {
	latency time.Duration
	// load is the time to transfer maxBacklog bytes, as a multiple of syncPenalty latencies.
	load       float64
	measuredAt time.Time // of load
}

// unmeasuredDisk is a network disk with bandwidth to spare. Only writes can show that it has none.
var unmeasuredDisk = diskModel{latency: time.Millisecond, load: 1}

const (
	// syncPenalty is how many latencies longer a sync of a segment takes than a write of a group. It
	// waits for the journal of the file system, and for a part of the sync before it.
	syncPenalty = 3
	// These bound backlogLimit, so that a wrong measurement does little harm.
	minBacklog, maxBacklog = 128 << 10, 1 << 20
	// While logs bypass the write-ahead log, nothing measures the load. So it fades, and a disk that
	// was slow for a moment is tried again.
	loadHalfLife = 5 * time.Second
	// smoothing is about how many writes an estimate needs to follow a change.
	smoothing = 8
	// A bypass lasts so many latencies, which is several syncs, and at least minBypassTime.
	bypassLatencies = 50
	minBypassTime   = 50 * time.Millisecond
)

// writeSample is one measured write.
type writeSample struct {
	// When it began, so many bytes were in flight, with its own, and so many waited in all logs.
	inFlight, backlog int64
	begun             time.Time
	took              time.Duration
}

// after returns the model that has learned from a write.
func (m diskModel) after(s writeSample) diskModel {
	if s.took <= 0 {
		return m // the clock of a simulation stands still
	}
	// A slow write says something about the latency only if it had no queue before it.
	if s.took < m.latency || s.backlog <= minBacklog {
		m.latency += (min(s.took, 2*m.latency) - m.latency) / smoothing
	}
	if s.inFlight > minBacklog/2 {
		const maxLoad = maxBacklog / minBacklog
		penalties := float64(s.took-m.latency) / float64(syncPenalty*m.latency)
		measured := min(max(penalties*maxBacklog/float64(s.inFlight), 1), maxLoad)
		m.load, m.measuredAt = m.loadAt(s.begun), s.begun
		m.load += (measured - m.load) / smoothing
	}
	return m
}

func (m diskModel) loadAt(now time.Time) float64 {
	age := max(now.Sub(m.measuredAt), 0)
	return max(m.load*math.Exp2(-age.Seconds()/loadHalfLife.Seconds()), 1)
}

// backlogLimit returns how many bytes the disk transfers within syncPenalty latencies. If more wait,
// syncs of their segments make them durable sooner than the write-ahead log does.
func (m diskModel) backlogLimit(now time.Time) int64 { return int64(maxBacklog / m.loadAt(now)) }

// bypassTime returns for how long a log keeps the choice to bypass. Its backlog falls to zero with
// each sync, so it would otherwise change its way all the time.
func (m diskModel) bypassTime() time.Duration { return max(bypassLatencies*m.latency, minBypassTime) }

// minOverlapLatency is the latency from which writes overlap. On a faster disk, the CPU time for more
// and smaller groups costs more than the wait for the write before.
const minOverlapLatency = 500 * time.Microsecond

func (m diskModel) gainsByOverlap() bool { return m.latency >= minOverlapLatency }
