package quorum

import (
	"bytes"
	"errors"
	"io"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

type emptyFSM struct{ raft.FSM }

func (emptyFSM) Apply(*raft.Log) any         { return nil }
func (emptyFSM) Restore(io.ReadCloser) error { return nil }

// edgeFollower is a follower whose requests pass a snapshotEdge. The test plays its leaders.
type edgeFollower struct {
	*testing.T
	snapshotEdge
	leader *raft.InmemTransport
}

func newEdgeFollower(t *testing.T) *edgeFollower {
	_, own := raft.NewInmemTransport("follower")
	_, leader := raft.NewInmemTransportWithTimeout("leader", time.Minute)
	leader.Connect("follower", own)
	config, store, snapshots := raft.DefaultConfig(), raft.NewInmemStore(), raft.NewInmemSnapshotStore()
	config.LocalID, config.LogOutput = "follower", io.Discard
	r, err := raft.NewRaft(config, emptyFSM{}, store, store, snapshots, own)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = r.Shutdown().Error() })
	return &edgeFollower{t, snapshotEdge{store, snapshots, r.AppliedIndex, store.DeleteRange}, leader}
}

var leaderHeader = raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("leader"), Addr: []byte("leader")}

func (f *edgeFollower) wantAppend(want bool, term, previous, previousTerm, commit uint64, entries ...*raft.Log) {
	f.Helper()
	request := &raft.AppendEntriesRequest{RPCHeader: leaderHeader, Term: term, PrevLogEntry: previous, PrevLogTerm: previousTerm, Entries: entries, LeaderCommitIndex: commit}
	var response raft.AppendEntriesResponse
	if err := errors.Join(f.adapt(raft.RPC{Command: request}), f.leader.AppendEntries("follower", "follower", request, &response)); err != nil || response.Success != want {
		f.Fatalf("the entries after %d of term %d are accepted: %t (%v), want %t", previous, previousTerm, response.Success, err, want)
	}
}

func (f *edgeFollower) install(term, index uint64) error {
	request := &raft.InstallSnapshotRequest{
		RPCHeader: leaderHeader, SnapshotVersion: 1, Term: term, LastLogIndex: index, LastLogTerm: 2, Configuration: raft.EncodeConfiguration(raft.Configuration{}),
	}
	if err := f.adapt(raft.RPC{Command: request, Reader: new(bytes.Buffer)}); err != nil {
		return err
	}
	return f.leader.InstallSnapshot("follower", "follower", request, new(raft.InstallSnapshotResponse), new(bytes.Buffer))
}

func TestAFollowerContinuesItsSnapshot(t *testing.T) {
	for name, oldEnd := range map[string]uint64{"behind a hole": 5, "within entries that were never committed": 15} {
		t.Run(name, func(t *testing.T) {
			f := newEdgeFollower(t)
			f.wantAppend(true, 1, 0, 0, 3, raftEntries(1, 1, oldEnd)...)
			if err := f.install(2, 10); err != nil {
				t.Fatal(err)
			}
			f.wantAppend(true, 2, 10, 2, 10, raftEntries(2, 11, 11)...)
			if first, _ := f.log.FirstIndex(); first != 11 {
				t.Errorf("the log begins at %d, want only the entries behind the snapshot", first)
			}

			f.wantAppend(false, 3, 10, 3, 12, raftEntries(3, 11, 12)...)
			f.wantAppend(true, 3, 10, 2, 12)
			if f.applied() != 10 {
				t.Errorf("entry %d is applied, although the leader has not confirmed entry 11", f.applied())
			}
			f.wantAppend(true, 3, 8, 2, 12, append(raftEntries(2, 9, 10), raftEntries(3, 11, 12)...)...)
			if err := f.install(3, 9); !errors.Is(err, errOlderSnapshot) || f.applied() != 12 || !f.logHas(11, 3) {
				t.Errorf("an older snapshot gets %v, and entry %d is applied; want a refusal, and the new leader's entries", err, f.applied())
			}
		})
	}
}
