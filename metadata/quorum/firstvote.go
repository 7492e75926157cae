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

// applies reports whether a request for a vote must be checked. A transfer of the leadership comes
// from a quorum that has just had a leader.
func (v *firstVote) applies(r *raft.RequestVoteRequest) bool {
	q := v.quorum.Load()
	return q == nil || !r.LeadershipTransfer && q.raft.CommitIndex() <= uint64(q.indexAtOpen)
}

// allows reports whether this node may support a candidate.
func (v *firstVote) allows(r *raft.RequestVoteRequest) bool {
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
func (q *Quorum) hasObjection(r *raft.RequestVoteRequest) bool {
	question := raft.RequestPreVoteRequest{RPCHeader: r.RPCHeader, Term: math.MaxInt64, LastLogIndex: r.LastLogIndex, LastLogTerm: r.LastLogTerm}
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
			err := q.trans.RequestPreVote(raft.ServerID(m.ID.String()), memberAddress(m.ID, m.Address), &question, &answer)
			objections <- err == nil && !answer.Granted
		}()
	}
	// The candidate and then its voter may each wait this long within one election.
	timeout := time.After(q.opts.patience() / 3)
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

// RequestVote implements raft.Transport. A candidate has voted for itself, so it is checked too.
func (t *transport) RequestVote(id raft.ServerID, target raft.ServerAddress, r *raft.RequestVoteRequest, response *raft.RequestVoteResponse) error {
	if t.firstVote.applies(r) && !t.firstVote.allows(r) {
		return errVoteWithheld
	}
	return t.NetworkTransport.RequestVote(id, target, r, response)
}

// forwardVote passes a request for a vote to raft, if this node may support the candidate.
func (t *transport) forwardVote(call raft.RPC, r *raft.RequestVoteRequest) {
	if !t.firstVote.allows(r) {
		call.Respond(&raft.RequestVoteResponse{}, errVoteWithheld)
		return
	}
	select {
	case t.incoming <- call:
	case <-t.closed:
	}
}
