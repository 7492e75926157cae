package failures

import (
	"errors"
	"fmt"
	"os"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
)

// startWithStaleFounder returns three voters. The first is stopped, and its directory is a snapshot
// from before the others joined.
func startWithStaleFounder(t *testing.T) (a, b, c *kraftgotest.Node) {
	wait.Long(t)
	t.Parallel()
	a = kraftgotest.Start(t, nil)
	snapshot := nodetest.CopyDirectory(t, a.Dir())
	b, c = a.Join(nil), a.Join(nil)
	wait.Until(t, "three nodes vote", func() bool { return len(nodetest.Voters(t, a)) == 3 })
	nodetest.CreateTopic(t, a, "since", 1, nil)
	a.Stop()
	if err := errors.Join(os.RemoveAll(a.Dir()), os.Rename(snapshot, a.Dir())); err != nil {
		t.Fatal(err)
	}
	return a, b, c
}

func wantStopAsStale(t *testing.T, n *kraftgotest.Node, startErr error) {
	t.Helper()
	if startErr == nil {
		wait.Until(t, "the stale node stops", func() bool { return len(n.Failed()) > 0 })
		startErr = <-n.Failed()
		n.Stop()
	}
	nodetest.WantError(t, startErr, "would fork the cluster")
}

func TestAStaleFounderStopsBesideRunningVoters(t *testing.T) {
	a, b, _ := startWithStaleFounder(t)
	wantStopAsStale(t, a, a.Resume())
	nodetest.CreateTopic(t, b, "after", 1, nil)
}

func TestAStaleFounderThatStartsFirstStopsNoVoter(t *testing.T) {
	tier.Second(t)
	a, b, c := startWithStaleFounder(t)
	b.Stop()
	c.Stop()
	nodetest.Resume(t, a)
	for i := range 40 { // its index passes that of the others
		nodetest.SetForAll(t, a, fmt.Sprint("message.max.bytes=", 1<<20+i))
	}
	started := make(chan error, 2) // each start waits for the other
	go func() { started <- b.Resume() }()
	go func() { started <- c.Resume() }()
	for range 2 {
		wait.Until(t, "the start of a voter ends", func() bool { return len(started) > 0 })
		if err := <-started; err != nil {
			t.Fatal(err)
		}
	}
	wantStopAsStale(t, a, nil)
	if got := nodetest.Partitions(t, nodetest.Client(t, b), "since"); len(got) != 1 {
		t.Errorf("the topic has the partitions %v, want one", got)
	}
	b.Stop()
	c.Stop()
	nodetest.WantError(t, a.Resume(), "stale snapshot", "join with an empty one")
}
