package failures

import (
	"context"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
)

// If a node is the only voter, a second node that runs from a copy of the first node's directory
// could elect itself, and register with itself. So the start of the second node is refused in two
// cases: the first node runs, or another broker is up that has newer metadata than the copy.
func TestACopyOfTheOnlyVoterIsRefused(t *testing.T) {
	t.Parallel()
	a := kraftgotest.Start(t, nil)
	nodetest.WantStartError(t, cluster.Config{Data: nodetest.CopyDirectory(t, a.Dir())}, "is a copy", "a node runs from the same directory, or a copy of it, at "+a.Node().Address().Internal, "join with a new one")
	b := a.Join(nil)
	old := nodetest.CopyDirectory(t, a.Dir())
	nodetest.WantStartError(t, cluster.Config{Data: nodetest.CopyDirectory(t, a.Dir())}, "is a copy", "a node runs from the same directory")
	nodetest.CreateTopic(t, b, "since", 1, nil)
	a.Stop()
	nodetest.WantStartError(t, cluster.Config{Data: old}, "or an old one that was restored", "has metadata up to index", "kraftgo cluster recover")
	nodetest.Resume(t, a)
	nodetest.CreateTopic(t, b, "after", 1, nil)
}

// introduceNodes makes nodes find each other although none has the address of another. It starts a
// new node with the gossip addresses of all of them. This node runs until the test ends.
func introduceNodes(t *testing.T, gossip ...string) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		n, err := cluster.Start(ctx, cluster.Config{Data: filepath.Join(t.TempDir(), "newcomer"), Join: true, Seeds: gossip, Settings: nodetest.LoopbackSettings()})
		if err != nil {
			return // the new node may have been refused, or its context may have ended
		}
		<-ctx.Done()
		bounded, done := context.WithTimeout(context.Background(), 20*time.Second)
		defer done()
		_ = n.Stop(bounded) // an error is possible, since the node that it has joined may have stopped
	}()
	t.Cleanup(func() {
		cancel()
		<-ended
	})
}

// A copy of the founder's directory may be from before any other node joined. A node that runs from
// this copy has no address of another node. So it starts, and stops only when it finds the cluster.
func TestANodeOfAnOldDirectoryStopsWhenItFindsTheCluster(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	a := kraftgotest.Start(t, nil)
	old := nodetest.CopyDirectory(t, a.Dir())
	b := a.Join(nil)
	for i := range 30 {
		nodetest.CreateTopic(t, b, fmt.Sprint("t", i), 1, nil)
	}
	a.Stop()
	n, err := cluster.Start(nodetest.Context(t), cluster.Config{Data: old, Settings: nodetest.LoopbackSettings()})
	if err != nil {
		t.Fatal(err)
	}
	defer nodetest.StopNode(t, n)
	introduceNodes(t, n.Address().Gossip, b.Gossip())
	select {
	case err := <-n.Failed():
		nodetest.WantError(t, err, "or an old one that was restored", "has metadata up to index")
	case <-time.After(30 * time.Second):
		t.Fatal("the node of the old directory still runs after 30 s, want it to stop")
	}
}

// Two nodes run from copies of one directory, and each is the only voter of its quorum. When they
// find each other, one of them stops.
func TestTwoCopiesDoNotBothGoOn(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	a := kraftgotest.Start(t, nil)
	second := nodetest.CopyDirectory(t, a.Dir())
	a.Stop()
	n, err := cluster.Start(nodetest.Context(t), cluster.Config{Data: second, Settings: nodetest.LoopbackSettings()})
	if err != nil {
		t.Fatal(err)
	}
	defer nodetest.StopNode(t, n)
	nodetest.Resume(t, a)
	introduceNodes(t, n.Address().Gossip, a.Gossip())
	select {
	case err = <-n.Failed():
	case err = <-a.Failed():
	case <-time.After(30 * time.Second):
		t.Fatal("both nodes still run after 30 s, want one to stop")
	}
	nodetest.WantError(t, err, "would fork the cluster")
}
