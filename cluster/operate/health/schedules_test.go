package health

import (
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/operate"
)

func TestOnlyTimersThatAreLongOverdueGetANotice(t *testing.T) {
	for late, want := range map[time.Duration]int{-time.Hour: 0, 2 * time.Second: 0, time.Hour: 1} {
		notes := ScheduleNotes("schedule.t", &operate.Schedule{Pending: 1, Overdue: 1, NextDue: new(time.Now().Add(-late))})
		if len(notes) != want || want > 0 && notes[0].Kind != operate.TimersLate {
			t.Errorf("%s late: got the notices %+v, want %d", late, notes, want)
		}
	}
}
