package console

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/operate/backups"
	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
)

func TestTheSummaryOfTheBackupShowsRareStates(t *testing.T) {
	v, now := &visit{session: &session{sessionCore: &sessionCore{}}}, time.Date(2026, 12, 20, 10, 0, 0, 0, time.UTC)
	old := backupstatus.Point{Number: 1, Time: now.Add(-72 * time.Hour), IsExact: true}
	status := backupstatus.Status{
		IsOn: true, Now: now, IntervalMs: 30_000, WindowMs: 3_600_000, Oldest: &old, Marks: []backupstatus.Mark{{Name: "drill", Point: old}}, IsPaused: true,
		NewestExact: &backupstatus.Point{Number: 8, Time: now.Add(-35 * time.Second), IsExact: true},
		Newest:      &backupstatus.Point{Number: 9, Time: now.Add(-5 * time.Second)}, WhyLoose: []string{"t:0 has no leader"},
		Damage: &backupstatus.Damage{Text: "a pack is missing", FoundAt: now, UpTo: 7},
	}
	c, err := v.backupSummary(status, nil)
	shown := fmt.Sprint(c.Facts, c.Problems)
	for _, want := range []string{"Newest consistent restore point 35 s ago", "Newest inconsistent restore point 5 s ago", "Oldest restore point 3 d ago", "t:0 has no leader", "a pack is missing", "drill is older", "cluster.restore.paused"} {
		if n := strings.Count(shown, want); n != 1 || err != nil {
			t.Errorf("the summary has %q %d times, want once: %s, error %v", want, n, shown, err)
		}
	}
	if c, err := v.backupSummary(backupstatus.Status{}, backups.ErrNoBackups); err != nil || !strings.Contains(c.Text, "Apache Kafka") {
		t.Errorf("the summary of a cluster that does not know backups is %+v with error %v, want a text that says so", c, err)
	}
}

func TestRestoresShowTheirProgressAndWhatTheyLack(t *testing.T) {
	c, _ := restoreList(t.Context(), backupTopics{restores: []backupstatus.TopicRestore{ // it returns no error
		{State: backupstatus.Running, DoneBytes: 100, TotalBytes: 400},
		{State: backupstatus.Done, IsIncomplete: true, Outcome: backupstatus.Outcome{
			SkippedGroups: []string{"billing"}, AbortedCount: 1, Aborted: []backupstatus.Transaction{{ProducerID: 7}},
		}},
	}})
	shown := fmt.Sprint(c.Table.Rows)
	for _, want := range []string{"100 B of 400 B", "0.250", "may be missing", "aborted 1 open transaction: producer 7", "another type by now: billing"} {
		if !strings.Contains(shown, want) {
			t.Errorf("the rows are %s, want %q in them", shown, want)
		}
	}
}
