package health

import (
	"slices"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
)

func TestHealthNotesRestorePointsFarOutsideTheWindow(t *testing.T) {
	now := time.Now()
	for age, want := range map[time.Duration]bool{90 * time.Minute: false, 3 * time.Hour: true} {
		newest := &backupstatus.Point{Number: 1000, Time: now, IsExact: true}
		var h Health
		h.assessBackup(map[int32]backupstatus.Status{1: {
			IsOn: true, Now: now, IntervalMs: 30_000, WindowMs: time.Hour.Milliseconds(),
			Newest: newest, NewestExact: newest, Oldest: &backupstatus.Point{Number: 1, Time: now.Add(-age)},
		}})
		if got := slices.ContainsFunc(h.Notes, func(p operate.Problem) bool { return p.Kind == operate.BackupNotSwept }); got != want {
			t.Errorf("the oldest point is %s old: the notices are %+v, want one of old points: %t", age, h.Notes, want)
		}
	}
}
