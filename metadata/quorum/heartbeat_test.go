package quorum

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// playedVoter takes the place of a voter. The test sends its requests, and responds for it.
type playedVoter struct {
	*raft.NetworkTransport
	header raft.RPCHeader
}

// play closes a voter, and listens at its address.
func play(t *testing.T, n *network, v *voter) *playedVoter {
	must(t, v.Close())
	address := memberAddress(v.id, v.addr)
	streams := newStreamLayer(n.addHost(v.addr), address)
	p := &playedVoter{
		raft.NewNetworkTransportWithLogger(streams, 1, callTimeout, hclog.NewNullLogger()),
		raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(v.id.String()), Addr: []byte(address)},
	}
	t.Cleanup(func() {
		must(t, p.Close())
		streams.closeAll()
	})
	return p
}

// sendHeartbeat sends a heartbeat as the leader of a term.
func (p *playedVoter) sendHeartbeat(t *testing.T, to *voter, term uint64) (response raft.AppendEntriesResponse) {
	must(t, p.AppendEntries(raft.ServerID(to.id.String()), memberAddress(to.id, to.addr), &raft.AppendEntriesRequest{RPCHeader: p.header, Term: term}, &response))
	return response
}

// awaitVoteRequest returns the next request for a real vote, and refuses all others.
func (p *playedVoter) awaitVoteRequest() (raft.RPC, *raft.RequestVoteRequest) {
	for {
		call := <-p.Consumer()
		if request, ok := call.Command.(*raft.RequestVoteRequest); ok {
			return call, request
		}
		call.Respond(nil, errInjected)
	}
}

// A candidate's vote is delayed. Meanwhile another voter wins the next term, and its heartbeat arrives first.
func TestALateVoteElectsNoSecondLeaderInATerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, all := startThreeVoters(t)
		candidate := all[1]
		slow, winner := play(t, n, all[2]), play(t, n, all[0])
		candidate.trans.campaign()
		vote, request := slow.awaitVoteRequest()
		synctest.Wait()

		if response := winner.sendHeartbeat(t, candidate, request.Term+1); !response.Success {
			t.Fatalf("the heartbeat of a newer leader gets %+v, want success", response)
		}
		vote.Respond(&raft.RequestVoteResponse{Term: request.Term, Granted: true}, nil)
		synctest.Wait()
		if leader, _, _ := candidate.Leader(); candidate.Leads() || leader != all[0].id {
			t.Errorf("the candidate is %s in term %d, and its leader is %s; want it to follow the winner of that term", candidate.raft.State(), candidate.Term(), leader)
		}
		if response := slow.sendHeartbeat(t, candidate, request.Term); response.Success || response.Term != request.Term+1 {
			t.Errorf("a heartbeat of an older term gets %+v, want a refusal with the newer term", response)
		}
	})
}

// Both followers take five times as long for a write as the leader may be without a majority.
func TestSlowDisksOfFollowersCauseNoElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, all := startThreeVoters(t)
		leader := waitForLeader(t, all)
		term := leader.Term()
		hang := make(chan struct{})
		for _, follower := range others(all, leader) {
			follower.store.hang.Store(&hang)
		}
		time.AfterFunc(5*leader.opts.patience(), func() { close(hang) })
		checkEqualStates(t, commitSetting(t, leader, 1), all)
		time.Sleep(time.Minute)
		if leader.LeaderTerm() != term {
			t.Errorf("the leader of term %d is %s in term %d, want no election", term, leader.raft.State(), leader.Term())
		}
	})
}

// raft's goroutines of a deposed leader may still read the log, while its successor replaces the end of it.
func TestADeposedLeaderSendsNoEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, all := startThreeVoters(t)
		old, lagging := all[0], all[2]
		term, end := uint64(old.Term()), lagging.LastIndex()
		play(t, n, all[1]).sendHeartbeat(t, old, term+1)

		request := &raft.AppendEntriesRequest{
			RPCHeader: old.trans.header(),
			Term:      term, PrevLogEntry: uint64(end), PrevLogTerm: term, Entries: raftEntries(term+1, uint64(end)+1, uint64(end)+1),
		}
		err := old.trans.AppendEntries(raft.ServerID(lagging.id.String()), memberAddress(lagging.id, lagging.addr), request, new(raft.AppendEntriesResponse))
		if err == nil || lagging.LastIndex() != end {
			t.Errorf("the request gets the error %v, and the follower's log ends at %d; want an error and %d", err, lagging.LastIndex(), end)
		}
	})
}
