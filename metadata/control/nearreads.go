package control

import (
	"cmp"
	"slices"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/wire"
)

// FollowerFetching is among the features of a broker that was started with the rack-aware selector. Like
// [IgnoredCase], it is never finalized.
var FollowerFetching = metadata.FeatureRange{Name: "kraftgo.follower.fetching", Max: 1}

// strandsConsumers reports whether a follower that may have the consumers of its rack goes down.
// It cannot send them back itself, and franz-go would wait for it for 30 minutes unless the leader
// epoch rises. That includes a follower that has left the ISR before, since its disk may have hung
// from then on.
func (e *electionRules) strandsConsumers(topic string, p *metadata.PartitionInfo, isr []wire.BrokerID) bool {
	// A new epoch would make a coordinator load its state again.
	if InternalTopic(topic) || p.Leader == wire.NoBroker {
		return false
	}
	isGone := func(id wire.BrokerID) bool {
		return !slices.Contains(isr, id) && e.registered(id) && !e.live(id) && e.m.Broker(id).Rack != nil
	}
	if !slices.ContainsFunc(p.ISR, isGone) && !slices.ContainsFunc(intersect(e.stopping, p.Replicas), isGone) {
		return false
	}
	const setting = "replica.selector.class"
	all := metadata.Resource{Type: metadata.ResourceBroker}
	if selector := cmp.Or(e.m.Config(ownResource(p.Leader))[setting], e.m.Config(all)[setting]); selector != "" {
		return selector == config.RackAwareSelector
	}
	leader := e.m.Broker(p.Leader)
	return leader != nil && leader.Supports(FollowerFetching.Name) == FollowerFetching
}
