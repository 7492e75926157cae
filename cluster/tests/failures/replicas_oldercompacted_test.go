package failures

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/wire"
)

// The copy stays eligible, since the leader alone is too small an ISR. It must still empty its log.
func TestAnOlderCopyThatLacksRemovedTombstonesCatchesUp(t *testing.T) {
	c := startOlderCopyCluster(t)
	var settings []kadm.AlterConfig
	for name, value := range map[string]string{
		"min.insync.replicas": "2", "cleanup.policy": "compact", "segment.ms": "10", "delete.retention.ms": "1", "min.cleanable.dirty.ratio": "0",
	} {
		settings = append(settings, kadm.AlterConfig{Name: name, Value: &value})
	}
	if _, err := kadm.NewClient(c.client).AlterTopicConfigs(nodetest.Context(t), settings, "t"); err != nil {
		t.Fatal(err)
	}
	write := func(value []byte) {
		if err := c.client.ProduceSync(nodetest.Context(t), &kgo.Record{Topic: "t", Key: []byte("k"), Value: value}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	write([]byte("v"))
	snapshot := nodetest.CopyDirectory(t, c.configs[2].Data)
	leader := c.nodes[1].Storage().Log(wire.TopicIDPartition{Topic: olderCopyTopic})
	wait.Until(t, "the leader removes tombstones", func() bool {
		write(nil)
		return leader.Compacted().RemovedBelow > 1
	})
	nodetest.StopNodeAt(t, c.nodes, 2)
	replaceDirectory(t, c.configs[2].Data, snapshot)
	c.start(3)
	c.awaitInSync(2)
	c.wantEnds(leader.End(), leader.End())
}
