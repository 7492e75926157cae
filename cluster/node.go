package cluster

import (
	"context"

	"github.com/kraftgo/kraftgo/cluster/node"
	"github.com/kraftgo/kraftgo/cluster/node/hooks"
	"github.com/kraftgo/kraftgo/wire"
)

// Node is a running broker.
type Node struct{ node *node.Node }

func init() { hooks.PartsOf = func(n any) hooks.Parts { return n.(*Node).node.Parts() } }

// Start starts the node that the config describes. If the cluster cannot be reached, Start waits
// for it, at most until ctx ends. When Start returns without an error, the node serves clients.
func Start(ctx context.Context, c Config) (*Node, error) {
	n, err := node.Start(ctx, node.Config(c))
	if err != nil {
		return nil, err
	}
	return &Node{n}, nil
}

// Stop hands over the leaderships of the node, completes the requests that clients have sent, syncs
// everything, and closes the node. When ctx ends, it does not wait for requests any more.
func (n *Node) Stop(ctx context.Context) error { return n.node.Stop(ctx) }

// Failed returns a channel that gets the reason when the node cannot go on. The caller must then
// stop the node.
func (n *Node) Failed() <-chan error { return n.node.Failed() }

// Address has the addresses of a running node, and two ids: Cluster is the id of the node's
// cluster, and Broker is the id of its broker.
type Address struct {
	Cluster, Client, Internal, Gossip, Admin string
	Broker                                   wire.BrokerID
	Console                                  string // its URL; "": it is turned off
	// Registry is the address of the schema registry, and RegistryURL its URL on this machine; "": the node has no such listener.
	Registry, RegistryURL string
}

// Address returns the addresses at which clients, other nodes and operators reach this node.
func (n *Node) Address() Address { return Address(n.node.Address()) }

// HasSecret reports whether the cluster has a secret that its nodes share.
func (n *Node) HasSecret() bool { return n.node.HasSecret() }

// ErrDecommissioned is the reason why a node stops after it was removed from its cluster as
// planned. Such a node had no replicas any more.
var ErrDecommissioned = node.ErrDecommissioned

// IsRemoved reports whether a node has ended, or could not start, because its broker was removed from
// the cluster.
func IsRemoved(ended error) bool { return node.IsRemoved(ended) }

// CanStartAgain reports whether a node can be started again without a change by an operator. The
// parameter ended is the error with which the node ended or did not start. If the disk has failed
// (EIO or EROFS), the first result is false, since an operator must look at the disk.
//
// If the disk hangs or is full, the first result is true, but the new start can only succeed when
// the disk can be written again. The second result is true if the disk has no room. Then the caller
// should wait for room before it starts the node.
func CanStartAgain(ended error) (canRestart, diskWasFull bool) { return node.CanStartAgain(ended) }
