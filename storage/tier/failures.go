package tier

import (
	"maps"
	"time"

	"github.com/kraftgo/kraftgo/storage/bucket"
)

const (
	// An object keeps failing after so many downloads in a row, which span so much time.
	lastingAttempts = 3
	lastingTime     = 10 * time.Second
	// forgetTime is how long a failure counts when no reader asks for its object any more.
	forgetTime = time.Minute
	// maxStreaks bounds the memory while the whole bucket fails.
	maxStreaks = 256
	// logInterval is the time between two lines in the log about failures.
	logInterval = 10 * time.Second
)

// download is the reading of an index or of a whole piece. One may succeed while the other fails.
type download struct {
	cache *cache
	ref   bucket.Ref
}

// streak is the failures of a download since its last success.
type streak struct {
	attempts        int
	firstAt, lastAt time.Time
	err             error
}

func (r *Reader) noteResult(d download, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err == nil || r.ctx.Err() != nil {
		delete(r.streaks, d)
		return
	}
	r.failures.Add(1)
	if time.Since(r.loggedAt) >= logInterval {
		r.loggedAt = time.Now()
		r.opts.Log.Error("could not read tiered records; their consumers retry", "error", err)
	}
	s, isKnown := r.streaks[d]
	if !isKnown {
		s.firstAt = time.Now()
	}
	if isKnown || len(r.streaks) < maxStreaks {
		r.streaks[d] = streak{s.attempts + 1, s.firstAt, time.Now(), err}
	}
}

// LastingFailure returns the error of an object that readers ask for, and that keeps failing, or nil.
func (r *Reader) LastingFailure() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.streaks, func(d download, s streak) bool {
		e := d.cache.entries[key{ref: d.ref}]
		return time.Since(s.lastAt) >= forgetTime && (e == nil || e.pending == nil)
	})
	var longest streak
	for _, s := range r.streaks {
		isLasting := s.attempts >= lastingAttempts && s.lastAt.Sub(s.firstAt) >= lastingTime
		if isLasting && (longest.err == nil || s.firstAt.Before(longest.firstAt)) {
			longest = s
		}
	}
	return longest.err
}
