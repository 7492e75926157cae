package calls

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/broker/lifecycle"
	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/cluster/peers/gossip"
	"github.com/kraftgo/kraftgo/cluster/peers/rpc"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/metadata/feed"
	"github.com/kraftgo/kraftgo/metadata/quorum"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/wire"
)

// fakeQuorum has what a node knows of the quorum. The test may change it.
type fakeQuorum struct {
	leads   bool   // this node is the controller
	leader  Target // zero: the node is in touch with no leader
	members []quorum.Member

	hasGotVotes bool
}

func (q *fakeQuorum) LeaderTerm() wire.Term {
	if q.leads {
		return 1
	}
	return 0
}

func (q *fakeQuorum) Leader() (wire.UUID, string, error) {
	return q.leader.Directory, q.leader.Address, nil
}

func (q *fakeQuorum) ReceivesLog(time.Duration) bool { return !q.leader.Directory.IsZero() }

func (q *fakeQuorum) Status() (quorum.Status, error) {
	return quorum.Status{Leader: q.leader.Directory, Members: q.members}, nil
}

func (q *fakeQuorum) IsSoleVoter() bool                     { return true }
func (q *fakeQuorum) HasGotVotes() bool                     { return q.hasGotVotes }
func (q *fakeQuorum) IndexAtOpen() wire.Index               { return 0 }
func (q *fakeQuorum) LastIndex() wire.Index                 { return 0 }
func (q *fakeQuorum) WaitUntilLeader(context.Context) error { return nil }

func (q *fakeQuorum) ChallengeSoleVoter(context.Context, wire.UUID, string) error { return nil }

// fakeController gives the id 7 to every broker that registers, and refuses heartbeats.
type fakeController struct{}

func (fakeController) JudgeCuts(_ context.Context, r lifecycle.CutsRequest) ([]control.Verdict, error) {
	return make([]control.Verdict, len(r.Cuts)), nil
}

func (fakeController) Register(context.Context, lifecycle.RegisterRequest) (lifecycle.RegisterResponse, error) {
	return lifecycle.RegisterResponse{Broker: 7}, nil
}

func (fakeController) Heartbeat(context.Context, lifecycle.HeartbeatRequest) (lifecycle.HeartbeatResponse, error) {
	return lifecycle.HeartbeatResponse{}, &control.Refusal{Code: wire.ErrStaleBrokerEpoch, Message: "an old epoch"}
}

func (fakeController) TakeOffline(context.Context, lifecycle.TakeOfflineRequest) (wire.Index, error) {
	return 0, nil
}

func (fakeController) AlterPartition(context.Context, lifecycle.AlterPartitionRequest) (lifecycle.AlterPartitionResponse, error) {
	return lifecycle.AlterPartitionResponse{}, quorum.ErrNotLeader
}

// testNode is a node that only calls other nodes and serves their calls.
type testNode struct {
	Target
	dir        *datadir.Dir
	quorum     *fakeQuorum
	client     *Client
	rpcOptions rpc.Options
}

// newTestNode starts a node that knows the nodes in others. The parameter id becomes the id of its
// directory, its nonce, and the id of its broker.
func newTestNode(t *testing.T, id byte, others ...*testNode) *testNode {
	t.Helper()
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	n := &testNode{dir: &datadir.Dir{Path: "d", ID: wire.UUID{id}, Nonce: uint64(id), Identity: datadir.Identity{Cluster: "c"}}, quorum: &fakeQuorum{}}
	n.Target = Target{n.dir.ID, socket.Addr().String()}
	n.rpcOptions = rpc.Options{Self: func() rpc.Identity { return Identify(n.dir, wire.BrokerID(id)) }}
	local := feed.NewLocalCopy(feed.Options{})
	addresses := &Addresses{Self: n.dir.ID, Image: local.Image, Members: func() []gossip.Member { return nil }}
	for _, o := range others {
		addresses.Seeds = append(addresses.Seeds, gossip.Member{Directory: o.Directory, Internal: o.Address})
	}
	n.client = NewClient(ClientOptions{Addresses: addresses, Connection: n.rpcOptions, Quorum: n.quorum, Metadata: local, Stopping: t.Context()})
	server := NewServer(ServerOptions{
		Client: n.client, Metadata: local, Controller: fakeController{}, Broker: func() Broker { return nil }, Partitions: func() *replica.Manager { return nil },
	})
	listener := rpc.Listen(socket, n.rpcOptions)
	listener.Serve(server)
	t.Cleanup(func() {
		if err := errors.Join(n.client.Close(), listener.Close()); err != nil {
			t.Error(err)
		}
		local.Close()
	})
	return n
}

// boundedContext returns a context that ends after 30 s. So a call that would never return fails.
func boundedContext(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	t.Cleanup(cancel)
	return ctx
}

// A broker that knows only one node finds the controller through that node.
func TestTheControllerIsFound(t *testing.T) {
	controller := newTestNode(t, 1)
	controller.quorum.leads = true
	voter := newTestNode(t, 2)
	voter.quorum.leader = controller.Target
	broker := newTestNode(t, 3, voter)
	for _, n := range []*testNode{broker, controller} { // the controller calls itself
		r, err := n.client.Register(boundedContext(t), lifecycle.RegisterRequest{})
		if err != nil || r.Broker != 7 {
			t.Errorf("node %d: registered as broker %d, %v; want broker 7", n.dir.Nonce, r.Broker, err)
		}
	}
	if found, ok := broker.client.Controller(); !ok || found != controller.Target {
		t.Errorf("the broker calls the controller at %v (%t), want %v", found, ok, controller.Target)
	}
}

// If the controller refuses a call, the search for the controller ends, and the caller gets the
// refusal.
func TestARefusalIsReturned(t *testing.T) {
	controller := newTestNode(t, 1)
	controller.quorum.leads = true
	broker := newTestNode(t, 2, controller)
	_, err := broker.client.Heartbeat(boundedContext(t), lifecycle.HeartbeatRequest{})
	var refusal *control.Refusal
	if !errors.As(err, &refusal) || refusal.Code != wire.ErrStaleBrokerEpoch || refusal.Message != "an old epoch" {
		t.Errorf("got error %v, want the refusal with code %d", err, wire.ErrStaleBrokerEpoch)
	}
}

// Without a controller, a call returns an ErrNotLeader when its context ends. Clients then send
// their requests again.
func TestWithoutAControllerACallEndsWithItsContext(t *testing.T) {
	broker := newTestNode(t, 2, newTestNode(t, 1))
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	if _, err := broker.client.AllocateProducerIDs(ctx, 2); !errors.Is(err, quorum.ErrNotLeader) {
		t.Errorf("got error %v, want an ErrNotLeader", err)
	}
}

// A broker that has just started may have led partitions by newer metadata than it has now.
func TestABrokerThatDoesNotServeNamesNoMetadataIndex(t *testing.T) {
	other := newTestNode(t, 1)
	b := &metadata.BrokerInfo{RegisterBroker: metadata.RegisterBroker{Directory: other.Directory, Internal: other.Address}}
	if index, err := newTestNode(t, 2).client.MetadataIndex(boundedContext(t), b); err == nil {
		t.Errorf("got the index %d, want an error", index)
	}
}

// Probe reports that the process of a broker does not run any more if its address refuses
// connections, or if another process listens there. The other process may be a later process of the
// same broker, or another broker.
func TestProbe(t *testing.T) {
	other := newTestNode(t, 1)
	n := newTestNode(t, 2)
	free, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	if err := free.Close(); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		broker   metadata.RegisterBroker
		wantRuns bool
	}{
		"the same process":                   {metadata.RegisterBroker{Directory: other.Directory, Internal: other.Address, Nonce: 1}, true},
		"a later process of the same broker": {metadata.RegisterBroker{Directory: other.Directory, Internal: other.Address, Nonce: 9}, false},
		"another broker":                     {metadata.RegisterBroker{Directory: wire.UUID{9}, Internal: other.Address, Nonce: 1}, false},
		"nothing at the address":             {metadata.RegisterBroker{Directory: other.Directory, Internal: free.Addr().String(), Nonce: 1}, false},
	} {
		if runs, err := n.client.Probe(boundedContext(t), &metadata.BrokerInfo{RegisterBroker: c.broker}); runs != c.wantRuns || err != nil {
			t.Errorf("%s: Probe returned %t, %v; want %t", name, runs, err, c.wantRuns)
		}
	}
}

func (n *testNode) forkDetector() *ForkDetector {
	return &ForkDetector{Dir: n.dir, Address: n.Address, Connection: n.rpcOptions, Client: n.client, Quorum: n.quorum}
}

// The check of a sole voter fails if another node follows the leader of another quorum, or if
// another node runs from a copy of the directory.
func TestASoleVoterFindsAnotherQuorumOrACopy(t *testing.T) {
	leader := newTestNode(t, 1)
	if err := newTestNode(t, 2, leader).forkDetector().Check(boundedContext(t)); err != nil {
		t.Errorf("got error %v beside a node that is in no quorum, want none", err)
	}
	leader.quorum.leads, leader.quorum.leader = true, leader.Target
	err := newTestNode(t, 3, leader).forkDetector().Check(boundedContext(t))
	if err == nil || !strings.Contains(err.Error(), "belongs to another quorum, whose leader is the node of directory "+leader.Directory.String()) {
		t.Errorf("got error %v, want one that names the leader of the other quorum", err)
	}

	original := newTestNode(t, 4)
	copied := newTestNode(t, 4, original)
	copied.dir.Nonce = 5
	if err := copied.forkDetector().Check(boundedContext(t)); err == nil || !strings.Contains(err.Error(), "a copy of it, at "+original.Address) {
		t.Errorf("got error %v, want one that names the address of the original", err)
	}
}

// A broker that is in touch with no quorum does not serve its metadata, which may be old.
func TestOldMetadataIsNotServed(t *testing.T) {
	other := newTestNode(t, 1)
	n := newTestNode(t, 2, other)
	sources := n.client.Sources()
	if len(sources) != 1 || sources[0].String() != other.Address {
		t.Fatalf("the sources are %v, want only %s", sources, other.Address)
	}
	_, err := sources[0].Fetch(boundedContext(t), 1, 100, 0)
	var theirs *rpc.Error
	if !errors.As(err, &theirs) || theirs.Code != codeNotFollowing {
		t.Errorf("got error %v, want one with code %d", err, codeNotFollowing)
	}
}

// Inquire distinguishes a node that is in touch with a quorum, one that only responds, and one that
// does not respond.
func TestInquire(t *testing.T) {
	n := newTestNode(t, 1)
	n.quorum.members = []quorum.Member{{ID: n.Directory, Votes: true}}
	self := &datadir.Dir{ID: wire.UUID{9}, Identity: datadir.Identity{Cluster: "c", Broker: 9}}
	if f := Inquire(boundedContext(t), self, nil, n.Address, n.Directory); f.State != datadir.PeerAnswers || !f.Identified || len(f.Members) != 1 {
		t.Errorf("a node without a leader: got %+v; want the state PeerAnswers, Identified=true, and one member of the quorum", f)
	}
	n.quorum.leader = n.Target
	if f := Inquire(boundedContext(t), self, nil, n.Address, n.Directory); f.State != datadir.PeerHasQuorum {
		t.Errorf("a node with a leader: got %+v, want that the node has a quorum", f)
	}
	if f := Inquire(boundedContext(t), self, nil, n.Address, wire.UUID{8}); f.State != datadir.PeerSilent || f.Identified {
		t.Errorf("another node than was expected: got %+v, want that the expected node does not respond", f)
	}
}
