package quorum

import (
	"fmt"
	"io"

	"github.com/hashicorp/raft"
)

// snapshotEdge adapts a leader's requests to what a follower has in its snapshot.
//
// raft v1.8.0 looks for a request's previous entry only in the log. So after one failed write, a follower refuses all
// requests that begin within its snapshot, and the leader sends its own snapshot again and again. The follower also
// installs a snapshot that is older than what it has. It then goes back to the members of that time, or panics at the
// hole in its log.
type snapshotEdge struct {
	log       raft.LogStore
	snapshots raft.SnapshotStore
	applied   func() uint64
	term      func() uint64
	// discard deletes the entries up to the last one of a snapshot.
	discard func(first, last uint64) error
}

// adapt changes a request before raft gets it. If it returns a response or an error, raft must not get the request.
func (e *snapshotEdge) adapt(call raft.RPC) (response any, err error) {
	switch r := call.Command.(type) {
	case *raft.AppendEntriesRequest:
		// raft would also commit this member's entries behind those of the request, which may differ from the leader's.
		r.LeaderCommitIndex = min(r.LeaderCommitIndex, r.PrevLogEntry+uint64(len(r.Entries)))
		if !e.logHas(r.PrevLogEntry, r.PrevLogTerm) {
			return nil, e.continueSnapshot(r)
		}
	case *raft.InstallSnapshotRequest:
		if e.logHas(r.LastLogIndex, r.LastLogTerm) || covers(e.newest(), r.LastLogIndex, r.LastLogTerm) {
			// Only after a success does the leader go on with the entries behind its snapshot. A past leader sees the term.
			_, err := io.Copy(io.Discard, call.Reader) // the connection has further requests
			return &raft.InstallSnapshotResponse{Term: e.term(), Success: true}, err
		}
	}
	return nil, nil
}

// covers reports whether a snapshot includes an entry of the leader. A snapshot has only committed entries, which every
// later leader has too. The term shows some of the leaders whose history differs after the loss of a disk.
func covers(s *raft.SnapshotMeta, index, term uint64) bool {
	return s != nil && (index < s.Index && term <= s.Term || index == s.Index && term == s.Term)
}

func (e *snapshotEdge) logHas(index, term uint64) bool {
	var entry raft.Log
	return e.log.GetLog(index, &entry) == nil && entry.Term == term
}

// newest returns the newest snapshot if it is applied, or nil.
func (e *snapshotEdge) newest() *raft.SnapshotMeta {
	if list, err := e.snapshots.List(); err == nil && len(list) > 0 && list[0].Index <= e.applied() {
		return list[0]
	}
	return nil
}

// continueSnapshot makes raft accept a request that begins within the snapshot, and removes the entries that the
// snapshot has.
func (e *snapshotEdge) continueSnapshot(r *raft.AppendEntriesRequest) error {
	s := e.newest()
	if !covers(s, r.PrevLogEntry, r.PrevLogTerm) {
		return nil
	}
	covered := min(int(s.Index-r.PrevLogEntry), len(r.Entries))
	if covered > 0 && !covers(s, r.Entries[covered-1].Index, r.Entries[covered-1].Term) {
		return nil
	}
	first, err := e.log.FirstIndex()
	if err == nil && first > 0 && first <= s.Index && !e.logHas(s.Index, s.Term) {
		err = e.discard(first, s.Index) // some may never have been committed, and as a leader this member would send them
	}
	if err != nil {
		return fmt.Errorf("discard the log before the snapshot: %w", err)
	}
	r.PrevLogEntry, r.PrevLogTerm, r.Entries = 0, 0, r.Entries[covered:] // without a previous entry, raft checks none
	return nil
}

// discardBeforeSnapshot is snapshotEdge.discard for raft's log.
func (q *Quorum) discardBeforeSnapshot(first, last uint64) error {
	q.guarded.snapshotted.Store(last)
	return q.edge.log.DeleteRange(first, last)
}
