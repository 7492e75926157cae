package listen

import (
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

// Limits are the limits on the connections of a listener. A field that is zero takes the default in
// brackets.
type Limits struct {
	Connections int // in all [10000]
	// InMemory is how many connections fit into the memory. [Limiter.Status] reports it in place of
	// Connections, unless it is 0.
	InMemory int
	// HTTP [10000] and HTTPInMemory are the same two for each listener of [Limiter.LimitHTTP].
	HTTP, HTTPInMemory int
	// PerIP is the limit for one address [1000]. If PerIPOverrides is not empty, there is no
	// default: with a PerIP of 0, only the addresses in PerIPOverrides may connect.
	PerIP          int
	PerIPOverrides map[string]int // by address, in place of PerIP
	// Rate is the number of new connections a second, of all listeners that share a Limiter. 0: no
	// limit.
	Rate int
}

// Limiter holds the limits in force. Any goroutine may change them while listeners run. New limits
// close no connection that is open.
type Limiter struct {
	limits  atomic.Pointer[Limits]
	admitIP func(now time.Time, ip string) (wait time.Duration, ok bool) // see LimitAddresses; nil: no address waits
	roster  roster
	slots   *slots // for expensive work

	mu sync.Mutex // guards lastAdmission; no other lock is taken while it is held
	// lastAdmission is when the newest connection was admitted, or will be. Each new connection
	// moves it on by one second divided by Rate, and is admitted at the resulting time.
	lastAdmission time.Time
}

// NewLimiter returns a limiter with the limits l.
func NewLimiter(l Limits) *Limiter {
	// Half of the processors are left for records, replication and the quorum.
	r := &Limiter{slots: newSlots(max(1, runtime.GOMAXPROCS(0)/2))}
	r.roster.bySource = map[source]map[*entry]struct{}{}
	r.roster.byListener = map[string]int{}
	r.roster.reachedAt = map[string]time.Time{}
	r.Set(l)
	return r
}

// Set puts new limits in force.
func (r *Limiter) Set(l Limits) {
	setDefault(&l.Connections, 10_000)
	setDefault(&l.HTTP, MaxHTTPConnections)
	if len(l.PerIPOverrides) == 0 {
		// With PerIPOverrides, a PerIP of 0 stays: only the addresses in PerIPOverrides may
		// connect.
		setDefault(&l.PerIP, 1000)
	}
	r.limits.Store(&l)
}

// LimitAddresses makes new connections wait as admit says. The function admit gets the IP address
// of the client. The result wait is the time for which the connection is not read. If the result ok
// is false, the connection is closed after that time. LimitAddresses must be called before a
// listener uses the limiter.
func (r *Limiter) LimitAddresses(admit func(now time.Time, ip string) (wait time.Duration, ok bool)) {
	r.admitIP = admit
}

// ofAddress returns how many connections an address may have on a listener.
func (l *Limits) ofAddress(ip string) int {
	if limit, ok := l.PerIPOverrides[ip]; ok {
		return limit
	}
	return l.PerIP
}

// reasonToRefuse returns why a further connection is refused, or "" if it is admitted. The
// parameters open and openOfIP are the numbers of open connections, in all and from the address ip.
// If ip is "", the address is not known yet.
func (r *Limiter) reasonToRefuse(ip string, open, openOfIP int) (reason string) {
	l := r.limits.Load()
	if open >= l.Connections {
		return fmt.Sprintf("max.connections (%d) reached", l.Connections)
	}
	if ip == "" {
		return ""
	}
	if limit, ok := l.PerIPOverrides[ip]; ok {
		if openOfIP >= limit {
			return fmt.Sprintf("max.connections.per.ip.overrides (%d) reached", limit)
		}
		return ""
	}
	if openOfIP >= l.PerIP {
		return fmt.Sprintf("max.connections.per.ip (%d) reached", l.PerIP)
	}
	return ""
}

// scheduleAdmission counts a new connection, and returns how long it must wait, so that no more
// than Rate are admitted in a second. After a pause of a second or more, Rate connections are
// admitted at once.
func (r *Limiter) scheduleAdmission(now time.Time) time.Duration {
	rate := r.limits.Load().Rate
	if rate <= 0 {
		return 0
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if earliest := now.Add(-time.Second); r.lastAdmission.Before(earliest) {
		r.lastAdmission = earliest
	}
	r.lastAdmission = r.lastAdmission.Add(time.Second / time.Duration(rate))
	return max(0, r.lastAdmission.Sub(now))
}
