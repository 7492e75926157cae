package simnodes

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"runtime/pprof"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/cluster/broker/lifecycle"
	"github.com/kraftgo/kraftgo/cluster/tests/support/simulated"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
)

const scaleRacks = 5

// scaleRun is a large cluster in simulated time. Its nodes run raft, the controller, gossip and the feed.
// With hasReplicas they also run placement and replication; otherwise a stand-in on each node asks for
// the changes of ISRs that its partitions' leaders would ask for.
type scaleRun struct {
	*simulation
	hasReplicas  bool
	profiler     chan func() // runs a function outside of simulated time
	background   sync.WaitGroup
	leadersAfter string // the result of the last call of lose in a step
}

// TestScale measures what the controller of a large cluster costs, and prints a table. SCALE_BROKERS is
// the number of brokers, SCALE_PARTITIONS that of the partitions for each broker, and SCALE_REPLICAS=1
// opens the replicas too.
func TestScale(t *testing.T) {
	brokers := numberFromEnvironment("SCALE_BROKERS", 0)
	if brokers == 0 {
		t.Skip("needs SCALE_BROKERS")
	}
	root, profiler := t.TempDir(), make(chan func())
	defer close(profiler)
	go func() {
		for f := range profiler {
			f()
		}
	}()
	synctest.Test(t, func(t *testing.T) {
		r := &scaleRun{simulation: newQuietSimulation(t, root), hasReplicas: numberFromEnvironment("SCALE_REPLICAS", 0) == 1, profiler: profiler}
		r.isLarge = true
		defer r.background.Wait()
		defer r.finish()
		r.run(brokers, brokers*numberFromEnvironment("SCALE_PARTITIONS", 2000))
	})
}

func (r *scaleRun) run(brokers, partitions int) {
	fmt.Printf("%d brokers, %d partitions\n| step | simulated time | until all have leaders | controller: CPU | bytes sent | another broker: CPU |\n|---|---|---|---|---|---|\n", brokers, partitions)
	r.addNodes(1)
	r.measure("found the cluster", func() {
		r.addNodes(brokers - 1)
		for i := range partitions / 50 {
			if r.createTopicVia(r.nodes[0], fmt.Sprint("t", i), 50, 3) != changeMade {
				r.addFailure("topic %d was not created", i)
			}
		}
	})
	r.measure("idle for a minute", func() { r.pause(time.Minute) })
	r.measure("restart the other brokers in turn", func() {
		for _, x := range r.nodes[1:min(brokers, 1+numberFromEnvironment("SCALE_RESTARTS", brokers))] {
			x.stop()
			r.start(x, asMember)
			r.awaitInSync()
		}
	})
	r.measure("lose a rack, and get it back", func() {
		rack := slices.DeleteFunc(slices.Clone(r.nodes), func(x *simNode) bool { return x.number%scaleRacks != 0 })
		r.lose(rack...)
		for _, x := range rack {
			x.kill()
			r.start(x, asMember)
		}
	})
	r.measure("add a fifth of the brokers", func() {
		r.addNodes(brokers / 5)
		r.wait(10*time.Minute, "the balancer begins", func() bool {
			status := r.controller().currentProcess().Supervisor().BalancerStatus()
			return !r.hasReplicas || status.State == control.BalancerMoving
		})
	})
	r.pause(time.Minute) // the balancer has made a plan
	x := r.controller()
	r.lose(x)
	r.pause(time.Minute) // the new controller has built its state
	before := liveHeap()
	x.kill()
	r.pause(time.Minute) // until then, timers refer to the old one
	fmt.Printf("| lose the controller, whose heap had %d MB | | %s | | | |\n", (before-liveHeap())>>20, r.leadersAfter)
	r.start(x, asMember)
	r.awaitInSync()
}

func liveHeap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // empties the pools
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

func (r *scaleRun) addNodes(n int) {
	for range n {
		x := r.newNode(len(r.nodes) + 1)
		if r.nodes = append(r.nodes, x); r.hasReplicas {
			x.disk = &simDisk{Disk: simulated.NewDisk(r.net, 0)}
		}
		r.start(x, []startKind{asFounder, asNewNode}[min(x.number-1, 1)])
		r.wait(time.Minute, "a node joins", x.ready)
	}
}

func (r *scaleRun) start(x *simNode, kind startKind) {
	x.start(kind)
	if n := x.currentProcess(); !r.hasReplicas {
		started := x.started
		r.background.Go(func() {
			<-started
			expandISRs(n)
		})
	}
}

// expandISRs asks, twice a second, that live replicas rejoin the ISRs of the partitions that a node leads.
func expandISRs(n *simProcess) {
	for checked := wire.Index(0); n.Context().Err() == nil; <-time.After(500 * time.Millisecond) {
		m := n.Metadata().Image()
		if m.Index() == checked {
			continue
		}
		request := lifecycle.AlterPartitionRequest{Broker: n.Dir().Broker, Epoch: n.Agent().Epoch()}
		m.Topics(func(t *metadata.Topic) bool {
			for i := range t.Partitions {
				if p := &t.Partitions[i]; p.Leader == n.Dir().Broker && len(p.ISR) < len(p.Replicas) {
					change := control.AlterISR{Topic: t.ID, Partition: wire.Partition(i), LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.Epoch}
					for _, id := range p.Replicas {
						if b := m.Broker(id); b.Live() {
							change.ISR = append(change.ISR, control.ISRMember{Broker: id, Epoch: b.Epoch})
						}
					}
					if len(change.ISR) > len(p.ISR) {
						request.Partitions = append(request.Partitions, change)
					}
				}
			}
			return true
		})
		if checked = m.Index(); len(request.Partitions) > 0 {
			if _, err := n.Calls().AlterPartition(n.Context(), request); err != nil {
				checked = 0
			}
		}
	}
}

// allPartitions reports whether the controller has only partitions for which ok returns true.
func (r *scaleRun) allPartitions(ok func(*metadata.PartitionInfo) bool) bool {
	x := r.controller()
	all := x != nil
	if all {
		x.image().Topics(func(t *metadata.Topic) bool {
			for i := range t.Partitions {
				all = all && ok(&t.Partitions[i])
			}
			return all
		})
	}
	return all
}

func (r *scaleRun) awaitInSync() {
	r.wait(5*time.Minute, "all replicas are in sync", func() bool {
		return r.allPartitions(func(p *metadata.PartitionInfo) bool { return len(p.ISR) >= len(p.Replicas)-len(p.Adding) })
	})
	r.awaitNoProblem(5*time.Minute, "all nodes serve", r.clusterProblem)
}

// lose detaches nodes, and measures how long it takes until other brokers lead their partitions.
func (r *scaleRun) lose(nodes ...*simNode) {
	var lost []wire.BrokerID
	for _, x := range nodes {
		lost = append(lost, x.currentProcess().Dir().Broker)
		x.detach()
	}
	begin := time.Now()
	r.wait(time.Minute, "all partitions have leaders", func() bool {
		return r.allPartitions(func(p *metadata.PartitionInfo) bool {
			return p.Leader != wire.NoBroker && !slices.Contains(lost, p.Leader)
		})
	})
	r.leadersAfter = time.Since(begin).String()
}

// measure prints what a step costs, until all replicas are in sync again. Node 1 is the controller.
func (r *scaleRun) measure(name string, step func()) {
	var profile bytes.Buffer
	r.outside(func() error { return pprof.StartCPUProfile(&profile) })
	sent := r.net.SentBy(r.nodes[0].host)
	begin, sentBefore := time.Now(), sent.Load()
	r.leadersAfter = ""
	step()
	r.awaitInSync()
	var tags []byte
	r.outside(func() error {
		pprof.StopCPUProfile()
		file := filepath.Join(cmp.Or(os.Getenv("SCALE_PROFILES"), r.root), strings.Fields(name)[0]+".pprof")
		err := os.WriteFile(file, profile.Bytes(), 0o600)
		if err == nil {
			tags, err = exec.Command("go", "tool", "pprof", "-tags", "-unit", "ms", file).Output()
		}
		return err
	})
	var controller, others float64
	for _, m := range regexp.MustCompile(`([\d.]+)ms \(.*\): (\d+)`).FindAllStringSubmatch(string(tags), -1) {
		if ms, _ := strconv.ParseFloat(m[1], 64); m[2] == "1" {
			controller = ms
		} else {
			others += ms
		}
	}
	if r.controller() != r.nodes[0] {
		r.addFailure("%s: the controller has changed", name)
	}
	fmt.Printf("| %s | %s | %s | %.0f ms | %.2f MB | %.0f ms |\n", name, time.Since(begin).Round(100*time.Millisecond), r.leadersAfter, controller, float64(sent.Load()-sentBefore)/1e6, others/float64(len(r.nodes)-1))
}

// outside calls f with the real clock, and waits for it.
func (r *scaleRun) outside(f func() error) {
	var done sync.Mutex // the simulated clock stands still during a wait for it
	done.Lock()
	r.profiler <- func() {
		defer done.Unlock()
		if err := f(); err != nil {
			r.addFailure("profile: %v", err)
		}
	}
	done.Lock()
	defer done.Unlock()
}
