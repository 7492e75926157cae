package groups

import (
	"cmp"
	"slices"

	"github.com/kraftgo/kraftgo/coordinator/groups/classic"
	"github.com/kraftgo/kraftgo/coordinator/groups/offset"
	"github.com/kraftgo/kraftgo/coordinator/shard"
	"github.com/kraftgo/kraftgo/replication/share"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/record"
)

// MirroredOffset is an offset that a group has committed in another cluster.
type MirroredOffset struct {
	Topic       string           `json:"Topic"`
	TopicID     wire.TopicID     `json:"TopicID"` // in this cluster
	Partition   wire.Partition   `json:"Partition"`
	Offset      wire.Offset      `json:"Offset"` // -1: it is deleted, unless a client has committed it here
	LeaderEpoch wire.LeaderEpoch `json:"LeaderEpoch"`
	Metadata    string           `json:"Metadata"`
	// IsChanged says that the group has just committed this offset there. Otherwise the offset does not replace
	// a higher one that a client has committed here: it may have moved, and read on.
	IsChanged bool `json:"IsChanged"`
	IsShare   bool `json:"IsShare,omitempty"` // it is the start offset of a share group
	// IsFloor says that the offset is committed only if the group has none, or a lower one.
	IsFloor bool `json:"IsFloor,omitempty"`
}

// ErrAhead is the result of [Coordinator.CopyOffsets] for a group without members that keeps a higher offset. Its other
// offsets are committed.
const ErrAhead = wire.ErrOffsetOutOfRange

// CopyOffsets commits those of the offsets that differ from the group's. It calls reply when they are
// committed, or with an error: NON_EMPTY_GROUP if some differ, and the group has members;
// INCONSISTENT_GROUP_PROTOCOL if it is a share group in only one of the clusters. With isTrial, nothing
// is committed, and the result is the same.
func (c *Coordinator) CopyOffsets(id string, offsets []MirroredOffset, isTrial bool, reply func(wire.ErrorCode)) {
	c.runOnShard(id, func(s *groupShard) {
		s.AfterWrites(id, func() {
			isShare := isShareGroup(s.groups[id]) || s.groups[id] == nil && slices.ContainsFunc(offsets, func(o MirroredOffset) bool { return o.IsShare && o.Offset >= 0 })
			offsets = slices.DeleteFunc(offsets, func(o MirroredOffset) bool { return o.IsShare != isShare && o.Offset < 0 })
			switch {
			case s.IsLost(id):
				reply(wire.ErrCoordinatorLoadInProgress)
				return
			case slices.ContainsFunc(offsets, func(o MirroredOffset) bool { return o.IsShare != isShare }):
				reply(wire.ErrInconsistentGroupProtocol)
				return
			case isShare:
				s.copyStartOffsets(id, offsets, isTrial, reply)
				return
			}
			changes, result := s.mirroredChanges(id, offsets)
			if len(changes) == 0 || isTrial {
				reply(result)
				return
			}
			if s.groups[id] == nil {
				s.addClassic(id)
			}
			s.WriteBatches(shard.NoProducer, id, changes, func(code wire.ErrorCode) {
				if code != wire.ErrNone {
					result = classic.RefusalOf(code)
				}
				reply(result)
			})
		}, reply)
	}, reply)
}

// mirroredChanges returns the records for [Coordinator.CopyOffsets].
func (s *groupShard) mirroredChanges(id string, offsets []MirroredOffset) (changes []shard.Record, result wire.ErrorCode) {
	var info offset.GroupInfo
	g := s.groups[id]
	if g != nil {
		info, _ = g.expiry()
	}
	store, ok := s.Store()
	if !ok || s.IsWriting(id) || s.IsLost(id) {
		return nil, wire.ErrCoordinatorLoadInProgress
	}
	for _, o := range offsets {
		key := offsetKey(id, o.Topic, o.Partition)
		value, err := store.Get(key)
		if err != nil {
			return nil, wire.ErrNotCoordinator
		}
		var old record.OffsetCommitValue
		isValid := false
		if value != nil {
			old, err = decodeOffset(value)
			isValid = err == nil && !offset.Stale(&old, o.TopicID)
		}
		isOwn := info.HadMembers || isValid && !old.IsMirrored
		if o.Offset < 0 {
			if value != nil && !isOwn {
				changes = append(changes, shard.Record{Key: key})
			}
			continue
		}
		isEqual := old.Offset == o.Offset && old.Metadata == o.Metadata && old.LeaderEpoch == o.LeaderEpoch
		if isValid && (isEqual || old.Offset >= o.Offset && (o.IsFloor || isOwn && !o.IsChanged)) {
			if old.Offset > o.Offset && !o.IsFloor && (g == nil || g.isEmpty()) {
				result = ErrAhead
			}
			continue
		}
		if g != nil && !g.isEmpty() || s.table.isPending(key) {
			return nil, wire.ErrNonEmptyGroup
		}
		v := record.OffsetCommitValue{TopicID: o.TopicID, Offset: o.Offset, LeaderEpoch: o.LeaderEpoch, Metadata: o.Metadata, CommitTimestamp: int64(s.now().Wall), ExpireTimestamp: -1, IsMirrored: true}
		changes = append(changes, shard.Record{Key: key, Value: record.Append(nil, &v, offset.Version(&v))})
	}
	return changes, result
}

// copyStartOffsets is [Coordinator.CopyOffsets] for a share group. A partition counts as read here if a
// leader has opened its state since the last copy.
func (s *groupShard) copyStartOffsets(id string, offsets []MirroredOffset, isTrial bool, reply func(wire.ErrorCode)) {
	g, refusal := s.findShareGroup(id, true)
	if refusal != nil {
		reply(refusal.Code)
		return
	}
	var changed []wire.TopicIDPartition
	result := wire.ErrNone
	for _, o := range offsets {
		key := wire.TopicIDPartition{Topic: o.TopicID, Partition: o.Partition}
		progress, wasRead := share.Progress{End: -1}, false
		if p := g.partitions[key]; p != nil {
			progress.End, wasRead = p.End, p.Token != 0
			progress.Ranges, _ = share.DecodeRanges(p.Ranges, p.End) // the leader reports the error
		}
		switch start := progress.Start(); {
		case o.Offset == start && progress.End == start || o.Offset < 0 && wasRead || o.IsFloor && start >= o.Offset:
		case wasRead && start >= o.Offset && !o.IsChanged:
			if g.isEmpty() {
				result = ErrAhead
			}
		case !g.isEmpty():
			reply(wire.ErrNonEmptyGroup)
			return
		case isTrial:
		case o.Offset < 0:
			delete(g.partitions, key)
			changed = append(changed, key)
		case g.reset(s, key, ShareStart{Offset: o.Offset, LogEpoch: wire.NoLeaderEpoch}):
			changed = append(changed, key)
		default: // this broker's metadata lacks the topic
			result = wire.ErrUnknownTopicID
		}
	}
	if isTrial {
		reply(result)
		return
	}
	s.put(g)
	s.writeShares(g, changed, func(code wire.ErrorCode) { reply(cmp.Or(code, result)) })
}
