package groups

import (
	"github.com/kraftgo/kraftgo/coordinator/groups/classic"
	"github.com/kraftgo/kraftgo/coordinator/groups/offset"
	"github.com/kraftgo/kraftgo/coordinator/shard"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/record"
)

// RestoredPositions is where a group was in a topic of the backup. It has either offsets or the states of a share group.
type RestoredPositions struct {
	Group   string                                        `json:"group"`
	Offsets map[wire.Partition]record.OffsetCommitValue   `json:"offsets,omitempty"`
	Shares  map[wire.Partition]record.SharePartitionValue `json:"shares,omitempty"`
}

// RestorePositions gives a group its positions in a topic that is about to exist (see [Options.IsReserved]). The group may
// have members, since none of them can read the topic yet. A position that the group has in this topic stays, so a call
// that is repeated late does no harm. The code is INCONSISTENT_GROUP_PROTOCOL if the group has another type by now.
func (c *Coordinator) RestorePositions(topic string, id wire.TopicID, p RestoredPositions, reply func(wire.ErrorCode)) {
	c.runOnShard(p.Group, func(s *groupShard) {
		switch g := s.groups[p.Group]; {
		case c.opts.Topic(topic) != id:
			reply(wire.ErrUnknownTopicID)
		case s.IsLost(p.Group):
			reply(wire.ErrCoordinatorLoadInProgress)
		case len(p.Shares) > 0:
			s.restoreShares(id, p, reply)
		case isShareGroup(g):
			reply(wire.ErrInconsistentGroupProtocol)
		default:
			s.restoreOffsets(topic, id, p, reply)
		}
	}, reply)
}

func (s *groupShard) restoreOffsets(topic string, id wire.TopicID, p RestoredPositions, reply func(wire.ErrorCode)) {
	store, ok := s.Store()
	if !ok || !s.findGroup(p.Group) {
		reply(wire.ErrCoordinatorLoadInProgress)
		return
	}
	var changes []shard.Record
	beingWritten := s.KeysBeingWritten()
	for partition, v := range p.Offsets {
		key := offsetKey(p.Group, topic, partition)
		value, err := store.Get(key)
		if err != nil || beingWritten[string(key)] {
			reply(wire.ErrCoordinatorLoadInProgress)
			return
		}
		if old, err := decodeOffset(value); err != nil || old.TopicID != id {
			v = record.OffsetCommitValue{TopicID: id, Offset: v.Offset, LeaderEpoch: wire.NoLeaderEpoch, Metadata: v.Metadata, CommitTimestamp: int64(s.now().Wall), ExpireTimestamp: -1}
			changes = append(changes, shard.Record{Key: key, Value: record.Append(nil, &v, offset.Version(&v))})
		}
	}
	if len(changes) == 0 {
		reply(wire.ErrNone)
		return
	}
	if s.groups[p.Group] == nil {
		s.addClassic(p.Group)
	}
	s.WriteBatches(shard.NoProducer, p.Group, changes, func(code wire.ErrorCode) {
		if code != wire.ErrNone {
			code = classic.RefusalOf(code)
		}
		reply(code)
	})
}

func (s *groupShard) restoreShares(id wire.TopicID, p RestoredPositions, reply func(wire.ErrorCode)) {
	g, refusal := s.findShareGroup(p.Group, true)
	if refusal != nil {
		reply(refusal.Code)
		return
	}
	var changed []wire.TopicIDPartition
	for partition, v := range p.Shares {
		if key := (wire.TopicIDPartition{Topic: id, Partition: partition}); g.partitions[key] == nil {
			v.Token, v.Sequence, v.Opener, v.LeaderEpoch = 0, 0, 0, 0 // no leader has opened it
			g.set(s, key, v)
			changed = append(changed, key)
		}
	}
	s.put(g)
	s.writeShares(g, changed, reply)
}

func (c *Coordinator) isSaving(id wire.TopicID) bool {
	return c.opts.IsSaving != nil && !id.IsZero() && c.opts.IsSaving(id)
}
