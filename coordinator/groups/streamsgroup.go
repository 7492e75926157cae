package groups

import (
	"time"

	"github.com/kraftgo/kraftgo/coordinator/groups/classic"
	"github.com/kraftgo/kraftgo/coordinator/groups/consumer"
	"github.com/kraftgo/kraftgo/coordinator/groups/offset"
	"github.com/kraftgo/kraftgo/coordinator/groups/streams"
	"github.com/kraftgo/kraftgo/coordinator/shard"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// streamsType is both the type and the protocol type of streams groups.
const streamsType = "streams"

// streamsGroup is a group of KIP-1071.
type streamsGroup struct {
	*streams.Group
	batches
	topics func() Topics

	isLookingUp bool          // the ends of changelogs
	nextLookup  time.Duration // none is begun before
	nextWaitLog time.Duration // no join that must wait is logged before
}

func (s *groupShard) newStreamsGroup(g *streams.Group) *streamsGroup {
	return &streamsGroup{Group: g, topics: s.c.opts.Topics}
}

func (g *streamsGroup) listed() message.ListGroupsResponseGroup {
	return message.ListGroupsResponseGroup{GroupID: g.ID(), ProtocolType: streamsType, GroupState: g.State(), GroupType: streamsType}
}

func (g *streamsGroup) isEmpty() bool                  { return g.Size() == 0 }
func (g *streamsGroup) isSubscribed(topic string) bool { return g.Subscribed(topic) }

func (g *streamsGroup) checkCommit(_ classic.StepTime, c *offset.Commit) wire.ErrorCode {
	return g.CheckCommit(c, g.topics())
}

func (g *streamsGroup) checkFetch(member *string, epoch int32) wire.ErrorCode {
	return g.CheckFetch(member, epoch)
}

// Offsets are kept for their retention after the group has become empty, as in a classic group: Kafka Streams
// commits none for a partition without new records. During a write, that time may not be noted yet.
func (g *streamsGroup) expiry() (offset.GroupInfo, bool) {
	return offset.GroupInfo{HadMembers: true, Empty: g.isEmpty(), StateChanged: g.EmptySince()}, !g.isEmpty() || !g.isWriting
}

func (g *streamsGroup) tombstones() []shard.Record { return g.withReplaced(g.Tombstones()) }
func (g *streamsGroup) barrier() []shard.Record    { return barrierOf(g.ID()) }

func (g *streamsGroup) takeBatch(s *groupShard) ([]shard.Record, func()) {
	g.NoteIfEmpty(s.now().Wall)
	return g.withReplaced(g.TakeRecords()), func() {}
}

func (g *streamsGroup) wake(s *groupShard) {
	s.wakeMembers(g, func() []consumer.Removal { return g.Wake(s.now().Now) })
}

func (g *streamsGroup) stop(s *groupShard, code wire.ErrorCode) {
	g.Stop()
	s.stopBatches(g, code)
}
