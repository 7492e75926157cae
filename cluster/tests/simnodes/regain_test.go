//go:build synctests

package simnodes

import (
	"context"
	"maps"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/wire"
)

// foundWithPacks founds a cluster in which the records of the topic "one" stay in packs. It returns the first
// partition of that topic, and the node with its only replica.
func (h *historyRun) foundWithPacks() (wire.TopicPartition, *simNode) {
	h.settings[config.BucketWindow] = "3600000"
	h.targetBytes = 1 << 16
	h.found()
	client := h.newClient()
	defer client.Close()
	_, err := kadm.NewClient(client).AlterTopicConfigs(context.Background(), []kadm.AlterConfig{{Name: config.LocalRetentionMs, Value: new("3600000")}}, "one")
	h.must(err)
	h.write(3)
	return wire.TopicPartition{Topic: "one"}, h.nodes[h.newest().Topic("one").Partitions[0].Leader-1]
}

// packOtherTopic returns the name of a new pack that has no record of the topic "one".
func (h *historyRun) packOtherTopic() (name string) {
	client := h.newClient()
	defer client.Close()
	ctx := context.Background()
	h.must(client.ProduceSync(ctx, &kgo.Record{Topic: untieredTopic}).FirstErr())
	h.pause(3 * time.Second)
	for listed := range h.store.Now.List(ctx, "packs/", "") {
		name = listed
	}
	return name
}

// The reading fails after the log has got its last batch, so the next try finds nothing left to take.
func TestALeaderAbortsOpenTransactionsThoughItsReadingFails(t *testing.T) {
	runHistory(t, func(h *historyRun) {
		at, x := h.foundWithPacks()
		ctx := context.Background()
		client := h.newClient(kgo.TransactionalID("aborted"), kgo.TransactionTimeout(time.Minute))
		defer client.Close()
		h.must(client.BeginTransaction())
		h.must(client.ProduceSync(ctx, &kgo.Record{Topic: at.Topic, Value: []byte(poison)}).FirstErr())
		h.awaitExactPoint()
		h.store.SetFault("fails", 1) // the marker reaches no point
		h.must(client.EndTransaction(ctx, kgo.TryAbort))
		h.pause(time.Second)
		x.kill()
		h.store.SetFault("", 0)
		h.pause(15 * time.Second)
		for range 10 { // more packs than are read ahead
			h.packOtherTopic()
		}
		h.store.Deny("get " + h.packOtherTopic())
		h.replace(x)
		h.pause(10 * time.Second)
		h.store.Deny()
		h.awaitInSync()
		h.compare("a consumer", at, h.read(at))
	})
}

func TestALeaderTakesItsRecordsPastALostPackOfOthers(t *testing.T) {
	runHistory(t, func(h *historyRun) {
		at, x := h.foundWithPacks()
		h.awaitExactPoint()
		lost := h.packOtherTopic()
		h.write(2)
		h.awaitExactPoint()
		h.pauseBackup() // so no check can drop the packs from the row first
		x.kill()
		h.must(h.store.Now.Delete(context.Background(), lost))
		h.replace(x)
		h.awaitInSync()
		h.compare("a consumer", at, h.read(at))
	})
}

func TestALeaderTakesAChainThatWasNotCompleteYet(t *testing.T) {
	runHistory(t, func(h *historyRun) {
		h.targetBytes = 128
		h.settings[config.RemoteCopyRate] = "200"
		h.found()
		h.awaitExactPoint()
		h.store.SetFault("fails", 1)
		h.write(60)
		h.store.SetFault("", 0)
		topic := h.newest().Topic("one")
		incompleteRow := func() bucket.Row {
			b, names := h.bucketIn(&h.store.Now), h.points()
			p, err := b.Point(context.Background(), names[len(names)-1])
			h.must(err)
			rows, err := b.Table(context.Background(), p)
			h.must(err)
			for _, r := range rows {
				if r.Partition.Topic == topic.ID && r.Chain.ID == 0 && r.Next.HasPieces() {
					return r
				}
			}
			return bucket.Row{}
		}
		h.wait(10*time.Minute, "a row has only its next chain", func() bool { return incompleteRow().Next.ID != 0 })
		row := incompleteRow()
		x := h.nodes[topic.Partitions[row.Partition.Partition].Leader-1]
		x.kill()
		h.replace(x)
		h.awaitInSync()
		at := wire.TopicPartition{Topic: topic.Name, Partition: row.Partition.Partition}
		got := h.read(at)
		maps.DeleteFunc(h.model[at].records, func(o int64, _ string) bool { return o >= max(got.end, int64(row.Next.End.Offset)) })
		h.compare("a consumer", at, got)
	})
}
