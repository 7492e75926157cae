package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/storage/base/platform"
)

// This file has the data of TestLeftAlone that nodes leave aside: idle partitions, and old records.

const (
	idleTopics          = 80
	idleTopicPartitions = 12 // the most that the topic policy allows
	aloneLag            = 2 * time.Minute
)

// createIdle gives each idle partition a record, since a log has no files until then.
func (l *aloneLoad) createIdle() {
	var topics []string
	for i := range idleTopics {
		topics = append(topics, fmt.Sprint("idle-", i))
	}
	l.mustCommand(l.admin, append([]string{"topic", "create", "--partitions", strconv.Itoa(idleTopicPartitions), "--config", "retention.ms=-1"}, topics...)...)
	awaitTopics(l.t, l.client, topics...)
	l.wakeAllIdle()
}

func (l *aloneLoad) wakeAllIdle() {
	var all []int
	for i := range l.idleRecords {
		all = append(all, i)
	}
	l.wakeIdle(all...)
}

// wakeIdle writes a record to some idle partitions, and checks by its offset that none was lost meanwhile.
func (l *aloneLoad) wakeIdle(indexes ...int) {
	t := l.t
	t.Helper()
	client, err := kgo.NewClient(append(kgoOptions(t, l.clients), kgo.AlwaysRetryEOF(), kgo.UnknownTopicRetries(-1), kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	var records []*kgo.Record
	for _, i := range indexes {
		records = append(records, &kgo.Record{Topic: fmt.Sprint("idle-", i/idleTopicPartitions), Partition: int32(i % idleTopicPartitions), Value: fmt.Append(nil, i, l.idleRecords[i])})
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	defer context.AfterFunc(ctx, client.Close)() // an idempotent producer does not give up by itself
	if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil {
		t.Fatalf("an idle partition takes no record: %v", err)
	}
	for n, i := range indexes {
		if r := records[n]; r.Offset != l.idleRecords[i] {
			t.Errorf("a record of %s-%d has got the offset %d, want %d", r.Topic, r.Partition, r.Offset, l.idleRecords[i])
		}
		l.idleRecords[i]++
	}
}

func (l *aloneLoad) startLagging() {
	l.laggingReader = followTopic(l.t, l.clients, localTopic, checkNumbered(l.t.Context(), aloneLag), kgo.FetchMaxPartitionBytes(64<<10))
}

// dropLocalTopicFromCache sends the lagging reader to the disks, although the machine has memory to
// spare. It must not run during a fault, since an open file keeps a disk from being unmounted.
func (c *aloneCluster) dropLocalTopicFromCache() {
	found := 0
	for _, p := range c.nodes {
		paths, _ := filepath.Glob(filepath.Join(p.dir, "logs", localTopic+"-*", "*.log")) // the pattern is valid
		for _, path := range paths {
			if f, err := os.Open(path); err == nil { // retention may have deleted it
				platform.DropCache(int(f.Fd()))
				f.Close()
				found++
			}
		}
	}
	if found == 0 {
		c.t.Errorf("no node has a segment of %s", localTopic)
	}
}
