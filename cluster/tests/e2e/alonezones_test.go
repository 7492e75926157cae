package e2e

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/metadata/config"
)

// busyTopic of TestLeftAlone is numbered, and replicates through the bucket.
const busyTopic = "busy"

// zoneOf returns the rack of a node, which counts from 0.
func zoneOf(node int) string { return fmt.Sprint("zone-", node%3) }

// replicationBucketArgs are for nodes of the present release.
func (c *aloneCluster) replicationBucketArgs() []string {
	return []string{"--set", config.ReplicationBucketURL + "=" + s3Address(c.proxy.Address, "transfers")}
}

// startBusy writes 1.5 MB/s, which is above the break-even of a link only because all partitions have one leader.
// The topic is not in the backup, since the S3 server shares the machine.
func (l *aloneLoad) startBusy() {
	topic := kmsg.CreateTopicsRequestTopic{Topic: busyTopic, NumPartitions: -1, ReplicationFactor: -1}
	for p := range int32(numberedPartitions) {
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: p, Replicas: []int32{1, 2, 3}})
	}
	for name, value := range map[string]string{config.ReplicationBucketEnable: "true", config.BackupEnable: "false", "retention.bytes": "60000000"} {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
	}
	request := kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{topic}, TimeoutMillis: 30_000}
	response, err := request.RequestWith(l.t.Context(), l.client)
	if err == nil {
		err = kerr.ErrorForCode(response.Topics[0].ErrorCode)
	}
	if err != nil {
		l.t.Fatal(err)
	}
	l.startNumbered(l.clients, busyTopic, 4*time.Millisecond)
	l.awaitBucketReplication()
}

// awaitBucketReplication waits until the leaders upload more responses.
func (c *aloneCluster) awaitBucketReplication() {
	uploads := func() (sum float64) {
		for _, p := range c.nodes {
			sum += c.numberAfter("kraftgo_replication_bucket_objects_total", c.scrape(p))
		}
		return sum
	}
	before := uploads()
	eventually(c.t, "records are replicated through the bucket", func() error {
		pauseFor(c.t, time.Second)
		if uploads() == before {
			return fmt.Errorf("the nodes have uploaded %.0f objects, as before", before)
		}
		return nil
	})
}

// restartUnderLeaderAcks restarts the nodes in turn, and checks that no record is lost which was acknowledged with acks=1.
func (l *aloneLoad) restartUnderLeaderAcks() {
	const topic = "hasty"
	t := l.t
	l.createNumbered(l.admin, topic, "retention.ms=-1")
	client, err := kgo.NewClient(append(kgoOptions(t, l.clients), kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite(), kgo.ProducerLinger(0),
		kgo.AlwaysRetryEOF(), kgo.MetadataMinAge(250*time.Millisecond), kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var writers sync.WaitGroup
	var acked [numberedPartitions][]*kgo.Record
	for p := range int32(numberedPartitions) {
		writers.Go(func() {
			tick := time.Tick(5 * time.Millisecond)
			for n := 0; ctx.Err() == nil; n++ {
				r := &kgo.Record{Topic: topic, Partition: p, Key: fmt.Append(nil, n)}
				if client.ProduceSync(ctx, r).FirstErr() == nil {
					acked[p] = append(acked[p], r)
				}
				<-tick
			}
		})
	}
	for _, p := range l.nodes {
		p.stop()
		p.restart()
		l.awaitWell()
	}
	cancel()
	writers.Wait()

	total := 0
	for p, records := range acked {
		total += len(records)
		eventually(t, "the records with acks=1 are at their offsets", func() error { // the last ones may not be committed yet
			stored := readPartition(t, l.client, topic, int32(p), true)
			for _, r := range records {
				if r.Offset >= int64(len(stored)) || stored[r.Offset].key != string(r.Key) {
					return fmt.Errorf("offset %d of partition %d lacks record %s", r.Offset, p, r.Key)
				}
			}
			return nil
		})
	}
	if total == 0 {
		t.Error("no record was acknowledged during the restarts")
	}
	l.logf("figures: %d records with acks=1 have survived the restarts", total)
}
