package quorum

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// A voter is cut off just before a new node gets the vote of another. It returns when the leader is lost.
func TestAVoterElectsACandidateWhosePromotionItHasMissed(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		t.Run(fmt.Sprint("restarts=", restarts), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n, all := startThreeVoters(t)
				leader, lagging, replaced, added := all[0], all[1], all[2], openNode(t, n, 4)
				changeMember(t, all, added, Stage)
				<-time.After(time.Second)
				n.setIsolated(lagging.addr, true)
				changeMember(t, all, added, Promote)
				changeMember(t, all, replaced, Remove)
				must(t, leader.Close(), replaced.Close())
				if restarts {
					must(t, lagging.Close())
					lagging.restart(t, n, lagging.opts.Dir, 200*time.Millisecond)
				}
				n.setIsolated(lagging.addr, false)
				majority := []*voter{lagging, added}
				checkEqualStates(t, commitSetting(t, waitForLeader(t, majority), 1), majority)
			})
		})
	}
}

// A member stands without a pre-vote after a late TimeoutNow request, even if it has lost its vote meanwhile.
func TestADemotedVoterGetsNoVoteWithoutAPreVote(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, all := startThreeVoters(t)
		leader, follower, demoted := all[0], all[1], all[2]
		changeMember(t, all, demoted, Demote)
		term := leader.LeaderTerm()
		request := raft.RequestVoteRequest{
			RPCHeader: demoted.trans.header(), Term: uint64(term + 1), LastLogTerm: uint64(term), LastLogIndex: leader.raft.LastIndex(), LeadershipTransfer: true,
		}
		var response raft.RequestVoteResponse
		must(t, demoted.trans.RequestVote(follower.trans.self, follower.trans.LocalAddr(), &request, &response))
		if response.Granted {
			t.Error("the demoted voter has got a vote, want a refusal")
		}
	})
}

// The election after the late TimeoutNow request fails, since no node reaches another. raft then repeats it with pre-votes.
func TestADemotedVoterWinsNoRepeatedElection(t *testing.T) {
	for round := range 24 {
		synctest.Test(t, func(t *testing.T) {
			n, all := startThreeVoters(t)
			leader, demoted, added := all[0], all[2], openNode(t, n, 4)
			changeMember(t, all, added, Stage, Promote)
			changeMember(t, all, demoted, Demote)
			<-time.After(time.Second)
			must(t, leader.trans.sendTimeoutNow(demoted.trans.self, demoted.trans.LocalAddr()))
			all = append(all, added)
			for _, v := range all {
				n.setIsolated(v.addr, true)
			}
			<-time.After(2*time.Second + time.Duration(round)*70*time.Millisecond)
			for _, v := range all {
				n.setIsolated(v.addr, false)
			}
			if waitForLeader(t, all) == demoted {
				t.Error("the demoted voter leads")
			}
		})
	}
}
