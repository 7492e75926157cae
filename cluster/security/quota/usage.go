package quota

import "time"

// Usage is what the clients that share a limit have used lately.
type Usage struct {
	User, ClientID string        // "" if all share the limit
	Rate           float64       // per second
	MeanWait       time.Duration // of the requests that were throttled
}

// usageWindow is about Kafka's window for quotas. A [Usage] covers one whole window and the present one.
const usageWindow = 10 * time.Second

// usageHistory has the recent use of a meter. It is only for metrics.
type usageHistory struct {
	begin             time.Time // of the current window
	previous, current usageSample
}

type usageSample struct {
	amount float64
	waits  int64
	waited time.Duration
}

// advance makes the current window the one that has a time.
func (h *usageHistory) advance(now time.Time) {
	switch age := now.Sub(h.begin); {
	case age >= 2*usageWindow:
		*h = usageHistory{begin: now}
	case age >= usageWindow:
		*h = usageHistory{begin: h.begin.Add(usageWindow), previous: h.current}
	}
}

func (h *usageHistory) record(now time.Time, amount float64, wait time.Duration) {
	h.advance(now)
	h.current.amount += amount
	if wait > 0 {
		h.current.waits++
		h.current.waited += wait
	}
}

// Usage returns the recent use of each meter, in no particular order.
func (m *Meters) Usage(now time.Time) []Usage {
	m.mu.Lock()
	defer m.mu.Unlock()
	// Once a quota is removed, no request drops its meters.
	m.sweepLocked(now)
	list := make([]Usage, 0, len(m.meters))
	for entity, b := range m.meters {
		h := &b.usage
		h.advance(now)
		u := Usage{User: entity.User.Name, ClientID: entity.ClientID.Name}
		covered := usageWindow + max(now.Sub(h.begin), 0)
		u.Rate = max(h.previous.amount+h.current.amount, 0) / covered.Seconds()
		if waits := h.previous.waits + h.current.waits; waits > 0 {
			u.MeanWait = (h.previous.waited + h.current.waited) / time.Duration(waits)
		}
		list = append(list, u)
	}
	return list
}
