package streams

import "github.com/kraftgo/kraftgo/wire"

// A group gets its empty target when its last member leaves. So the time of that target says how long the
// group has been empty.

// NoteIfEmpty sets the time at which the group has become empty, if it is empty and has none.
func (g *Group) NoteIfEmpty(now wire.Timestamp) {
	if len(g.members) == 0 && g.targetAt == 0 {
		g.targetAt = now
		g.changed.mark(targetEpochRecord, "")
	}
}

// EmptySince returns when the group has become empty, or NoTimestamp.
func (g *Group) EmptySince() wire.Timestamp {
	if len(g.members) > 0 || g.targetAt == 0 {
		return wire.NoTimestamp
	}
	return g.targetAt
}
