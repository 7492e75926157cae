//go:build synctests

package simnodes

import (
	"context"
	"math/rand/v2"
	"os"
	"sync"
	"testing"
	"time"
)

// clockErrors are what a wrong clock may be off by: more than the default retention, more than
// producers' timestamps may be ahead, a little more than nodes tolerate, and nothing.
var clockErrors = []time.Duration{30 * 24 * time.Hour, 30 * 24 * time.Hour, -30 * 24 * time.Hour, 2 * time.Hour, -2 * time.Hour, 90 * time.Second, -90 * time.Second, 0}

// startWrongClocks lets the clocks of a minority step while the other faults happen, in one run of three,
// or if SIM_MENU names "clocks". A clock stays wrong across restarts. The rules are those of every run: no
// record or offset goes before its time. The function that it returns sets the clocks right.
func (d *dataSimulation) startWrongClocks() (end func()) {
	random := rand.New(rand.NewPCG(d.seed, 82))
	isDrawn := random.IntN(3) == 0 && os.Getenv("SIM_MENU") == ""
	if !isDrawn && len(fromMenu([]string{"clocks"})) == 0 {
		return func() {}
	}
	var minority []*simNode
	for _, i := range random.Perm(len(d.nodes))[:(len(d.nodes)-1)/2] {
		minority = append(minority, d.nodes[i])
	}
	ctx, cancel := context.WithCancel(context.Background())
	var stepping sync.WaitGroup
	stepping.Go(func() {
		for {
			x := minority[random.IntN(len(minority))]
			select {
			case <-ctx.Done():
				return
			case <-time.After(time.Duration(1+random.IntN(10)) * time.Second):
			}
			by := clockErrors[random.IntN(len(clockErrors))]
			d.note("the clock of node %d is off by %s", x.number, by)
			x.clock.SetOffset(by)
		}
	})
	return func() {
		cancel()
		stepping.Wait()
		for _, x := range minority {
			x.clock.SetOffset(0)
		}
	}
}

// The clock of the controller goes wrong while one of the other two nodes is down.
func TestAWrongClockBesideADeadBrokerStopsNoWrites(t *testing.T) {
	runWithWriter(t, func(d *dataSimulation) {
		wrong, dead := d.nodes[0], d.nodes[2]
		dead.kill()
		d.pause(20 * time.Second)
		wrong.clock.SetOffset(30 * 24 * time.Hour)
		d.pause(30 * time.Second)
		term := d.newest().Term()
		for range 12 {
			d.wantUsualLatency()
		}
		if now := d.newest().Term(); now != term {
			d.addFailure("the term has gone from %d to %d, want one controller", term, now)
		}
		d.wantHealth("clock")
		wrong.clock.SetOffset(0)
		dead.start(asMember)
	})
}
