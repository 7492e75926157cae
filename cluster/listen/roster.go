package listen

import (
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/cluster/measure"
)

// roster has the connections of all listeners that share a [Limiter]. At a limit it decides whether
// a new connection is refused, or takes the place of one from the address that has the most.
type roster struct {
	refused, evicted atomic.Int64

	mu         sync.Mutex // guards what follows; taken after Listener.mu
	bySource   map[source]map[*entry]struct{}
	byListener map[string]int
	total      int
	files      fileShare
	reachedAt  map[string]time.Time // by limit: when it last cost a connection
}

// source is an address on one listener. So a probe gets in beside a careless client on its machine.
type source struct {
	listener, ip string
	isHTTP       bool
}

// entry is a connection in the roster.
type entry struct {
	source     source                    // guarded by roster.mu
	lastActive *atomic.Int64             // in unix nanoseconds
	identity   *atomic.Pointer[Identity] // nil: the connection has no login
	close      func()                    // is called with no lock held
}

// assuredHTTPConnections is how many connections a listener for HTTP gets even if no descriptor is
// left for clients. A node whose probes fail is restarted.
const assuredHTTPConnections = 16

// mayEvict reports whether an address with own connections gets one more at the cost of an address
// with most. The factor keeps addresses with similar counts from closing each other's connections.
func mayEvict(own, most int) bool { return 2*(own+1) <= most }

// add adds a connection, or returns why it is refused. whyFull is "" unless its listener is at its
// limit. The caller must close the victim, if there is one.
func (r *roster) add(e *entry, whyFull string) (victim *entry, reason string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	isOfListener := func(s source) bool { return s.listener == e.source.listener }
	isRival := isOfListener
	limit := measure.LimitOfListener
	if e.source.isHTTP {
		limit = measure.LimitOfHTTP
	}
	isAssured := e.source.isHTTP && r.byListener[e.source.listener] < assuredHTTPConnections
	if whyFull == "" && !isAssured && r.total >= r.files.forClients() {
		whyFull = fmt.Sprintf("clients have all file descriptors that the node can spare (%d of %d)", r.total, r.files.limit)
		isRival = anySource
		limit = measure.LimitOfFiles
	}
	if whyFull != "" {
		r.reachedAt[limit] = time.Now()
		largest, most := r.largestLocked(isRival)
		hasVictim := mayEvict(len(r.bySource[e.source]), most)
		if !hasVictim && e.source.isHTTP {
			// Any new connection may be a probe, also one from the address that has filled the listener.
			// Clients of HTTP expect that a silent connection is closed.
			largest, most = r.largestLocked(isOfListener)
			hasVictim = most > 0
		}
		if !hasVictim {
			r.refused.Add(1)
			return nil, whyFull
		}
		victim = r.evictLocked(largest)
	}
	r.addLocked(e)
	r.scheduleCountLocked(0)
	return victim, ""
}

func anySource(source) bool { return true }

// largestLocked returns the source with the most connections, among those that match.
func (r *roster) largestLocked(matches func(source) bool) (largest source, most int) {
	for s, entries := range r.bySource {
		// The order of addresses decides a tie, so that reports do not change without a reason.
		isLarger := len(entries) > most || len(entries) == most && s.ip < largest.ip
		if isLarger && matches(s) {
			largest, most = s, len(entries)
		}
	}
	return largest, most
}

// evictLocked removes the connection of a source that has been silent the longest, and returns it.
func (r *roster) evictLocked(s source) (victim *entry) {
	for e := range r.bySource[s] {
		if victim == nil || e.lastActive.Load() < victim.lastActive.Load() {
			victim = e
		}
	}
	r.removeLocked(victim)
	r.evicted.Add(1)
	return victim
}

func (r *roster) addLocked(e *entry) {
	if r.bySource[e.source] == nil {
		r.bySource[e.source] = map[*entry]struct{}{}
	}
	r.bySource[e.source][e] = struct{}{}
	r.byListener[e.source.listener]++
	r.total++
}

// remove removes a connection, unless it was removed or evicted before.
func (r *roster) remove(e *entry) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.removeLocked(e)
}

func (r *roster) removeLocked(e *entry) (wasListed bool) {
	entries := r.bySource[e.source]
	if _, ok := entries[e]; !ok {
		return false
	}
	delete(entries, e)
	if len(entries) == 0 {
		delete(r.bySource, e.source)
	}
	r.byListener[e.source.listener]--
	r.total--
	return true
}

// setIP lets a connection from a proxy count for the address of its client.
func (r *roster) setIP(e *entry, ip string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.removeLocked(e) {
		e.source.ip = ip
		r.addLocked(e)
	}
}

func (r *roster) countOf(listener string) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.byListener[listener]
}

// enrollLocked checks a new connection against all limits, and adds it as [roster.add] does.
func (s *Listener) enrollLocked(e *entry, ip string) (victim *entry, reason string) {
	if s.mu.closed {
		return nil, "the node is stopping"
	}
	limiter := s.opts.Limiter
	if reason := limiter.refuseAddress(ip, s.mu.byIP[ip]); reason != "" {
		return nil, reason
	}
	e.source = source{listener: s.opts.Name, ip: ip}
	return limiter.roster.add(e, limiter.reasonToRefuse("", limiter.roster.countOf(s.opts.Name), 0))
}

// refuseAddress returns why an address with open connections gets no further one, and records that
// refusal. It returns "" if the address is below its limit.
func (r *Limiter) refuseAddress(ip string, open int) (reason string) {
	reason = r.reasonToRefuse(ip, 0, open)
	if reason == "" {
		return ""
	}
	r.roster.refused.Add(1)
	// A limit of 0 bans an address on purpose, which is no problem for the health.
	if r.limits.Load().ofAddress(ip) > 0 {
		r.roster.mu.Lock()
		defer r.roster.mu.Unlock()
		r.roster.reachedAt[measure.LimitOfAddress] = time.Now()
	}
	return reason
}

// closeVictim closes a connection that was evicted, unless it is nil.
func closeVictim(e *entry) {
	if e != nil {
		e.close()
	}
}

// closeEvicted closes the connection to make room.
func (c *Conn) closeEvicted() {
	// The lock also waits for admit, which may still be setting the connection up.
	c.listener.mu.Lock()
	_, isOpen := c.listener.mu.conns[c]
	c.listener.mu.Unlock()
	if !isOpen {
		return
	}
	c.listener.warnOfLimit("connection closed", c.net.RemoteAddr(), "the node is at a limit on connections, and this address has the most")
	c.close()
}

// limitWarningsPerSecond bounds the lines about limits. Refused clients try again at once, and
// their lines would fill the disk of the log.
const limitWarningsPerSecond = 5

func (s *Listener) warnOfLimit(message string, peer net.Addr, reason string) {
	second := int64(s.clock() / time.Second)
	if s.warnedSecond.Swap(second) != second {
		s.warnings.Store(0)
	}
	if s.warnings.Add(1) <= limitWarningsPerSecond {
		s.opts.Log.Warn(message, "listener", s.opts.Name, "peer", peer, "reason", reason)
	}
}
