package failures

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/health"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
)

// olderCopy is a cluster in which broker 1 is the only voter, and brokers 2 and 3 had 30 records. Both
// are stopped, only broker 3 is eligible, and its directory is a copy with 10 records.
type olderCopy struct {
	t       *testing.T
	nodes   []*nodetest.HookedNode
	configs []cluster.Config
	client  *kgo.Client
}

var olderCopyTopic = wire.UUID{7}

// startOlderCopyCluster returns the cluster with its empty topic, before anything is copied.
func startOlderCopyCluster(t *testing.T) *olderCopy {
	wait.Long(t)
	t.Parallel()
	oneVoter := nodetest.Hooks{Settings: map[string]string{"cluster.voters": "1", "log.cleaner.backoff.ms": "50"}}
	c := &olderCopy{t: t, nodes: nodetest.StartNodesWithHooks(t, []nodetest.Hooks{oneVoter, oneVoter, oneVoter})}
	for _, n := range c.nodes {
		c.configs = append(c.configs, cluster.Config{Data: n.Config.Data, Settings: n.Config.Settings})
	}
	nodetest.CreateAtController(t, nodetest.Context(t), c.nodes[0], control.NewTopic{
		Name: "t", Partitions: -1, Replicas: -1, ID: olderCopyTopic, Assignment: []control.ManualPartition{{Brokers: []wire.BrokerID{2, 3}}},
	})
	c.client = nodetest.ManualClient(t, []string{c.nodes[0].Address().Client}, kgo.DisableIdempotentWrite())
	return c
}

func newOlderCopy(t *testing.T) *olderCopy {
	c := startOlderCopyCluster(t)
	nodetest.ProduceNumbered(t, c.client, "t", 0, 10)
	c.awaitInSync(2) // a busy machine can cost broker 3 its place for a while
	snapshot := nodetest.CopyDirectory(t, c.configs[2].Data)
	nodetest.ProduceNumbered(t, c.client, "t", 10, 10)
	nodetest.ProduceNumbered(t, c.client, "t", 20, 10)
	c.awaitInSync(2)
	nodetest.StopNodeAt(t, c.nodes, 1)
	nodetest.StopNodeAt(t, c.nodes, 2)
	replaceDirectory(t, c.configs[2].Data, snapshot)
	return c
}

func replaceDirectory(t *testing.T, dir, with string) {
	if err := errors.Join(os.RemoveAll(dir), os.Rename(with, dir)); err != nil {
		t.Fatal(err)
	}
}

func (c *olderCopy) start(broker int) {
	n, err := nodetest.StartWithHooks(nodetest.Context(c.t), c.configs[broker-1], nodetest.Hooks{})
	if err != nil {
		c.t.Fatal(err)
	}
	c.nodes[broker-1] = n
}

func (c *olderCopy) awaitInSync(count int) {
	nodetest.AwaitPartition(c.t, nodetest.Context(c.t), c.nodes[0], olderCopyTopic, fmt.Sprint(count, " replicas are in sync"),
		func(p metadata.PartitionInfo) bool { return len(p.ISR) == count })
}

func (c *olderCopy) wantEnds(ends ...wire.Offset) {
	c.t.Helper()
	for i, want := range ends {
		if got := c.nodes[i+1].Storage().Log(wire.TopicIDPartition{Topic: olderCopyTopic}).End(); got != want {
			c.t.Errorf("the log of broker %d ends at %d, want %d", i+2, got, want)
		}
	}
}

// fork lets the old copy acknowledge five records before the sound replica returns.
func (c *olderCopy) fork() {
	c.start(3)
	nodetest.ProduceNumbered(c.t, c.client, "t", 100, 5)
	c.start(2)
	nodetest.AwaitNoProblem(c.t, "health names the replica that keeps its records", func() string {
		health, err := health.Get(nodetest.Context(c.t), operate.NewClient(c.client))
		if text := fmt.Sprint(health.Problems, err); !strings.Contains(text, "the leader lacks acknowledged records") {
			return text
		}
		return ""
	})
	c.wantEnds(30, 15)
}

func TestAnOlderCopyIsNotElected(t *testing.T) {
	c := newOlderCopy(t)
	c.start(2)
	c.start(3)
	c.awaitInSync(2)
	c.wantEnds(30, 30)
}

func TestAnOlderCopyGivesWayToAReplicaThatReturnsLater(t *testing.T) {
	c := newOlderCopy(t)
	c.start(3)
	c.awaitInSync(1)
	c.start(2)
	c.awaitInSync(2)
	c.wantEnds(30, 30)
}

func TestAnOperatorChoosesTheLogOfAnOlderCopy(t *testing.T) {
	c := newOlderCopy(t)
	c.fork()
	allow := []kadm.AlterConfig{{Name: "unclean.leader.election.enable", Value: new("true")}}
	if _, err := kadm.NewClient(c.client).AlterTopicConfigs(nodetest.Context(t), allow, "t"); err != nil {
		t.Fatal(err)
	}
	c.awaitInSync(2)
	c.wantEnds(15, 15)
}

func TestAnOperatorChoosesTheLogThatAnOlderCopyLacks(t *testing.T) {
	c := newOlderCopy(t)
	c.fork()
	nodetest.StopNodeAt(t, c.nodes, 2)
	admin := kadm.NewClient(nodetest.ManualClient(t, []string{c.nodes[0].Address().Client}))
	if _, err := admin.ElectLeaders(nodetest.Context(t), kadm.ElectLiveReplica, kadm.TopicsSet{"t": {0: {}}}); err != nil {
		t.Fatal(err)
	}
	c.start(3)
	c.awaitInSync(2)
	c.wantEnds(30, 30)
}

// A topic is created while broker 2 is down. Then broker 2 and an older copy of broker 3 form a
// majority that has never heard of it.
func TestATopicThatAnOlderCopyHasForgottenIsSetAside(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	c := &olderCopy{t: t, nodes: nodetest.StartNodes(t, 3)}
	for _, n := range c.nodes {
		c.configs = append(c.configs, cluster.Config{Data: n.Config.Data})
		wait.Until(t, "three nodes vote", func() bool {
			status, _ := n.Quorum().Status()
			return len(status.Members) == 3 && status.Members[1].Votes && status.Members[2].Votes
		})
	}
	nodetest.StopNodeAt(t, c.nodes, 1)
	snapshot := nodetest.CopyDirectory(t, c.configs[2].Data)
	nodetest.CreateAtController(t, nodetest.Context(t), c.nodes[0], control.NewTopic{
		Name: "t", Partitions: -1, Replicas: -1, ID: olderCopyTopic, Assignment: []control.ManualPartition{{Brokers: []wire.BrokerID{1, 3}}},
	})
	nodetest.ProduceNumbered(t, nodetest.ManualClient(t, []string{c.nodes[0].Address().Client}), "t", 0, 10)
	nodetest.StopNodeAt(t, c.nodes, 2)
	nodetest.StopNodeAt(t, c.nodes, 0)
	replaceDirectory(t, c.configs[2].Data, snapshot)
	var starting sync.WaitGroup
	starting.Go(func() { c.start(2) })
	c.start(3)
	starting.Wait()
	c.start(1)
	if kept, _ := filepath.Glob(filepath.Join(c.configs[0].Data, "logs", "t-0.*-aside", "*.log")); len(kept) == 0 {
		t.Error("broker 1 has deleted the only copy of the topic, want it set aside")
	}
}

// The only voter returns from an older copy. The metadata of broker 2 is then of another history, and
// already past the index of its new registration. It must not serve the leaders of that history.
func TestANodeWhoseMetadataLacksItsRegistrationDoesNotStart(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	c := &olderCopy{t: t, nodes: nodetest.StartNodes(t, 2)}
	for _, n := range c.nodes {
		c.configs = append(c.configs, cluster.Config{Data: n.Config.Data})
	}
	snapshot := nodetest.CopyDirectory(t, c.configs[0].Data)
	for i := range byte(30) { // far more entries than two restarts write
		nodetest.CreateAtController(t, nodetest.Context(t), c.nodes[0], control.NewTopic{Name: fmt.Sprint("t", i), Partitions: 1, Replicas: 1, ID: wire.UUID{7, i}})
	}
	nodetest.StopNodeAt(t, c.nodes, 1)
	nodetest.StopNodeAt(t, c.nodes, 0)
	replaceDirectory(t, c.configs[0].Data, snapshot)
	c.start(1)
	nodetest.WantStartError(t, c.configs[1], "it lacks the registration", "keep this directory")
}
