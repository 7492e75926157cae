package control

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/metadata/condition"
	"github.com/kraftgo/kraftgo/wire"
)

// QuorumMember is a member of the metadata quorum.
type QuorumMember struct {
	Directory wire.UUID
	Address   string // host:port in the quorum's configuration
	Votes     bool   // false: the member has no vote, and may be catching up with the log
}

// QuorumNode is a registered broker, as a possible member of the quorum. The controller measures
// the times.
type QuorumNode struct {
	Broker    wire.BrokerID
	Directory wire.UUID
	Rack      string
	Address   string        // host:port of its internal listener
	AliveFor  time.Duration // for how long the broker has been alive; 0: it is not alive
	DeadFor   time.Duration // for how long the broker has been dead; 0: it is not dead
	LastIndex wire.Index    // the last index in the broker's raft log, by its last report
}

// QuorumView is what the raft leader knows when it decides about the members of the quorum.
type QuorumView struct {
	Target       int        // number of voters if there are enough brokers: 1, 3 or 5
	Self         wire.UUID  // directory of the raft leader
	LastIndex    wire.Index // the last index in the raft leader's log
	StagedAt     wire.Index // the log has the staging of every member at or before this index
	Members      []QuorumMember
	Nodes        []QuorumNode                    // every registered broker
	Conditions   map[wire.BrokerID]condition.Set // see [AllConditions]
	MatchIndex   map[wire.UUID]wire.Index        // how much of the log a member has confirmed, which may be newer than its report
	Successors   map[wire.BrokerID]wire.BrokerID // see [Takeovers]
	Unresponsive map[wire.UUID]bool              // directories of members that cannot take over the leadership now, since they do not respond
}

// QuorumStep is one change of the quorum's membership.
type QuorumStep struct {
	Kind      QuorumStepKind
	Directory wire.UUID
	Address   string
	Why       string
}

// QuorumStepKind says what a step does.
type QuorumStepKind int

// These are the kinds of step. A broker is first staged: it becomes a member without a vote. When
// its log has nearly all entries, it is promoted and gets a vote. A voter that is to be replaced,
// or is not needed any more, is first demoted: it loses its vote, and stays a member until it is
// removed. A voter is removed without being demoted first if its directory belongs to no broker any
// more, or if an operator requests the removal. StageVoter and PromoteVoter also set the new
// address of a member. HandOver gives the leadership to another voter.
const (
	StageVoter QuorumStepKind = iota + 1
	PromoteVoter
	DemoteVoter
	RemoveMember
	HandOver
)

const (
	// voterDeadFor is how long a voter must be dead before another broker replaces it. A restart
	// within this time costs less than a replacement.
	voterDeadFor = 30 * time.Second
	// voterStableFor is how long a broker must have been alive before it can replace a voter. It is
	// also how long a staged member may be dead before it is removed.
	voterStableFor = 10 * time.Second
	// maxVoterLag is the number of entries that a staged member may lack when it is promoted.
	maxVoterLag = 100
)

// NextQuorumStep returns the next change of the quorum's membership, or nil if none is needed.
// After each change, the caller calls it again with the new members. A step never leaves the live
// voters without a majority. A dead voter is demoted before its replacement is promoted: otherwise
// a quorum of three would have four voters for a moment, and a second failure would stop it.
func NextQuorumStep(v QuorumView) *QuorumStep {
	q := newQuorumState(v)
	if q.node[v.Self] == nil {
		// This node's broker was removed from the cluster, and the node stops as soon as it knows
		// of that. The next raft leader makes all decisions. The rules below take votes only from
		// other nodes than the one that runs them. So this node would keep its own vote, which is
		// not needed any more, and might take the vote of another voter that is still needed.
		return nil
	}
	for _, rule := range []func() *QuorumStep{q.removeUnregistered, q.updateAddress, q.handOverIfUnsuited, q.demoteSurplus, q.demoteDead, q.promoteStaged, q.promoteForRack, q.stageSuccessor, q.stageBroker, q.removeStaged} {
		if step := rule(); step != nil {
			return step
		}
	}
	return nil
}

// quorumState is a QuorumView whose nodes can be found by directory, and whose members are divided
// into voters and staged members.
type quorumState struct {
	QuorumView
	node           map[wire.UUID]*QuorumNode
	voters, staged []QuorumMember
}

func newQuorumState(v QuorumView) *quorumState {
	q := &quorumState{QuorumView: v, node: map[wire.UUID]*QuorumNode{}}
	for i := range v.Nodes {
		q.node[v.Nodes[i].Directory] = &v.Nodes[i]
	}
	for _, s := range v.Members {
		if s.Votes {
			q.voters = append(q.voters, s)
		} else {
			q.staged = append(q.staged, s)
		}
	}
	return q
}

// wantedVoters returns the number of voters that the quorum should have. It is odd.
func (q *quorumState) wantedVoters() int {
	// A predecessor and its successor are one node. But two voters stay two: one of them has only got the
	// other's address, and the quorum must not shrink for that.
	n := len(q.Nodes) - len(q.Successors)
	for _, s := range q.voters {
		if next := q.successorNode(s); next != nil && slices.ContainsFunc(q.voters, func(v QuorumMember) bool { return v.Directory == next.Directory }) {
			n++
		}
	}
	if n = min(q.Target, n); n%2 == 0 {
		n--
	}
	return max(n, 1)
}

func (q *quorumState) alive(s QuorumMember) bool {
	n := q.node[s.Directory]
	return s.Directory == q.Self || n != nil && n.AliveFor > 0
}

func (q *quorumState) liveVoters() int {
	n := 0
	for _, s := range q.voters {
		if q.alive(s) {
			n++
		}
	}
	return n
}

// canSpare reports whether the other voters have a live majority without this voter. If there is
// only one voter, canSpare returns true.
func (q *quorumState) canSpare(s QuorumMember) bool {
	live := q.liveVoters()
	if q.alive(s) {
		live--
	}
	return live > (len(q.voters)-1)/2 || len(q.voters) == 1
}

// caughtUp reports whether a member is live and lacks at most maxVoterLag entries of the log.
func (q *quorumState) caughtUp(s QuorumMember) bool {
	n := q.node[s.Directory]
	return n != nil && n.AliveFor > 0 && n.LastIndex+maxVoterLag >= q.LastIndex
}

// removeUnregistered removes a member whose directory belongs to no registered broker any more,
// since the directory was replaced, or its broker was removed from the cluster.
func (q *quorumState) removeUnregistered() *QuorumStep {
	for _, s := range append(slices.Clone(q.staged), q.voters...) {
		if q.node[s.Directory] != nil || s.Directory == q.Self {
			continue
		}
		if !s.Votes || q.canSpare(s) {
			return &QuorumStep{RemoveMember, s.Directory, s.Address, "no broker has this directory any more"}
		}
	}
	return nil
}

// updateAddress sets the new address of a member whose broker has another address than before.
func (q *quorumState) updateAddress() *QuorumStep {
	for _, s := range append(slices.Clone(q.voters), q.staged...) {
		n := q.node[s.Directory]
		if n == nil || n.AliveFor == 0 || n.Address == s.Address || n.Address == "" {
			continue
		}
		kind := StageVoter
		if s.Votes {
			kind = PromoteVoter
		}
		return &QuorumStep{kind, s.Directory, n.Address, fmt.Sprintf("broker %d has moved from %s", n.Broker, s.Address)}
	}
	return nil
}

// demoteSurplus demotes a voter if there are more than wanted. Dead voters are demoted first, and
// then voters on the rack with the most voters. This node's own vote is never taken.
func (q *quorumState) demoteSurplus() *QuorumStep {
	if len(q.voters) <= q.wantedVoters() {
		return nil
	}
	racks := q.votersPerRack()
	demotable := slices.DeleteFunc(slices.Clone(q.voters), func(s QuorumMember) bool { return s.Directory == q.Self || !q.canSpare(s) })
	if len(demotable) == 0 {
		return nil
	}
	slices.SortStableFunc(demotable, func(a, b QuorumMember) int {
		if c := compareBool(q.alive(a), q.alive(b)); c != 0 {
			return c
		}
		if c := cmp.Compare(racks[q.rack(b)], racks[q.rack(a)]); c != 0 {
			return c
		}
		return cmp.Compare(q.brokerOf(b), q.brokerOf(a))
	})
	return &QuorumStep{DemoteVoter, demotable[0].Directory, demotable[0].Address, fmt.Sprintf("%d voters, %d are wanted", len(q.voters), q.wantedVoters())}
}

// compareBool orders false before true.
func compareBool(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}

func (q *quorumState) brokerOf(s QuorumMember) wire.BrokerID {
	if n := q.node[s.Directory]; n != nil {
		return n.Broker
	}
	return wire.NoBroker
}

func (q *quorumState) rack(s QuorumMember) string {
	if n := q.node[s.Directory]; n != nil {
		return n.Rack
	}
	return ""
}

// votersPerRack returns the number of voters of each rack.
func (q *quorumState) votersPerRack() map[string]int {
	out := map[string]int{}
	for _, s := range q.voters {
		out[q.rack(s)]++
	}
	return out
}

// mayPromote reports whether a staged member can get its vote. It must have caught up with the log and know
// all members. Its broker must not be cordoned, since a cordoned broker is usually about to be removed.
func (q *quorumState) mayPromote(s QuorumMember) bool {
	return q.caughtUp(s) && q.knowsAllMembers(s) && !q.isBarred(q.brokerOf(s))
}

// knowsAllMembers reports whether a member has confirmed the last staging. A voter refuses a candidate that it
// does not know, so without the leader the two might never elect one.
func (q *quorumState) knowsAllMembers(s QuorumMember) bool {
	return s.Directory == q.Self || q.MatchIndex[s.Directory] >= q.StagedAt
}

// awaitsVoter reports whether promotions wait until a live voter knows all members. They do not while the
// number of voters is even, since one more then lets the quorum survive one more failure.
func (q *quorumState) awaitsVoter() bool {
	return len(q.voters)%2 == 1 && slices.ContainsFunc(q.voters, func(s QuorumMember) bool { return q.alive(s) && !q.knowsAllMembers(s) })
}

// isBarred reports whether a broker is to get no vote. For one that is down, the callers go by how
// long that has lasted.
func (q *quorumState) isBarred(id wire.BrokerID) bool {
	return (q.Conditions[id] &^ condition.Down).For(condition.Voter) == condition.No
}

// demoteDead demotes a voter that has been dead for voterDeadFor, once a staged member can replace
// it. A voter whose successor is that member need not have been dead for long.
func (q *quorumState) demoteDead() *QuorumStep {
	if !slices.ContainsFunc(q.staged, q.mayPromote) {
		return nil
	}
	for _, s := range q.voters {
		if n := q.successorNode(s); n != nil && q.canSpare(s) && slices.ContainsFunc(q.staged, func(m QuorumMember) bool { return m.Directory == n.Directory && q.mayPromote(m) }) {
			return &QuorumStep{DemoteVoter, s.Directory, s.Address, fmt.Sprintf("broker %d is the successor of broker %d", n.Broker, q.brokerOf(s))}
		}
		if n := q.node[s.Directory]; n != nil && n.DeadFor >= voterDeadFor && q.canSpare(s) {
			return &QuorumStep{DemoteVoter, s.Directory, s.Address, fmt.Sprintf("broker %d has been dead for %s, and another broker can replace it", n.Broker, n.DeadFor.Round(time.Second))}
		}
	}
	return nil
}

// successorNode returns the successor of a member's broker, or nil.
func (q *quorumState) successorNode(s QuorumMember) *QuorumNode {
	id, ok := q.Successors[q.brokerOf(s)]
	if i := slices.IndexFunc(q.Nodes, func(n QuorumNode) bool { return n.Broker == id }); ok && i >= 0 {
		return &q.Nodes[i]
	}
	return nil
}

// stageSuccessor makes the successor of a voter a member without a vote, at once.
func (q *quorumState) stageSuccessor() *QuorumStep {
	for _, s := range q.voters {
		if n := q.successorNode(s); n != nil && n.AliveFor > 0 && n.Address != "" && !q.isBarred(n.Broker) && !q.isMember(n.Directory) {
			return &QuorumStep{StageVoter, n.Directory, n.Address, fmt.Sprintf("broker %d is the successor of the voter %d", n.Broker, q.brokerOf(s))}
		}
	}
	return nil
}

// promoteStaged gives a staged member its vote if there are fewer voters than wanted. It waits
// until enough staged members can be promoted to make the number of voters odd. For example, if
// there is one voter, it waits until it can promote two members, one after the other.
func (q *quorumState) promoteStaged() *QuorumStep {
	missing := q.wantedVoters() - len(q.voters)
	if missing <= 0 || q.awaitsVoter() {
		return nil
	}
	ready := slices.DeleteFunc(slices.Clone(q.staged), func(s QuorumMember) bool { return !q.mayPromote(s) })
	if need := 1 + len(q.voters)%2; len(ready) < min(need, missing) {
		return nil
	}
	best := q.bestMember(ready)
	return &QuorumStep{PromoteVoter, best.Directory, q.node[best.Directory].Address, fmt.Sprintf("broker %d has the log; %d voters, %d are wanted", q.brokerOf(*best), len(q.voters), q.wantedVoters())}
}

// bestMember returns the member on the rack with the fewest voters. If there are several, it
// returns the one with the lowest broker id.
func (q *quorumState) bestMember(members []QuorumMember) *QuorumMember {
	racks := q.votersPerRack()
	best := slices.MinFunc(members, func(a, b QuorumMember) int {
		if c := cmp.Compare(racks[q.rack(a)], racks[q.rack(b)]); c != 0 {
			return c
		}
		return cmp.Compare(q.brokerOf(a), q.brokerOf(b))
	})
	return &best
}

// promoteForRack promotes a staged member on a rack without a voter if another rack has two voters.
// Then there is one voter more than wanted, and the next step, by demoteSurplus, demotes one of
// these two. promoteForRack waits until all voters are live, since the larger quorum needs a larger
// majority.
func (q *quorumState) promoteForRack() *QuorumStep {
	if len(q.voters) != q.wantedVoters() || q.liveVoters() < len(q.voters) || !q.sharesRack() || q.awaitsVoter() {
		return nil
	}
	racks := q.votersPerRack()
	for _, s := range q.staged {
		if racks[q.rack(s)] == 0 && q.mayPromote(s) {
			return &QuorumStep{PromoteVoter, s.Directory, q.node[s.Directory].Address, fmt.Sprintf("rack %q has no voter, another has two", q.rack(s))}
		}
	}
	return nil
}

// sharesRack reports whether a voter other than the leader is on the same rack as another voter.
func (q *quorumState) sharesRack() bool {
	racks := q.votersPerRack()
	return slices.ContainsFunc(q.voters, func(s QuorumMember) bool { return s.Directory != q.Self && racks[q.rack(s)] > 1 })
}

// stageBroker makes a broker a member without a vote if the quorum lacks a voter, if a voter is
// dead, or if voters share a rack while the rack of this broker has no voter. Brokers on the racks
// with the fewest voters are preferred, and then the lowest broker id.
func (q *quorumState) stageBroker() *QuorumStep {
	missing := q.wantedVoters() - len(q.voters) - len(q.staged)
	// A broker must have been alive for voterStableFor before it can replace a voter. While all
	// voters are live, a new voter replaces none of them, but makes the quorum larger. So its
	// broker need not have been alive for so long.
	growing := q.liveVoters() == len(q.voters)
	why := fmt.Sprintf("%d voters, %d are wanted", len(q.voters), q.wantedVoters())
	racks := q.votersPerRack()
	suitable := func(n *QuorumNode) bool { return true }
	if missing <= 0 {
		if len(q.staged) > 0 {
			return nil
		}
		switch {
		case slices.ContainsFunc(q.voters, func(s QuorumMember) bool { n := q.node[s.Directory]; return n != nil && n.DeadFor >= voterDeadFor }):
			why = "a voter is dead"
		case growing && q.sharesRack():
			why = "a rack has no voter, another has two"
			suitable = func(n *QuorumNode) bool { return racks[n.Rack] == 0 }
		default:
			return nil
		}
		growing = false // the new voter is to replace another
	}
	var best *QuorumNode
	for i := range q.Nodes {
		n := &q.Nodes[i]
		if n.AliveFor == 0 || n.Address == "" || !growing && n.AliveFor < voterStableFor || q.isBarred(n.Broker) || !suitable(n) || q.isMember(n.Directory) {
			continue
		}
		if best == nil || racks[n.Rack] < racks[best.Rack] || racks[n.Rack] == racks[best.Rack] && n.Broker < best.Broker {
			best = n
		}
	}
	if best == nil {
		return nil
	}
	return &QuorumStep{StageVoter, best.Directory, best.Address, why}
}

func (q *quorumState) isMember(directory wire.UUID) bool {
	return slices.ContainsFunc(q.Members, func(s QuorumMember) bool { return s.Directory == directory })
}

// removeStaged removes a staged member that is dead, cordoned, not registered or not needed any
// more.
func (q *quorumState) removeStaged() *QuorumStep {
	racks := q.votersPerRack()
	needed := q.wantedVoters() > len(q.voters) || q.liveVoters() < len(q.voters)
	for _, s := range q.staged {
		if n := q.node[s.Directory]; !needed && (!q.sharesRack() || racks[q.rack(s)] > 0) || n == nil || n.AliveFor == 0 && n.DeadFor > voterStableFor || q.isBarred(n.Broker) {
			return &QuorumStep{RemoveMember, s.Directory, s.Address, "the member is not needed any more, or its broker is cordoned, dead, not registered or cannot be called"}
		}
	}
	return nil
}
