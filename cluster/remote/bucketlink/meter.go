package bucketlink

import "time"

const (
	// window is the least time over which a link's rate is measured.
	window = time.Second
	// A link that stays busy for fewer than steadyWindows needs more busy windows the next time, up to maxPatience.
	steadyWindows = 3
	maxPatience   = 32
)

// meter decides from a link's recent byte rate whether collecting its records pays.
//
// Producers with small batches slow down as soon as their acknowledgements do. Such a link is busy only
// while it is direct. The patience keeps it direct most of the time.
type meter struct {
	isBusy bool

	breakEven   float64 // bytes in a second
	windowStart time.Time
	bytes       int // in this window
	busyWindows int // in a row
	patience    int // the busyWindows from which on the link is busy
}

func newMeter(minBytes int, now time.Time) meter {
	return meter{breakEven: float64(minBytes) / round.Seconds(), windowStart: now, patience: 1}
}

// add counts the records of a response.
func (m *meter) add(now time.Time, bytes int) {
	m.bytes += bytes
	elapsed := now.Sub(m.windowStart)
	if elapsed < window {
		return
	}
	rate := float64(m.bytes) / elapsed.Seconds()
	m.windowStart, m.bytes = now, 0
	needed := m.breakEven
	if m.isBusy {
		needed *= 0.75 // a window may just miss one of its four rounds
	}
	switch {
	case rate >= needed:
		m.busyWindows++
		m.isBusy = m.busyWindows >= m.patience
		return
	case !m.isBusy:
	case m.busyWindows < m.patience+steadyWindows:
		m.patience = min(2*m.patience, maxPatience)
	default:
		m.patience = 1
	}
	m.isBusy, m.busyWindows = false, 0
}
