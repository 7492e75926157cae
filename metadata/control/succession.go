package control

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/kraftgo/kraftgo/metadata/condition"
	"github.com/kraftgo/kraftgo/wire"
)

// priority orders the voters that may lead the quorum. The highest is the best.
func (q *quorumState) priority(s QuorumMember) int {
	return q.Conditions[q.brokerOf(s)].Priority(condition.Controller)
}

// watchedByController has the conditions for which a controller steps down by its own measurement, or
// in its shutdown. It cannot wait until the metadata has them, and knows better when they are over.
const watchedByController = condition.Slow | condition.Unreachable | condition.Down

// handOverIfUnsuited steps down if another voter has a higher priority than this node.
func (q *quorumState) handOverIfUnsuited() *QuorumStep {
	id := q.node[q.Self].Broker
	own := q.Conditions[id].Against(condition.Controller) &^ watchedByController
	if s := q.successor(); s != nil && q.priority(*s) > own.Priority(condition.Controller) {
		return &QuorumStep{HandOver, s.Directory, s.Address, fmt.Sprintf("broker %d, which leads the quorum, has the condition %s", id, own)}
	}
	return nil
}

// successor returns the voter that should lead next, or nil if there is none. It must be live and
// not in Unresponsive. Voters with the highest priority are preferred, and then the voter with the
// longest log, by its last report. Before the handover, this voter gets the rest of the log.
func (q *quorumState) successor() *QuorumMember {
	fit := slices.DeleteFunc(slices.Clone(q.voters), func(s QuorumMember) bool { return s.Directory == q.Self || q.Unresponsive[s.Directory] || !q.alive(s) })
	if len(fit) == 0 {
		return nil
	}
	best := slices.MinFunc(fit, func(a, b QuorumMember) int {
		if c := cmp.Compare(q.priority(b), q.priority(a)); c != 0 {
			return c
		}
		if c := cmp.Compare(q.node[b.Directory].LastIndex, q.node[a.Directory].LastIndex); c != 0 {
			return c
		}
		return cmp.Compare(q.brokerOf(a), q.brokerOf(b))
	})
	return &best
}

// PlanHandOver returns the step that hands over the leadership before an operator stops or removes
// the leader; nil if no voter can take over.
func PlanHandOver(v QuorumView) *QuorumStep {
	q := newQuorumState(v)
	if s := q.successor(); s != nil {
		return &QuorumStep{HandOver, s.Directory, s.Address, "an operator is about to stop or remove the leader"}
	}
	return nil
}

// PlanResignation returns the step with which a leader that is slow or stuck hands over to one of the
// sound brokers. It returns nil unless these have a majority of the votes: an election that needs
// the vote of a sick node may not end.
func PlanResignation(v QuorumView, sound []wire.BrokerID, why string) *QuorumStep {
	q := newQuorumState(v)
	count := len(q.voters)
	q.voters = slices.DeleteFunc(q.voters, func(s QuorumMember) bool {
		return s.Directory == q.Self || q.Conditions[q.brokerOf(s)].Has(condition.Unreachable) || !slices.Contains(sound, q.brokerOf(s))
	})
	if s := q.successor(); s != nil && len(q.voters) > count/2 {
		return &QuorumStep{HandOver, s.Directory, s.Address, why}
	}
	return nil
}
