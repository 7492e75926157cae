package quorum

import (
	"testing"
	"testing/synctest"
	"time"
)

// If the second voter stood before the first one's request had arrived, each would vote for itself.
func TestDistantVotersDoNotSplitTheVote(t *testing.T) {
	for _, roundTrip := range []time.Duration{0, 30 * time.Millisecond, 60 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			n, all := startThreeVoters(t)
			<-time.After(time.Second) // both followers get the whole log
			n.roundTrip.Store(int64(roundTrip))
			term := all[0].Term()
			if err := all[0].Close(); err != nil {
				t.Fatal(err)
			}
			if got := waitForLeader(t, all[1:]).Term(); got != term+1 {
				t.Errorf("with a round trip of %s, the next leader has the term %d, want %d", roundTrip, got, term+1)
			}
		})
	}
}

func TestANewLeaderKnowsItsPredecessor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, all := startThreeVoters(t)
		<-time.After(5 * time.Second)
		if at, isAlone := all[0].LastHeard(); isAlone || time.Since(at) > all[0].opts.ElectionTimeout*2/3 {
			t.Errorf("a leader with two followers was last heard %s ago; alone: %v", time.Since(at), isAlone)
		}
		if err := all[0].Close(); err != nil {
			t.Fatal(err)
		}
		next := waitForLeader(t, all[1:])
		if id, since, ok := next.Predecessor(next.Term()); !ok || id != all[0].opts.ID || time.Since(since) < 3*time.Second {
			t.Errorf("the predecessor is %v since %s (%v), want the first leader", id, time.Since(since), ok)
		}
		if _, _, ok := next.Predecessor(next.Term() + 1); ok {
			t.Error("the first leader counts as the predecessor, although another term lies between")
		}
	})
}
