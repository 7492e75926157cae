package disk

import (
	"testing"
	"time"
)

// The pauses of a cleaning add up to their share of its time, also if each timer fires late.
func TestPausesForClients(t *testing.T) {
	const portions = 1000
	for _, c := range []struct {
		name                    string
		took, timerDelay        time.Duration
		isWritten, clientsWrite bool
		want                    time.Duration // for each portion, on average
	}{
		{"no clients", time.Millisecond, 0, true, false, 0},
		{"read", 4 * time.Millisecond, 0, false, true, 2 * time.Millisecond},
		{"written", 4 * time.Millisecond, 0, true, true, 4 * time.Millisecond},
		{"late timers", 400 * time.Microsecond, 900 * time.Microsecond, false, true, 200 * time.Microsecond},
		{"slow disk", time.Second / 2, 0, true, true, maxCleanerPause},
	} {
		now := time.Unix(1000, 0)
		p := clientPauses{resumedAt: now}
		var appendedBytes int64
		var paused time.Duration
		for range portions {
			if c.clientsWrite {
				appendedBytes++
			}
			now = now.Add(c.took)
			if wait := p.endPortion(now, c.isWritten, appendedBytes); wait > 0 {
				now, paused = now.Add(wait+c.timerDelay), paused+wait+c.timerDelay
			}
			p.resume(now)
		}
		if want := portions * c.want; (paused - want).Abs() > maxPauseCredit {
			t.Errorf("%s: the pauses took %s, want %s", c.name, paused, want)
		}
	}
}

// A long wait for the rate limit does not let the cleaner work for long without a pause.
func TestALongPauseCountsLittleForTheNextOnes(t *testing.T) {
	now := time.Unix(1000, 0)
	p := clientPauses{resumedAt: now}
	p.endPortion(now, false, 1)
	now = now.Add(time.Minute)
	p.resume(now)
	if got, want := p.endPortion(now.Add(3*time.Millisecond), true, 2), 3*time.Millisecond-maxPauseCredit; got != want {
		t.Errorf("the next pause is %s, want %s", got, want)
	}
}
