//go:build synctests

package simnodes

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/tests/support/simulated"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/storage/bucket"
)

// runLargeBackup runs f on a cluster with a backup and a topic, whose nodes are up to 2 ms apart, and lose one packet in 10,000.
func runLargeBackup(t *testing.T, brokers, partitions, replicas int, interval time.Duration, f func(*simBackup, *kgo.Client)) {
	root := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		r := &scaleRun{simulation: newQuietSimulation(t, root), hasReplicas: true}
		b := &simBackup{dataSimulation: &dataSimulation{simulation: r.simulation}, targetBytes: 8 << 20}
		b.keys, _ = bucket.ParseKeys([]byte(strings.Repeat("k", 32)))
		b.store = simulated.NewBucket(rand.New(rand.NewPCG(1, 12)))
		r.isLarge = true
		r.net.SetLatency(time.Millisecond)
		r.net.SetLoss(1e-4)
		r.openBucket = func(*simNode) *bucket.Bucket { return b.bucketIn(b.store) }
		r.settings = map[string]string{config.BucketURL: "simulated", config.BucketKeyFile: "key", config.BucketInterval: fmt.Sprint(interval.Milliseconds())}
		defer r.finish()
		r.addNodes(brokers)
		if r.createTopicVia(r.nodes[0], simTopicName, int32(partitions), int16(replicas)) != changeMade {
			t.Fatal("the topic was not created")
		}
		client := b.newClient(kgo.DefaultProduceTopic(simTopicName), kgo.ProducerBatchCompression(kgo.NoCompression()))
		defer client.Close()
		f(b, client)
	})
}

// awaitPoints returns the next n points.
func (b *simBackup) awaitPoints(n int) []bucket.PointName {
	before := len(b.points())
	for deadline := time.Now().Add(time.Hour); len(b.points()) < before+n; b.pause(100 * time.Millisecond) {
		if time.Now().After(deadline) {
			b.t.Fatalf("the bucket has %d points after an hour, want %d", len(b.points()), before+n)
		}
	}
	return b.points()[before : before+n]
}

// Nearly all points are exact while every one of SCALE_BROKERS brokers gets a record every 20 ms.
func TestScaleOfExactPoints(t *testing.T) {
	brokers := numberFromEnvironment("SCALE_BROKERS", 0)
	if brokers == 0 {
		t.Skip("needs SCALE_BROKERS")
	}
	runLargeBackup(t, brokers, brokers, 3, 300*time.Millisecond, func(b *simBackup, client *kgo.Client) {
		ctx, cancel := context.WithCancel(context.Background())
		var writers sync.WaitGroup
		defer writers.Wait()
		defer cancel()
		for p := range int32(brokers) {
			writers.Go(func() {
				for ctx.Err() == nil && client.ProduceSync(ctx, &kgo.Record{Partition: p, Value: make([]byte, 100)}).FirstErr() == nil {
					b.pause(rand.N(30 * time.Millisecond))
				}
			})
		}
		b.awaitPoints(3)
		exact := 0
		for _, p := range b.awaitPoints(100) {
			if p.IsExact {
				exact++
			}
		}
		if t.Logf("%d brokers: %d of 100 points are exact", brokers, exact); exact < 95 {
			t.Error("want at least 95")
		}
	})
}

// A point costs a few requests for each broker, however many partitions have records. SCALE_PARTITIONS is their number.
func TestScaleOfRequestsForAPoint(t *testing.T) {
	const brokers = 3
	partitions := numberFromEnvironment("SCALE_PARTITIONS", 300)
	runLargeBackup(t, brokers, partitions, 1, 30*time.Second, func(b *simBackup, client *kgo.Client) {
		for range 3 {
			b.awaitPoints(1)
			b.pause(time.Second) // its sample has ended
			before := b.store.Count.Load()
			records := make([]*kgo.Record, partitions)
			for p := range records {
				records[p] = &kgo.Record{Partition: int32(p), Value: make([]byte, 1000)}
			}
			if err := client.ProduceSync(context.Background(), records...).FirstErr(); err != nil {
				t.Fatal(err)
			}
			p := b.awaitPoints(1)[0]
			b.pause(time.Second)
			requests := b.store.Count.Load() - before
			if t.Logf("%d partitions on %d brokers: the %s point %d and its sample take %d requests", partitions, brokers, p.Kind(), p.Number, requests); requests > 5*brokers+10 || !p.IsExact {
				t.Errorf("want a consistent point with at most %d", 5*brokers+10)
			}
		}
	})
}
