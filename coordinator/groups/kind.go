package groups

import (
	"time"

	"github.com/kraftgo/kraftgo/coordinator/groups/classic"
	"github.com/kraftgo/kraftgo/coordinator/groups/offset"
	"github.com/kraftgo/kraftgo/coordinator/shard"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// group is a group of any kind. Offsets, lists, deletions and timers are written against it. Each
// kind is a pure state machine in a package of its own, with an adapter here.
type group interface {
	ID() string
	// listed returns the group's type and state.
	listed() message.ListGroupsResponseGroup
	Size() int // the number of members
	isEmpty() bool
	checkCommit(now classic.StepTime, c *offset.Commit) wire.ErrorCode
	checkFetch(member *string, epoch int32) wire.ErrorCode
	// isSubscribed reports whether a member subscribes to a topic, or may do so.
	isSubscribed(topic string) bool
	// expiry returns how the group's offsets expire. The result ok is false if none may now.
	expiry() (info offset.GroupInfo, ok bool)
	// tombstones returns the records that delete the group, without its offsets.
	tombstones() []shard.Record
	// barrier returns the barrier for [shard.Shard.Lose].
	barrier() []shard.Record
	// NextDue returns when wake must be called next, and whether it must be.
	NextDue() (time.Duration, bool)
	wake(s *groupShard)
	// stop refuses the requests that wait in the group, which is not used afterwards.
	stop(s *groupShard, code wire.ErrorCode)
}

// classicGroup is a group of the classic protocol.
type classicGroup struct{ *classic.Group }

func (g classicGroup) listed() message.ListGroupsResponseGroup {
	return message.ListGroupsResponseGroup{GroupID: g.ID(), ProtocolType: g.ProtocolType(), GroupState: g.State().String(), GroupType: "classic"}
}

func (g classicGroup) isEmpty() bool { return g.State() == classic.Empty }

func (g classicGroup) checkCommit(now classic.StepTime, c *offset.Commit) wire.ErrorCode {
	if c.InTransaction {
		return g.CheckCommitInTransaction(now, c.Member, c.Instance, c.Epoch)
	}
	return g.CheckCommit(now, c.Member, c.Instance, c.Epoch)
}

func (g classicGroup) checkFetch(*string, int32) wire.ErrorCode { return wire.ErrNone }

// Only the members of consumer groups say to which topics they subscribe. The members of other
// groups may use any topic.
func (g classicGroup) isSubscribed(topic string) bool {
	return !g.isEmpty() && (g.ProtocolType() != consumerProtocol || g.Subscribed(topic, subscription))
}

func (g classicGroup) expiry() (offset.GroupInfo, bool) {
	info := offset.GroupInfo{HadMembers: g.ProtocolType() != "", Empty: g.isEmpty(), StateChanged: g.ChangedAt()}
	if info.StateChanged == 0 {
		info.StateChanged = wire.NoTimestamp
	}
	return info, g.isEmpty() || g.State() == classic.Stable
}

func (g classicGroup) tombstones() []shard.Record { return []shard.Record{{Key: groupKey(g.ID())}} }
func (g classicGroup) barrier() []shard.Record    { return nil } // one record has its whole state
func (g classicGroup) wake(s *groupShard)         { s.runEffects(g, g.Wake(s.now())) }

func (g classicGroup) stop(s *groupShard, code wire.ErrorCode) { s.runEffects(g, g.Stop(code)) }

// awaitsJoin reports whether a client was given a member id for a group, and has not joined yet.
func awaitsJoin(g group) bool {
	c, ok := g.(classicGroup)
	return ok && c.AwaitsJoin()
}

func isShareGroup(g group) bool {
	_, ok := g.(*shareGroup)
	return ok
}
