package quorum

import (
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kraftgo/kraftgo/wire"
)

// followedLeader is a leader that this node has followed as a voter.
type followedLeader struct {
	id    wire.UUID
	term  wire.Term
	since time.Time // the leader was elected, and this node had a vote, before that time
}

// noteLeader notes the present leader, if this node follows it as a voter.
func (q *Quorum) noteLeader() {
	term := q.Term()
	if known := q.followed.Load(); known != nil && known.term == term {
		return
	}
	leader, _, _ := q.Leader() // zero after an error; raft forgets its leader before it raises the term
	if _, votes := q.rankAfter(leader); votes && !leader.IsZero() && q.Term() == term {
		q.followed.Store(&followedLeader{leader, term, time.Now()})
	}
}

// Predecessor returns the leader of the term before the given one, and a time since which that node
// has led a quorum in which this node votes. The result ok is false if this node does not know that.
func (q *Quorum) Predecessor(term wire.Term) (id wire.UUID, since time.Time, ok bool) {
	if f := q.followed.Load(); f != nil && f.term+1 == term {
		return f.id, f.since, true
	}
	return id, since, false
}

// LastHeard returns the latest time at which this leader sent requests that a majority of the voters has
// answered. Every later leader is elected after that time. The result isAlone is true if no other node votes.
func (q *Quorum) LastHeard() (at time.Time, isAlone bool) {
	members, _ := q.members() // none after an error
	var times []time.Time
	for _, m := range members {
		switch {
		case m.Votes && m.ID == q.opts.ID:
			times, isAlone = append(times, time.Now()), true
		case m.Votes:
			times = append(times, q.trans.followers.get(raft.ServerID(m.ID.String())).lastAnsweredRequest)
		}
	}
	if len(times) == 0 {
		return at, false
	}
	slices.SortFunc(times, time.Time.Compare)
	return times[(len(times)-1)/2], isAlone && len(times) == 1
}
