package streams

import (
	"slices"

	"github.com/kraftgo/kraftgo/coordinator/groups/consumer"
	"github.com/kraftgo/kraftgo/coordinator/groups/offset"
	"github.com/kraftgo/kraftgo/wire"
)

// firstCommitWithEpoch is the first version of OffsetCommit for members of this protocol.
const firstCommitWithEpoch = 9

// CheckCommit returns ErrNone if offsets may be committed. A member may commit in an older epoch for the
// tasks that it has had since then (KIP-1251). A transaction cannot commit for a task that another member
// runs, in whatever epoch, since both would write the results of the same records.
func (g *Group) CheckCommit(c *offset.Commit, topics consumer.Topics) wire.ErrorCode {
	if c.Epoch < 0 && (len(g.members) == 0 || c.InTransaction && c.Member == "" && c.Instance == nil) {
		return wire.ErrNone
	}
	m := g.members[c.Member]
	switch {
	case m == nil:
		return wire.ErrUnknownMemberID
	case !c.InTransaction && c.Version < firstCommitWithEpoch:
		return wire.ErrUnsupportedVersion
	case c.Epoch > m.epoch:
		return wire.ErrStaleMemberEpoch
	case c.Epoch == m.epoch && !c.InTransaction:
		return wire.ErrNone
	}
	for p := range c.Partitions {
		isOwn, isForeign := false, false
		for _, i := range g.topology.readers[topics.Name(p.Topic)] {
			t := taskOf(i, p.Partition)
			isOwn = isOwn || m.runsSince(t, c.Epoch)
			isForeign = isForeign || slices.ContainsFunc(g.holders[t], func(o holder) bool { return o.isActive })
		}
		if !isOwn && (isForeign || c.Epoch < m.epoch) {
			return wire.ErrStaleMemberEpoch
		}
	}
	return wire.ErrNone
}

// runsSince reports whether a member has had a task as active from an epoch on.
func (m *member) runsSince(t task, epoch int32) bool {
	return slices.ContainsFunc([]holdings{m.assigned, m.revoking}, func(list holdings) bool {
		h, has := list.find(t)
		return has && h.isActive() && h.epoch <= epoch
	})
}

// CheckFetch returns ErrNone if offsets may be fetched. Tools name no member.
func (g *Group) CheckFetch(member *string, epoch int32) wire.ErrorCode {
	if member == nil && epoch < 0 {
		return wire.ErrNone
	}
	switch m := g.members[textOf(member)]; {
	case m == nil:
		return wire.ErrUnknownMemberID
	case epoch != m.epoch:
		return wire.ErrStaleMemberEpoch
	}
	return wire.ErrNone
}

// Subscribed reports whether the group has members, and its topology reads a topic.
func (g *Group) Subscribed(topic string) bool {
	return len(g.members) > 0 && g.topology.readers[topic] != nil
}
