package recordcmd

import (
	"testing"
	"time"
)

func TestAMemberFetchesWhatItsReaderTakesInTime(t *testing.T) {
	for job, want := range map[time.Duration]int{5 * time.Second: 1, 600 * time.Millisecond: 1, 200 * time.Millisecond: 10, time.Millisecond: 100} {
		pace, now := newSharePace(true), time.Unix(1, 0)
		for range 50 {
			now = now.Add(job)
			pace.noteTaken(now, 10*time.Second)
		}
		if pace.size != want {
			t.Errorf("with jobs of %s, a fetch has %d records, want %d", job, pace.size, want)
		}
	}
}
