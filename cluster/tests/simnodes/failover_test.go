package simnodes

import (
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/cluster/tests/support/simulated"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// newQuietSimulation returns a simulation without nodes, whose network loses nothing.
func newQuietSimulation(t *testing.T, root string) *simulation {
	s := &simulation{t: t, net: simulated.NewNet(rand.New(rand.NewPCG(1, 2))), root: root, hashes: map[wire.Index]metadata.Hash{}, controllers: map[wire.Term]wire.UUID{}}
	s.net.SetLatency(300 * time.Microsecond)
	return s
}

// finish ends all nodes, and reports the failures of the run.
func (s *simulation) finish() {
	for _, x := range s.nodes {
		x.detach()
	}
	for _, x := range s.nodes {
		x.kill()
	}
	s.pause(time.Minute) // memberlist does not wait for its own goroutines
	if len(s.failures) > 0 {
		s.t.Errorf("%q\n%s", s.failures, lastLines(s.log.String(), 60))
	}
}

// controller returns the node that is the controller in the highest term, or nil.
func (s *simulation) controller() (newest *simNode) {
	term := wire.Term(0)
	for _, x := range s.nodes {
		if x.image() != nil && x.currentProcess().Quorum().LeaderTerm() > term {
			newest, term = x, x.currentProcess().Quorum().LeaderTerm()
		}
	}
	return newest
}

// The times are those of the simulated clock. The simulation also checks that no broker is fenced while
// it counts itself as alive.
func TestHowSoonABrokerIsFenced(t *testing.T) {
	cutOff := func(s *simulation, x *simNode) { s.disconnect([]*simNode{x}) }
	kill := func(_ *simulation, x *simNode) { x.detach() }
	for name, c := range map[string]struct {
		settings     map[string]string
		isController bool
		cause        func(*simulation, *simNode)
		least, most  time.Duration
	}{
		"killed controller":      {nil, true, kill, 0, 300 * time.Millisecond},
		"silent broker":          {nil, false, cutOff, 2 * time.Second, 2800 * time.Millisecond},
		"silent controller":      {nil, true, cutOff, 2800 * time.Millisecond, 3500 * time.Millisecond},
		"session of an operator": {map[string]string{"broker.session.timeout.ms": "9000"}, false, cutOff, 7 * time.Second, 9200 * time.Millisecond},
	} {
		root := t.TempDir()
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newQuietSimulation(t, root)
				defer s.finish()
				s.settings = c.settings
				for i := range 4 {
					s.nodes = append(s.nodes, s.newNode(i+1))
				}
				for i, x := range s.nodes {
					x.start([]startKind{asFounder, asNewNode}[min(i, 1)])
					s.wait(10*time.Second, "a node serves", x.ready)
				}
				s.awaitNoProblem(time.Minute, "all nodes join", s.clusterProblem)
				s.pause(10 * time.Second)
				victim := s.nodes[slices.IndexFunc(s.nodes, func(x *simNode) bool { return (x == s.controller()) == c.isController })]
				id, index := victim.currentProcess().Dir().Broker, victim.image().Index()
				heal := s.disconnect([]*simNode{victim})
				s.pause(time.Second)
				heal()
				if s.pause(10 * time.Second); victim.image().Index() != index || len(s.controllers) != 1 {
					s.addFailure("a second without a network has caused an election, or changed the metadata")
				}
				begin := time.Now()
				c.cause(s, victim)
				s.wait(time.Minute, "the broker is fenced", func() bool { x := s.controller(); return x != nil && x.image().Broker(id).Fenced })
				if took := time.Since(begin); took < c.least || took > c.most {
					s.addFailure("the broker was fenced after %s, want %s to %s", took, c.least, c.most)
				}
				s.wait(time.Minute, "all other nodes know it", func() bool {
					return !slices.ContainsFunc(s.nodes, func(x *simNode) bool { return x != victim && !x.image().Broker(id).Fenced })
				})
				if took := time.Since(begin); took > c.most+time.Second/2 {
					s.addFailure("the last node has learned of it after %s, want at most half a second more than %s", took, c.most)
				}
			})
		})
	}
}
