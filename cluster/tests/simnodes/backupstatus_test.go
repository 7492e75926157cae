//go:build synctests

package simnodes

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/backups"
	"github.com/kraftgo/kraftgo/cluster/operate/health"
	"github.com/kraftgo/kraftgo/cluster/remote/backup"
	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
	"github.com/kraftgo/kraftgo/storage/bucket"
)

// An operator may destroy a cluster as soon as its status shows a point. So that point is in the bucket,
// also if the bucket is slow or fails.
func TestSimulatedClustersShowOnlyWrittenPoints(t *testing.T) {
	runLargeBackup(t, 3, 1, 3, 300*time.Millisecond, func(b *simBackup, client *kgo.Client) {
		var shown int64
		for _, fault := range []string{"", "hangs", "fails", "completes late"} {
			b.store.SetFault(fault, 0.2)
			deadline := time.Now().Add(time.Hour) // of simulated time, in which many requests hang
			for last := shown + 8; shown < last; b.pause(20 * time.Millisecond) {
				s, err := health.BackupStatus(context.Background(), operate.NewClient(client))
				if time.Now().After(deadline) {
					t.Errorf("with the fault %q, the status is %+v (%v) after an hour, want point %d", fault, s, err, last)
					return
				}
				if err != nil || s.Newest == nil {
					continue
				}
				shown = s.Newest.Number
				if !slices.ContainsFunc(b.points(), func(n bucket.PointName) bool { return n.Number == shown }) {
					t.Errorf("with the fault %q, the status shows point %d, which the bucket lacks", fault, shown)
					return
				}
			}
		}
	})
}

// The metadata names the point of a deletion before the bucket has that point.
func TestATopicIsUndeletedAsSoonAsItIsSaved(t *testing.T) {
	runLargeBackup(t, 1, 1, 1, time.Second, func(b *simBackup, client *kgo.Client) {
		b.awaitPoints(1)
		for i := range 20 { // a read of the point overtakes its write in about half of the rounds
			name := fmt.Sprint("deleted-", i)
			b.createTopicVia(b.nodes[0], name, 1, 1)
			id := b.newest().Topic(name).ID
			b.deleteTopic(context.Background(), client, name, id)
			for deadline := wait.NewDeadline(t); backup.IsSaving(b.newest(), id); b.pause(time.Millisecond) {
				deadline.Check("the deleted topic %s is still being saved", name)
			}
			if _, err := backups.UndeleteTopic(context.Background(), operate.NewClient(client), name, backupstatus.TopicOptions{}); err != nil {
				t.Errorf("undelete %s: %v", name, err)
			}
		}
	})
}
