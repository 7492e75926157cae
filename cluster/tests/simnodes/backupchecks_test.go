//go:build synctests

package simnodes

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/backups"
	"github.com/kraftgo/kraftgo/cluster/operate/health"
	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
)

// checkedBackup is the backup of one node, whose newest point needs objects of all kinds.
type checkedBackup struct {
	*simBackup
	client *kgo.Client
}

func runCheckedBackup(t *testing.T, f func(checkedBackup)) {
	runLargeBackup(t, 1, 2, 1, 200*time.Millisecond, func(s *simBackup, client *kgo.Client) {
		b := checkedBackup{s, client}
		b.produce(0, 10, 900_000)
		b.produce(1, 1, 10)
		b.wait(time.Minute, "there is a piece and a sound check", func() bool { return b.objects("logs/") != nil && b.status().Checked.Number > 0 })
		b.awaitPoints(3)
		f(b)
	})
}

func (b checkedBackup) produce(partition int32, records, bytes int) {
	for range records {
		if err := b.client.ProduceSync(context.Background(), &kgo.Record{Partition: partition, Value: make([]byte, bytes)}).FirstErr(); err != nil {
			b.t.Fatal(err)
		}
	}
}

func (b checkedBackup) objects(prefix string) (names []string) {
	for name := range b.store.Now.List(context.Background(), prefix, "") {
		names = append(names, name)
	}
	return names
}

func (b checkedBackup) status() backupstatus.Status {
	s, err := health.BackupStatus(context.Background(), operate.NewClient(b.client))
	if err != nil {
		b.t.Fatal(err)
	}
	return s
}

// restoreProblem returns why a point cannot be restored from nothing, or "".
func (b checkedBackup) restoreProblem(mark string) string {
	now := b.bucketIn(&b.store.Now)
	p, err := now.Choose(context.Background(), mark, time.Time{})
	if err != nil {
		return err.Error()
	}
	logs, err := readPoint(context.Background(), now, p)
	for _, log := range logs {
		log.Abandon()
	}
	return strings.TrimPrefix(fmt.Sprint(err), "<nil>")
}

func (b checkedBackup) awaitHealth(texts ...string) {
	b.awaitNoProblem(3*time.Minute, fmt.Sprintf("the health has %q", texts), func() string {
		b.pause(time.Second)
		problem := b.healthProblem()
		if slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(problem, text) }) {
			return "it has: " + problem
		}
		return ""
	})
}

func TestEachKindOfObjectIsMendedOrReported(t *testing.T) {
	ctx := context.Background()
	for _, kind := range []string{"kraftgo.json", "points", "tables", "metadata", "packs", "logs"} {
		t.Run(kind+" denied", func(t *testing.T) {
			runCheckedBackup(t, func(b checkedBackup) {
				var requests []string
				for _, name := range b.objects(kind) { // as if these were archived
					requests = append(requests, "get "+name)
				}
				b.store.Deny(requests...)
				b.awaitHealth("access denied to get "+kind, "the last successful check")
				before := b.status().Checked.Number
				b.store.Deny()
				b.awaitWell()
				if s := b.status(); s.Damage != nil || s.Checked.Number <= before {
					t.Errorf("the status is %+v, want no corruption, and a check after point %d", s, before)
				}
			})
		})
		for _, fault := range []string{"deleted", "damaged"} {
			t.Run(kind+" "+fault, func(t *testing.T) {
				runCheckedBackup(t, func(b checkedBackup) {
					for _, name := range b.objects(kind) { // memory does not fail
						content, _ := b.store.Now.Get(ctx, name, 1<<30, nil)
						content[40] ^= 1
						_ = b.store.Now.Put(ctx, name, content)
						if fault == "deleted" {
							_ = b.store.Now.Delete(ctx, name)
						}
					}
					if kind != "kraftgo.json" { // which is mended for all points
						b.awaitHealth("has lost objects")
					}
					b.awaitNoProblem(10*time.Minute, "the newest point can be restored", func() string {
						b.awaitPoints(5)
						return b.restoreProblem("")
					})
				})
			})
		}
	}
}

func TestAMarkIsSoundAfterTheBucketWentBack(t *testing.T) {
	runLargeBackup(t, 1, 1, 1, time.Hour, func(s *simBackup, client *kgo.Client) {
		b := checkedBackup{s, client}
		b.wait(time.Minute, "there is a point", func() bool { return b.status().Newest != nil })
		mark := func(name string) {
			b.produce(0, 1, 10)
			if _, err := backups.MarkPoint(context.Background(), operate.NewClient(client), name); err != nil {
				t.Errorf("mark %s: %v", name, err)
			}
			b.pause(5 * time.Second)
		}
		mark("kept")
		kept := b.objects("")
		mark("lost")
		for _, name := range b.objects("") {
			if !slices.Contains(kept, name) {
				_ = b.store.Now.Delete(context.Background(), name) // memory does not fail
			}
		}
		mark("later")
		if problem := b.restoreProblem("later"); problem != "" {
			t.Errorf("the mark cannot be restored: %s", problem)
		}
		b.awaitHealth("its newest objects are gone")
	})
}
