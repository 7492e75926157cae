package quorum

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
)

// raft stores a vote with two writes. Whichever fails, the candidate of the previous vote must not get the new one
// without a check of its log.
func TestAHalfWrittenVoteElectsNoCandidateWithAShortLog(t *testing.T) {
	for _, failingKey := range []string{voteTermKey, voteCandidateKey} {
		t.Run(failingKey, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n, all := startThreeVoters(t)
				v := all[1]
				rival, former := play(t, n, all[2]), play(t, n, all[0])
				term, end := uint64(v.Term())+10, uint64(v.LastIndex())
				asks := func(p *playedVoter, term, lastIndex uint64) bool {
					request := &raft.RequestVoteRequest{RPCHeader: p.header, Term: term, LastLogIndex: lastIndex, LastLogTerm: 2, LeadershipTransfer: true}
					var response raft.RequestVoteResponse
					must(t, p.RequestVote(raft.ServerID(v.id.String()), memberAddress(v.id, v.addr), request, &response))
					return response.Granted
				}

				granted := []bool{asks(former, term, end)}
				v.store.failingKey.Store(&failingKey)
				granted = append(granted, asks(rival, term+1, end))
				v.store.failingKey.Store(nil)
				granted = append(granted, asks(former, term+1, end-1), asks(rival, term+1, end), asks(former, term+1, end))
				if got := fmt.Sprint(granted); got != "[true false false true false]" {
					t.Errorf("the votes are %s, want the first, and the rival's second", got)
				}
			})
		})
	}
}
