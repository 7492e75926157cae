//go:build synctests

package simnodes

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/backups"
	"github.com/kraftgo/kraftgo/cluster/operate/health"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/wire"
)

// runHistory runs a script on a [historyRun] whose nodes are not started yet.
func runHistory(t *testing.T, script func(*historyRun)) {
	root := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		h := newHistoryRun(t, root, 1)
		defer h.end()
		script(h)
	})
}

// awaitHealth waits until a problem or a note has a text.
func (h *historyRun) awaitHealth(text string) {
	h.await("the health has "+text, func(ctx context.Context, client *kgo.Client) string {
		health, err := health.Get(ctx, operate.NewClient(client))
		if all := fmt.Sprintf("%+v %v", health, err); !strings.Contains(all, text) {
			return all
		}
		return ""
	})
}

func TestAPartitionWaitsForItsTierUntilTieringIsSwitchedOff(t *testing.T) {
	runHistory(t, func(h *historyRun) {
		h.found()
		h.write(5)
		h.awaitExactPoint()
		x := h.nodes[h.newest().Topic("one").Partitions[0].Leader-1]
		x.kill()
		h.store.SetFault("fails", 1)
		h.replace(x)
		h.awaitHealth("serves when it has taken them: injected")
		x.kill()
		x.start(asMember)
		client := h.newClient(kgo.DisableIdempotentWrite(), kgo.RecordDeliveryTimeout(20*time.Second))
		defer client.Close()
		ctx := context.Background()
		if client.ProduceSync(ctx, &kgo.Record{Topic: "one"}).FirstErr() == nil {
			h.addFailure("a partition that lacks its tier takes a record")
		}
		h.must(client.ProduceSync(ctx, &kgo.Record{Topic: "three"}).FirstErr())

		off := []kadm.AlterConfig{{Name: config.RemoteStorageEnable, Value: new("false")}, {Name: config.RemoteDeleteOnDisable, Value: new("true")}}
		_, err := kadm.NewClient(client).AlterTopicConfigs(ctx, off, "one")
		h.must(err)
		h.must(client.ProduceSync(ctx, &kgo.Record{Topic: "one"}).FirstErr())
	})
}

// A leader has acknowledged a record alone, and the bucket has others from that offset on.
func TestTheBucketReplacesNoRecordOfALeader(t *testing.T) {
	runHistory(t, func(h *historyRun) {
		h.found()
		h.write(3)
		at := wire.TopicPartition{Topic: "two"}
		p := h.newest().Topic(at.Topic).Partitions[0]
		first, second := h.nodes[p.Leader-1], h.nodes[p.Replicas[1-slices.Index(p.Replicas, p.Leader)]-1]
		client := h.newClient(kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
		defer client.Close()
		reconnect := h.cutHosts(first, []string{second.host}, true, true)
		h.must(client.ProduceSync(context.Background(), &kgo.Record{Topic: at.Topic, Value: []byte("itself")}).FirstErr())
		own := h.model.clone()[at]
		own.records[3] = "=itself"
		first.kill()
		h.net.Reset(first.host, second.host)
		reconnect()
		h.pause(15 * time.Second)
		h.write(30)
		h.pause(3 * time.Second)

		second.kill()
		first.start(asMember)
		h.replace(second)
		h.model[at] = own
		h.check()
		h.awaitHealth("only for the backup's retention window: two:0")
	})
}

// Only a chain of the abandoned history has the partition's records, and the replica that could prove them is lost.
func TestAnEmptyLeaderReportsAParkedChain(t *testing.T) {
	runHistory(t, func(h *historyRun) {
		h.found()
		h.write(5)
		h.abandon(func() {
			h.write(12)
			h.awaitSweep()
		})
		x := h.nodes[h.newest().Topic("one").Partitions[0].Leader-1]
		x.kill()
		h.await("the operator adopts the bucket", func(ctx context.Context, client *kgo.Client) string {
			if err := backups.AdoptBucket(ctx, operate.NewClient(client)); err != nil {
				return err.Error()
			}
			return ""
		})
		h.replace(x)
		h.awaitInSync()
		h.awaitHealth("only for the backup's retention window: one:0")
	})
}
