package node

import (
	"path/filepath"
	"time"

	"github.com/kraftgo/kraftgo/cluster/peers/gossip"
	"github.com/kraftgo/kraftgo/wire"
)

// joinGossip starts gossip, which looks for the other nodes. From then on this node also serves the
// calls of other nodes.
func (n *Node) joinGossip() error {
	s, puller := &n.sockets, n.controlPlane.puller
	self := gossip.Member{Cluster: n.dir.Cluster, HistoryID: n.dir.HistoryID, Directory: n.dir.ID, Nonce: n.dir.Nonce, Internal: s.InternalAddr, Gossip: s.GossipAddr}
	n.setMemberFields(&self)
	changed := make(chan struct{}, 1)
	g, err := gossip.Start(gossip.Options{
		TCP: s.GossipTCP, UDP: s.GossipUDP, Advertise: s.GossipAddr, Self: self, Secrets: n.connections.secrets, Seeds: n.config.Seeds,
		PeersFile: filepath.Join(n.config.Data, "peers.json"), Log: n.log, Dial: n.testHooks.Dial,
		OnChange: func() {
			puller.Wake()
			select {
			case changed <- struct{}{}:
			default:
			}
		},
		OnGone:    func(m gossip.Member) { n.controlPlane.suspect(m.Directory) },
		OnRefused: n.onRefusedByAll,
		IsRemoved: func(directory wire.UUID) bool { return n.metadata.Image().RemovedBrokerDirectory(directory) != nil },
	})
	if err != nil {
		return err
	}
	n.gossip.Store(g)
	n.run.background.Go(func() {
		if err := n.forkDetector().Watch(n.run.ctx, g, changed); err != nil {
			n.run.failStart(err)
		}
	})
	n.connections.listener.Serve(n.connections.server)
	puller.Wake()
	return nil
}

// onRefusedByAll is called every few seconds while every node that gossip calls refuses this node.
// If this node is still starting at the second call, its start fails. A node that has started
// already goes on, since the fault is possibly in the other nodes.
func (n *Node) onRefusedByAll(reason error) {
	if n.connections.refusals++; n.connections.refusals > 1 && n.run.starting.Load() {
		n.run.failStart(reason)
	}
}

// members returns the nodes that gossip knows now; none before gossip has started.
func (n *Node) members() []gossip.Member {
	if g := n.gossip.Load(); g != nil {
		return g.Members()
	}
	return nil
}

// setMemberFields sets those fields of this node's entry in gossip that can change while the node
// runs.
func (n *Node) setMemberFields(m *gossip.Member) {
	m.Broker = wire.BrokerID(n.connections.brokerID.Load())
	if r := n.dir.Rack; r != nil {
		m.Rack = *r
	}
	m.Leading = n.quorum.LeaderTerm() != 0
	// Only members of the quorum receive the log of raft.
	m.Voter = n.quorum.ReceivesLog(2 * time.Second)
}
