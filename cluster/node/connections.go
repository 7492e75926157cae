package node

import (
	"fmt"
	"sync/atomic"

	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/cluster/peers/calls"
	"github.com/kraftgo/kraftgo/cluster/peers/rpc"
	"github.com/kraftgo/kraftgo/cluster/peers/secrets"
	"github.com/kraftgo/kraftgo/wire"
)

// connections has this node's connections with the other nodes, and what it identifies itself with:
// its broker id and the secrets of the cluster.
type connections struct {
	listener *rpc.Listener // the internal listener
	client   *calls.Client // calls other brokers
	server   *calls.Server // serves the calls of other brokers
	brokerID atomic.Int32  // the id that other nodes get in a handshake; -1: not registered yet
	secrets  *secrets.Ring // nil: the cluster has none
	// secretGiven is true if the newest secret did not come from the data directory.
	secretGiven bool
	// refusals counts how often gossip has reported that all nodes refuse this one. Only the
	// goroutine of gossip uses it.
	refusals int
}

// connectionOptions returns the options of all connections with other nodes.
func (n *Node) connectionOptions() rpc.Options {
	return rpc.Options{
		Self: func() rpc.Identity {
			id := calls.Identify(n.dir, wire.BrokerID(n.connections.brokerID.Load()))
			id.HoldsHistory = n.dir.HoldsHistory(n.metadata.Image())
			return id
		},
		Secrets: n.connections.secrets, Check: n.checkNode, Log: n.log, Dial: n.testHooks.Dial,
		OnPeerDisconnected: func(peer rpc.Identity) { n.controlPlane.suspect(peer.Directory) },
	}
}

// checkNode returns an error if this node must refuse another node. There are three possible
// reasons:
//
//   - the metadata of the other node is of another history (see [metadata.HistoryID]);
//   - the other node runs from an older copy of its directory;
//   - two nodes run from copies of one directory, and these copies have the same generation.
func (n *Node) checkNode(other rpc.Identity) error {
	if other.HistoryID != n.dir.HistoryID {
		return n.refuseOtherHistory(other, n.dir.HoldsHistory(n.metadata.Image()))
	}
	b := n.metadata.Image().BrokerByDirectory(other.Directory)
	switch {
	case b == nil:
		return nil
	case uint64(other.Generation) < b.Generation:
		return fmt.Errorf("broker %d has registered generation %d of its directory, and the refused node has generation %d: the refused node runs from a stale snapshot of the directory. Remove the copy, or let the node join with a new directory", b.Broker, b.Generation, other.Generation)
	case uint64(other.Generation) == b.Generation && other.Nonce != b.Nonce:
		return fmt.Errorf("broker %d has registered generation %d of its directory from another process: two nodes run from copies of one directory, or the refused node runs from a stale snapshot. Stop it, remove its copy, and let it join with a new directory: see 'Replace a node' in 'kraftgo manual repair'", b.Broker, b.Generation)
	}
	return nil
}

// keepSecrets writes the secrets that this node was started with into the data directory.
func (n *Node) keepSecrets() error {
	s := datadir.Secrets{Known: n.connections.secrets.All(), Gossip: n.connections.secrets.ForGossip()}
	return n.dir.KeepSecrets(s, n.connections.secretGiven)
}

// forkDetector returns the check that keeps this node from forking the cluster, if it is the only
// voter.
func (n *Node) forkDetector() *calls.ForkDetector {
	return &calls.ForkDetector{Dir: n.dir, Address: n.sockets.InternalAddr, Connection: n.connectionOptions(), Client: n.connections.client, Quorum: n.quorum}
}
