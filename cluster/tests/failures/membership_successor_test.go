package failures

import (
	"net/http"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
)

// All machines are replaced in turn, each as soon as the last one passes the readiness probe of
// Kubernetes. Then the first directory comes back.
func TestNodesReturnWithEmptyDirectories(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	nodes := nodetest.StartThree(t)
	nodetest.CreateReplicated(t, nodes[0], "t", 3, nil)
	nodetest.ProduceNumbered(t, nodetest.Client(t, nodes[0]), "t", 0, 1000)
	commitOffset(t, nodetest.Client(t, nodes[0]), 7)
	awaitProbe(t, nodes[0], "/readyz", http.StatusOK, "")
	first := nodes[0]
	for i, old := range nodes {
		a := old.Node().Address()
		old.Stop()
		nodes[i] = nodes[(i+1)%3].Join(map[string]string{"listeners": a.Client, "internal.listener": a.Internal, "gossip.listener": a.Gossip})
		awaitProbe(t, nodes[i], "/readyz?scope=synced", http.StatusOK, "")
		if id := nodes[i].Broker(); !slices.Contains(nodetest.Voters(t, nodes[i]), id) {
			t.Fatalf("broker %d is ready, and the voters are %v; want it among them", id, nodetest.Voters(t, nodes[i]))
		}
	}
	nodetest.ConsumeFromStart(t, nodetest.Client(t, nodes[0], kgo.ConsumeTopics("t")), 1000)
	if n := committedOffset(t, nodetest.Client(t, nodes[0])); n != 7 {
		t.Errorf("the committed offset is %d, want 7", n)
	}
	awaitProbe(t, nodes[0], "/readyz", http.StatusOK, "") // the predecessors are removed
	err := first.Resume(func(c *cluster.Config) {
		c.Seeds = []string{nodes[1].Gossip()}
		for name, address := range nodetest.LoopbackSettings() {
			c.Settings[name] = address
		}
	})
	if err != nil {
		t.Fatalf("the first directory does not join again: %v", err)
	}
	awaitProbe(t, first, "/readyz", http.StatusOK, "")
	if list := nodetest.Partitions(t, nodetest.Client(t, first), "t"); slices.ContainsFunc(list, func(p nodetest.Partition) bool { return len(p.ISR) != 3 }) {
		t.Errorf("the partitions are %+v, want three replicas in sync", list)
	}
}
