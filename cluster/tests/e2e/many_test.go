package e2e

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	metadataquorum "github.com/kraftgo/kraftgo/metadata/quorum"
)

// One request creates a topic with many partitions of three replicas each. Soon all brokers return
// all partitions. Until then, a broker returns either none or all of them. PARTITIONS is the number
// of partitions, 1000 by default. The test logs how long the creation takes, and how soon all
// brokers know a new topic.
func TestManyPartitions(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	partitions := 1000
	if s := os.Getenv("PARTITIONS"); s != "" {
		n, err := strconv.Atoi(s)
		if err != nil {
			t.Fatal(err)
		}
		partitions = n
	}
	f := startTestCluster(t, 3)
	var clients []*kgo.Client
	for _, p := range f.nodes {
		c, err := kgo.NewClient(kgo.SeedBrokers(p.clientAddr))
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		clients = append(clients, c)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	// describe returns the metadata of one topic, or of all topics if topic is "", from the node
	// with this index.
	describe := func(node int, topic string) *kmsg.MetadataResponse {
		t.Helper()
		r := kmsg.NewPtrMetadataRequest()
		if topic != "" {
			r.Topics = append(r.Topics, kmsg.MetadataRequestTopic{Topic: kmsg.StringPtr(topic)})
		}
		a, err := clients[node].Broker(int(f.nodes[node].brokerID)).RetriableRequest(ctx, r)
		if err != nil {
			t.Fatal(err)
		}
		return a.(*kmsg.MetadataResponse)
	}
	sees := func(node int, topic string, count int) bool {
		a := describe(node, topic)
		return len(a.Topics) == 1 && a.Topics[0].ErrorCode == 0 && len(a.Topics[0].Partitions) == count
	}
	// Check during the creation that no broker returns only a part of the partitions.
	var watchers sync.WaitGroup
	stopWatching, observations := make(chan struct{}), atomic.Int64{}
	for node := range f.nodes {
		r := kmsg.NewPtrMetadataRequest()
		r.Topics = append(r.Topics, kmsg.MetadataRequestTopic{Topic: kmsg.StringPtr("many")})
		watchers.Go(func() {
			for {
				a, err := clients[node].Broker(int(f.nodes[node].brokerID)).RetriableRequest(ctx, r)
				if err != nil {
					t.Error(err)
					return
				}
				if n := len(a.(*kmsg.MetadataResponse).Topics[0].Partitions); n != 0 && n != partitions {
					t.Errorf("broker %d returns %d partitions, want 0 or %d", f.nodes[node].brokerID, n, partitions)
					return
				}
				observations.Add(1)
				select {
				case <-stopWatching:
					return
				default:
				}
			}
		})
	}
	start := time.Now()
	if _, err := kadm.NewClient(clients[0]).CreateTopic(ctx, int32(partitions), 3, nil, "many"); err != nil {
		t.Fatal(err)
	}
	created := time.Since(start)
	for node := range f.nodes {
		f.waitUntil("every broker returns all partitions", func() bool { return sees(node, "many", partitions) })
	}
	seen := time.Since(start)
	close(stopWatching)
	watchers.Wait()
	if observations.Load() < 10 {
		t.Errorf("the metadata was read only %d times during the creation, want at least 10", observations.Load())
	}
	var metadataTimes []time.Duration
	for i := range 50 {
		start := time.Now()
		describe(i%3, "")
		metadataTimes = append(metadataTimes, time.Since(start))
	}
	var propagationTimes []time.Duration
	for i := range 20 {
		name := fmt.Sprintf("t%d", i)
		if _, err := kadm.NewClient(clients[i%3]).CreateTopic(ctx, 1, 1, nil, name); err != nil {
			t.Fatal(err)
		}
		start := time.Now()
		for node := range f.nodes {
			f.waitUntil("every broker returns a new topic", func() bool { return sees(node, name, 1) })
		}
		propagationTimes = append(propagationTimes, time.Since(start))
	}
	slices.Sort(metadataTimes)
	slices.Sort(propagationTimes)
	logInfo, err := os.Stat(filepath.Join(f.nodes[0].dir, "metadata", "raft.db"))
	if err != nil {
		t.Fatal(err)
	}
	start = time.Now()
	newNode := joinNode(t, f.nodes[0])
	joinTime := time.Since(start)
	newNode.stop()
	stored, err := metadataquorum.ReadStoredMetadata(filepath.Join(newNode.dir, "metadata"))
	if err != nil {
		t.Fatal(err)
	}
	snapshotBytes, err := stored.State.Snapshot().WriteTo(io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("%d partitions with 3 replicas each:\ntime to create them: %s\ntime until all brokers returned them: %s\ntime until the response to a Metadata request for all topics: median %s, worst %s of %d\ntime from the response to the creation of a topic until all brokers returned this topic: median %s, worst %s of %d\nsize of the metadata log: %d KiB\nsize of a metadata snapshot: %d KiB\ntime until a new node was ready: %s\nresident memory of the first node: %d KiB",
		partitions, created.Round(time.Millisecond), seen.Round(time.Millisecond), metadataTimes[25].Round(time.Microsecond), metadataTimes[49].Round(time.Microsecond), len(metadataTimes),
		propagationTimes[10].Round(time.Microsecond), propagationTimes[19].Round(time.Microsecond), len(propagationTimes), logInfo.Size()>>10, snapshotBytes>>10, joinTime.Round(time.Millisecond), residentKiB(t, f.nodes[0].cmd.Process.Pid))
}
