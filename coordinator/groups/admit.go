package groups

import "github.com/kraftgo/kraftgo/wire"

// errNoMemory refuses a new group or member. All clients repeat a join or a commit after it.
const errNoMemory = wire.ErrCoordinatorLoadInProgress

// admits reports whether a group exists, or the caller may create it.
func (s *groupShard) admits(caller *Caller, id string) bool {
	if caller.AdmitGroup == nil || s.groups[id] != nil {
		return true
	}
	// The next clean-up brings all groups into memory, so they must count before another is added.
	return s.findAllGroups() && caller.AdmitGroup(id)
}

// admitsMember reports whether there is memory for the member that sends a request, and for its group
// if the request can create that.
func (s *groupShard) admitsMember(caller *Caller, group, member string, instance *string, canCreate bool) bool {
	if caller.MayOnlyRejoin {
		g, ok := s.groups[group].(interface{ HasMember(string, *string) bool })
		return ok && g.HasMember(member, instance)
	}
	return !canCreate || s.admits(caller, group)
}

// Kept returns the number of groups in memory, and the bytes of their ids.
func (c *Coordinator) Kept() (groups, idBytes int64) { return c.groupCount.Load(), c.idBytes.Load() }

// put adds a group, or replaces the one with its id.
func (s *groupShard) put(g group) {
	if s.groups[g.ID()] == nil {
		s.c.groupCount.Add(1)
		s.c.idBytes.Add(int64(len(g.ID())))
	}
	s.groups[g.ID()] = g
}

// drop removes a group from memory.
func (s *groupShard) drop(id string) {
	if s.groups[id] != nil {
		s.c.groupCount.Add(-1)
		s.c.idBytes.Add(-int64(len(id)))
	}
	delete(s.groups, id)
}
