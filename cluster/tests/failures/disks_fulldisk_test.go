package failures

import (
	"context"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/disk"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// If the disk of a partition leader is full and the followers' disks are not, the leader's node
// hands over its partitions. Producers need only retry.
func TestANodeWithAFullDiskGivesWay(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	var full atomic.Bool
	nodes := nodetest.StartNodesWithHooks(t, []nodetest.Hooks{{TuneDisk: func(o *disk.Options) {
		o.FS = vfs.Inject(o.FS, func(op vfs.Op, name string) error {
			if full.Load() && op == vfs.OpWrite && strings.Contains(name, "/t-0/") {
				return syscall.ENOSPC
			}
			return nil
		})
	}}, {}, {}})
	ctx, cancel := context.WithTimeout(t.Context(), 40*time.Second)
	defer cancel()
	leader := nodes[0].Dir().Broker
	nodetest.CreateAtController(t, ctx, nodes[0], control.NewTopic{Name: "t", ID: wire.UUID{1}, Assignment: []control.ManualPartition{
		{Partition: 0, Brokers: []wire.BrokerID{leader, nodes[1].Dir().Broker, nodes[2].Dir().Broker}},
	}, Partitions: -1, Replicas: -1})
	client, err := kgo.NewClient(kgo.SeedBrokers(nodes[0].Address().Client, nodes[1].Address().Client), kgo.DefaultProduceTopic("t"))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if err := client.ProduceSync(ctx, kgo.StringRecord("before")).FirstErr(); err != nil {
		t.Fatal(err)
	}
	full.Store(true)
	if err := client.ProduceSync(ctx, kgo.StringRecord("after")).FirstErr(); err != nil {
		t.Fatal(err)
	}
	if p := nodes[1].Metadata().Image().Topic("t").Partitions[0]; p.Leader == leader {
		t.Errorf("the record was acknowledged, and the broker with the full disk still leads: %+v", p)
	}
	full.Store(false)
	nodetest.AwaitPartition(t, ctx, nodes[0], wire.UUID{1}, "the node is in sync again", func(p metadata.PartitionInfo) bool {
		return len(p.ISR) == 3 && p.Leader != leader
	})
	if len(nodes[0].Failed()) > 0 {
		t.Errorf("the node stops: %v", <-nodes[0].Failed())
	}
}
