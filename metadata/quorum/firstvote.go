package quorum

import (
	"errors"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// A node may start from an older copy of its disk, and cannot know that. It has then forgotten entries
// that were committed with its help. Its vote could elect a voter that lacks them too, although a third
// one has them. So until it has caught up with a leader, a node votes only for a candidate, itself
// included, for which all voters that it can reach would vote.
//
// The check delays the pre-vote, with which every election but a transfer begins. A delay of the vote
// itself would let the next voter stand in the same term, and split the vote again and again.

// checkTerm is the term of the pre-votes with which a candidate is checked.
const checkTerm = math.MaxInt64

// abstentionTimeouts is for how many election timeouts a node withholds its vote. The voter with the
// better log may be unable to win, for example because its disk hangs.
const abstentionTimeouts = 12

var errVoteWithheld = errors.New("this node has just started, and another voter objects to the candidate")

// firstVote guards the votes of a node from its start until it has caught up.
type firstVote struct {
	quorum atomic.Pointer[Quorum] // nil: raft is being started

	mu              sync.Mutex // a leaf lock
	abstainingSince time.Time
}

// applies reports whether a request for a pre-vote must be checked.
func (v *firstVote) applies(r *raft.RequestPreVoteRequest) bool {
	q := v.quorum.Load()
	return q == nil || r.Term != checkTerm && q.raft.CommitIndex() <= uint64(q.indexAtOpen)
}

// allows reports whether this node may support a candidate.
func (v *firstVote) allows(r *raft.RequestPreVoteRequest) bool {
	q := v.quorum.Load()
	if q == nil {
		return false
	}
	if !q.hasObjection(r) {
		return true
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.abstainingSince.IsZero() {
		v.abstainingSince = time.Now()
	}
	return time.Since(v.abstainingSince) >= abstentionTimeouts*q.opts.ElectionTimeout
}

// hasObjection asks the other voters whether they would vote for a candidate. A pre-vote changes
// nothing at its receiver, and every release knows it. With the highest term, it is refused only
// for a better log or a present leader.
func (q *Quorum) hasObjection(r *raft.RequestPreVoteRequest) bool {
	question := raft.RequestPreVoteRequest{RPCHeader: r.RPCHeader, Term: checkTerm, LastLogIndex: r.LastLogIndex, LastLogTerm: r.LastLogTerm}
	members, _ := q.members() // none after an error
	objections := make(chan bool, len(members))
	asked := 0
	for _, m := range members {
		if !m.Votes || m.ID == q.opts.ID || m.ID.String() == string(r.ID) {
			continue
		}
		asked++
		go func() { // ends after callTimeout, or when the transport is closed
			var answer raft.RequestPreVoteResponse
			err := q.trans.NetworkTransport.RequestPreVote(raft.ServerID(m.ID.String()), memberAddress(m.ID, m.Address), &question, &answer)
			objections <- err == nil && !answer.Granted
		}()
	}
	// The rest of the election must fit into its timeout too.
	timeout := time.After(q.opts.patience() / 2)
	for range asked {
		select {
		case objects := <-objections:
			if objects {
				return true
			}
		case <-timeout:
			return false
		}
	}
	return false
}

// RequestPreVote implements raft.WithPreVote. A candidate votes for itself, so it is checked too.
func (t *transport) RequestPreVote(id raft.ServerID, target raft.ServerAddress, r *raft.RequestPreVoteRequest, response *raft.RequestPreVoteResponse) error {
	if t.hasLostVote() {
		return errHasNoVote
	}
	isAllowed := make(chan bool, 1)
	go func() { isAllowed <- !t.firstVote.applies(r) || t.firstVote.allows(r) }() // the target checks meanwhile
	err := t.NetworkTransport.RequestPreVote(id, target, r, response)
	response.Granted = <-isAllowed && response.Granted
	return err
}

// forwardVote passes a request for a pre-vote to raft, if this node may support the candidate.
func (t *transport) forwardVote(call raft.RPC, r *raft.RequestPreVoteRequest) {
	if !t.firstVote.allows(r) {
		call.Respond(&raft.RequestPreVoteResponse{}, errVoteWithheld)
		return
	}
	t.pass(call)
}
