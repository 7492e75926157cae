package control

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/kraftgo/kraftgo/wire"
)

// drawback orders the voters that may lead the quorum. The lowest is the best.
type drawback int

const (
	noDrawback drawback = iota
	cordonDrawback
	clockDrawback
	slowDrawback
)

func (q *quorumState) drawbackOf(s QuorumMember) drawback {
	switch id := q.brokerOf(s); {
	case q.Slow[id]:
		return slowDrawback
	case q.WrongClock[id]:
		return clockDrawback
	case q.Cordoned[id]:
		return cordonDrawback
	}
	return noDrawback
}

// handOverIfUnsuited hands over the leadership to a voter with a lesser drawback than this node has.
// A slow leader resigns by [PlanResignation] instead.
func (q *quorumState) handOverIfUnsuited() *QuorumStep {
	id := q.node[q.Self].Broker
	var own drawback
	var why string
	switch {
	case q.WrongClock[id]:
		// The controller takes the points of the backup, and an S3 server refuses its requests.
		own, why = clockDrawback, "has a clock that is far off"
	case q.Cordoned[id]:
		// The broker is usually about to be drained and removed. If it stopped while it leads, no
		// command could be committed until an election has ended. A handover takes less time.
		own, why = cordonDrawback, "is cordoned"
	default:
		return nil
	}
	if s := q.successor(); s != nil && q.drawbackOf(*s) < own {
		return &QuorumStep{HandOver, s.Directory, s.Address, fmt.Sprintf("broker %d, which leads the quorum, %s", id, why)}
	}
	return nil
}

// successor returns the voter that should lead next, or nil if there is none. It must be live and
// not in Unresponsive. Voters with the least drawback are preferred, and then the voter with the
// longest log, by its last report. Before the handover, this voter gets the rest of the log.
func (q *quorumState) successor() *QuorumMember {
	fit := slices.DeleteFunc(slices.Clone(q.voters), func(s QuorumMember) bool { return s.Directory == q.Self || q.Unresponsive[s.Directory] || !q.alive(s) })
	if len(fit) == 0 {
		return nil
	}
	best := slices.MinFunc(fit, func(a, b QuorumMember) int {
		if c := cmp.Compare(q.drawbackOf(a), q.drawbackOf(b)); c != 0 {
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
		return s.Directory == q.Self || q.Unreached[q.brokerOf(s)] || !slices.Contains(sound, q.brokerOf(s))
	})
	if s := q.successor(); s != nil && len(q.voters) > count/2 {
		return &QuorumStep{HandOver, s.Directory, s.Address, why}
	}
	return nil
}
