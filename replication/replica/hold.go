package replica

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/wire"
)

// hold keeps the high watermarks of a broker's partitions where they are, as all but the leader state see
// them. Appends and syncs go on. A watermark may still rise just after the hold has begun, so a caller
// that needs them still must compare them.
type hold struct {
	isOn atomic.Bool

	mu      sync.Mutex // a leaf lock
	number  uint64     // of the present or last hold
	delayed map[*Partition]struct{}
}

// delays reports whether the watermark of a partition must not rise now. If so, the end of the hold raises it.
func (h *hold) delays(p *Partition) bool {
	if !h.isOn.Load() {
		return false
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.isOn.Load() {
		h.delayed[p] = struct{}{}
	}
	return h.isOn.Load()
}

// Hold stops all high watermarks of this broker, until release is called or limit has passed. It takes the
// place of a hold that is still on.
func (m *Manager) Hold(limit time.Duration) (release func()) {
	h := m.env.hold
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.delayed == nil {
		h.delayed = map[*Partition]struct{}{}
	}
	h.number++
	h.isOn.Store(true)
	number := h.number
	timer := time.AfterFunc(limit, func() { h.end(number) })
	return func() {
		timer.Stop()
		h.end(number)
	}
}

func (h *hold) end(number uint64) {
	h.mu.Lock()
	var delayed map[*Partition]struct{}
	if h.number == number {
		h.isOn.Store(false)
		delayed, h.delayed = h.delayed, nil
	}
	h.mu.Unlock()
	for p := range delayed {
		p.mu.Lock()
		woken := p.updateMarksLocked()
		p.mu.Unlock()
		woken.run()
	}
}

// Leadership identifies a time in which a replica leads without a break.
type Leadership struct {
	Epoch wire.LeaderEpoch
	count int
}

// SettledLeadership returns the present leadership of this replica, if it leads and has a settled watermark
// (see [Partition.HasSettledWatermark]).
func (p *Partition) SettledLeadership() (Leadership, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	l := p.mu.leader
	if l == nil || p.HighWatermark() < l.EpochStart() {
		return Leadership{}, false
	}
	return Leadership{l.Epoch(), p.mu.leaderships}, true
}
