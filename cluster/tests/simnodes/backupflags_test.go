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
	"github.com/kraftgo/kraftgo/metadata/config"
)

func (h *historyRun) awaitStatus(what string, isWanted func(backupstatus.Status) bool) {
	h.await(what, func(ctx context.Context, client *kgo.Client) string {
		if s, err := health.BackupStatus(ctx, operate.NewClient(client)); err != nil || !isWanted(s) {
			return fmt.Sprintf("the status is %+v (error %v)", s, err)
		}
		return ""
	})
}

// giveOneMore starts a further node with a setting, and makes it the controller.
func (h *historyRun) giveOneMore(name, value string) {
	x := h.nodes[slices.IndexFunc(h.nodes, func(x *simNode) bool { return x.disk.settings[name] != value })]
	x.stop()
	x.disk.settings[name] = value
	x.start(asMember)
	h.awaitInSync()
	h.wait(time.Minute, "the node is the controller", func() bool {
		c := h.controller()
		if c == nil || c == x {
			return c == x
		}
		status, _ := c.currentProcess().Quorum().Status()
		for _, m := range status.Members {
			if m.ID == x.currentProcess().Dir().ID {
				_ = c.currentProcess().Quorum().TransferTo(m) // the next look shows the result
			}
		}
		return false
	})
}

func TestOneControllerNeitherShortensNorEndsTheBackup(t *testing.T) {
	runHistory(t, func(h *historyRun) {
		h.startNodes()
		hasWindow := func(want time.Duration) {
			h.awaitExactPoint()
			h.awaitStatus(fmt.Sprint("the window is ", want), func(s backupstatus.Status) bool { return s.WindowMs == want.Milliseconds() })
		}
		h.giveOneMore(config.BucketWindow, "2000")
		hasWindow(historyWindow)
		h.giveOneMore(config.BucketWindow, "2000")
		hasWindow(2 * time.Second)

		// A single node without the bucket does not stay the controller.
		h.giveOneMore(config.BucketURL, config.NoBucket)
		h.pause(5 * time.Second)
		h.awaitExactPoint()

		h.giveOneMore(config.BucketURL, config.NoBucket)
		h.pause(5 * time.Second)
		h.awaitStatus("the backup stays", func(s backupstatus.Status) bool {
			return s.Newest != nil && strings.Contains(s.Problem, "still has that bucket")
		})
		h.giveOneMore(config.BucketURL, config.NoBucket)
		h.awaitStatus("the backup ends", func(s backupstatus.Status) bool { return !s.IsOn })
	})
}

func TestAControllerWithoutABucketIsReported(t *testing.T) {
	runHistory(t, func(h *historyRun) {
		delete(h.settings, config.BucketURL)
		h.startNodes()
		x := h.nodes[2]
		x.stop()
		x.disk.settings[config.BucketURL] = "s3://simulated"
		x.start(asMember)
		h.awaitHealth("the controller is broker 1, and it was started without a bucket")
	})
}

func TestOldPointsGoSoonAfterTheirMark(t *testing.T) {
	runHistory(t, func(h *historyRun) {
		h.startNodes()
		h.awaitExactPoint()
		client := h.newClient()
		defer client.Close()
		status := func() backupstatus.Status {
			s, err := health.BackupStatus(context.Background(), operate.NewClient(client))
			h.must(err)
			return s
		}
		_, err := backups.MarkPoint(context.Background(), operate.NewClient(client), "old")
		h.must(err)
		h.pause(5 * historyWindow)
		if s := status(); s.Oldest.Number != s.Marks[0].Number {
			h.addFailure("the oldest point is %d, want the marked point %d", s.Oldest.Number, s.Marks[0].Number)
		}
		err = backups.UnmarkPoint(context.Background(), operate.NewClient(client), "old")
		h.must(err)
		h.pause(historyWindow / 4)
		s := status()
		if age := s.Now.Sub(s.Oldest.Time); age < historyWindow || age > historyWindow*5/4 {
			h.addFailure("the oldest point is %s old, want a little more than the window of %s", age, historyWindow)
		}
	})
}
