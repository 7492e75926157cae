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

// consumerGroup is a group of KIP-848.
type consumerGroup struct {
	*consumer.Group
	batches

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

func (g *consumerGroup) barrier() []shard.Record { return barrierOf(g.ID()) }

func (g *consumerGroup) wake(s *groupShard) {
	s.wakeMembers(g, func() []consumer.Removal { return g.Wake(s.step(g.ID())) })
}

func (g *consumerGroup) stop(s *groupShard, code wire.ErrorCode) {
	g.Stop()
	s.stopBatches(g, code)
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

// takeBatch returns the records of the group's changes. If only classic members are left, they make it a
// classic group.
func (g *consumerGroup) takeBatch(s *groupShard) (_ []shard.Record, afterStart func()) {
	successor, successorRecord := s.successorOf(g)
	if successor == nil {
		return g.withReplaced(g.TakeRecords()), func() {}
	}
	s.downgrading[g.ID()] = true
	return append(encode(g.Tombstones()), successorRecord), func() {
		s.c.opts.Log.Info("a group uses the classic protocol again", "group", g.ID(), "members", g.Size())
		g.SwapMemory(s.loadClassic(g.ID(), successor).Group)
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
