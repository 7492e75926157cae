package failures

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/cluster/tests/support/testnodes"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
)

// The wait that the set-up of tests uses includes a slow broker, and leaves out a stopped one.
func TestSetUpWaitsForASlowBroker(t *testing.T) {
	t.Parallel()
	var hasTopic atomic.Bool
	slowly := func(m *metadata.Image) {
		if m.Topic("t") != nil && !hasTopic.Load() {
			time.Sleep(100 * time.Millisecond)
			hasTopic.Store(true)
		}
	}
	settings := map[string]string{"cluster.voters": "1"}
	nodes := nodetest.StartNodesWithHooks(t, []nodetest.Hooks{{Settings: settings}, {Settings: settings, Applied: slowly}, {Settings: settings}})
	var all testnodes.Cluster
	for _, n := range nodes {
		all.Add(n.Parts)
	}
	nodetest.StopNodeAt(t, nodes, 2)
	nodetest.CreateAtController(t, nodetest.Context(t), nodes[0], control.NewTopic{Name: "t", ID: wire.UUID{1}, Partitions: 1, Replicas: 1})
	all.AwaitMetadata(t)
	if !hasTopic.Load() {
		t.Error("the wait has ended, want it to last until the slow broker has applied the topic")
	}
}
