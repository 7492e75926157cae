package groups

import (
	"github.com/kraftgo/kraftgo/coordinator/groups/classic"
	"github.com/kraftgo/kraftgo/wire"
)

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

// admitsJoin reports whether there is memory for what a JoinGroup request adds.
func (s *groupShard) admitsJoin(caller *Caller, id string, j *classic.Join) bool {
	if g, ok := s.groups[id].(interface{ JoinGrows(*classic.Join) bool }); ok {
		return !caller.MayOnlyRejoin || !g.JoinGrows(j) || caller.admitGrowth()
	}
	return j.Member != "" || s.admitsNewMember(caller, id)
}

// admitsHeartbeat is admitsJoin for a heartbeat with a member epoch. That of a member that was removed
// adds nothing, and must reach the group: only its error makes the client give up its partitions.
func admitsHeartbeat[Request any](s *groupShard, caller *Caller, id string, epoch int32, q Request) bool {
	if g, ok := s.groups[id].(interface{ HeartbeatGrows(Request) bool }); ok {
		return !caller.MayOnlyRejoin || !g.HeartbeatGrows(q) || caller.admitGrowth()
	}
	return epoch != 0 || s.admitsNewMember(caller, id)
}

// admitsNewMember reports whether there is memory for a member, and for its group if that is new too.
func (s *groupShard) admitsNewMember(caller *Caller, id string) bool {
	return caller.admitGrowth() && s.admits(caller, id)
}

// admitGrowth reports whether the request may add a member, or let one grow.
func (c *Caller) admitGrowth() bool {
	if c.MayOnlyRejoin && c.OnGrowthRefused != nil {
		c.OnGrowthRefused()
	}
	return !c.MayOnlyRejoin
}

// Kept returns the number of groups in memory, and the bytes of their ids and assignments.
func (c *Coordinator) Kept() (groups, bytes int64) {
	return c.groupCount.Load(), c.idBytes.Load() + c.assignedBytes.Load()
}

// countAssignments is called when the assignments of a group may have changed. They grow with its
// topics, so no request shows their size. Share and streams groups have bounds of their own for them.
func (s *groupShard) countAssignments(id string) {
	bytes := 0
	if g, ok := s.groups[id].(interface{ AssignedBytes() int }); ok {
		bytes = g.AssignedBytes()
	}
	if bytes == s.assignedBytes[id] {
		return
	}
	s.c.assignedBytes.Add(int64(bytes - s.assignedBytes[id]))
	s.assignedBytes[id] = bytes
	if bytes == 0 {
		delete(s.assignedBytes, id)
	}
}

// put adds a group, or replaces the one with its id.
func (s *groupShard) put(g group) {
	if s.groups[g.ID()] == nil {
		s.c.groupCount.Add(1)
		s.c.idBytes.Add(int64(len(g.ID())))
	}
	s.groups[g.ID()] = g
	s.countAssignments(g.ID())
}

// drop removes a group from memory.
func (s *groupShard) drop(id string) {
	if s.groups[id] != nil {
		s.c.groupCount.Add(-1)
		s.c.idBytes.Add(-int64(len(id)))
	}
	delete(s.groups, id)
	s.countAssignments(id)
}
