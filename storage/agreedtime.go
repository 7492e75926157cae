package storage

import (
	"time"

	"github.com/kraftgo/kraftgo/storage/format"
)

// AgreedTime returns the time by which a log stamps and deletes: see [Config.AgreedTime].
func AgreedTime(l *Log) (now time.Time, isAgreed bool) { return l.config.agreedTime() }

func (c *Config) agreedTime() (now time.Time, isAgreed bool) {
	if c.AgreedTime == nil {
		return c.Now(), true
	}
	return c.AgreedTime()
}

// stampMs returns the time for a stamp, which need not be agreed.
func (c *Config) stampMs() int64 {
	now, _ := c.agreedTime()
	return now.UnixMilli()
}

// maxDueWait is how far ahead deletion by age is scheduled. The agreed time may jump meanwhile.
const maxDueWait = time.Hour

// dueAt returns when, by Now, to look for something that expires at an agreed time.
func (c *Config) dueAt(expiry time.Time) time.Time {
	if c.AgreedTime == nil {
		return expiry
	}
	now, isAgreed := c.AgreedTime()
	if !isAgreed {
		return c.Now()
	}
	return c.Now().Add(min(max(expiry.Sub(now), 0), maxDueWait))
}

// clockLag returns how far this machine's clock is behind the agreed time, or 0.
func (c *Config) clockLag() time.Duration {
	now, _ := c.agreedTime()
	return max(now.Sub(c.Now()), 0)
}

// producerStamp returns the time of a producer's write, from the results of [Config.AgreedTime]. A log
// is opened before its node has reached the cluster. If it stamped with a clock that is behind, the
// producers would expire early, and their retries would be written twice.
func producerStamp(now time.Time, isAgreed bool) int64 {
	if !isAgreed {
		return format.Undated
	}
	return now.UnixMilli()
}

// date gives the producer an agreed time, if it wrote while there was none.
func (p *producerState) date(nowMs int64) {
	if p.wroteAt == format.Undated {
		p.wroteAt = nowMs
	}
}
