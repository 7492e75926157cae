package quorum

import (
	"bytes"
	"errors"
	"io"
	"testing"
	"testing/synctest"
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
	return &edgeFollower{t, snapshotEdge{store, snapshots, r.AppliedIndex, r.CurrentTerm, store.DeleteRange}, leader}
}

var leaderHeader = raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("leader"), Addr: []byte("leader")}

func (f *edgeFollower) wantAppend(want bool, term, previous, previousTerm, commit uint64, entries ...*raft.Log) {
	f.Helper()
	request := &raft.AppendEntriesRequest{RPCHeader: leaderHeader, Term: term, PrevLogEntry: previous, PrevLogTerm: previousTerm, Entries: entries, LeaderCommitIndex: commit}
	var response raft.AppendEntriesResponse
	_, err := f.adapt(raft.RPC{Command: request})
	if err := errors.Join(err, f.leader.AppendEntries("follower", "follower", request, &response)); err != nil || response.Success != want {
		f.Fatalf("the entries after %d of term %d are accepted: %t (%v), want %t", previous, previousTerm, response.Success, err, want)
	}
}

// install sends a snapshot whose last entry has term 2, and reports whether raft got it.
func (f *edgeFollower) install(term, index uint64) bool {
	f.Helper()
	request := &raft.InstallSnapshotRequest{
		RPCHeader: leaderHeader, SnapshotVersion: 1, Term: term, LastLogIndex: index, LastLogTerm: 2, Configuration: raft.EncodeConfiguration(raft.Configuration{}),
	}
	response, err := f.adapt(raft.RPC{Command: request, Reader: new(bytes.Buffer)})
	must(f, err)
	if response == nil {
		must(f, f.leader.InstallSnapshot("follower", "follower", request, new(raft.InstallSnapshotResponse), new(bytes.Buffer)))
	}
	return response == nil
}

func TestAFollowerContinuesItsSnapshot(t *testing.T) {
	for name, oldEnd := range map[string]uint64{"behind a hole": 5, "within entries that were never committed": 15} {
		t.Run(name, func(t *testing.T) {
			f := newEdgeFollower(t)
			f.wantAppend(true, 1, 0, 0, 3, raftEntries(1, 1, oldEnd)...)
			if !f.install(2, 10) {
				t.Fatal("the first snapshot is not installed")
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
			if f.install(3, 9) || f.applied() != 12 || !f.logHas(11, 3) {
				t.Errorf("entry %d is applied after an older snapshot; want that ignored, and the new leader's entries", f.applied())
			}
			f.wantAppend(true, 3, 0, 0, 12, raftEntries(1, 1, 3)...)
			f.wantAppend(false, 3, 8, 2, 12, raftEntries(3, 9, 12)...) // another history
		})
	}
}

// raft would take the snapshot's members, and skip the later changes of the members, which are in its log already.
func TestAFollowerInstallsNoSnapshotOfEntriesThatItHas(t *testing.T) {
	f := newEdgeFollower(t)
	f.wantAppend(true, 2, 0, 0, 12, raftEntries(2, 1, 12)...)
	if f.install(2, 10) || f.applied() != 12 {
		t.Errorf("entry %d is applied after a snapshot of entry 10, want 12", f.applied())
	}
}

// A follower cannot write for a second, so the leader goes back to entries that both have compacted, and sends its snapshot.
func TestAFollowerCatchesUpWhateverItsSnapshot(t *testing.T) {
	for name, ahead := range map[string]int{"the same": 0, "a newer one": 1} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				_, all := startThreeVoters(t)
				leader, follower := all[0], all[1]
				compact := func(v *voter) { must(t, v.raft.Snapshot().Error(), v.discardBeforeSnapshot(0, v.edge.newest().Index)) }
				checkEqualStates(t, commitSetting(t, leader, 1), all)
				compact(leader)
				for i := range ahead {
					commitSetting(t, leader, 2+i)
				}
				checkEqualStates(t, leader.Image().Index(), all)
				compact(follower)

				follower.store.failingWrites.Store(1 << 40)
				commitSetting(t, leader, 1000)
				time.Sleep(time.Second)
				follower.store.failingWrites.Store(0)
				checkEqualStates(t, commitSetting(t, leader, 1001), all)
			})
		})
	}
}
