package simnodes

import (
	"fmt"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
)

// The founder runs from a snapshot of the time when it was alone, until the cluster finds it. While it
// stops, it reaches the real controller. Afterwards the founder's real directory must still be welcome.
func TestAStaleFounderDoesNotLockOutTheRealOne(t *testing.T) {
	wait.Long(t)
	root := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		s := newQuietSimulation(t, root)
		defer s.finish()
		founder, stale := s.newNode(1), s.newNode(1)
		s.nodes = []*simNode{founder, s.newNode(2), s.newNode(3)}
		founder.start(asFounder)
		s.wait(10*time.Second, "the founder serves", founder.ready)
		stale.store, stale.snapshots = founder.store.Clone(), founder.snapshots.Clone()
		if err := os.CopyFS(stale.dir, os.DirFS(founder.dir)); err != nil {
			t.Fatal(err)
		}
		for _, x := range s.nodes[1:] {
			x.start(asNewNode)
		}
		s.awaitNoProblem(time.Minute, "all nodes vote", s.clusterProblem)
		founder.kill()
		s.wait(time.Minute, "another node is the controller", func() bool { return s.controller() != nil })

		// The fork has other hashes and terms, so it runs outside of the simulation's checks.
		stale.sim = newQuietSimulation(t, root)
		stale.sim.net, stale.sim.nodes = s.net, s.nodes
		heal := s.disconnect([]*simNode{founder})
		stale.start(asMember)
		s.wait(time.Minute, "the stale node serves", stale.ready)
		for i := range 30 {
			s.createTopicVia(stale, fmt.Sprint("t", i), 1, 1)
		}
		heal()
		s.wait(time.Minute, "the stale node is told so", stale.currentProcess().Quorum().IsStale)
		s.pause(10 * time.Second)
		stale.kill()

		founder.start(asMember)
		s.awaitNoProblem(time.Minute, "the real founder returns", s.clusterProblem)
	})
}
