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
	replaced  []shard.Record // delete the classic group that this one replaces; the next batch has them
	isWriting bool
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
	for _, r := range g.Wake(s.step(g.ID())) {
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
	id, config := g.ID(), s.c.config()
	g.isWriting, g.changedAt, g.afterThis, g.afterNext = true, s.now().Now, g.afterNext, nil
	var records []shard.Record
	var successor *record.GroupMetadataValue
	if g.IsAllClassic() && config.Consumers.MayDowngrade && g.Size() <= config.MaxSize {
		successor = g.Downgrade(s.step(id))
		records = append(encode(g.Tombstones()), shard.Record{Key: groupKey(id), Value: record.Append(nil, successor, groupMetadataVersion)})
	} else {
		records, g.replaced = append(g.replaced, encode(g.TakeRecords())...), nil
	}
	s.WriteFor(id, records, func(code wire.ErrorCode) {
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
		g.stop(s, wire.ErrCoordinatorNotAvailable)
		next := classicGroup{classic.Load(id, s.groupConfig(), successor, s.now().Now)}
		s.add(next)
		s.runEffects(next, next.Rebalance(s.now()))
	}
}

// refusalOfWrite is [classic.RefusalOf] for a write of the shard, which may also have ended.
func refusalOfWrite(code wire.ErrorCode) wire.ErrorCode {
	if code == wire.ErrNotCoordinator {
		return code
	}
	return classic.RefusalOf(code)
}
