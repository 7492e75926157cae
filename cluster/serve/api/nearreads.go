package api

import (
	"slices"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/condition"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/replication"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/wire"
)

// nearestReplica returns the replica that a consumer in a rack should fetch from instead of this
// leader, or NoBroker. It chooses among the in-sync replicas in that rack whose logs have the
// offset: the one with the highest log end, then the one that was caught up last, then the one with
// the highest id. If the leader itself is in the rack, there is no better one (Kafka's
// RackAwareReplicaSelector).
func (f *fetch) nearestReplica(p *replica.Partition, offset wire.Offset) wire.BrokerID {
	// Without a controller no broker has a session, and each follower would send the consumer back.
	if !f.conditions.isAlive || !f.hasNearFollower(p) {
		return wire.NoBroker
	}
	image := f.broker.Controller.Image()
	var best replication.FollowerStatus
	found := wire.NoBroker
	for _, r := range p.ReadableFollowers(offset) {
		if !f.isNear(image, p, r.Broker) {
			continue
		}
		if found == wire.NoBroker || r.Marks.End > best.Marks.End || r.Marks.End == best.Marks.End && r.LastCaughtUp >= best.LastCaughtUp {
			best, found = r, r.Broker
		}
	}
	return found
}

// hasNearFollower reports whether the metadata has a replica that is nearer to the consumer than this broker.
func (f *fetch) hasNearFollower(p *replica.Partition) bool {
	image := f.broker.Controller.Image()
	if own := image.Broker(f.broker.ID); own != nil && own.Rack != nil && *own.Rack == f.rack {
		return false
	}
	t := image.TopicByID(p.ID.Topic)
	if t == nil || int(p.ID.Partition) >= len(t.Partitions) {
		return false
	}
	return slices.ContainsFunc(t.Partitions[p.ID.Partition].ISR, func(id wire.BrokerID) bool { return f.isNear(image, p, id) })
}

// isNear reports whether the metadata lets a follower serve the consumer, which is in its rack.
func (f *fetch) isNear(image *metadata.Image, p *replica.Partition, follower wire.BrokerID) bool {
	b := image.Broker(follower)
	if b == nil || b.Rack == nil || *b.Rack != f.rack || !servesNearby(image, p.ID, follower) {
		return false
	}
	return len(nodeEndpoints(image, f.request.Listener(), []wire.BrokerID{follower})) > 0
}

// servesNearby reports whether the metadata lets a follower serve the consumers in its rack. Leaders
// and followers go by the same rule, so that they do not send a consumer back and forth.
func servesNearby(image *metadata.Image, id wire.TopicIDPartition, follower wire.BrokerID) bool {
	t := image.TopicByID(id.Topic)
	if t == nil || int(id.Partition) >= len(t.Partitions) || !slices.Contains(t.Partitions[id.Partition].ISR, follower) {
		return false
	}
	return control.ReplicaConditions(image, t, id.Partition, follower).For(condition.FollowerFetch) == condition.Yes
}

// referToLeader names the leader as the preferred replica if this broker is a follower that has nothing
// for a consumer, and may never get more. An error would not do: franz-go retries at the same follower
// until the leader epoch changes.
func (f *fetch) referToLeader(o *fetched) {
	p := o.partition
	isRefused := o.code == wire.ErrNotLeaderOrFollower
	if p == nil || o.size > 0 || o.isDiverging || o.pending != nil || o.code != wire.ErrNone && !isRefused {
		return
	}
	leader, _ := p.Leader()
	if leader == wire.NoBroker || leader == f.broker.ID {
		return
	}
	image := f.broker.Controller.Image()
	// A consumer of another rack takes this broker for the leader, and needs the error.
	if own := image.Broker(f.broker.ID); own == nil || own.Rack == nil || *own.Rack != f.rack {
		return
	}
	if !isRefused && f.conditions.isAlive && servesNearby(image, p.ID, f.broker.ID) {
		return
	}
	o.code, o.preferredReplica, o.isReferredBack = wire.ErrNone, leader, true
	o.highWatermark = p.HighWatermark()
	o.lastStable, o.logStart = p.Log().LastStableOffset(o.highWatermark), p.Log().Start()
}
