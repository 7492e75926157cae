package calls

import (
	"context"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/peers/gossip"
	"github.com/kraftgo/kraftgo/cluster/peers/rpc"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// slowController never completes the requests of clients, and responds to other calls at once.
// Whenever a client's request arrives, slowController sends a value to the channel begun.
type slowController struct{ begun chan struct{} }

func (slowController) HandleNotification(rpc.Identity, rpc.Method, []byte) error { return nil }

func (s slowController) Handle(ctx context.Context, _ rpc.Identity, m rpc.Method, _ []byte) ([]byte, error) {
	if m == callRelay || m == callCreateTopics {
		s.begun <- struct{}{}
		<-ctx.Done()
	}
	return nil, ctx.Err()
}

// Heartbeats reach the controller, however many requests of clients wait for it.
func TestHeartbeatsDoNotWaitForRelayedRequests(t *testing.T) {
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	target := Target{wire.UUID{2}, socket.Addr().String()}
	const calls, maxCalls = 300, 128 // at most maxCalls of a connection run at a time
	slow := slowController{make(chan struct{}, calls)}
	controller := rpc.Listen(socket, rpc.Options{Self: func() rpc.Identity { return rpc.Identity{Cluster: "c", Directory: target.Directory} }, MaxCalls: maxCalls})
	defer controller.Close()
	controller.Serve(slow)
	image := metadata.NewState().Image()
	c := NewClient(ClientOptions{Quorum: &fakeQuorum{},
		Addresses:  &Addresses{Self: wire.UUID{1}, Image: func() *metadata.Image { return image }, Members: func() []gossip.Member { return nil }},
		Connection: rpc.Options{Self: func() rpc.Identity { return rpc.Identity{Cluster: "c", Directory: wire.UUID{1}} }},
	})
	defer c.Close()
	ctx, cancel := context.WithCancel(t.Context())
	var clientRequests sync.WaitGroup
	defer clientRequests.Wait()
	defer cancel()
	for i := range calls {
		clientRequests.Go(func() {
			_, _ = c.callCandidate(ctx, target, []rpc.Method{callRelay, callCreateTopics}[i%2], nil) // cancelled when the test ends
		})
	}
	bounded, cancelBounded := context.WithTimeout(ctx, 5*time.Second)
	defer cancelBounded()
	for range maxCalls {
		select {
		case <-slow.begun:
		case <-bounded.Done():
			t.Fatalf("the controller has not received %d requests of clients in time", maxCalls)
		}
	}
	if _, err := c.callCandidate(bounded, target, callHeartbeat, nil); err != nil {
		t.Errorf("a heartbeat while requests of clients wait: got error %v, want none", err)
	}
}
