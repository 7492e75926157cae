package calls

import (
	"context"
	"errors"
	"fmt"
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
func TestASoleVoterStopsOnlyForAnotherLeaderThatLasts(t *testing.T) {
	for _, lasts := range []bool{false, true} {
		t.Run(fmt.Sprint("lasts=", lasts), func(t *testing.T) {
			t.Parallel()
			voter, first, later := newTestNode(t, 1), newTestNode(t, 2), newTestNode(t, 2)
			voter.quorum.leads = true
			first.quorum.leader = Target{Directory: wire.UUID{3}}
			if lasts {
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
			if (err != nil) != lasts || errors.Is(err, errOtherQuorum) != lasts || len(g.rounds) > 0 {
				t.Errorf("got error %v with %d checks left, want two checks, and an error only if the other leader lasts", err, len(g.rounds))
			}
		})
	}
}
