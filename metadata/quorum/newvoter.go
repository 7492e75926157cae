package quorum

import (
	"errors"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/kraftgo/kraftgo/wire"
)

// raft refuses a candidate that has no vote in the receiver's own configuration. But a voter may have missed
// the candidate's promotion, and can learn of it only from a leader. The two would then never elect one,
// although they are a majority. Section 4.1 of the Raft thesis lets a server vote for any candidate.
//
// The refusal stays in two cases:
//
//   - The receiver does not even know the candidate as staged. It may run from an older copy of its disk, and then
//     does not know which voters to ask for an objection (firstvote.go).
//   - The election has no pre-vote, which raft marks as a leadership transfer. A demoted voter could win it, and lead without a vote.
//     If that election fails, raft goes on with pre-votes, which a demoted voter therefore does not send.

var errHasNoVote = errors.New("this node has no vote, and so does not stand for election")

// hasLostVote reports whether this node's own configuration gives it no vote.
func (t *transport) hasLostVote() bool {
	q := t.firstVote.quorum.Load()
	if q == nil {
		return false
	}
	_, votes := q.rankAfter(wire.UUID{})
	return !votes
}

// vouchForCandidate gives a request for a vote the id of a voter, if its sender is a member without a vote.
// raft only looks this id up in its configuration. It records a vote under the sender's address.
func (q *Quorum) vouchForCandidate(request any) {
	var header *raft.RPCHeader
	if r, ok := request.(*raft.RequestPreVoteRequest); ok {
		header = &r.RPCHeader
	} else if r, ok := request.(*raft.RequestVoteRequest); ok && !r.LeadershipTransfer {
		header = &r.RPCHeader
	} else {
		return
	}
	members, _ := q.members() // none after an error
	isStaged := slices.ContainsFunc(members, func(m Member) bool { return !m.Votes && m.ID.String() == string(header.ID) })
	if voter := slices.IndexFunc(members, func(m Member) bool { return m.Votes }); isStaged && voter >= 0 {
		header.ID = []byte(members[voter].ID.String())
	}
}
