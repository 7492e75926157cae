package quorum

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/hashicorp/raft"
)

// snapshotEdge adapts a leader's requests for a follower that has installed a snapshot.
//
// raft v1.8.0 keeps the old log of such a follower, and looks for a request's previous entry only in the log. But the
// snapshot's last entry is not there. So after one failed write, or a conflict in the next entry, the follower refuses
// all requests. The leader then sends its own snapshot again and again. If that is older, the follower goes back to it,
// and panics at the hole in its log.
type snapshotEdge struct {
	log       raft.LogStore
	snapshots raft.SnapshotStore
	applied   func() uint64
	// discard deletes the entries up to the last one of a snapshot.
	discard func(first, last uint64) error
}

var errOlderSnapshot = errors.New("this member has a newer snapshot")

// adapt changes a request before raft gets it. After an error, raft must not get it.
func (e *snapshotEdge) adapt(call raft.RPC) error {
	switch r := call.Command.(type) {
	case *raft.AppendEntriesRequest:
		// raft would also commit this member's entries behind those of the request, which may differ from the leader's.
		r.LeaderCommitIndex = min(r.LeaderCommitIndex, r.PrevLogEntry+uint64(len(r.Entries)))
		if r.PrevLogEntry > 0 && !e.logHas(r.PrevLogEntry, r.PrevLogTerm) {
			return e.continueSnapshot(r)
		}
	case *raft.InstallSnapshotRequest:
		if s := e.newest(); s != nil && r.LastLogIndex < s.Index && r.LastLogTerm <= s.Term {
			_, err := io.Copy(io.Discard, call.Reader) // the connection has further requests
			return errors.Join(errOlderSnapshot, err)
		}
	}
	return nil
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

// continueSnapshot makes raft accept the entries behind the snapshot, if the request has the snapshot's last entry, or
// names it as the previous one. The two logs are then equal up to there.
func (e *snapshotEdge) continueSnapshot(r *raft.AppendEntriesRequest) error {
	s := e.newest()
	if s == nil {
		return nil
	}
	i := slices.IndexFunc(r.Entries, func(entry *raft.Log) bool { return entry.Index == s.Index && entry.Term == s.Term })
	if i < 0 && (r.PrevLogEntry != s.Index || r.PrevLogTerm != s.Term) {
		return nil
	}
	first, err := e.log.FirstIndex()
	if err == nil && first > 0 && first <= s.Index && !e.logHas(s.Index, s.Term) {
		err = e.discard(first, s.Index) // some may never have been committed, and as a leader this member would send them
	}
	if err != nil {
		return fmt.Errorf("discard the log before the snapshot: %w", err)
	}
	r.PrevLogEntry, r.PrevLogTerm, r.Entries = 0, 0, r.Entries[i+1:] // without a previous entry, raft checks none
	return nil
}

// discardBeforeSnapshot is snapshotEdge.discard for raft's log.
func (q *Quorum) discardBeforeSnapshot(first, last uint64) error {
	q.guarded.snapshotted.Store(last)
	return q.edge.log.DeleteRange(first, last)
}
