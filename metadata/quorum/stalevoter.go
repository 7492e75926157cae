package quorum

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// A snapshot from the time when a node was the only voter elects itself, and commits other entries
// with the indexes and terms of the real quorum. raft would take the two logs for one. So a sole
// voter examines each request before raft gets it, and stops if the sender has a later configuration.
// A former voter that has missed its removal has an earlier one, and stops no node.

// staleFile marks such a directory. Without it, the node would serve clients after each start until
// the next request arrives.
const staleFile = "stale"

var errStale = errors.New("this node runs from a stale snapshot of its data directory, from a time when it was the only voter")

func staleError(dir string) error {
	return fmt.Errorf("%w, and other voters have gone on without it. On its own, it would fork the cluster. Move the data directory away, and join with an empty one: "+
		"see 'Replace a node' in 'kraftgo manual repair'. To go on from this snapshot instead, stop all other nodes for good, and remove %s", errStale, filepath.Join(dir, staleFile))
}

func checkNotStale(dir string) error {
	if _, err := os.Stat(filepath.Join(dir, staleFile)); err == nil {
		return staleError(dir)
	}
	return nil
}

// IsStale reports whether another voter has shown this node to run from a stale snapshot.
func (q *Quorum) IsStale() bool { return q.isStale.Load() }

// HasGotVotes reports whether another voter has voted for this process. None does for a stale sole voter, which asks nobody.
func (q *Quorum) HasGotVotes() bool { return q.trans.hasGotVotes.Load() }

// RequestVote implements raft.Transport.
func (t *transport) RequestVote(id raft.ServerID, target raft.ServerAddress, r *raft.RequestVoteRequest, response *raft.RequestVoteResponse) error {
	err := t.NetworkTransport.RequestVote(id, target, r, response)
	if err == nil && response.Granted {
		t.hasGotVotes.Store(true)
	}
	return err
}

// admits reports whether raft may get a request. If not, it has responded.
func (t *transport) admits(call raft.RPC) bool {
	select {
	case <-t.started:
	case <-t.closed:
		return false
	}
	q := t.firstVote.quorum.Load()
	if !q.isStale.Load() && !q.provesStale(call.Command) {
		return true
	}
	if q.isStale.CompareAndSwap(false, true) {
		q.shutdownRaft()
		err := vfs.WritePrivateFile(filepath.Join(q.opts.Dir, staleFile), nil)
		if q.opts.Fatal != nil {
			q.opts.Fatal(errors.Join(staleError(q.opts.Dir), err))
		}
	}
	call.Respond(nil, errStale)
	return false
}

// provesStale reports whether this node is the only voter in its log, and a request comes from a
// voter of a later configuration.
func (q *Quorum) provesStale(request any) bool {
	if !q.IsSoleVoter() {
		return false
	}
	// The members may have changed meanwhile, so they are read again together with their index.
	configuration, index, err := q.configuration()
	if err != nil {
		return false
	}
	for _, s := range configuration.Servers {
		if s.Suffrage == raft.Voter && string(s.ID) != q.opts.ID.String() {
			return false
		}
	}
	term, ok := q.maxTermAt(index)
	if !ok {
		return false
	}
	// Since that entry, only this node can be elected. A log that has reached its term and index
	// includes it, so the owner of that log is a candidate only by a later configuration.
	switch r := request.(type) {
	case *raft.AppendEntriesRequest:
		return r.Term > term
	case *raft.InstallSnapshotRequest:
		return r.Term > term
	case *raft.RequestPreVoteRequest:
		return r.LastLogTerm >= term && r.LastLogIndex > index
	case *raft.RequestVoteRequest:
		return r.LastLogTerm >= term && r.LastLogIndex > index
	}
	return false
}

// maxTermAt returns the term of an entry. If only a snapshot has the entry, it returns the term of that.
func (q *Quorum) maxTermAt(index uint64) (term uint64, ok bool) {
	if index == 1 {
		return 1, true // the first configuration of every quorum
	}
	var entry raft.Log
	if q.guarded.GetLog(index, &entry) == nil {
		return entry.Term, true
	}
	snapshots, err := q.snapshots.List()
	if err != nil || len(snapshots) == 0 {
		return 0, false
	}
	return snapshots[0].Term, true
}

// ChallengeSoleVoter shows the end of this node's log to a node that takes itself for the only voter.
// That node stops if it runs from a stale snapshot. The result is nil if it has responded and goes
// on, or if this node has no vote, and so can prove nothing.
func (q *Quorum) ChallengeSoleVoter(ctx context.Context, id wire.UUID, address string) error {
	// The log and the members must be of one moment, or a voter that is just being removed would
	// stop the remaining one. The log is read first, and the members from the log itself.
	last := q.raft.LastIndex()
	term, _ := q.maxTermAt(last) // 0 proves nothing
	configuration, _, err := q.configuration()
	if err != nil {
		return err
	}
	self := raft.ServerID(q.opts.ID.String())
	if !slices.ContainsFunc(configuration.Servers, func(s raft.Server) bool { return s.ID == self && s.Suffrage == raft.Voter }) {
		return nil
	}
	// A pre-vote changes nothing in raft, and every release knows it.
	request := raft.RequestPreVoteRequest{RPCHeader: q.trans.header(), Term: checkTerm, LastLogIndex: last, LastLogTerm: term}
	result := make(chan error, 1)
	go func() { // ends after callTimeout, or when the transport is closed
		result <- q.trans.NetworkTransport.RequestPreVote(raft.ServerID(id.String()), memberAddress(id, address), &request, &raft.RequestPreVoteResponse{})
	}()
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
