package quorum

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/metadata/feed"
)

func TestAStaleSoleVoterTakesNoEntriesOfTheRealQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, all := startThreeVoters(t)
		first := all[0]
		if err := first.Close(); err != nil {
			t.Fatal(err)
		}
		leader := waitForLeader(t, all[1:])
		local := feed.NewLocalCopy(feed.Options{})
		defer local.Close()
		// A new log has what a snapshot from the first moment would have.
		q, err := Open(Options{
			Dir: t.TempDir(), ID: first.id, Address: first.addr, Bootstrap: true, Metadata: local, Streams: n.addHost(first.addr),
			Fatal: func(err error) { first.fatal <- err },
		})
		if err != nil {
			t.Fatal(err)
		}
		defer q.Close()
		<-time.After(20 * time.Second)
		if len(first.fatal) != 1 || !errors.Is(<-first.fatal, errStale) || !q.IsSoleVoter() || !leader.Leads() {
			t.Errorf("the stale node has a log up to %d; want it stopped with its own log, and the leader undisturbed", q.LastIndex())
		}
	})
}

func TestAVoterThatHasMissedItsRemovalDoesNotStopTheSoleVoter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, all := startThreeVoters(t)
		<-time.After(time.Second)
		sole := all[0]
		n.setIsolated(all[1].addr, true)
		for _, v := range all[1:] {
			members, _ := sole.members()
			if err := sole.ChangeMembers(t.Context(), Change{Kind: Remove, ID: v.id}, members); err != nil {
				t.Fatal(err)
			}
		}
		n.setIsolated(all[1].addr, false)
		<-time.After(20 * time.Second)
		for _, v := range all[1:] {
			if err := v.ChallengeSoleVoter(t.Context(), sole.id, sole.addr); err != nil || !sole.Leads() {
				t.Errorf("the challenge of %s returns %v; want no error, and that the sole voter goes on", v.addr, err)
			}
		}
	})
}
