package disk

import (
	"errors"
	"time"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/base/background"
	"github.com/kraftgo/kraftgo/wire"
)

// uncheckedRange spans the segments of a log that the scrubber could not check. They are tried
// again soon, since the next pass may be days away.
type uncheckedRange struct {
	from, to wire.Offset
	backoff  background.Backoff
}

// noteResult takes the result of the check of a segment.
func (s *scrubber) noteResult(r *replica, v storage.Verified, err error) {
	u := s.unchecked[r]
	switch {
	case err != nil:
		if u == nil {
			u = &uncheckedRange{from: v.Base}
			s.unchecked[r] = u
		}
		u.from = min(u.from, v.Base)
		u.to = max(u.to, v.End)
		u.backoff.Fail(s.d.options.Now())
		s.d.duties.scrubbing.Report(r.DirName(), err)
	case u == nil: // otherwise a sound segment would hide the failure of another
		s.d.duties.scrubbing.Report(r.DirName(), nil)
	}
}

// retryUnchecked checks the ranges whose pause is over, and drops those of deleted logs.
func (s *scrubber) retryUnchecked() {
	for r, u := range s.unchecked {
		if s.d.Log(r.Key()) != r.log || u.backoff.IsDue(s.d.options.Now()) && s.retryRange(r, u) {
			delete(s.unchecked, r)
			s.d.duties.scrubbing.Forget(r.DirName())
		}
	}
}

// retryRange reports whether all that the log still has of a range is checked now.
func (s *scrubber) retryRange(r *replica, u *uncheckedRange) bool {
	s.portionEnd = time.Now()
	for u.from < u.to {
		// These segments are late already, so the schedule of the pass does not hold them back.
		v, more, err := r.log.VerifySegment(u.from, func(int) error { return s.endPortion(0) })
		if errors.Is(err, errScrubberStopped) {
			return false
		}
		if !more {
			break
		}
		s.d.mender.noteVerified(r, v)
		if err != nil {
			s.noteResult(r, v, err)
			return false
		}
		s.d.duties.scrubbing.Report(r.DirName(), nil)
		u.from = v.End
	}
	return true
}
