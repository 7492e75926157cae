//go:build synctests

package simnodes

import (
	"context"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/backups"
	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/wire"
)

// This file has the disasters of a [historyRun] in which a topic is copied from a point.

const copyPrefix = "history-copy"

func isOfHistory(topic string) bool {
	return historyTopics[topic] > 0 || strings.HasPrefix(topic, copyPrefix)
}

// pauseBackup stops points and checks by a point that the cluster does not know. The bucket stays readable.
func (h *historyRun) pauseBackup() (resume func()) {
	ctx := context.Background()
	name := bucket.PointName{Number: 100_000, Time: time.Now().UnixMilli(), ID: 1}.String()
	h.must(h.store.Now.Put(ctx, name, []byte("unknown")))
	h.awaitHealth("which this cluster does not know")
	return func() {
		h.must(h.store.Now.Delete(ctx, name))
		h.pause(5 * time.Second) // or the run would follow the old advice to adopt the bucket
	}
}

// copyTopic restores a topic from a point that has the model's records, and adds the copy to the model.
func (h *historyRun) copyTopic(topic string, p *bucket.Point, skipsDamage bool) (name string) {
	client := h.newClient()
	defer client.Close()
	name = fmt.Sprint(copyPrefix, len(h.model))
	options := backupstatus.TopicOptions{As: name, Point: fmt.Sprint(p.Name.Number), SkipsDamage: skipsDamage}
	restore, err := backups.RestoreTopic(context.Background(), operate.NewClient(client), topic, options)
	h.must(err)
	id := restore.ID
	h.await("the topic is restored", func(ctx context.Context, client *kgo.Client) string {
		restore, err = backups.TopicRestore(ctx, operate.NewClient(client), id)
		if restore.State != backupstatus.Done {
			return fmt.Sprintf("the restore is %+v (error %v)", restore, err)
		}
		return ""
	})
	source := h.model.clone()
	for i := range wire.Partition(historyPartitions) {
		h.model[wire.TopicPartition{Topic: name, Partition: i}] = source[wire.TopicPartition{Topic: topic, Partition: i}]
	}
	for _, gap := range restore.Outcome.Missing {
		h.note("the copy lacks %+v", gap)
		log := h.model[wire.TopicPartition{Topic: name, Partition: wire.Partition(gap.Partition)}]
		maps.DeleteFunc(log.records, func(o int64, _ string) bool { return gap.First <= o && o <= gap.Last })
	}
	for _, t := range restore.Outcome.Aborted {
		if skipsDamage { // its commit marker may be in a gap. A transaction has one record in a partition.
			delete(h.model[wire.TopicPartition{Topic: name, Partition: wire.Partition(t.Partition)}].records, t.FirstOffset)
		}
	}
	return name
}

// loseFreshCopy loses the only replica of a restored topic that is in no point yet.
func loseFreshCopy(h *historyRun) {
	h.writes++ // for another transactional id
	h.leaveTransactionOpen()
	p := h.awaitExactPoint()
	resume := h.pauseBackup()
	h.copyTopic("one", p, false)
	replaceNode(h)
	h.awaitInSync()
	resume()
}

// copyPastDamage restores a topic while a third of the pieces are missing, and a node loses power.
func copyPastDamage(h *historyRun) {
	ctx := context.Background()
	p := h.awaitExactPoint()
	resume := h.pauseBackup()
	hidden := map[string][]byte{}
	for name := range h.store.Now.List(ctx, bucket.PiecesFolder, "") {
		if h.random.IntN(3) == 0 {
			content, err := h.store.Now.Get(ctx, name, 1<<20, nil)
			h.must(err)
			hidden[name] = content
		}
	}
	for name := range hidden {
		h.must(h.store.Now.Delete(ctx, name))
	}
	h.copyTopic("three", p, true)
	x, _, _ := h.drawOrder()
	h.interrupt(x)
	for name, content := range hidden {
		h.must(h.store.Now.Put(ctx, name, content))
	}
	resume()
}
