package bounds

import (
	"math"
	"time"
)

// ScrapePart is a part of the metrics that grows with what clients make. No client is refused for
// [Series]. The node leaves out what does not fit.
type ScrapePart int

// The parts.
const (
	OfTopics ScrapePart = iota
	OfGroups
	scrapeParts
)

// scrape is what a part would have taken in full, when it was last collected.
type scrape struct {
	bytes int64
	at    time.Time
}

// scrapeLife is how long a scrape counts. Without an end, a single one would warn for ever.
const scrapeLife = 5 * time.Minute

func (s scrape) bytesAt(now time.Time) int64 {
	if now.Sub(s.at) >= scrapeLife {
		return 0
	}
	return s.bytes
}

// ScrapeBytes returns what a part may take: half of the bound, and what the other part leaves.
func (l *Ledger) ScrapeBytes(p ScrapePart) int64 {
	s := l.opts.Settings()
	l.mu.Lock()
	defer l.mu.Unlock()
	r := roomOf(Series, l.opts.MemoryBytes, s, &l.mu.used)
	if !r.isEnforced {
		return math.MaxInt64
	}
	other := l.mu.scrapes[(p+1)%scrapeParts]
	return r.bound - min(other.bytesAt(l.opts.Now()), r.bound/2)
}

// NoteScrape records what a part would have taken in full.
func (l *Ledger) NoteScrape(p ScrapePart, bytes int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.scrapes[p] = scrape{bytes, l.opts.Now()}
}

// SpareScrapeBytes returns what the parts leave for series that only add detail. These cause no
// warning when they do not fit. They are limited even where the bound is not enforced, so that an
// upgrade cannot make a node run out of memory.
func (l *Ledger) SpareScrapeBytes() int64 {
	s := l.opts.Settings()
	l.mu.Lock()
	defer l.mu.Unlock()
	spare := roomOf(Series, l.opts.MemoryBytes, s, &l.mu.used).bound
	for _, part := range l.mu.scrapes {
		spare -= part.bytesAt(l.opts.Now())
	}
	// A first scrape does not know yet what the parts take, so it must not borrow all that is free.
	return min(max(spare, 0), l.opts.MemoryBytes/apartDivisor)
}
