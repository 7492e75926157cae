package api

import (
	"slices"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/wire"
)

// findPartition returns a partition of which this broker has a replica, or the error code for the
// client. If byID is true, the topic is given by its id, and otherwise by its name.
func (b *Broker) findPartition(name string, id wire.TopicID, byID bool, p wire.Partition) (*replica.Partition, wire.ErrorCode) {
	var found *replica.Partition
	if byID {
		found = b.Partitions.Partition(wire.TopicIDPartition{Topic: id, Partition: p})
	} else {
		found = b.Partitions.PartitionByName(name, p)
	}
	if found != nil {
		return found, wire.ErrNone
	}
	image := b.Controller.Image()
	var t *metadata.Topic
	if byID {
		if t = image.TopicByID(id); t == nil {
			return nil, wire.ErrUnknownTopicID
		}
	} else {
		t = image.Topic(name)
	}
	if t == nil || p < 0 || int(p) >= len(t.Partitions) {
		return nil, wire.ErrUnknownTopicOrPartition
	}
	if slices.Contains(t.Partitions[p].Replicas, b.ID) && (b.Disk.Err() != nil || b.Disk.IsOffline(wire.TopicIDPartition{Topic: t.ID, Partition: p})) {
		return nil, wire.ErrKafkaStorageError // the replica is not open, since its disk has failed
	}
	return nil, wire.ErrNotLeaderOrFollower
}

// findLedPartition returns a partition that this broker leads, and ErrNone. The parameter epoch is
// the leader epoch that the client expects; NoLeaderEpoch: any. If the code is not ErrNone, the
// caller must not use the partition, which may be nil. The code is NOT_LEADER_OR_FOLLOWER while
// this broker's state is too old to answer reads (see [Broker.MayServeReads]).
func (b *Broker) findLedPartition(topic string, partition wire.Partition, epoch wire.LeaderEpoch) (*replica.Partition, wire.ErrorCode) {
	// This comes first. Otherwise the broker could catch up after its old role was checked.
	isRecent := b.MayServeReads()
	p, code := b.findPartition(topic, wire.TopicID{}, false, partition)
	if code == wire.ErrNone {
		code = p.CheckLeads(epoch)
	}
	if code == wire.ErrNone && !isRecent {
		code = wire.ErrNotLeaderOrFollower
	}
	return p, code
}

// checkTopic returns ErrNone if the client of a request may do an operation on a topic. If byID is
// true, the topic is given by its id, and otherwise by its name.
//
// An id that is not in the metadata belongs to a deleted topic, or to none. It is refused here,
// because this broker may still have the deleted topic's partitions open, and they must not be
// served. They stay open until their files are removed.
func (b *Broker) checkTopic(r *listen.Request, op auth.Operation, name string, id wire.TopicID, byID bool) wire.ErrorCode {
	if byID {
		t := b.Controller.Image().TopicByID(id)
		if t == nil {
			return wire.ErrUnknownTopicID
		}
		name = t.Name
	}
	if !b.may(r, op, auth.Topic, name) {
		return wire.ErrTopicAuthorizationFailed
	}
	return wire.ErrNone
}

// nodeEndpoint is the address of a broker. It has the same fields as the types for addresses in the
// responses to Produce and Fetch, and is converted to them.
type nodeEndpoint struct {
	NodeID wire.BrokerID
	Host   string
	Port   int32
	Rack   *string
}

// nodeEndpoints returns the addresses of brokers for clients of a listener, each broker once. It
// leaves out brokers without that listener.
func nodeEndpoints(image *metadata.Image, listener string, ids []wire.BrokerID) []nodeEndpoint {
	var out []nodeEndpoint
	ids = slices.Clone(ids)
	slices.Sort(ids)
	for _, id := range slices.Compact(ids) {
		if broker := image.Broker(id); broker != nil {
			if e, ok := listenerEndpoint(broker, listener); ok {
				out = append(out, nodeEndpoint{broker.Broker, e.Host, int32(e.Port), broker.Rack})
			}
		}
	}
	return out
}
