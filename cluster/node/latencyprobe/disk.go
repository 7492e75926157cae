package latencyprobe

import (
	"context"
	"errors"
	"path"
	"time"

	"github.com/kraftgo/kraftgo/storage/vfs"
)

const (
	// ProbeFile is in a log directory for the time of a probe.
	ProbeFile = ".kraftgo-probe"
	// When no sync has ended for probeAfter, a probe shows whether the disk is slow, or only one sync is large.
	probeAfter = 250 * time.Millisecond
	// That excuses a long sync only on a disk to which so many bytes are written in a second.
	largeRate = 4 << 20
	// A disk whose last sync has ended within freshFor needs no probe.
	freshFor = 400 * time.Millisecond
)

// disk is the measurement of one log directory. The lock of the [Meter] guards it.
type disk struct {
	dir      string
	files    *vfs.Watched
	isOnline bool
	delays   series
	written  rate

	atTick, atSecond vfs.Activity
	syncedAt         time.Time     // when a sync was last seen to have ended
	waitsSince       time.Time     // syncs were pending since then, and none has ended; zero: none is pending
	isStalled        bool          // that had lasted for probeAfter at the last tick
	longestStall     time.Duration // in this second
	probe            *probe        // nil: none is running

	// A file system that stands still holds up the writes, and then no sync begins.
	writeStalls, syncStalls stalls
}

type probe struct {
	ended chan struct{}
	err   error
}

// AddDisk adds a log directory to what is measured.
func (m *Meter) AddDisk(dir string, files *vfs.Watched) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.disks = append(m.disks, &disk{dir: dir, files: files})
}

// observe is called at each tick, and reports whether a probe is due.
func (d *disk) observe(now time.Time, a vfs.Activity) bool {
	hasSynced, hasProbed := a.SyncsEnded > d.atTick.SyncsEnded, a.ProbesEnded > d.atTick.ProbesEnded
	mayBeLarge := d.written.perSecond() >= largeRate
	d.writeStalls.observe(now, a.WritesBegun, a.WritesEnded)
	d.syncStalls.observe(now, a.SyncsBegun, a.SyncsEnded)
	if hasProbed && mayBeLarge && !hasSynced {
		d.syncStalls.excuse()
	}
	if hasSynced || hasProbed && (mayBeLarge || a.SyncsBegun == a.SyncsEnded) {
		d.syncedAt, d.waitsSince, d.isStalled = now, time.Time{}, false
	}
	d.atTick = a
	if a.SyncsBegun == a.SyncsEnded && a.ProbesBegun == a.ProbesEnded {
		d.waitsSince, d.isStalled = time.Time{}, false
		return false
	}
	if d.waitsSince.IsZero() {
		d.waitsSince = now
	}
	waited := now.Sub(d.waitsSince)
	if d.isStalled && waited >= probeAfter+felt { // the probe has had its time
		d.longestStall = max(d.longestStall, waited)
	}
	d.isStalled = waited >= probeAfter
	// On a disk with few writes, the probes only keep the node from stopping too soon.
	return d.isStalled && (mayBeLarge || a.ProbesEnded == d.atSecond.ProbesEnded)
}

// endSecond notes the delay of a second: the mean time of its syncs, or that of its stalls. The syncs
// alone would miss a disk that hangs, and one that makes many quick syncs between its stalls.
func (d *disk) endSecond(now time.Time, a vfs.Activity) {
	delay, count := d.longestStall, a.SyncsEnded-d.atSecond.SyncsEnded+a.ProbesEnded-d.atSecond.ProbesEnded
	delay = max(delay, d.writeStalls.endSecond(), d.syncStalls.endSecond())
	if count > 0 {
		delay = max(delay, (a.SyncTime-d.atSecond.SyncTime)/time.Duration(count))
	}
	if count > 0 || delay > 0 {
		d.delays.add(now.Add(-time.Second), delay)
	}
	d.written.add(now, a.WrittenBytes)
	d.atSecond, d.longestStall = a, 0
}

// probeLocked starts a probe, unless one is running.
func (m *Meter) probeLocked(d *disk) {
	if d.probe != nil || m.isClosed {
		return
	}
	p := &probe{ended: make(chan struct{})}
	d.probe = p
	go func() { // ends when the disk answers
		defer close(p.ended)
		p.err = d.files.Probe(path.Join(d.dir, ProbeFile))
		m.mu.Lock()
		defer m.mu.Unlock()
		d.probe = nil
	}()
}

// ProbeIdleDisks begins a sync on each disk that has not just ended one.
func (m *Meter) ProbeIdleDisks() { m.probeIdleDisks() }

func (m *Meter) probeIdleDisks() (running []*probe, hasDisks bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, d := range m.disks {
		if !d.isOnline || m.isClosed {
			continue
		}
		hasDisks = true
		// A sync that has nothing to write may end on a disk that hangs, so a running probe decides.
		if d.probe != nil || time.Since(d.syncedAt) > freshFor {
			m.probeLocked(d)
			running = append(running, d.probe)
		}
	}
	return running, hasDisks
}

// CheckDisks returns nil if a sync has just ended on each disk that is in use, and no probe of it hangs.
func (m *Meter) CheckDisks(ctx context.Context) error {
	running, hasDisks := m.probeIdleDisks()
	if !hasDisks {
		return errors.New("no log directory is in use")
	}
	return await(ctx, running)
}

// Close lets no further probe begin. It waits for those that run, but not for a disk that hangs.
func (m *Meter) Close() {
	var running []*probe
	m.mu.Lock()
	m.isClosed = true
	for _, d := range m.disks {
		if d.probe != nil {
			running = append(running, d.probe)
		}
	}
	m.mu.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = await(ctx, running) // the results are not needed
}

func await(ctx context.Context, running []*probe) (err error) {
	for _, p := range running {
		select {
		case <-p.ended:
			err = errors.Join(err, p.err)
		case <-ctx.Done():
			return errors.New("a disk has not answered in time")
		}
	}
	return err
}
