package failures

import (
	"context"
	"errors"
	"net"
	"os"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/metadata"
)

// A node that waits for its cluster resets the connections of clients at once, so that a client
// turns to another broker. When the node has joined, it serves.
func TestAWaitingNodeTurnsClientsAwayAtOnce(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	voter := kraftgotest.Start(t, nil)
	waiting := voter.Join(nil)
	address := waiting.Client()
	voter.Stop()
	waiting.Stop()
	resumed := make(chan error, 1)
	go func() { resumed <- waiting.Resume() }()
	wait.Until(t, "the port of the waiting node is bound, and a connection is reset", func() bool {
		c, err := net.Dial("tcp", address)
		if err != nil {
			return false
		}
		defer c.Close()
		if err := c.SetReadDeadline(time.Now().Add(5 * time.Second)); err != nil {
			t.Fatal(err)
		}
		if _, err = c.Read(make([]byte, 1)); errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatal("a connection to the waiting node stays open without a response; want it reset")
		}
		return true
	})

	other := kraftgotest.Start(t, nil)
	client, err := kgo.NewClient(kgo.SeedBrokers(address, other.Client()))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()
	if err := client.Ping(ctx); err != nil {
		t.Errorf("a client with the addresses of the waiting node and of one that serves: %v, want a response of the node that serves", err)
	}

	nodetest.Resume(t, voter)
	if err := <-resumed; err != nil {
		t.Fatal(err)
	}
	nodetest.CreateTopic(t, waiting, "t", 1, nil)
}

// A node that has started lists itself in its metadata and takes writes, although it is slow to apply
// the metadata, and hears of its unfencing from the controller first.
func TestAStartedNodeKnowsThatItIsUnfenced(t *testing.T) {
	t.Parallel()
	slowly := func(*metadata.Image) { <-time.After(100 * time.Millisecond) }
	settings := map[string]string{"cluster.voters": "1"}
	n := nodetest.StartNodesWithHooks(t, []nodetest.Hooks{{Settings: settings}, {Settings: settings, Applied: slowly}})[1]
	if isFenced, isAlive := n.Metadata().Image().Broker(n.Dir().Broker).Fenced, n.Agent().Alive(); isFenced || !isAlive {
		t.Errorf("the node is fenced in its own metadata: %t; it takes writes: %t; want false and true", isFenced, isAlive)
	}
}
