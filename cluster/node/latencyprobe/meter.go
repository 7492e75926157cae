// Package latencyprobe measures how fast a node is: its process, its disks, and its link to the next
// broker. The controller compares the results of all brokers ([control.OutlierDetector]). Each node keeps its
// own last seconds, so a new controller can judge at once.
//
// Nothing here is on the path of a request. The disks are measured by the writes and syncs that they do
// anyway, and an idle one is touched only on request.
package latencyprobe

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
)

const (
	// calmTick shares no beat with the 100 ms in which Linux throttles a cgroup.
	calmTick = 70 * time.Millisecond
	// After a late tick or a stall of a disk, the next ones follow sooner, so that they show nearly all of each stall.
	alertTick = 10 * time.Millisecond
	lateTick  = 20 * time.Millisecond
	alertFor  = time.Second
)

// Meter has the measurements of one node. Any goroutine may use it.
type Meter struct {
	mu       sync.Mutex // a leaf lock
	process  series
	cpu      rate
	disks    []*disk
	link     link
	isClosed bool
}

// NewMeter returns a meter that has measured nothing. The caller closes it.
func NewMeter() *Meter { return &Meter{link: link{neighbor: wire.NoBroker}} }

// Run measures the process and the disks until ctx ends. The function online returns the log
// directories that are in use.
func (m *Meter) Run(ctx context.Context, online func() []string) {
	var lateAt, countedAt time.Time
	timer := time.NewTimer(0)
	defer timer.Stop()
	for due := time.Now(); ; {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}
		now := time.Now()
		lateness := now.Sub(due)
		if now.Sub(countedAt) >= time.Second {
			m.countWork(now, online())
			countedAt = now
		}
		hasStall := m.tick(now, lateness)
		if lateness >= lateTick || hasStall {
			lateAt = now
		}
		pause := calmTick
		if now.Sub(lateAt) < alertFor {
			pause = alertTick
		}
		due = time.Now().Add(pause)
		timer.Reset(pause)
	}
}

// tick reports whether a disk that is in use stalls.
func (m *Meter) tick(now time.Time, lateness time.Duration) (hasStall bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.process.add(now, lateness)
	for _, d := range m.disks {
		if isStalled := d.observe(now, d.files.Activity()); isStalled && d.isOnline {
			m.probeLocked(d)
		}
		if d.isOnline && (d.writeStalls.running.isFelt() || d.syncStalls.running.isFelt()) {
			hasStall = true
		}
	}
	return hasStall
}

// countWork is called once in a second.
func (m *Meter) countWork(now time.Time, online []string) {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // it fails only for other arguments
	m.mu.Lock()
	defer m.mu.Unlock()
	m.cpu.add(now, time.Duration(usage.Utime.Nano()+usage.Stime.Nano()).Milliseconds())
	for _, d := range m.disks {
		d.isOnline = slices.Contains(online, d.dir)
		d.endSecond(now, d.files.Activity())
	}
}

// Vitals returns the measurements of the last seconds.
func (m *Meter) Vitals() control.Latencies {
	now := time.Now()
	m.mu.Lock()
	defer m.mu.Unlock()
	v := control.Latencies{Process: m.process.summary(now), Link: linkSummary(&m.link.delays, now), Neighbor: m.link.neighbor, CPUMs: m.cpu.perSecond()}
	last := int64(0)
	for _, d := range m.disks {
		if !d.isOnline {
			continue
		}
		delay := d.delays.summary(now)
		last = max(last, delay.Last)
		if cmp.Or(cmp.Compare(delay.Lasting, v.Disk.Lasting), cmp.Compare(delay.Repeated, v.Disk.Repeated), delay.Seconds-v.Disk.Seconds) > 0 {
			v.Disk, v.WrittenBytes = delay, d.written.perSecond()
		}
	}
	v.Disk.Last = last
	return v
}
