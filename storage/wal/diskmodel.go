package wal

import (
	"math"
	"time"
)

// diskModel says that a write takes a fixed latency, plus the time to transfer the bytes that are in
// flight. It learns both from the writes of groups, so its rate is what other work leaves of the disk.
// From the logs that bypass, it learns what their syncs cost.
// Its methods are pure functions.
type diskModel struct {
	latency time.Duration
	// load is the time to transfer maxBacklog bytes, as a multiple of syncPenalty.
	load       float64
	measuredAt time.Time // of load
	// syncWait is how long logs that bypass have waited for their syncs. It depends on the file system:
	// ext4 commits its journal for one sync after the other, where XFS overlaps them.
	syncWait  time.Duration
	syncedAt  time.Time // when syncWait was measured
	syncBytes int64     // the mean size of these syncs
	crowdedAt time.Time // when more than maxBacklog bytes last waited
	// slowBytes and slowTime are the sums over the last large writes, all of which were slow.
	slowBytes int64
	slowTime  time.Duration
	limitedAt time.Time // when these last showed that the disk is the limit
}

// unmeasuredDisk is a network disk with bandwidth to spare. Only writes can show that it has none.
var unmeasuredDisk = diskModel{latency: time.Millisecond, load: 1}

const (
	// These bound backlogLimit, so that a wrong measurement does little harm.
	minBacklog, maxBacklog = 128 << 10, 1 << 20
	maxLoad                = maxBacklog / minBacklog
	// Nothing measures the load while logs bypass the write-ahead log, or syncWait while they do not.
	// So both fade, and a way that was slow for a moment is tried again.
	halfLife = 5 * time.Second
	// smoothing is about how many writes an estimate needs to follow a change.
	smoothing = 8
	// syncSmoothing is the same for the sizes of syncs, which rise and fall within a round of all logs.
	syncSmoothing = 256
	// A bypass lasts so many latencies, which is several syncs, and at least minBypassTime.
	bypassLatencies = 50
	minBypassTime   = 50 * time.Millisecond
	// A write is slow if the disk transfers less than maxSlowRate bytes per second for it, which is a
	// fraction of what a core compresses.
	maxSlowRate = 175e6
	// The disk is the limit if slow writes in a row have had so many bytes in flight, and taken so long.
	minSlowBytes, minSlowTime = 8 << 20, 100 * time.Millisecond
	// limitTime is for how long that still counts. Compression takes the load off the disk, so only
	// a try without it shows whether it is still needed.
	limitTime = 10 * time.Second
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
		penalties := float64(s.took-m.latency) / float64(m.syncPenalty())
		measured := min(max(penalties*maxBacklog/float64(s.inFlight), 1), maxLoad)
		m.load, m.measuredAt = m.loadAt(s.begun), s.begun
		m.load += (measured - m.load) / smoothing
		m = m.afterLargeWrite(s)
	}
	return m
}

// afterLargeWrite returns the model that has learned whether the disk is the limit. The mean load
// cannot tell, since a few writers that wait for the CPU raise it too. A disk's queue spares no write.
func (m diskModel) afterLargeWrite(s writeSample) diskModel {
	if s.took-m.latency < time.Duration(s.inFlight)*time.Second/maxSlowRate {
		m.slowBytes, m.slowTime = 0, 0
		return m
	}
	m.slowBytes += s.inFlight
	m.slowTime += s.took
	if m.slowBytes >= minSlowBytes && m.slowTime >= minSlowTime {
		m.slowBytes, m.slowTime = 0, 0
		m.limitedAt = s.begun
	}
	return m
}

// afterSync returns the model that has learned from a sync of a log that bypasses.
func (m diskModel) afterSync(bytes int64, took time.Duration, now time.Time) diskModel {
	m.syncBytes += (bytes - m.syncBytes) / syncSmoothing
	// Such a sync was slow since the disk had much to transfer, and a second write would only add to that.
	if m.crowdedAt.After(now.Add(-took)) {
		took = 0
	}
	// One stall must not keep the logs from bypassing for long.
	took = min(took, maxLoad*m.syncPenalty())
	m.syncWait = m.syncWaitAt(now)
	m.syncWait += (took - m.syncWait) / smoothing
	m.syncedAt = now
	return m
}

// afterIdle returns the model after a time in which no byte has waited. Writes also look slow when
// the CPU is the limit, but then the disk has such pauses. One as short as a round trip says nothing.
func (m diskModel) afterIdle(pause time.Duration) diskModel {
	if spare := pause - m.latency; spare > 0 && m.load > 1 {
		m.load *= math.Exp2(-float64(spare) / float64(m.syncPenalty()))
	}
	return m
}

// syncPenalty returns how much more syncs of segments cost than a write of a group, at the least. They
// wait for the journal of the file system, and for a part of the sync before them. The lower bound stands
// for their CPU time, which is the same on a fast disk.
func (m diskModel) syncPenalty() time.Duration { return 3 * max(m.latency, time.Millisecond) }

// faded returns the share of a measurement that still counts.
func faded(measuredAt, now time.Time) float64 {
	age := max(now.Sub(measuredAt), 0)
	return math.Exp2(-age.Seconds() / halfLife.Seconds())
}

func (m diskModel) loadAt(now time.Time) float64 { return max(m.load*faded(m.measuredAt, now), 1) }

func (m diskModel) syncWaitAt(now time.Time) time.Duration {
	return time.Duration(float64(m.syncWait) * faded(m.syncedAt, now))
}

// backlogLimit returns how many bytes the disk transfers in the time that syncs of segments take more
// than a write of a group. If more wait, such syncs make them durable sooner than the write-ahead log does.
func (m diskModel) backlogLimit(now time.Time) int64 {
	penalties := max(float64(m.syncWaitAt(now)-m.latency)/float64(m.syncPenalty()), 1)
	return min(int64(maxBacklog*penalties/m.loadAt(now)), maxBacklog)
}

// isLimit reports whether writes have lately waited for the disk's bandwidth.
func (m diskModel) isLimit(now time.Time) bool { return now.Before(m.limitedAt.Add(limitTime)) }

// bypassTime returns for how long a log keeps the choice to bypass. Its backlog falls to zero with
// each sync, so it would otherwise change its way all the time.
func (m diskModel) bypassTime() time.Duration { return max(bypassLatencies*m.latency, minBypassTime) }

// minOverlapLatency is the latency from which writes overlap. On a faster disk, the CPU time for more
// and smaller groups costs more than the wait for the write before.
const minOverlapLatency = 500 * time.Microsecond

func (m diskModel) gainsByOverlap() bool { return m.latency >= minOverlapLatency }
