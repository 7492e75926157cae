package classic

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/wire/message"
)

// The functions of this file update the counts with each change, so that a join need not look at
// all other members.

// counts has values that are computed from the group's members: two kinds of counts, and the time
// of the next wake-up. The set methods below update these values, and only they may change the
// member fields that are counted.
type counts struct {
	joining   int            // members with a JoinGroup request that has no response yet
	protocols map[string]int // number of members that support each protocol
	// nextWake is the earliest time at which Wake may have something to do, on the clock of
	// StepTime.Now. It is the constant never if Wake has nothing to do until the group changes.
	nextWake time.Duration
}

const never = time.Duration(math.MaxInt64)

// setJoinRequest sets the member's JoinGroup request that has no response yet; 0: there is no such
// request.
func (g *Group) setJoinRequest(m *member, to Token) {
	if m.joinRequest != 0 {
		g.counts.joining--
	}
	if to != 0 {
		g.counts.joining++
	}
	m.joinRequest = to
}

// setProtocols replaces the protocols of a member. The list is nil if the member is removed.
func (g *Group) setProtocols(m *member, list []message.JoinGroupRequestProtocol) {
	for _, p := range m.protocols {
		if g.counts.protocols[p.Name]--; g.counts.protocols[p.Name] == 0 {
			delete(g.counts.protocols, p.Name)
		}
	}
	for _, p := range list {
		g.counts.protocols[p.Name]++
	}
	m.protocols = list
}

// scheduleWake notes that [Group.Wake] may have something to do at that time. It may also find
// nothing to do then, for example if a heartbeat has moved the end of a session meanwhile.
func (g *Group) scheduleWake(at time.Duration) { g.counts.nextWake = min(g.counts.nextWake, at) }

// setSessionEnd sets the end of a member's session.
func (g *Group) setSessionEnd(m *member, at time.Duration) {
	m.sessionEnd = at
	g.scheduleWake(at)
}

// setJoinDeadline sets when the join phase ends at the latest.
func (g *Group) setJoinDeadline(at time.Duration) {
	g.joinDeadline = at
	g.scheduleWake(at)
}

// commonProtocols returns the protocols that all members support, sorted by name.
func (g *Group) commonProtocols() []string {
	var out []string
	for name, n := range g.counts.protocols {
		if n == len(g.members) {
			out = append(out, name)
		}
	}
	slices.Sort(out)
	return out
}

// NextDue returns the time at which the driver (coordinator/groups) must call [Group.Wake] next,
// on the clock of StepTime.Now. It returns false if no call is needed until the group changes.
func (g *Group) NextDue() (time.Duration, bool) { return g.counts.nextWake, g.counts.nextWake != never }

// findNextDue returns the time at which Wake has something to do next. It computes this time anew,
// from the whole group. It returns the constant never if Wake has nothing to do until the group
// changes.
func (g *Group) findNextDue() time.Duration {
	next := never
	for _, p := range g.pendingIDs {
		d := p.expires
		next = min(next, d)
	}
	for _, m := range g.members {
		// As in Wake, a session does not end while the member waits for a response. But the session
		// of a new member may end while it waits for the response to its JoinGroup request.
		if !(m.joinRequest != 0 && !m.isNew || m.syncRequest != 0) {
			next = min(next, m.sessionEnd)
		}
		if (g.state == CompletingRebalance || g.state == Stable) && m.syncDeadline != 0 {
			next = min(next, m.syncDeadline)
		}
	}
	if g.state == PreparingRebalance {
		next = min(next, g.joinDeadline)
	}
	return next
}

// checkCounts panics if the counts differ from the members.
func (g *Group) checkCounts() {
	joining, protocols := 0, map[string]int{}
	for _, m := range g.members {
		if m.joinRequest != 0 {
			joining++
		}
		for _, p := range m.protocols {
			protocols[p.Name]++
		}
	}
	if joining != g.counts.joining || len(protocols) != len(g.counts.protocols) {
		panic(fmt.Sprintf("group %s: %d members wait for a join response, and the protocols are %v; the counts are %+v", g.id, joining, protocols, g.counts))
	}
	for name, n := range protocols {
		if g.counts.protocols[name] != n {
			panic(fmt.Sprintf("group %s: protocol %s is supported by %d members, and counted %d times", g.id, name, n, g.counts.protocols[name]))
		}
	}
	if at := g.findNextDue(); at < g.counts.nextWake {
		panic(fmt.Sprintf("group %s: Wake is due at %s, and scheduled only at %s", g.id, at, g.counts.nextWake))
	}
}
