package node

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/peers/calls"
	"github.com/kraftgo/kraftgo/cluster/peers/gossip"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/quorum"
	"github.com/kraftgo/kraftgo/wire"
)

// clusterView returns what the handlers of client requests need of the cluster.
func (n *Node) clusterView() clusterView {
	return clusterView{Client: n.connections.client, self: n.dir.Broker, quorum: n.quorum, image: n.metadata.Image, members: n.members, knownTopics: &n.coordinators.knownTopics}
}

// clusterView is the cluster as the handlers of client requests see it. It knows which broker is
// the controller, and sends requests to the controller and to other brokers. It implements
// [api.Cluster].
type clusterView struct {
	*calls.Client
	self   wire.BrokerID
	quorum calls.Quorum
	image  func() *metadata.Image
	// members returns the nodes that gossip finds alive, this one included; none: gossip has not
	// started.
	members     func() []gossip.Member
	knownTopics *topicsAtCoordinators
}

// Relay does what [calls.Client.Relay] does. But if there can be no controller now, it sends
// nothing, and returns an error at once. Otherwise the client would wait for a controller until its
// request times out.
func (c clusterView) Relay(ctx context.Context, id metadata.RequestID, caller auth.Caller, clientAddress string, frame []byte) ([]byte, error) {
	if err := c.checkQuorum(); err != nil {
		return nil, err
	}
	return c.Client.Relay(ctx, id, caller, clientAddress, frame)
}

// CreateTopics does what [calls.Client.CreateTopics] does. Like Relay, it returns an error at once
// if there can be no controller now.
func (c clusterView) CreateTopics(ctx context.Context, names ...string) error {
	if err := c.checkQuorum(); err != nil {
		return err
	}
	return c.Client.CreateTopics(ctx, names...)
}

// checkQuorum returns an error that names the voters that are away, if no controller is known and
// too few voters are alive to elect one. It returns nil if this node does not know the present
// voters.
func (c clusterView) checkQuorum() error {
	if c.ControllerID() != wire.NoBroker {
		return nil
	}
	status, err := c.quorum.Status()
	alive := c.members()
	if err != nil || len(alive) == 0 {
		// The caller now sends its request, and searches for the controller. This search finds out
		// what is wrong.
		return nil
	}
	voters := 0
	var away []string
	for _, v := range status.Members {
		if !v.Votes {
			continue
		}
		voters++
		if slices.ContainsFunc(alive, func(m gossip.Member) bool { return m.Directory == v.ID }) {
			continue
		}
		b := c.image().BrokerByDirectory(v.ID)
		if b == nil {
			// The broker of this voter was removed from the cluster, so this node does not know the
			// present voters. It gets no news of them, since it has left the quorum.
			return nil
		}
		away = append(away, fmt.Sprintf("broker %d at %s", b.Broker, v.Address))
	}
	if 2*len(away) < voters || voters == 0 {
		return nil
	}
	return fmt.Errorf("%w: no controller can be elected while these voters are away: %s", quorum.ErrNotLeader, strings.Join(away, ", "))
}

// ControllerID returns the broker that seems to be the controller; NoBroker if none is known.
func (c clusterView) ControllerID() wire.BrokerID {
	if c.quorum.LeaderTerm() != 0 {
		return c.self
	}
	if t, ok := c.Controller(); ok {
		if b := c.image().BrokerByDirectory(t.Directory); b != nil {
			return b.Broker
		}
	}
	return wire.NoBroker
}
