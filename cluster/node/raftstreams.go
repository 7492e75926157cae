package node

import (
	"context"
	"net"

	"github.com/kraftgo/kraftgo/cluster/peers/rpc"
	"github.com/kraftgo/kraftgo/wire"
)

// raftStreams opens and accepts the streams of raft, which are one kind of stream on the internal
// listener. It implements [quorum.Streams].
type raftStreams struct{ node *Node }

// Accepted implements [quorum.Streams]. It returns the listener for the raft streams that other
// nodes open to this one.
func (s raftStreams) Accepted() net.Listener {
	return raftListener{s.node.connections.listener.Streams(rpc.KindRaft), s.node}
}

// Dial implements [quorum.Streams]. The parameter expectedDirectory is the id of the data directory
// that the node at this address must have.
func (s raftStreams) Dial(ctx context.Context, address string, expectedDirectory wire.UUID) (net.Conn, error) {
	return rpc.Dial(ctx, s.node.connectionOptions(), address, rpc.KindRaft, expectedDirectory)
}

// raftListener makes this node send a heartbeat when another node opens a raft stream to it. This
// happens when this node has become a member of the quorum, or has a new leader. The heartbeat
// reports to the controller where the raft log of this node ends.
type raftListener struct {
	net.Listener
	node *Node
}

// Accept implements [net.Listener].
func (l raftListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if a := l.node.agent.Load(); a != nil && err == nil {
		a.HeartbeatNow()
	}
	return c, err
}
