package calls

import (
	"context"
	"errors"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/peers/gossip"
	"github.com/kraftgo/kraftgo/wire"
)

// roundsOfGossip has the members for one check after the other.
type roundsOfGossip struct {
	rounds [][]gossip.Member
	onLast func() // is called when the last check has found no objection among the members
}

func (g *roundsOfGossip) Members() (members []gossip.Member) {
	members, g.rounds = g.rounds[0], g.rounds[1:]
	return members
}

func (g *roundsOfGossip) OtherIncarnations() []gossip.Member {
	g.onLast()
	return nil
}

// A member that was removed just after an election names the former leader for a moment.
func TestAnElectedSoleVoterStopsOnlyForAnotherLeaderThatLasts(t *testing.T) {
	for name, c := range map[string]struct{ isElected, lasts, wantsStop bool }{
		"a former leader":       {isElected: true},
		"a leader that lasts":   {isElected: true, lasts: true, wantsStop: true},
		"it has elected itself": {wantsStop: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			voter, first, later := newTestNode(t, 1), newTestNode(t, 2), newTestNode(t, 2)
			voter.quorum.leads, voter.quorum.hasGotVotes = true, c.isElected
			first.quorum.leader = Target{Directory: wire.UUID{3}}
			if c.lasts {
				later = first
			}
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			g := &roundsOfGossip{onLast: cancel}
			for _, n := range []*testNode{first, later} {
				g.rounds = append(g.rounds, []gossip.Member{{Directory: n.Directory, Internal: n.Address}})
			}
			changed := make(chan struct{}, 1)
			changed <- struct{}{}
			err := voter.forkDetector().Watch(ctx, g, changed)
			if (err != nil) != c.wantsStop || errors.Is(err, errOtherQuorum) != c.wantsStop || (len(g.rounds) == 0) != c.isElected {
				t.Errorf("got error %v with %d checks left, want %+v, and a second check only after an election", err, len(g.rounds), c)
			}
		})
	}
}
