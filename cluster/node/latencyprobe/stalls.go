package latencyprobe

import "time"

// stallsCountFrom is how much of a second its stalls must fill. A sound disk stalls now and then too.
const stallsCountFrom = 300 * time.Millisecond

// stalls adds up the times in which operations of one kind were pending, and none ended. Only those
// count that clients feel.
type stalls struct {
	ended   int64 // operations, at the last tick
	running stall

	// These are of the stalls that have ended in this second.
	count int
	total time.Duration
}

type stall struct {
	since     time.Time     // zero: no operation is pending
	length    time.Duration // at the last tick
	isExcused bool
}

func (s stall) isFelt() bool { return s.length >= felt && !s.isExcused }

// observe is called at each tick, with the numbers of all operations so far.
func (s *stalls) observe(now time.Time, begun, ended int64) {
	if ended > s.ended {
		if s.running.isFelt() {
			s.count++
			s.total += s.running.length
		}
		s.running = stall{}
	}
	s.ended = ended
	if begun == ended {
		return
	}
	if s.running.since.IsZero() {
		s.running.since = now
	}
	s.running.length = now.Sub(s.running.since)
}

// excuse lets the running stall not count, if there is one.
func (s *stalls) excuse() { s.running.isExcused = !s.running.since.IsZero() }

// endSecond returns the mean length of the second's stalls, or 0 if they were too few. A long one
// counts while it is running, since it may not end in each second.
func (s *stalls) endSecond() (mean time.Duration) {
	if s.total >= stallsCountFrom {
		mean = s.total / time.Duration(s.count)
	}
	if s.running.isFelt() && s.running.length >= stallsCountFrom {
		mean = max(mean, s.running.length)
	}
	s.count, s.total = 0, 0
	return mean
}
