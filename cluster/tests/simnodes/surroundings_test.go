//go:build synctests

package simnodes

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/tests/support/simulated"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
)

// surroundings are what a run has besides its faults.
type surroundings struct {
	// hasDefaults says that the brokers have the product's timeouts and leases. The settings that make
	// logs roll and get cleaned within seconds differ.
	hasDefaults bool
	// hasDefaultMinInSync says that min.insync.replicas is a default of the product too, which may be 1. A
	// leader may then acknowledge records alone, and be the only eligible replica. If its log is damaged, an
	// operator must elect, and records may be lost. So no bit flips in such a run.
	hasDefaultMinInSync bool
	needsOneInSync      bool // it is 1 for all partitions, as in clusters that earlier releases have founded

	racks       int  // 0: the brokers have none
	finalizes   bool // the cluster begins at the level of the last release
	isOld       bool // see age_test.go
	ordersQueue bool // the share group is an ordered queue
	// The round trips between nodes and to clients while there are faults.
	nodeRoundTrip, clientRoundTrip time.Duration
}

// drawSurroundings draws the surroundings of a run. SIM_MENU may name "defaults", "short timeouts",
// "finalize", "distance" and "old".
func drawSurroundings(seed uint64) (s surroundings) {
	random := rand.New(rand.NewPCG(seed, 8))
	has := func(name string, oneIn int) bool { return random.IntN(oneIn) == 0 || len(fromMenu([]string{name})) > 0 }
	s.hasDefaults = (seed/2%2 == 0 || len(fromMenu([]string{"defaults"})) > 0) && len(fromMenu([]string{"short timeouts"})) == 0
	s.racks, s.finalizes = []int{0, 0, 2, 3}[random.IntN(4)], has("finalize", 5)
	if has("distance", 6) {
		s.nodeRoundTrip, s.clientRoundTrip = time.Duration(random.IntN(151))*time.Millisecond, time.Duration(random.IntN(601))*time.Millisecond
	}
	s.hasDefaultMinInSync = s.hasDefaults && random.IntN(3) > 0 && len(fromMenu(flipOperations)) == 0
	s.needsOneInSync = s.hasDefaultMinInSync && random.IntN(2) == 0
	s.isOld = has("old", 4)
	s.ordersQueue = has("ordered", 2) && !s.finalizes
	return s
}

func init() { maps.Copy(dataFaults, surroundingFaults) }

// surroundingFaults are the faults of a node's surroundings, during which its process may live.
var surroundingFaults = map[string]dataFault{
	// A proxy in front of the node stops. The other nodes take the node for dead, and clients reach it.
	"refuse": func(d *dataSimulation, x *simNode) func() {
		undo := []func(){d.net.CloseGate(&simulated.Gate{From: d.others(x), To: x.host, Refuses: true})}
		if d.random.IntN(3) > 0 { // the node's own connections pass the proxy too
			for _, host := range d.others(x) {
				undo = append(undo, d.net.CloseGate(&simulated.Gate{From: []string{x.host}, To: host}))
			}
		}
		return func() {
			for _, f := range undo {
				f()
			}
		}
	},
	// One node or all cannot call the node, which still calls them.
	"firewall": func(d *dataSimulation, x *simNode) func() {
		return d.net.CloseGate(&simulated.Gate{From: d.someOthers(x), To: x.host})
	},
	"stale name": func(d *dataSimulation, x *simNode) func() {
		x.end(d.random.IntN(2) == 0)
		defer x.start(asMember)
		return d.staleName(x)
	},
	// Nothing leaves or reaches the node, and its disks stand still. Unlike in a suspended process, its
	// timers go on: the tests of cluster/tests/sim and cluster/tests/e2e stop these too.
	"suspend": func(d *dataSimulation, x *simNode) func() {
		reconnect, resume := d.cutHosts(x, append(d.others(x), simulated.ClientHost), true, true), x.disk.HangSyncs()
		x.store.HangWrites()
		return func() { x.store.EndHang(); resume(); reconnect() }
	},
	"supervisor":     supervise,
	"move and power": moveAndLosePower,
}

// someOthers returns the hosts of all nodes except x, or in one case of three, one of them.
func (d *dataSimulation) someOthers(x *simNode) []string {
	hosts := d.others(x)
	if i := d.random.IntN(3 * len(hosts)); i < len(hosts) {
		return hosts[i : i+1]
	}
	return hosts
}

// staleName makes the internal address of a node stand for a machine that is gone.
func (d *dataSimulation) staleName(x *simNode) (undo func()) {
	return d.net.CloseGate(&simulated.Gate{From: d.someOthers(x), To: x.host, Port: 9093})
}

// lowerLevel gives a cluster that was just founded the level and the defaults of the last release.
// It lacks the default minimum of in-sync replicas, as if it were older, so that the finalize raises that under faults.
func (d *dataSimulation) lowerLevel() {
	const level = metadata.MaxLevel - 1
	ctx, cancel := contextFor(operatorTimeout)
	defer cancel()
	err := d.nodes[0].currentProcess().Controller().Change(ctx, func(*metadata.Image) (records []metadata.Record) {
		for _, r := range control.FoundedDefaults() {
			if c := r.(*metadata.ConfigRecord); metadata.LevelOf(c) > level || c.Name == metadata.TwoInSyncKey {
				records = append(records, &metadata.ConfigRecord{Resource: c.Resource, Name: c.Name})
			}
		}
		return append(records, &metadata.Feature{Name: metadata.VersionFeature, Level: level, Release: metadata.Release(level)})
	})
	if err != nil {
		d.addFailure("lower the level: %v", err)
	}
}

// hasCompressedWAL reports whether any node has compressed a group of a write-ahead log.
func (s *simulation) hasCompressedWAL() bool {
	return slices.ContainsFunc(s.nodes, func(x *simNode) bool { return x.disk.hasCompressed.Load() })
}

// finalize raises the level at some time during the faults, or when ctx ends.
func (d *dataSimulation) finalize(ctx context.Context) {
	select {
	case <-ctx.Done():
	case <-time.After(d.net.RandomTime(30 * time.Second)):
	}
	c, err := kgo.NewClient(d.clientOptions()...)
	if err != nil {
		d.addFailure("could not create a client: %v", err)
		return
	}
	defer c.Close()
	if d.hasCompressedWAL() {
		d.addFailure("a write-ahead log was compressed before the finalize, so its node could not roll back")
	}
	d.note("operator: finalize")
	d.awaitNoProblem(20*time.Minute, "the upgrade is finalized", func() string {
		ctx, cancel := contextFor(operatorTimeout)
		defer cancel()
		request := kmsg.NewPtrUpdateFeaturesRequest()
		request.FeatureUpdates = []kmsg.UpdateFeaturesRequestFeatureUpdate{{Feature: metadata.VersionFeature, MaxVersionLevel: metadata.MaxLevel, UpgradeType: 1}}
		if response, err := request.RequestWith(ctx, c); (err != nil || response.ErrorCode != 0) && !d.hasFailed() {
			return fmt.Sprint(response, err)
		}
		return ""
	})
}
