package failures

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/health"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/wire"
)

// writeSegments writes some segments to t-0, whose segments have 1 MiB.
func writeSegments(t *testing.T, c *kgo.Client) {
	t.Helper()
	for range 8 {
		if err := c.ProduceSync(nodetest.Context(t), &kgo.Record{Topic: "t", Value: make([]byte, 400<<10)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
}

// removeSegment removes a segment of t-0 from a stopped node.
func removeSegment(t *testing.T, n *kraftgotest.Node, index int) {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(n.Dir(), "logs", "t-0", "*.log"))
	if err == nil {
		err = os.Remove(names[index])
	}
	if err != nil {
		t.Fatal(err)
	}
}

// awaitHealth waits until the problems of the cluster have a text or, for "", until there is none.
func awaitHealth(t *testing.T, c *kgo.Client, text string) {
	t.Helper()
	nodetest.AwaitNoProblem(t, fmt.Sprintf("health reports %q", text), func() string {
		h, err := health.Get(nodetest.Context(t), operate.NewClient(c))
		if err != nil {
			return err.Error()
		}
		if problems := fmt.Sprint(h.Problems); !strings.Contains(problems, text) || text == "" && len(h.Problems) > 0 {
			return problems
		}
		return ""
	})
}

func TestALeaderCopiesItsLostFilesBack(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	t.Run("the first one", func(t *testing.T) { testLostFile(t, 0) })
	t.Run("one in the middle", func(t *testing.T) { testLostFile(t, 1) })
}

// testLostFile removes the leader's segment with an index. Each segment has two records.
func testLostFile(t *testing.T, index int) {
	t.Parallel()
	nodes := nodetest.StartThree(t)
	c := nodetest.Client(t, nodes[0], kgo.SeedBrokers(nodes[0].Client(), nodes[1].Client(), nodes[2].Client()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	admin := kadm.NewClient(c)
	if _, err := admin.CreateTopic(nodetest.Context(t), 1, 2, map[string]*string{"segment.bytes": new("1048576")}, "t"); err != nil {
		t.Fatal(err)
	}
	nodetest.AwaitNoProblem(t, "both replicas are in sync", func() string { return nodetest.ISRProblem(t, admin, "t", 2) })
	writeSegments(t, c)
	p := nodetest.Partitions(t, c, "t")[0]
	leader := nodes[slices.IndexFunc(nodes, func(n *kraftgotest.Node) bool { return n.Broker() == p.Leader })]
	follower := nodes[slices.IndexFunc(nodes, func(n *kraftgotest.Node) bool { return n != leader && slices.Contains(p.Replicas, n.Broker()) })]
	follower.Stop()
	writeSegments(t, c) // the follower is not eligible afterwards
	want := partitionContent(t, leader, 0)
	leader.Stop()
	removeSegment(t, leader, index)
	leader.Start()
	reader := clientOfFetchVersion(t, leader, 12)
	nodetest.AwaitNoProblem(t, "a consumer waits for the missing records", func() string {
		if _, code := fetchBytes(t, reader, leader, int64(2*index)); code != wire.ErrKafkaStorageError {
			return fmt.Sprint("a fetch returns ", code)
		}
		return ""
	})
	awaitHealth(t, c, fmt.Sprint("kraftgo topic trim t --partition 0 --until offset:", 2*index+2))
	follower.Start()
	awaitHealth(t, c, "")
	for _, n := range []*kraftgotest.Node{leader, follower} {
		if got := partitionContent(t, n, 0); got != want {
			t.Errorf("broker %d has %d bytes, want all %d", n.Broker(), len(got), len(want))
		}
	}
}

// People remove old files to free a disk. Without another replica, there is nothing to wait for.
func TestTheOnlyReplicaGoesOnWithoutItsOldestFiles(t *testing.T) {
	t.Parallel()
	n := kraftgotest.Start(t, nil)
	nodetest.CreateTopic(t, n, "t", 1, map[string]*string{"segment.bytes": new("1048576")})
	c := nodetest.Client(t, n, kgo.ProducerBatchCompression(kgo.NoCompression()))
	writeSegments(t, c)
	n.Stop()
	removeSegment(t, n, 0)
	n.Start()
	nodetest.AwaitNoProblem(t, "the partition starts at its first file", func() string {
		starts, err := kadm.NewClient(c).ListStartOffsets(nodetest.Context(t), "t")
		if got := starts["t"][0].Offset; err != nil || got != 2 {
			return fmt.Sprintf("it starts at %d (error %v)", got, err)
		}
		return ""
	})
	awaitHealth(t, c, "")
}
