package storage

import "time"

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

// guessedStamp is a time that producers got while none was agreed. A log is opened before its node has
// reached the cluster. If the guess is too early, the producers expire, and their retries are duplicates.
type guessedStamp struct {
	guess time.Time
	at    time.Time // when that was, by Config.Now
}

// maxGuessError is how wrong a guessed stamp may be without a correction.
const maxGuessError = time.Minute

// correctGuess is called with an agreed time, and the time of Config.Now. If a guess was wrong, the
// producers that may have it count as having written now.
func (t *producerTable) correctGuess(agreed, local time.Time) {
	g := t.guessed
	t.guessed = nil
	if g == nil || agreed.Sub(g.guess.Add(local.Sub(g.at))).Abs() <= maxGuessError {
		return
	}
	for _, p := range t.states {
		if p.wroteAt >= g.guess.UnixMilli() {
			p.wroteAt = agreed.UnixMilli()
		}
	}
}
