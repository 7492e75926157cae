//go:build synctests

package simnodes

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/tests/support/workload"
	"github.com/kraftgo/kraftgo/storage/disk"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// drawSettings returns a function that draws the settings of one broker. In a run without the
// defaults, a broker that is cut off leaves the ISR before the fault ends, so that the others go on
// without it.
func (d *dataSimulation) drawSettings() func() map[string]string {
	brokers := 0
	return func() map[string]string {
		settings := workload.BrokerSettings(d.random)
		if d.hasDefaultMinInSync {
			delete(settings, "min.insync.replicas")
		}
		if d.needsOneInSync {
			settings["min.insync.replicas"] = "1"
		}
		if d.hasDefaults {
			delete(settings, "group.consumer.session.timeout.ms")
			delete(settings, "group.share.session.timeout.ms")
			delete(settings, "group.streams.session.timeout.ms")
			delete(settings, "group.streams.num.standby.replicas")
		} else {
			maps.Copy(settings, map[string]string{
				"broker.heartbeat.interval.ms": "500", "broker.session.timeout.ms": "3000", "replica.lag.time.max.ms": "4000",
				"group.initial.rebalance.delay.ms": "0", "group.consumer.session.timeout.ms": "6000",
			})
		}
		if brokers++; d.racks > 0 {
			settings["broker.rack"] = fmt.Sprint("rack", brokers%d.racks)
		}
		// segment.bytes is at least 1 MiB. A small index seals a segment after some kilobytes.
		settings["log.index.interval.bytes"], settings["log.index.size.max.bytes"] = "300", fmt.Sprint(12*(6<<d.random.IntN(5)))
		return settings
	}
}

// fromMenu returns the names in SIM_MENU that are among the known ones. This variable has names of
// faults and operations, separated by commas. All runs then have these instead of random ones.
func fromMenu(known []string) []string {
	return slices.DeleteFunc(strings.Split(os.Getenv("SIM_MENU"), ","), func(name string) bool { return !slices.Contains(known, name) })
}

// flipOperations are the operations of the workload that damage logs.
var flipOperations = []string{"flip", "flip and elect"}

// drawOperations draws what the operator of the workload does in a run. With all operations in
// every run, one would too often undo what another has caused. A reassignment, for example, deletes
// a replica that diverges.
func (d *dataSimulation) drawOperations() []string {
	random, names := rand.New(rand.NewPCG(d.seed, 5)), workload.Operations()
	if menu := fromMenu(names); len(menu) > 0 {
		return menu
	}
	if !d.keepsTwoEligible() {
		names = slices.DeleteFunc(names, func(name string) bool { return slices.Contains(flipOperations, name) })
	}
	random.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	return names[:[]int{2, 2, 3, 5, len(names)}[random.IntN(5)]]
}

// Bits flip only in runs in which a second replica stays eligible, also with the default timeouts.
func TestBitsFlipOnlyWhereTwoReplicasStayEligible(t *testing.T) {
	for _, menu := range []string{"", "flip", "flip and elect,defaults"} {
		t.Setenv("SIM_MENU", menu)
		runsWithDefaults := 0
		for seed := range uint64(100) {
			d := &dataSimulation{simulation: &simulation{seed: seed, random: rand.New(rand.NewPCG(seed, 1))}, surroundings: drawSurroundings(seed)}
			if !slices.ContainsFunc(d.drawOperations(), func(name string) bool { return strings.Contains(name, "flip") }) {
				continue
			}
			if got := d.drawSettings()()["min.insync.replicas"]; got != "2" {
				t.Errorf("menu %q, seed %d: bits flip with min.insync.replicas %q, want 2", menu, seed, got)
			}
			if d.hasDefaults {
				runsWithDefaults++
			}
		}
		if runsWithDefaults == 0 {
			t.Errorf("menu %q: no run flips bits with the default timeouts, want some", menu)
		}
	}
}

// startWorkload starts the clients and checks of package workload.
func (d *dataSimulation) startWorkload() bool {
	operations := d.drawOperations()
	d.note("the workload has the operations %q", operations)
	nodes := map[int32]*simNode{}
	for _, x := range d.nodes {
		nodes[int32(x.currentProcess().Dir().Broker)] = x
		d.note("node %d is broker %d", x.number, x.currentProcess().Dir().Broker)
	}
	w, err := workload.Start(workload.Options{
		Client: d.clientOptions(), Brokers: slices.Sorted(maps.Keys(nodes)), Seed: d.seed, CheckPause: 500 * time.Millisecond,
		Operations: operations, OrdersQueue: d.ordersQueue, IsMirrored: d.hasMirror(),
		PrepareTopic: func(topic string, partitions int32, isCompacted bool) (err error) {
			if d.isOld {
				_, err = d.ageOffsets(topic, int(partitions), isCompacted)
			}
			return err
		},
		UseDisk: func(broker int32, use func(vfs.FS, []string)) {
			for _, x := range d.nodes {
				// A start may rename files.
				if n := x.currentProcess(); n != nil && n.IsServing() && int32(n.Dir().Broker) == broker {
					use(x.disk.CurrentFiles(), logDirsIn(n.Config.Data))
				}
			}
		},
		Note:   func(format string, args ...any) { d.note("workload: "+format, args...) },
		Broken: func(text string) { d.addFailure("%s", text) },
	})
	if err != nil {
		d.addFailure("could not start the workload: %v", err)
		return false
	}
	d.workload.Store(w)
	return true
}

// drawNode draws the node for a fault. In half of the cases it is one that leads a partition of the
// workload's compacted topic.
func (d *dataSimulation) drawNode() *simNode {
	if m := d.newest(); m != nil && m.Topic(workload.CompactedTopic) != nil && d.random.IntN(2) == 0 {
		partitions := m.Topic(workload.CompactedTopic).Partitions
		if x := d.nodeOf(partitions[d.random.IntN(len(partitions))].Leader); x != nil {
			return x
		}
	}
	return d.nodes[d.random.IntN(len(d.nodes))]
}

// checkDamageReport is called when a broker has reported damage in a replica.
func (d *dataSimulation) checkDamageReport(n *simProcess, key wire.TopicIDPartition, damage disk.Damage) {
	if w, topic := d.workload.Load(), simTopicNameOf(n, key.Topic); w != nil && topic != "" {
		w.CheckDamageReport(int32(n.Dir().Broker), topic, int32(key.Partition), fmt.Sprintf("offsets %d to %d: %v", damage.From, damage.To, damage.Err))
	}
}

// workloadProblem says what the workload has done too seldom for the run to mean anything, or
// returns "". Some faults leave it almost no time to work.
func (d *dataSimulation) workloadProblem() string {
	counts := d.workload.Load().Counts()
	for name, least := range map[string]int{"records": 50, "transactions committed": 3, "transactions aborted": 1, "replicas checked": 30, "offsets checked": 3, "deliveries": 50} {
		if counts[name] < least {
			return fmt.Sprintf("the workload has %d %s, want at least %d", counts[name], name, least)
		}
	}
	return ""
}

// simTopicNameOf returns the name of a topic, or "" if the metadata of n does not have it.
func simTopicNameOf(n *simProcess, id wire.TopicID) string {
	if t := n.Metadata().Image().TopicByID(id); t != nil {
		return t.Name
	}
	return ""
}
