package quorum

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
)

// Of three voters, one is suspended. A handover to this voter fails, and the leader continues to
// accept commands. Further handovers to the suspended voter fail at once, so that commands do not
// wait for them. Then the leader hands over to the third voter, which hands the leadership back.
// After that, the first leader accepts commands again. With raft's own LeadershipTransfer, it would
// refuse them for good.
func TestALeaderAcceptsCommandsAfterAFailedHandover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, all := startThreeVoters(t)
		oldLeader := waitForLeader(t, all)
		suspended, running := others(all, oldLeader)[0], others(all, oldLeader)[1]
		n.hosts[suspended.addr].suspend(t)
		to := Member{ID: suspended.id, Address: suspended.addr, Votes: true}
		for i := range 4 {
			if err := oldLeader.TransferTo(to); err == nil {
				t.Fatal("a handover to a suspended voter succeeded, want an error")
			}
			commitSetting(t, oldLeader, i)
		}
		if err := oldLeader.TransferTo(to); !errors.Is(err, ErrCannotTakeOver) {
			t.Errorf("another handover to the suspended voter: got error %v, want ErrCannotTakeOver", err)
		}
		if err := oldLeader.Transfer(); err != nil {
			t.Fatalf("hand over to the voter that is not suspended: %v", err)
		}
		if newLeader := waitForLeader(t, others(all, oldLeader)); newLeader != running {
			t.Fatalf("%s leads; want %s, the only other voter that is not suspended", newLeader.addr, running.addr)
		}
		wait.Until(t, "the leadership is handed back", func() bool { return running.Transfer() == nil })
		if newLeader := waitForLeader(t, others(all, running)); newLeader != oldLeader {
			t.Fatalf("%s leads; want %s", newLeader.addr, oldLeader.addr)
		}
		commitSetting(t, oldLeader, 9)
	})
}

// A leader hands over although its disk hangs and its raft waits for the disk. Another voter leads
// before the write reaches its deadline. The time is simulated.
func TestALeaderWhoseDiskHangsHandsOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, all := startThreeVoters(t)
		oldLeader, next := all[0], all[1] // with simulated time, the first voter leads
		hang := make(chan struct{})
		oldLeader.store.hang.Store(&hang)
		proposed := make(chan error, 1)
		go func() {
			c := retentionCommand(1)
			c.Term = oldLeader.Term()
			_, err := oldLeader.Propose(t.Context(), c)
			proposed <- err
		}()
		synctest.Wait() // raft waits for the disk
		start := time.Now()
		go func() { _ = oldLeader.TransferTo(Member{ID: next.id, Address: next.addr, Votes: true}) }() // the result does not matter: the old leader may not know yet that it has lost the leadership
		waitUntilLeader(t, next.Quorum)
		if took := time.Since(start); took >= oldLeader.opts.WriteDeadline {
			t.Errorf("the other voter leads after %s; want less than the %s after which the disk counts as failed", took, oldLeader.opts.WriteDeadline)
		}
		oldLeader.store.hang.Store(nil)
		close(hang)
		if err := <-proposed; err == nil {
			t.Error("Propose returned no error on the leader whose disk hangs; want an error")
		}
		checkEqualStates(t, commitSetting(t, next, 2), all)
	})
}
