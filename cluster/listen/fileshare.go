package listen

import (
	"math"
	"time"

	"github.com/kraftgo/kraftgo/cluster/measure"
)

// fileShare says how many file descriptors are left for clients. Logs need few on one node and most
// on another, so a fixed share would refuse clients that a node can bear.
type fileShare struct {
	count       func() (open, limit int) // of the process; nil: descriptors are not limited
	limit       int                      // of the process; 0: not known
	own         int                      // open at the last count, and not for a client
	isScheduled bool                     // the next count has a timer
}

const (
	maxSpareFiles = 4096
	// Old kernels must list the descriptors to count them. They are counted less often then, so
	// that this takes about a hundredth of a processor.
	minCountInterval, maxCountInterval = 200 * time.Millisecond, 5 * time.Second
	countIntervalFactor                = 100
)

// spare is how many descriptors stay free for new files, other nodes and probes.
func (f fileShare) spare() int { return min(f.limit/8, maxSpareFiles) }

// assured is how many descriptors clients get in any case. The logs leave more than that.
func (f fileShare) assured() int { return f.limit / 8 }

func (f fileShare) forClients() int {
	if f.limit == 0 {
		return math.MaxInt
	}
	return max(f.limit-f.spare()-f.own, f.assured())
}

// excess returns how many of the open connections must be closed, since the node needs more
// descriptors than it did. Files come and go, so a part of the spare ones may be used before.
func (f fileShare) excess(open int) int {
	if over := open - f.forClients(); over > f.spare()/2 {
		return over
	}
	return 0
}

// LimitFiles gives clients only the file descriptors that the rest of the process leaves over. It
// must be called before a listener uses the limiter.
func (r *Limiter) LimitFiles(count func() (open, limit int)) {
	r.roster.files.count = count
	r.roster.countFiles()
}

// scheduleCountLocked has the descriptors counted after a delay. With few clients, nothing depends
// on the count, and the node has no timer for it.
func (r *roster) scheduleCountLocked(delay time.Duration) {
	if r.files.limit == 0 || r.files.isScheduled || r.total < r.files.assured() {
		return
	}
	r.files.isScheduled = true
	time.AfterFunc(delay, func() {
		begun := time.Now()
		r.countFiles()
		interval := min(max(countIntervalFactor*time.Since(begun), minCountInterval), maxCountInterval)
		for _, victim := range r.evictExcess() {
			victim.close()
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		r.files.isScheduled = false
		r.scheduleCountLocked(interval)
	})
}

func (r *roster) countFiles() {
	if r.files.count == nil {
		return
	}
	r.mu.Lock()
	before := r.total
	r.mu.Unlock()
	open, limit := r.files.count()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.files.limit = limit
	// Connections that came or went during the count must not pass for the node's own files.
	r.files.own = max(open-max(before, r.total), 0)
}

func (r *roster) evictExcess() (victims []*entry) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for range r.files.excess(r.total) {
		r.reachedAt[measure.LimitOfFiles] = time.Now()
		largest, _ := r.largestLocked(anySource)
		victims = append(victims, r.evictLocked(largest))
	}
	return victims
}
