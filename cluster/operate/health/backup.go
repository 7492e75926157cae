package health

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
	"github.com/kraftgo/kraftgo/cluster/report/problems"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

func init() { assessWith(problems.Backup, (*Health).assessBackup) }

// laterBackupReports is how long the other brokers may take after the first has reported the backup.
// A broker that hangs must not hold up the deletion of a topic.
const laterBackupReports = time.Second

// BackupStatus returns the state of the cluster's backup.
func BackupStatus(ctx context.Context, c *operate.Client) (backupstatus.Status, error) {
	s, err := c.ListBrokers(ctx)
	if err != nil {
		return backupstatus.Status{}, err
	}
	return backupStatus(ctx, c, s.Brokers)
}

// UndeleteRisk returns why a topic that is deleted now may not come back whole, or "".
func UndeleteRisk(ctx context.Context, c *operate.Client) string {
	status, err := BackupStatus(ctx, c)
	if err != nil {
		return "the state of the backup is unknown: " + err.Error()
	}
	return status.UndeleteRisk()
}

// backupStatus asks all brokers, since each knows only of its own access to the bucket.
func backupStatus(ctx context.Context, c *operate.Client, brokers []*operate.Broker) (backupstatus.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, operate.SlowResponseTimeout)
	defer cancel()
	var mu sync.Mutex // guards byBroker
	byBroker := map[int32]backupstatus.Status{}
	var calls sync.WaitGroup
	for _, b := range brokers {
		if !b.IsAlive() || b.Unreachable {
			continue
		}
		calls.Go(func() {
			var status backupstatus.Status
			if json.Unmarshal([]byte(c.DescribeSelf(ctx, b.ID, config.BackupStatus)[config.BackupStatus]), &status) != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			if len(byBroker) == 0 {
				time.AfterFunc(laterBackupReports, cancel)
			}
			byBroker[b.ID] = status
		})
	}
	calls.Wait()
	if len(byBroker) == 0 {
		return backupstatus.Status{}, operate.Refuse("no broker reports a backup: that needs kraftgo 0.4, and the permission describe-configs on the cluster")
	}
	return backupstatus.Merge(byBroker), nil
}

// assessBackup adds what the state of the backup shows. Each broker reports that of the cluster.
func (h *Health) assessBackup(byBroker map[int32]backupstatus.Status) {
	if len(byBroker) == 0 {
		return
	}
	status := backupstatus.Merge(byBroker)
	if trouble := status.Trouble(); trouble != "" {
		h.Problems = append(h.Problems, operate.Problem{Kind: operate.BackupFailing, Severity: operate.Warning, Broker: operate.NoBroker, Text: escape.Line(trouble), Next: "'kraftgo bucket status' shows more"})
	} else if status.Damage != nil {
		h.Notes = append(h.Notes, operate.Problem{Kind: operate.BackupDamaged, Severity: operate.Note, Broker: operate.NoBroker, Text: escape.Line(status.Damage.String()), Next: "find out what deletes or changes objects there"})
	}
	if status.SweepProblem != "" {
		h.Problems = append(h.Problems, operate.Problem{Kind: operate.BackupNotSwept, Severity: operate.Warning, Broker: operate.NoBroker, Text: "the old objects of the backup cannot be deleted, so the bucket only grows",
			Why: escape.Line(status.SweepProblem), Next: "check that the controller may read, list and delete in the bucket"})
	} else if status.SweepHeld != "" {
		h.Notes = append(h.Notes, operate.Problem{Kind: operate.BackupNotSwept, Severity: operate.Note, Broker: operate.NoBroker, Text: escape.Line(status.SweepHeld),
			Next: "bring that object back from the bucket's versions. Otherwise they go one retention window after the partition was uploaded again, or trimmed past it"})
	}
	if status.TieringProblem != "" {
		h.Problems = append(h.Problems, operate.Problem{Kind: operate.TieringBehind, Severity: operate.Warning, Broker: operate.NoBroker, Text: escape.Line(status.TieringProblem), Next: "'kraftgo manual tiering' says what can hold the files back, and what to do about an object that cannot be read"})
	}
	if marks := status.Marks; len(marks) > 0 && status.Now.Sub(marks[0].Time).Milliseconds() > status.WindowMs {
		name := escape.Line(marks[0].Name)
		h.Notes = append(h.Notes, operate.Problem{Kind: operate.BackupHeld, Severity: operate.Note, Broker: operate.NoBroker, Text: "the mark " + name + " is older than the backup's retention window, so the bucket only grows",
			Next: "'kraftgo bucket unmark " + escape.Argument(marks[0].Name) + "' lets old points go"})
	} else if status.KeepsOldPoints() {
		h.Notes = append(h.Notes, operate.Problem{Kind: operate.BackupNotSwept, Severity: operate.Note, Broker: operate.NoBroker, Text: "the backup keeps restore points that are older than twice its retention window",
			Next: "after an outage or clock skew, they go within one retention window. Otherwise check that the controller may list the bucket, and that it takes consistent restore points"})
	}
	h.assessGivenUp(status.GivenUp)
	if status.IsOffSinceRestore {
		h.Notes = append(h.Notes, operate.Problem{Kind: operate.RestoredWithoutBackup, Severity: operate.Note, Broker: operate.NoBroker, Text: "the cluster was restored, and has no backup of its own",
			Next: "start every node with a new prefix in --bucket and with --bucket-key-file, or with --bucket none if it needs no backup"})
	}
	if status.IsPaused {
		h.Notes = append(h.Notes, operate.Problem{Kind: operate.PausedByRestore, Severity: operate.Note, Broker: operate.NoBroker, Text: "retention, the expiry of offsets and scheduled delivery are paused since the restore",
			Next: "'kraftgo config unset brokers cluster.restore.paused' lets them go on"})
	}
}
