package quorum

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// followers has the progress of the other members, as this node knows it from their responses while
// it leads. raft keeps the same data, but does not export it.
type followers struct {
	mu   sync.Mutex // a leaf lock: no other lock is taken while mu is held
	byID map[raft.ServerID]follower
}

// follower is the progress of one member. For the fields lastAnsweredRequest and lastCaughtUp see
// [Progress].
type follower struct {
	term                uint64 // the term of this node's leadership in which matchIndex was reported
	matchIndex          uint64 // up to this index, the member's log is the same as this node's
	lastAnsweredRequest time.Time
	lastCaughtUp        time.Time
	lastFailedHandover  time.Time // the last time that a handover to this member failed; zero: never
}

// get returns the progress of a member; the zero value if it has not responded yet.
func (f *followers) get(id raft.ServerID) follower {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.byID[id]
}

func (f *followers) update(id raft.ServerID, change func(*follower)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.byID == nil {
		f.byID = map[raft.ServerID]follower{}
	}
	next := f.byID[id]
	change(&next)
	f.byID[id] = next
}

// recordAppend records a response to AppendEntries. A heartbeat is an AppendEntries request without
// entries, previous entry and commit index, so its response shows only that the member can be
// reached.
func (f *followers) recordAppend(id raft.ServerID, sent time.Time, r *raft.AppendEntriesRequest, a *raft.AppendEntriesResponse) {
	if a.Term > r.Term {
		return // the member knows a newer term, so this node does not lead any more
	}
	matchIndex := r.PrevLogEntry
	if n := len(r.Entries); n > 0 {
		matchIndex = r.Entries[n-1].Index
	}
	f.recordResponse(id, sent, r.Term, matchIndex, r.LeaderCommitIndex, a.Success)
}

// recordResponse records a response to a request that this node sent as leader of a term. The
// parameter committed is the commit index in the request; 0: it had none. If success is true, the
// member's log is the same as this node's log up to matchIndex.
func (f *followers) recordResponse(id raft.ServerID, sent time.Time, term, matchIndex, committed uint64, success bool) {
	f.update(id, func(n *follower) {
		if term > n.term {
			n.term, n.matchIndex = term, 0
		}
		if sent.After(n.lastAnsweredRequest) {
			n.lastAnsweredRequest = sent
		}
		if !success || term < n.term {
			return
		}
		n.matchIndex = max(n.matchIndex, matchIndex)
		if committed > 0 && n.matchIndex >= committed && sent.After(n.lastCaughtUp) {
			n.lastCaughtUp = sent
		}
	})
}

// AppendEntries implements raft.Transport.
func (t *transport) AppendEntries(id raft.ServerID, target raft.ServerAddress, r *raft.AppendEntriesRequest, a *raft.AppendEntriesResponse) error {
	// raft's goroutines of a past term may have read the request from a log whose end was being replaced. Its parts
	// would then be from two logs, and a follower that is still in that term would accept them.
	if q := t.firstVote.quorum.Load(); q != nil && q.raft.CurrentTerm() != r.Term {
		return ErrNotLeader
	}
	sent := time.Now()
	err := t.NetworkTransport.AppendEntries(id, target, r, a)
	if err == nil {
		t.followers.recordAppend(id, sent, r, a)
	}
	return err
}
