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
