package bounds

import (
	"context"
	"sync"
	"time"
)

// Options are what a [Ledger] needs of its node.
type Options struct {
	MemoryBytes int64 // that the node may use; 0: not known
	// Measure returns what the node keeps, besides Series. Its calls do not overlap.
	Measure func() Bytes
	// OnMeasured gets the sum of these after each measurement. It may be nil.
	OnMeasured func(bytes int64)
	// Settings returns the present settings. It must not wait.
	Settings func() Settings
	Now      func() time.Time
}

// Ledger decides about new entries on one node. Any goroutine may use it.
type Ledger struct {
	opts      Options
	isDue     chan struct{} // has a token if much was admitted since the last measurement
	measuring sync.Mutex    // is taken before mu

	// mu is a leaf lock.
	mu struct {
		sync.Mutex
		used       Bytes // as last measured, and what was admitted since
		unmeasured int64 // the sum of the latter
		accounts   [kindCount]account
		scrapes    [scrapeParts]scrape
		halvedAt   time.Time
	}
}

// account has the requests for one kind.
type account struct {
	addresses, applications demands
	refusals                int64
	refusedAt               time.Time
}

const (
	measureInterval = time.Second
	// stepDivisor gives the part of the memory that may be admitted before the node measures again.
	// Meanwhile it copies about as much from each other leader.
	stepDivisor = 512
	// unknownMemory is so much that only bounds in bytes are reached.
	unknownMemory = 1 << 50
)

// NewLedger returns a ledger that has measured once.
func NewLedger(o Options) *Ledger {
	if o.MemoryBytes <= 0 {
		o.MemoryBytes = unknownMemory
	}
	l := &Ledger{opts: o, isDue: make(chan struct{}, 1)}
	l.mu.halvedAt = o.Now()
	for k := range kindCount {
		l.mu.accounts[k] = account{addresses: demands{}, applications: demands{}}
	}
	l.measure()
	return l
}

// Run measures again and again, until the context ends.
func (l *Ledger) Run(ctx context.Context) {
	tick := time.NewTicker(measureInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		case <-l.isDue:
		}
		l.measure()
	}
}

func (l *Ledger) measure() {
	l.measuring.Lock()
	defer l.measuring.Unlock()
	used := l.opts.Measure()
	now := l.opts.Now()
	var sum int64
	for _, bytes := range used {
		sum += bytes
	}
	l.mu.Lock()
	used[Series] = l.mu.scrapes[OfTopics].bytesAt(now) + l.mu.scrapes[OfGroups].bytesAt(now)
	l.mu.used = used
	l.mu.unmeasured = 0
	if now.Sub(l.mu.halvedAt) >= halfLife {
		l.mu.halvedAt = now
		for k := range kindCount {
			l.mu.accounts[k].addresses.halve()
			l.mu.accounts[k].applications.halve()
		}
	}
	l.mu.Unlock()
	if l.opts.OnMeasured != nil {
		l.opts.OnMeasured(sum)
	}
}

// Admit reports whether a client may add some bytes of a kind. It does not wait, and the caller may
// hold any lock. A nil ledger admits everything.
func (l *Ledger) Admit(k Kind, c Client, bytes int64) bool { return l.add(k, c, bytes, true) }

// Count is Admit for an entry that cannot be refused.
func (l *Ledger) Count(k Kind, c Client, bytes int64) { l.add(k, c, bytes, false) }

func (l *Ledger) add(k Kind, c Client, bytes int64, mayRefuse bool) bool {
	if l == nil {
		return true
	}
	s := l.opts.Settings()
	l.mu.Lock()
	defer l.mu.Unlock()
	a := &l.mu.accounts[k]
	d := demand{ofAddress: a.addresses.add(c.address(), bytes), ofApplication: a.applications.add(c.application(), bytes)}
	if mayRefuse && !roomOf(k, l.opts.MemoryBytes, s, &l.mu.used).admits(bytes, d) {
		a.refusals++
		a.refusedAt = l.opts.Now()
		return false
	}
	l.mu.used[k] += bytes
	l.mu.unmeasured += bytes
	if l.mu.unmeasured >= l.opts.MemoryBytes/stepDivisor {
		select {
		case l.isDue <- struct{}{}:
		default:
		}
	}
	return true
}

// Prepare measures now if an old figure could decide wrongly about some bytes. It precedes Admit for
// changes of the metadata: one can be large, and a client does not repeat one that was refused.
func (l *Ledger) Prepare(k Kind, bytes int64) {
	if l == nil {
		return
	}
	s := l.opts.Settings()
	l.mu.Lock()
	r := roomOf(k, l.opts.MemoryBytes, s, &l.mu.used)
	l.mu.Unlock()
	// Measuring new metadata reads all of it while the controller waits. So a small change that fits goes without.
	if r.isEnforced && (r.used+bytes > r.bound || bytes >= r.bound/stepDivisor) {
		l.measure()
	}
}

// Bound returns the bound of a kind whose owner keeps within it by itself, and refuses no client.
func (l *Ledger) Bound(k Kind) int64 {
	s := l.opts.Settings()
	l.mu.Lock()
	defer l.mu.Unlock()
	return roomOf(k, l.opts.MemoryBytes, s, &l.mu.used).bound
}
