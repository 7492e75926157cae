package failures

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/node/disks"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/disk"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// A node has two log directories, and the disk of the second one fails. Then other nodes lead the
// replicated partitions of the second directory, and this node still leads all partitions of the
// first one. When the disk is back, the replicas in the second directory are in sync again, and a
// partition without another replica has all its records.
func TestAFailedLogDirectoryTakesOnlyItsReplicasOffline(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	second := filepath.Join(t.TempDir(), "second")
	var fails atomic.Bool
	nodes := nodetest.StartNodesWithHooks(t, []nodetest.Hooks{{}, {}, {
		Settings: map[string]string{"log.dirs": second},
		TuneDisk: func(o *disk.Options) {
			o.FS = vfs.Inject(o.FS, func(_ vfs.Op, name string) error {
				if fails.Load() && strings.HasPrefix(name, second) {
					return syscall.EIO
				}
				return nil
			})
		},
	}})
	slices.Reverse(nodes) // the node with two directories is not the controller
	ctx, cancel := context.WithTimeout(t.Context(), 60*time.Second)
	defer cancel()
	self := nodes[0].Dir().Broker
	const partitions = 6
	alone, replicated := control.NewTopic{Name: "alone", ID: wire.UUID{1}, Partitions: -1, Replicas: -1}, control.NewTopic{Name: "replicated", ID: wire.UUID{2}, Partitions: -1, Replicas: -1}
	for i := range wire.Partition(partitions) {
		alone.Assignment = append(alone.Assignment, control.ManualPartition{Partition: i, Brokers: []wire.BrokerID{self}})
		replicated.Assignment = append(replicated.Assignment, control.ManualPartition{Partition: i, Brokers: []wire.BrokerID{self, nodes[1].Dir().Broker, nodes[2].Dir().Broker}})
	}
	nodetest.CreateAtController(t, ctx, nodes[2], alone)
	nodetest.CreateAtController(t, ctx, nodes[2], replicated)
	client, err := kgo.NewClient(kgo.SeedBrokers(nodes[0].Address().Client, nodes[1].Address().Client), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(50*time.Millisecond))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	write := func(topic, value string) {
		t.Helper()
		for i := range int32(partitions) {
			r := kgo.StringRecord(value)
			r.Topic, r.Partition = topic, i
			if err := client.ProduceSync(ctx, r).FirstErr(); err != nil {
				t.Fatalf("write %q to %s-%d: %v", value, topic, i, err)
			}
		}
	}
	write("alone", "before")
	write("replicated", "before")
	var inSecond []wire.TopicIDPartition
	for _, r := range nodes[0].Storage().Replicas() {
		if nodes[0].Storage().DirOf(r.Key()) == second {
			inSecond = append(inSecond, r.Key())
		}
	}
	if len(inSecond) < partitions/2 || len(inSecond) > 2*partitions*3/4 {
		t.Fatalf("the second directory has %d of %d replicas, want about a half", len(inSecond), 2*partitions)
	}

	// Exchange does not return before unblock is called. Until then, no other partition of this
	// node can be changed. The same would happen if a change of a partition waited for the failed
	// disk.
	exchangeBegun, release, ended := make(chan struct{}), make(chan struct{}), make(chan error, 1)
	inFirst := slices.IndexFunc(nodes[0].Storage().Replicas(), func(r disk.Replica) bool {
		return r.Topic == alone.Name && nodes[0].Storage().DirOf(r.Key()) != second
	})
	if inFirst < 0 {
		t.Fatalf("no partition of %s is in the first directory", alone.Name)
	}
	key := nodes[0].Storage().Replicas()[inFirst].Key()
	go func() {
		ended <- nodes[0].Placement().Exchange(key, func() error { close(exchangeBegun); <-release; return nil })
	}()
	<-exchangeBegun
	unblock := sync.OnceFunc(func() { close(release) })
	defer unblock()

	fails.Store(true)
	write("replicated", "meanwhile") // the node finds out that the disk fails when it writes to it
	for _, key := range inSecond {
		awaitReplica(t, ctx, nodes[1], key, "a replica in the failed directory leads no more", func(p metadata.PartitionInfo) bool {
			return p.Leader != self && !slices.Contains(p.ISR, self)
		})
	}
	// Replicas does not return those in the failed directory.
	for _, r := range nodes[0].Storage().Replicas() {
		awaitReplica(t, ctx, nodes[1], r.Key(), "a replica in the first directory still leads", func(p metadata.PartitionInfo) bool { return p.Leader == self })
	}
	unblock()
	if err := <-ended; err != nil {
		t.Fatal(err)
	}
	select {
	case err := <-nodes[0].Failed():
		t.Fatalf("the node failed: %v", err)
	default:
	}

	fails.Store(false)
	for _, key := range inSecond {
		awaitReplica(t, ctx, nodes[1], key, "the replica is in sync again", func(p metadata.PartitionInfo) bool { return slices.Contains(p.ISR, self) })
	}
	write("alone", "after")
	want := map[string]int{"alone before": partitions, "alone after": partitions, "replicated before": partitions, "replicated meanwhile": partitions}
	got := map[string]int{}
	client.AddConsumeTopics("alone", "replicated")
	for fmt.Sprint(got) != fmt.Sprint(want) {
		fetches := client.PollFetches(ctx)
		if ctx.Err() != nil {
			t.Fatalf("got records %v, want %v", got, want)
		}
		fetches.EachRecord(func(r *kgo.Record) { got[r.Topic+" "+string(r.Value)]++ })
	}
}

// awaitReplica waits until the function done returns true for a partition in the metadata of n.
func awaitReplica(t *testing.T, ctx context.Context, n *nodetest.HookedNode, key wire.TopicIDPartition, what string, done func(metadata.PartitionInfo) bool) {
	t.Helper()
	for {
		index := n.Metadata().Published()
		p := n.Metadata().Image().TopicByID(key.Topic).Partitions[key.Partition]
		if done(p) {
			return
		}
		if err := n.Metadata().WaitPublished(ctx, index+1); err != nil {
			t.Fatalf("want that %s; %v has %+v (%v)", what, key, p, err)
		}
	}
}

// The second disk of a node hangs while a replica is being opened there. No metadata can take
// effect on that node any more, so it hands over its partitions and stops.
func TestANodeStopsIfItsMetadataWaitsForAHungDisk(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	second := filepath.Join(t.TempDir(), "second")
	var hangs atomic.Bool
	answer := make(chan struct{})
	nodes := nodetest.StartNodesWithHooks(t, []nodetest.Hooks{{
		Settings: map[string]string{"log.dirs": second, "cluster.disk.hang.ms": "1000"},
		TuneDisk: func(o *disk.Options) {
			o.FS = vfs.Inject(o.FS, func(_ vfs.Op, name string) error {
				if hangs.Load() && strings.HasPrefix(name, second) {
					<-answer
				}
				return nil
			})
		},
	}, {}})
	t.Cleanup(func() { close(answer) }) // before the node is stopped, which waits for the disk
	hangs.Store(true)
	topic := control.NewTopic{Name: "t", ID: wire.UUID{1}, Partitions: 6, Replicas: 1}
	go func() { // ends when the disk answers
		_ = nodes[0].Controller().Change(context.Background(), func(m *metadata.Image) []metadata.Record {
			records, _ := control.CreateTopics(m, control.TopicRules{MaxPartitions: 100}, []control.NewTopic{topic})
			return records
		})
	}()
	select {
	case err := <-nodes[0].Failed():
		if !errors.Is(err, disks.ErrHangs) {
			t.Errorf("the node stops with %v, want disks.ErrHangs", err)
		}
	case <-time.After(40 * time.Second):
		t.Error("the node still runs; want it to stop")
	}
}
