package latencyprobe

import (
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/metadata/control"
)

const (
	windowSeconds  = 6
	lastingSeconds = control.LastingSeconds
	// maxAge leaves room for seconds without a value, as while a packet is sent again and again.
	maxAge = 2 * windowSeconds * time.Second
	felt   = control.FeltMs * time.Millisecond
)

// series has the longest delay in each of the last seconds. A delay counts only for the second in which
// it was noted, so that one pause, however long, is never a lasting delay.
type series struct{ seconds []second }

type second struct {
	begin      time.Time
	longest    time.Duration
	all, tardy int // how many delays were noted, and how many of them are felt
}

func (s *series) add(now time.Time, delay time.Duration) {
	if len(s.seconds) == 0 || now.Sub(s.seconds[len(s.seconds)-1].begin) >= time.Second {
		s.seconds = append(s.seconds[max(0, len(s.seconds)-windowSeconds):], second{begin: now})
	}
	last := &s.seconds[len(s.seconds)-1]
	last.longest = max(last.longest, delay)
	last.all++
	if delay >= felt {
		last.tardy++
	}
}

// window returns the seconds that count. One that is still running counts once it has a felt delay.
func (s *series) window(now time.Time) []second {
	list := slices.DeleteFunc(slices.Clone(s.seconds), func(x second) bool {
		age := now.Sub(x.begin)
		return age > maxAge || age < time.Second && x.tardy == 0
	})
	return list[max(0, len(list)-windowSeconds):]
}

func (s *series) summary(now time.Time) (d control.Delay) {
	var ms []int64
	for _, x := range s.window(now) {
		d.Last = x.longest.Milliseconds()
		ms = append(ms, d.Last)
	}
	d.Seconds = len(ms)
	slices.Sort(ms)
	if len(ms) >= 2 {
		d.Repeated = ms[len(ms)-2]
	}
	if len(ms) >= lastingSeconds {
		d.Lasting = min(ms[len(ms)-lastingSeconds], d.Last)
	}
	return d
}

// rate has the readings of a counter in the last seconds.
type rate struct{ readings []reading }

type reading struct {
	at    time.Time
	total int64
}

func (r *rate) add(now time.Time, total int64) {
	r.readings = append(r.readings[max(0, len(r.readings)-windowSeconds):], reading{now, total})
}

func (r *rate) perSecond() int64 {
	if len(r.readings) < 2 {
		return 0
	}
	first, last := r.readings[0], r.readings[len(r.readings)-1]
	return int64(float64(last.total-first.total) / last.at.Sub(first.at).Seconds())
}
