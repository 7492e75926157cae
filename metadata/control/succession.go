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
	if own == 0 {
		return nil
	}
	isBetter := func(s QuorumMember) bool { return q.priority(s) > own.Priority(condition.Controller) }
	return q.stepDown(filter(q.voters, isBetter), fmt.Sprintf("broker %d, which leads the quorum, has the condition %s", id, own))
}

// stepDown transfers the leadership to one of some voters, which must be live and responsive. It
// prefers the highest priority, and then the longest log. It returns nil if none can take over.
func (q *quorumState) stepDown(voters []QuorumMember, why string) *QuorumStep {
	able := filter(voters, func(s QuorumMember) bool { return s.Directory != q.Self && !q.Unresponsive[s.Directory] && q.alive(s) })
	if len(able) == 0 {
		return nil
	}
	logEnd := func(s QuorumMember) wire.Index { return max(q.node[s.Directory].LastIndex, q.MatchIndex[s.Directory]) }
	best := slices.MaxFunc(able, func(a, b QuorumMember) int {
		return cmp.Or(
			cmp.Compare(q.priority(a), q.priority(b)),
			cmp.Compare(logEnd(a), logEnd(b)),
			cmp.Compare(q.brokerOf(b), q.brokerOf(a)),
		)
	})
	return &QuorumStep{HandOver, best.Directory, best.Address, why}
}

// StepDown is a controller's wish to give up its role.
type StepDown struct {
	Why string
	// IsDegraded says that the controller is slow or stuck. It then steps down only to one of Healthy,
	// and only if these have a majority of the votes: an election that needs a degraded voter may not end.
	IsDegraded bool
	Healthy    []wire.BrokerID
}

// PlanStepDown returns the step that transfers the leadership, or nil if no voter can take over.
func PlanStepDown(v QuorumView, wish StepDown) *QuorumStep {
	q := newQuorumState(v)
	if !wish.IsDegraded {
		return q.stepDown(q.voters, wish.Why)
	}
	healthy := filter(q.voters, func(s QuorumMember) bool {
		id := q.brokerOf(s)
		return s.Directory != q.Self && slices.Contains(wish.Healthy, id) && !q.Conditions[id].Has(condition.Unreachable)
	})
	if len(healthy) <= len(q.voters)/2 {
		return nil
	}
	return q.stepDown(healthy, wish.Why)
}
