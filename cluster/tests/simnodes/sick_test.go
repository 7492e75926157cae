//go:build synctests

package simnodes

import (
	"fmt"
	"maps"
	"time"

	"github.com/kraftgo/kraftgo/cluster/tests/support/simulated"
	"github.com/kraftgo/kraftgo/metadata/control"
)

func init() { maps.Copy(dataFaults, sickFaults) }

// sickFaults are the faults of nodes that run, and are slow. They last until the cluster has reacted.
var sickFaults = map[string]dataFault{
	"slow disk": func(d *dataSimulation, x *simNode) func() {
		return x.disk.SlowSyncs(d.between(400*time.Millisecond, 2*time.Second))
	},
	"lossy link": func(d *dataSimulation, x *simNode) func() { return d.net.LosePackets(x.host, 0.2) },
	"hung disk": func(d *dataSimulation, x *simNode) func() {
		x.mayStopForDisk.Store(true)
		cure := x.disk.SlowSyncs(simulated.Forever)
		return func() {
			cure()
			d.pause(3 * time.Second) // the node may just be handing over
			d.restartIfAsked(x)
		}
	},
	// The storage of all nodes stalls, at times for longer than clients may wait in a cluster that is well.
	"storage stalls": func(d *dataSimulation, _ *simNode) func() {
		if d.clusterProblem() != "" {
			return nil
		}
		undo := d.slowAllDisks(simulated.Forever)
		if d.random.IntN(3) == 0 {
			d.pause(unwellAfter)
		}
		return undo
	},
}

func (d *dataSimulation) slowAllDisks(syncTime time.Duration) (undo func()) {
	var cures []func()
	for _, x := range d.nodes {
		cures = append(cures, x.disk.SlowSyncs(syncTime))
	}
	return func() {
		for _, cure := range cures {
			cure()
		}
	}
}

// asideProblem names a broker that is set aside for being slow, or returns "".
func (d *dataSimulation) asideProblem() string {
	m := d.newest()
	if m == nil {
		return "no node has metadata"
	}
	for _, b := range m.Live() {
		if note, isAside := control.SlowNoteOf(m, b.Broker); isAside {
			return fmt.Sprintf("broker %d is demoted: %+v", b.Broker, note)
		}
	}
	return ""
}
