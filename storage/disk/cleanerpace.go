package disk

import (
	"time"

	"github.com/kraftgo/kraftgo/storage/base/background"
)

// pacer returns a function that is called after each portion of a cleaning. The function waits for
// as long as the rate limit requires, or as [clientPauses] says if that is longer.
func (c *cleaner) pacer(thread *background.Worker) func(read, written int) error {
	pauses := clientPauses{appendedBytes: c.d.maintainer.appendedBytes.Load(), resumedAt: time.Now()}
	return func(read, written int) error {
		thread.Rest() // a low rate may make the pause very long
		c.rate.Wait(read+written, pauses.endPortion(time.Now(), written > 0, c.d.maintainer.appendedBytes.Load()), c.stopped)
		thread.Expect(0)
		if isClosed(c.stopped) {
			return errCleanerStopped
		}
		pauses.resume(time.Now())
		return nil
	}
}

const (
	// clientIdleTime is for how long the cleaner pauses for clients after their last write.
	clientIdleTime = time.Second
	// maxCleanerPause is the longest pause that the cleaner makes for clients after a portion.
	maxCleanerPause = 100 * time.Millisecond
	// maxPauseCredit is how much of a pause that was too long counts for the next ones. It is
	// small, so that the cleaner never works for long without a pause.
	maxPauseCredit = time.Millisecond
)

// clientPauses decides how long a cleaning pauses while clients write, to leave them the disk and
// the processor. After a portion that was written, the pause is as long as the portion took. After
// one that was only read, it is half as long.
//
// Most portions take less than a millisecond, and Go's timers fire up to a millisecond late. So the
// time that a pause took too long is deducted from the next pauses.
type clientPauses struct {
	appendedBytes int64         // by clients, when the last portion ended
	appendedAt    time.Time     // about when clients last wrote
	endedAt       time.Time     // of the last portion
	resumedAt     time.Time     // when the present portion began
	owed          time.Duration // negative after a pause that was too long
}

// endPortion returns how long to pause after a portion; 0 or less: not at all. appendedBytes is a
// number that changes when clients write.
func (p *clientPauses) endPortion(now time.Time, wasWritten bool, appendedBytes int64) time.Duration {
	if appendedBytes != p.appendedBytes {
		p.appendedBytes, p.appendedAt = appendedBytes, now
	}
	p.endedAt = now
	took := now.Sub(p.resumedAt)
	switch {
	case now.Sub(p.appendedAt) >= clientIdleTime:
		p.owed = 0
	case wasWritten:
		p.owed += took
	default:
		p.owed += took / 2
	}
	p.owed = min(p.owed, maxCleanerPause)
	return p.owed
}

// resume notes that the next portion begins.
func (p *clientPauses) resume(now time.Time) {
	p.owed = max(p.owed-now.Sub(p.endedAt), -maxPauseCredit)
	p.resumedAt = now
}
