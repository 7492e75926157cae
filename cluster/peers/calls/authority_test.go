package calls

import (
	"context"
	"net"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/peers/rpc"
	"github.com/kraftgo/kraftgo/metadata/quorum"
	"github.com/kraftgo/kraftgo/wire"
)

// distantController is so far away that a caller's time ends during its second call.
type distantController struct {
	attempts chan context.CancelFunc // has an element for each call that comes; nil: it is in time
}

func (distantController) HandleNotification(rpc.Identity, rpc.Method, []byte) error { return nil }

func (d distantController) Handle(ctx context.Context, _ rpc.Identity, _ rpc.Method, _ []byte) ([]byte, error) {
	if endAttempt := <-d.attempts; endAttempt != nil {
		endAttempt()
		<-ctx.Done()
	}
	return []byte("{}"), nil
}

func TestAVoterReachesAControllerAtOneRoundTripPerAttempt(t *testing.T) {
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	target := Target{wire.UUID{2}, socket.Addr().String()}
	distant := distantController{make(chan context.CancelFunc, 2)}
	listener := rpc.Listen(socket, rpc.Options{Self: func() rpc.Identity { return rpc.Identity{Cluster: "c", Directory: target.Directory, Nonce: 2} }})
	defer listener.Close()
	listener.Serve(distant)
	voter := newTestNode(t, 1)
	voter.quorum.members = []quorum.Member{{ID: voter.Directory, Votes: true}}

	// The first attempt gets a response, the second one the confirmation, and the third one needs none.
	for attempt := 1; attempt <= 3; attempt++ {
		ctx, cancel := context.WithCancel(boundedContext(t))
		distant.attempts <- nil
		distant.attempts <- cancel
		_, err := voter.client.callCandidate(ctx, target, callHeartbeat, nil)
		cancel()
		if (err == nil) != (attempt == 3) {
			t.Fatalf("attempt %d: got the error %v, want one in the first two attempts only", attempt, err)
		}
	}
}
