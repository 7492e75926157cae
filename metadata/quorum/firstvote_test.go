package quorum

import (
	"errors"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/metadata/feed"
)

// restart opens a closed voter again from a directory.
func (v *voter) restart(t *testing.T, n *network, dir string, electionTimeout time.Duration) {
	local := feed.NewLocalCopy(feed.Options{})
	q, err := Open(Options{Dir: dir, ID: v.id, Address: v.addr, Metadata: local, Streams: n.addHost(v.addr), ElectionTimeout: electionTimeout})
	if err != nil {
		t.Fatal(err)
	}
	v.Quorum = q
	t.Cleanup(local.Close)
	t.Cleanup(func() { _ = q.Close() })
}

// A command is committed while one voter is cut off. All stop, and the other follower returns from a
// copy without the command. Either of the two that lack it stands for election first.
func TestAVoterFromAnOlderCopyElectsNoShorterLog(t *testing.T) {
	for first := 1; first <= 2; first++ {
		synctest.Test(t, func(t *testing.T) {
			n, all := startThreeVoters(t)
			<-time.After(time.Second)
			dirs := []string{all[0].opts.Dir, all[1].opts.Dir, t.TempDir()}
			if err := os.CopyFS(dirs[2], os.DirFS(all[2].opts.Dir)); err != nil {
				t.Fatal(err)
			}
			n.setIsolated(all[1].addr, true)
			command := retentionCommand(1)
			command.Term = all[0].Term()
			index, err := all[0].Propose(t.Context(), command)
			if err = errors.Join(err, all[2].Close(), all[1].Close(), all[0].Close()); err != nil {
				t.Fatal(err)
			}
			n.setIsolated(all[1].addr, false)
			timeouts := []time.Duration{900 * time.Millisecond, 600 * time.Millisecond, 600 * time.Millisecond}
			timeouts[first] = 300 * time.Millisecond
			for i, v := range all {
				v.restart(t, n, dirs[i], timeouts[i])
			}
			if leader := waitForLeader(t, all); leader != all[0] {
				t.Errorf("%s leads; want %s, which alone has the committed command %d", leader.addr, all[0].addr, index)
			}
		})
	}
}

func TestASilentVoterDoesNotSplitTheFirstVote(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, all := startThreeVoters(t)
		<-time.After(time.Second)
		term := all[0].Term()
		if err := errors.Join(all[2].Close(), all[1].Close(), all[0].Close()); err != nil {
			t.Fatal(err)
		}
		n.addHost(all[0].addr) // it accepts no connection, and refuses none
		for _, v := range all[1:] {
			v.restart(t, n, v.opts.Dir, 750*time.Millisecond)
		}
		if got := waitForLeader(t, all[1:]).Term(); got != term+1 {
			t.Errorf("the next leader has the term %d, want %d", got, term+1)
		}
	})
}

// As above, but the copy is so old that it knows neither of the other two voters, and the one that was cut off keeps running.
func TestAVoterFromAnOlderCopyElectsNoShorterLogOfANewVoter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, first := startThreeVoters(t)
		<-time.After(time.Second)
		restored, oldCopy := first[1], t.TempDir()
		must(t, os.CopyFS(oldCopy, os.DirFS(restored.opts.Dir)))
		complete, lagging := openNode(t, n, 4), openNode(t, n, 5)
		changeMember(t, first, complete, Stage, Promote)
		changeMember(t, first, lagging, Stage, Promote)
		changeMember(t, first, first[2], Remove)
		must(t, first[0].Close(), first[2].Close())
		all := []*voter{restored, complete, lagging}
		changeMember(t, all, first[0], Remove)
		<-time.After(time.Second)

		n.setIsolated(lagging.addr, true)
		index := commitSetting(t, waitForLeader(t, all[:2]), 1)
		must(t, restored.Close(), complete.Close())
		<-time.After(time.Second)
		n.setIsolated(lagging.addr, false)
		restored.restart(t, n, oldCopy, time.Second)
		complete.restart(t, n, complete.opts.Dir, time.Second)
		if leader := waitForLeader(t, all); leader != complete {
			t.Errorf("%s leads; want %s, which alone has the committed command %d", leader.addr, complete.addr, index)
		}
	})
}
