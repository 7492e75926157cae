package consumer

import (
	"github.com/kraftgo/kraftgo/coordinator/groups/offset"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/mutant"
)

// firstCommitWithEpoch is the first version of OffsetCommit for members of this protocol.
const firstCommitWithEpoch = 9

// CheckCommit returns ErrNone if offsets may be committed. A member may commit in an older epoch for
// the partitions that it has had since then (KIP-1251), because a rebalance that leaves them alone
// must not fail the commit.
func (g *Group) CheckCommit(c *offset.Commit) wire.ErrorCode {
	if c.Epoch < 0 && (len(g.members) == 0 || c.InTransaction && c.Member == "" && c.Instance == nil) {
		return wire.ErrNone
	}
	m := g.members[c.Member]
	switch {
	case m == nil:
		return wire.ErrUnknownMemberID
	case !c.InTransaction && !m.isClassic() && c.Version < firstCommitWithEpoch:
		return wire.ErrUnsupportedVersion
	case c.Epoch == m.epoch || mutant.CommitWithoutEpoch.On():
		return wire.ErrNone
	case c.Epoch > m.epoch:
		return m.wrongEpoch()
	}
	for p := range c.Partitions {
		since, has := m.assigned[p]
		if !has {
			since, has = m.revoking[p]
		}
		if !has || c.Epoch < since {
			return m.wrongEpoch()
		}
	}
	return wire.ErrNone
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
		return m.wrongEpoch()
	}
	return wire.ErrNone
}

func (m *member) wrongEpoch() wire.ErrorCode {
	if m.isClassic() {
		return wire.ErrIllegalGeneration
	}
	return wire.ErrStaleMemberEpoch
}
