//go:build synctests

package simnodes

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/node/disks"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/tests/support/acked"
	"github.com/kraftgo/kraftgo/cluster/tests/support/simulated"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/condition"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
)

// runWithWriter runs a script on three nodes at their defaults, beside a writer. Node 1 is the
// controller. Afterwards the cluster must become well, and have all acknowledged records.
func runWithWriter(t *testing.T, script func(d *dataSimulation)) {
	t.Parallel()
	root := t.TempDir()
	synctest.Test(t, func(t *testing.T) { simulateWithWriter(t, root, 1, script) })
}

// simulateWithWriter is runWithWriter for a seed, in simulated time.
func simulateWithWriter(t *testing.T, root string, seed uint64, script func(d *dataSimulation)) {
	d := &dataSimulation{partitions: 3, surroundings: surroundings{hasDefaultMinInSync: true}, simulation: &simulation{
		t: t, seed: seed, random: rand.New(rand.NewPCG(seed, 1)), net: simulated.NewNet(rand.New(rand.NewPCG(seed, 2))), root: root, faultCounts: map[string]int{},
		hashes: map[wire.Index]metadata.Hash{}, controllers: map[wire.Term]wire.UUID{},
	}}
	d.net.SetLatency(time.Millisecond)
	for i := range 3 {
		x := d.newNode(i + 1)
		x.disk = d.newDisk(2*time.Millisecond, nil)
		x.disk.lacksWAL = true
		d.nodes = append(d.nodes, x)
	}
	for i, kind := range []startKind{asFounder, asNewNode, asNewNode} {
		d.nodes[i].start(kind)
		d.wait(time.Minute, "the node serves", d.nodes[i].ready)
	}
	if d.awaitNoProblem(time.Minute, "all nodes vote", d.clusterProblem) && d.createTopic() {
		d.runScript(script)
	}
	for _, x := range d.nodes {
		x.kill()
	}
	d.pause(time.Minute) // memberlist does not wait for its own goroutines
	if len(d.failures) > 0 {
		t.Errorf("broken: %s\n%s", strings.Join(d.failures, "\n"), lastLines(d.log.String(), 60))
	}
}

func (d *dataSimulation) runScript(script func(d *dataSimulation)) {
	var err error
	options := d.clientOptions(kgo.ProduceRequestTimeout(200*time.Millisecond), kgo.RequestTimeoutOverhead(300*time.Millisecond))
	d.writer, err = acked.Start(acked.Options{Seeds: d.seedBrokers(), Topic: simTopicName, Partitions: d.partitions, Rate: 10, ValueSize: 40, ClientOptions: options})
	if err != nil {
		d.addFailure("could not start the writer: %v", err)
		return
	}
	d.pause(10 * time.Second)
	script(d)
	d.awaitWell()
	ctx, cancel := contextFor(time.Minute)
	defer cancel()
	if err := d.writer.Stop(ctx); err != nil {
		d.addFailure("the writer lacks responses: %v", err)
	} else if v, err := d.writer.Check(ctx); err != nil || !v.OK() {
		d.addFailure("%s; error: %v", v, err)
	}
}

// wantUsualLatency checks the acknowledgements of the next five simulated seconds.
func (d *dataSimulation) wantUsualLatency() {
	begin := time.Now()
	d.pause(5 * time.Second)
	if _, p99, n := d.writer.Latencies(begin, time.Now()); p99 > 50*time.Millisecond || n < 140 {
		d.addFailure("%d acknowledgements with a p99 of %s, want 140 within 50 ms", n, p99)
	}
}

func (d *dataSimulation) wantHealth(text string) {
	if got := d.healthProblem(); !strings.Contains(got, text) {
		d.addFailure("the health has %q, want %q in it", got, text)
	}
}

func (d *dataSimulation) countLogged(text string) int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return strings.Count(d.log.String(), text)
}

func (d *dataSimulation) wantLogged(text string, want int) {
	if got := d.countLogged(text); got != want {
		d.addFailure("the logs have %q %d times, want %d", text, got, want)
	}
}

func (x *simNode) isController() bool { return x.currentProcess().Quorum().LeaderTerm() != 0 }

func TestASickNodeIsSetAsideAndReturns(t *testing.T) {
	for fault, cause := range map[string]string{"slow disk": "its disk is slow", "lossy link": "its network link"} {
		for i, role := range []string{"controller", "broker"} {
			t.Run(fault+"/"+role, func(t *testing.T) {
				runWithWriter(t, func(d *dataSimulation) {
					x, other := d.nodes[i], d.nodes[2]
					defer dataFaults[fault](d, x)()
					// Losses are random, and so is the time until they are certain.
					d.wait(time.Minute, "the node is set aside", func() bool { return d.asideProblem() != "" })
					d.pause(10 * time.Second)
					d.wantUsualLatency()
					d.wantHealth(fmt.Sprintf("broker %d is demoted, since %s", x.number, cause))
					d.pause(time.Minute)
					d.wantLogged("it is demoted", 1)
					d.wantLogged("not demoted any more", 0)
					isBeyondRecall := fault == "slow disk" // the delay of the link varies
					if x.isController() || isBeyondRecall && d.probe(other, "/readyz") == "" || d.probe(other, "/readyz?scope=aside") == "" {
						d.addFailure("the slow node is the controller, or the probes let a sound node stop")
					}
					d.awaitNoProblem(time.Minute, "the slow node may stop", func() string { return d.probe(x, "/readyz?scope=aside") })
				})
			})
		}
	}
}

func TestAfterARelapseANodeIsInSyncBeforeItLeads(t *testing.T) {
	runWithWriter(t, func(d *dataSimulation) {
		x := d.nodes[1]
		conditions := func() condition.Set { return control.AllConditions(d.newest())[2] }
		for range 3 {
			d.wait(2*time.Minute, "the node has no condition", func() bool { return conditions() == 0 })
			cure := x.disk.SlowSyncs(time.Second)
			d.awaitISRs(1, 3)
			cure()
			// Two short stalls in each six seconds would demote no node.
			for range 8 {
				time.AfterFunc(400*time.Millisecond, x.disk.SlowSyncs(300*time.Millisecond))
				d.pause(3 * time.Second)
			}
			d.awaitISRs(1, 2, 3)
		}
		isLed := func(p metadata.PartitionInfo) bool { return p.Leader == 2 }
		_, results := control.ElectPreferred(d.newest(), nil)
		if conditions() != condition.Probation || slices.ContainsFunc(d.newest().Topic(simTopicName).Partitions, isLed) || !strings.Contains(fmt.Sprint(results[0].Refusal), "demoted") {
			d.addFailure("the node has the conditions [%s], and an election gives %+v; want a probation without leaderships", conditions(), results)
		}
		d.wait(time.Minute, "the probation ends", func() bool { return conditions() == 0 })
	})
}

func TestASlowNodeRejoinsWhenAnotherFails(t *testing.T) {
	for _, minimum := range []string{"1", "2"} {
		t.Run("minimum "+minimum, func(t *testing.T) {
			runWithWriter(t, func(d *dataSimulation) {
				d.setInMetadata(metadata.Resource{Type: metadata.ResourceTopic, Name: simTopicName}, control.MinInSyncSetting, minimum)
				defer d.nodes[1].disk.SlowSyncs(2 * time.Second)()
				d.awaitISRs(1, 3)
				d.wantShownAside(2)
				d.nodes[2].kill()
				d.awaitISRs(1, 2)
				d.nodes[2].start(asMember)
				d.awaitISRs(1, 3)
			})
		})
	}
}

// wantShownAside checks that the list of brokers and a preferred election say so.
func (d *dataSimulation) wantShownAside(id int32) {
	c, err := kgo.NewClient(d.clientOptions()...)
	if err != nil {
		d.t.Fatal(err)
	}
	defer c.Close()
	if b, err := operate.NewClient(c).Broker(d.t.Context(), id); err != nil || !b.SetAside {
		d.addFailure("got the broker %+v and the error %v, want one that is set aside", b, err)
	}
	_, results := control.ElectPreferred(d.newest(), nil)
	if len(results) == 0 || !strings.Contains(fmt.Sprint(results[0].Refusal), "demoted") {
		d.addFailure("a preferred election gives %+v, want the reason", results)
	}
}

func (d *dataSimulation) awaitISRs(want ...wire.BrokerID) {
	d.awaitNoProblem(15*time.Second, fmt.Sprint("all ISRs are ", want), func() string {
		for _, p := range d.newest().Topic(simTopicName).Partitions {
			if !slices.Equal(slices.Sorted(slices.Values(p.ISR)), want) {
				return fmt.Sprint(p)
			}
		}
		return ""
	})
}

func (d *dataSimulation) setInMetadata(r metadata.Resource, name, value string) {
	err := d.nodes[0].currentProcess().Controller().Change(context.Background(), func(*metadata.Image) []metadata.Record {
		return []metadata.Record{&metadata.ConfigRecord{Resource: r, Name: name, Value: &value}}
	})
	if err != nil {
		d.addFailure("set %s: %v", name, err)
	}
}

func TestHealthNamesASlowNodeThatIsNotSetAside(t *testing.T) {
	runWithWriter(t, func(d *dataSimulation) {
		defer d.nodes[1].disk.SlowSyncs(time.Second)()
		d.awaitISRs(1, 3)
		d.setInMetadata(metadata.Resource{Type: metadata.ResourceBroker}, control.AsideSetting, "false")
		d.pause(20 * time.Second)
		d.wantHealth("broker 2 is far slower than the others: its disk is slow: it is not demoted, since that is turned off")
	})
}

func TestHealthNamesANodeThatIsSetAsideDuringTheCheck(t *testing.T) {
	runWithWriter(t, func(d *dataSimulation) {
		defer d.nodes[1].disk.SlowSyncs(time.Second)()
		d.net.SetDistances(0, 600*time.Millisecond)
		d.wantHealth("broker 2 is demoted")
		d.net.SetDistances(0, 0)
	})
}

func TestHealthIsNotWellWhileTheWriterWaits(t *testing.T) {
	runWithWriter(t, func(d *dataSimulation) {
		// Otherwise the ISRs would shrink in time, which is a problem too.
		d.setInMetadata(metadata.Resource{Type: metadata.ResourceBroker}, "replica.lag.time.max.ms", "120000")
		defer d.slowAllDisks(simulated.Forever)()
		ctx, cancel := contextFor(2 * unwellAfter)
		defer cancel()
		d.watchHealth(ctx)
	})
}

func TestTroubleThatSinglesOutNoNodeChangesNothing(t *testing.T) {
	for name, cause := range map[string]func(d *dataSimulation) func(){
		"all disks are slow": func(d *dataSimulation) func() { return d.slowAllDisks(time.Second) },
		"all disks hang": func(d *dataSimulation) func() {
			undo := d.slowAllDisks(simulated.Forever)
			d.pause(10 * time.Second)
			d.wantHealth("disk-hangs")
			return undo
		},
		"all nodes are distant":  func(d *dataSimulation) func() { return d.net.Slower(100 * time.Millisecond) },
		"a few packets are lost": func(d *dataSimulation) func() { return d.net.LosePackets(d.nodes[1].host, 0.02) },
		"one disk stalls at times": func(d *dataSimulation) func() {
			for range 5 {
				time.AfterFunc(2*time.Second, d.nodes[0].disk.SlowSyncs(simulated.Forever))
				d.pause(7 * time.Second)
			}
			return func() {}
		},
	} {
		t.Run(name, func(t *testing.T) {
			runWithWriter(t, func(d *dataSimulation) {
				undo := cause(d)
				d.pause(time.Minute)
				undo()
				d.pause(10 * time.Second)
				d.wantLogged("it is demoted", 0)
				d.wantLogged("not the controller any more", 0)
				d.wantLogged("a log directory has failed", 0)
			})
		})
	}
}

func TestHealthSaysThatANodeHasStoppedForItsDisk(t *testing.T) {
	runWithWriter(t, func(d *dataSimulation) {
		undo := dataFaults["hung disk"](d, d.nodes[0])
		d.pause(15 * time.Second)
		d.wantUsualLatency()
		d.wantHealth("it has stopped with this error: " + disks.ErrHangs.Error())
		undo()
		if d.awaitWell() && control.FailureOf(d.newest(), 1) != "" {
			d.addFailure("the note about the failure is still there")
		}
	})
}

func TestAStuckControllerHandsOverOnlyToASoundMajority(t *testing.T) {
	runWithWriter(t, func(d *dataSimulation) {
		d.nodes[2].stop()
		defer d.blockController()()
		d.pause(20 * time.Second)
		d.wantHealth("controller-stuck")
		d.wantLogged("transferred the leadership", 0)
		d.nodes[2].start(asMember)
	})
}

func TestAStuckControllerHandsOver(t *testing.T) {
	runWithWriter(t, func(d *dataSimulation) {
		defer d.blockController()()
		d.wait(10*time.Second, "another node is the controller", func() bool { return d.nodes[1].isController() || d.nodes[2].isController() })
	})
}

// blockController begins a change on node 1 that does not end.
func (d *dataSimulation) blockController() (undo func()) {
	isFree := make(chan struct{})
	go func() {
		_ = d.nodes[0].currentProcess().Controller().Change(context.Background(), func(*metadata.Image) []metadata.Record {
			<-isFree
			return nil
		})
	}()
	return func() { close(isFree) }
}
