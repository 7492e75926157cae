//go:build synctests

package simnodes

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/backups"
	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
)

func TestTheRestoreOfATopicEndsWhenAllItsBrokersAreReplaced(t *testing.T) {
	t.Parallel()
	root := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		h := newHistoryRun(t, root, 1)
		defer h.end()
		h.startNodes()
		client := h.newClient()
		defer client.Close()
		_, err := kadm.NewClient(client).CreateTopic(t.Context(), 1, 3, nil, "t")
		h.must(err)
		h.must(client.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr())
		h.pause(10 * time.Second)
		_, err = backups.MarkPoint(t.Context(), operate.NewClient(client), "mark")
		h.must(err)
		h.store.Deny("get packs/", "get logs/")
		_, err = backups.RestoreTopic(t.Context(), operate.NewClient(client), "t", backupstatus.TopicOptions{As: "copy", Point: "mark"})
		h.must(err)
		for _, x := range h.nodes {
			x.kill()
			x.wipe()
			x.disk.Empty()
			delete(x.disk.settings, "node.id")
			x.start(asNewNode)
			h.wait(time.Minute, "the successor joins", x.ready)
			h.pause(30 * time.Second)
		}
		h.store.Deny()
		h.await("the restore fails", func(ctx context.Context, client *kgo.Client) string {
			_, all, err := backups.Topics(ctx, operate.NewClient(client), "copy")
			if len(all) == 1 && strings.Contains(all[0].Problem, "have left the cluster") {
				return h.restoreProblem()
			}
			return fmt.Sprintf("%+v, %v", all, err)
		})
	})
}
