package groups

import (
	"time"

	"github.com/kraftgo/kraftgo/coordinator/groups/classic"
	"github.com/kraftgo/kraftgo/coordinator/groups/consumer"
	"github.com/kraftgo/kraftgo/coordinator/groups/offset"
	"github.com/kraftgo/kraftgo/coordinator/shard"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
	"github.com/kraftgo/kraftgo/wire/record"
)

// consumerGroup is a group of KIP-848. Its records have only what has changed, so a batch makes
// sense only after the one before it. The group writes one batch at a time, and collects the changes
// that come meanwhile for the next one.
type consumerGroup struct {
	*consumer.Group
	replaced    []shard.Record // delete the classic group that this one replaces; the next batch has them
	isWriting   bool
	hasRemovals bool // wake has removed members whose tombstones wait for the next batch
	// afterThis and afterNext wait for the batch that is being written, and for the next one.
	afterThis, afterNext []func(wire.ErrorCode)
	changedAt            time.Duration // when the last batch was begun
	counted              int           // members that Coordinator.members has of this group

	isResolving     bool
	resolvedAt      time.Duration // when the regular expressions were last matched
	resolvedVersion int64         // of the topics at that time
}

func (g *consumerGroup) listed() message.ListGroupsResponseGroup {
	return message.ListGroupsResponseGroup{GroupID: g.ID(), ProtocolType: consumerProtocol, GroupState: g.State(), GroupType: "consumer"}
}

func (g *consumerGroup) isEmpty() bool                  { return g.Size() == 0 }
func (g *consumerGroup) isSubscribed(topic string) bool { return g.Subscribed(topic) }

func (g *consumerGroup) checkCommit(_ classic.StepTime, c *offset.Commit) wire.ErrorCode {
	return g.CheckCommit(c)
}

func (g *consumerGroup) checkFetch(member *string, epoch int32) wire.ErrorCode {
	return g.CheckFetch(member, epoch)
}

// Offsets expire by the time of their commit, also after the group has become empty.
func (g *consumerGroup) expiry() (offset.GroupInfo, bool) {
	return offset.GroupInfo{HadMembers: true, Empty: g.isEmpty(), StateChanged: wire.NoTimestamp}, true
}

func (g *consumerGroup) tombstones() []shard.Record {
	return append(g.replaced, encode(g.Tombstones())...)
}

// Kafka writes records of this type only as tombstones.
func (g *consumerGroup) barrier() []shard.Record {
	return []shard.Record{{Key: record.AppendKey(nil, &record.ConsumerGroupPartitionMetadataKey{GroupID: g.ID()})}}
}

func (g *consumerGroup) wake(s *groupShard) {
	if g.hasRemovals { // the next batch must not grow without a limit
		g.Postpone(s.now().Now)
		return
	}
	for _, r := range g.Wake(s.step(g.ID())) {
		g.hasRemovals = true
		s.c.opts.Log.Info("a member was removed from its group", "group", g.ID(), "member", r.Member, "reason", r.Reason)
	}
	s.afterChanges(g, func(wire.ErrorCode) {})
}

func (g *consumerGroup) stop(s *groupShard, code wire.ErrorCode) {
	g.Stop()
	s.countMembers(g, 0)
	waiting := g.afterNext
	g.afterNext = nil
	for _, f := range waiting {
		f(code)
	}
}

func encode(records []consumer.Record) []shard.Record {
	out := make([]shard.Record, len(records))
	for i, r := range records {
		if out[i].Key = record.AppendKey(nil, r.Key); r.Value != nil {
			out[i].Value = record.Append(nil, r.Value, 0)
		}
	}
	return out
}

// countMembers notes how many members a group has.
func (s *groupShard) countMembers(g *consumerGroup, n int) {
	if n != g.counted {
		s.c.members.Add(int64(n - g.counted))
		g.counted = n
	}
}

// afterChanges is called after each step of a group. It calls f with ErrNone when all changes of the
// group so far are committed, or else with the code for the client.
func (s *groupShard) afterChanges(g *consumerGroup, f func(wire.ErrorCode)) {
	s.noteNextDue(g)
	s.countMembers(g, g.Size())
	switch {
	case g.HasRecords():
		if g.afterNext = append(g.afterNext, f); !g.isWriting {
			s.writeChanges(g)
		}
	case g.isWriting:
		g.afterThis = append(g.afterThis, f)
	default:
		f(wire.ErrNone)
	}
}

// writeChanges writes the next batch of a group. If only classic members are left, the batch makes
// it a classic group.
func (s *groupShard) writeChanges(g *consumerGroup) {
	id := g.ID()
	g.isWriting, g.changedAt, g.afterThis, g.afterNext = true, s.now().Now, g.afterNext, nil
	g.hasRemovals = false
	var records []shard.Record
	successor, successorRecord := s.successorOf(g)
	if successor != nil {
		records, s.downgrading[id] = append(encode(g.Tombstones()), successorRecord), true
	} else {
		records, g.replaced = append(g.replaced, encode(g.TakeRecords())...), nil
	}
	s.WriteWhole(id, records, func(code wire.ErrorCode) {
		delete(s.downgrading, id)
		waiting := g.afterThis
		g.isWriting, g.afterThis = false, nil
		if code != wire.ErrNone {
			s.lose(id, g.barrier())
			code = refusalOfWrite(code)
		} else if s.groups[id] == g && g.HasRecords() {
			s.writeChanges(g)
		}
		for _, f := range waiting {
			f(code)
		}
	})
	if successor != nil {
		s.c.opts.Log.Info("a group uses the classic protocol again", "group", id, "members", g.Size())
		g.SwapMemory(s.loadClassic(id, successor).Group)
		g.stop(s, wire.ErrCoordinatorNotAvailable)
	}
}

// successorOf returns the classic group that replaces a consumer group now, or nil.
func (s *groupShard) successorOf(g *consumerGroup) (*record.GroupMetadataValue, shard.Record) {
	if config := s.c.config(); !g.IsAllClassic() || !config.Consumers.MayDowngrade || g.Size() > config.MaxSize {
		return nil, shard.Record{}
	}
	v := g.Downgrade(s.step(g.ID()))
	r := shard.Record{Key: groupKey(g.ID()), Value: record.Append(nil, v, groupMetadataVersion)}
	if shard.SizeOf(r) > s.MaxBatch() { // it could not write its next generation
		return nil, shard.Record{}
	}
	return v, r
}

// refusalOfWrite is [classic.RefusalOf] for a write of the shard, which may also have ended.
func refusalOfWrite(code wire.ErrorCode) wire.ErrorCode {
	if code == wire.ErrNotCoordinator {
		return code
	}
	return classic.RefusalOf(code)
}
