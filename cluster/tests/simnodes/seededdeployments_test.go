//go:build synctests

package simnodes

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/workers"
	"github.com/kraftgo/kraftgo/wire"
)

const (
	// lockWait is the default lock duration, and the first retry delays.
	lockWait = 30*time.Second + 4*time.Second
	// heldKeys is what a worker can hold: from each of three brokers, 100 ms of work and as much fetched ahead.
	heldKeys = 3 * 2 * 10
)

// deploymentEvents happen to an ordered queue. Each notes the causes for which the manual lets keys wait.
var deploymentEvents = map[string]func(d *deployment){
	"deploy": func(d *deployment) {
		for i, stop := range d.stops {
			d.startWorker(i)
			d.pause(d.net.RandomTime(2 * time.Second))
			stop(false)
		}
	},
	"no workers": func(d *deployment) {
		from := time.Now()
		for _, stop := range d.stops {
			stop(false)
		}
		d.pause(d.net.RandomTime(40 * time.Second)) // the cleaner removes records that were not delivered
		for i := range d.stops {
			d.startWorker(i)
		}
		d.causesMu.Lock()
		defer d.causesMu.Unlock()
		d.causes = append(d.causes, workers.Cause{Name: "no worker runs", Span: workers.Span{From: from, Until: time.Now()}})
	},
	"worker crashes": func(d *deployment) {
		i := d.random.IntN(len(d.stops))
		d.noteLocks("a worker has crashed")
		d.stops[i](true)
		d.startWorker(i)
	},
	"failing key": func(d *deployment) { d.write(workers.Failing) },
	"restart": func(d *deployment) {
		x := d.nodes[d.random.IntN(len(d.nodes))]
		x.stop()
		x.start(asMember)
		d.awaitInSync()
	},
	"broker crashes": func(d *deployment) {
		x := d.nodes[d.random.IntN(len(d.nodes))]
		d.noteLocks("a leader has failed")
		x.kill()
		d.pause(d.net.RandomTime(15 * time.Second))
		x.start(asMember)
		d.awaitInSync()
	},
	"elect": func(d *deployment) {
		_, _ = kadm.NewClient(d.client).ElectLeaders(d.t.Context(), kadm.ElectPreferredReplica, nil) // it may not be needed
	},
}

// noteLocks notes that some keys wait for a lock that nobody will end.
func (d *deployment) noteLocks(name string) {
	d.causesMu.Lock()
	defer d.causesMu.Unlock()
	d.lockedUntil = time.Now().Add(lockWait)
	d.causes = append(d.causes, workers.Cause{Name: name, Span: workers.Span{From: time.Now(), Until: d.lockedUntil}, Keys: heldKeys})
}

// watchLeaders notes each leader change while there are such locks, since it renews them. The cluster also makes
// changes by itself, when a broker has returned.
func (d *deployment) watchLeaders() (stop func()) {
	var last wire.LeaderEpoch
	return repeatInBackground(100*time.Millisecond, func() {
		var sum wire.LeaderEpoch
		for _, p := range d.newest().Topic(deployedTopic).Partitions {
			sum += p.LeaderEpoch
		}
		d.causesMu.Lock()
		hasLocks := time.Now().Before(d.lockedUntil)
		d.causesMu.Unlock()
		if sum > last && hasLocks {
			d.noteLocks("the next leader has changed")
		}
		last = max(last, sum)
	})
}

// awaitInSync does not ask for the cluster's health, which names a failing key.
func (d *deployment) awaitInSync() {
	d.wait(3*time.Minute, "all replicas are in sync", func() bool {
		for _, p := range d.newest().Topic(deployedTopic).Partitions {
			if len(p.ISR) < len(p.Replicas) {
				return false
			}
		}
		return !slices.ContainsFunc(d.nodes, func(x *simNode) bool { return !x.ready() })
	})
}

// TestSimulatedDeployments runs SIM_DEPLOYMENT_SEEDS ordered queues, beginning with seed SIM_FIRST. No key may wait for
// more than three seconds without a cause.
func TestSimulatedDeployments(t *testing.T) {
	runSeeds(t, numberFromEnvironment("SIM_DEPLOYMENT_SEEDS", 2), func(t *testing.T, root string, seed uint64) {
		random := rand.New(rand.NewPCG(seed, 41))
		shape := deploymentShape{partitions: 6 + random.Int32N(19), workers: 1 + random.IntN(4), keys: 100 << random.IntN(4), isCompacted: seed%2 == 0}
		// With all events in each run, there would always be some cause.
		names := slices.Sorted(maps.Keys(deploymentEvents))
		menu := fromMenu(names)
		if draw := func() string { return names[random.IntN(len(names))] }; len(menu) == 0 {
			menu = []string{draw(), draw(), draw()}
		}
		simulateWithWriter(t, root, seed, func(simulation *dataSimulation) {
			stopWatching := func() {}
			defer func() { stopWatching() }()
			deploy(simulation, shape, func(d *deployment) {
				stopWatching = d.watchLeaders()
				for range 6 {
					name := menu[random.IntN(len(menu))]
					d.note("deployment: %s", name)
					d.events = append(d.events, time.Now().UTC().Format(time.TimeOnly)+" "+name)
					deploymentEvents[name](d)
					d.pause(d.net.RandomTime(8 * time.Second))
				}
			}, func(d *deployment) {
				stopWatching()
				if err := d.effects.CheckProgress(d.writtenAt, d.causes, shape.workers, 3*time.Second); err != nil {
					d.addFailure("no key waits without a cause: %v; %+v, after %q", err, shape, d.events)
				}
				t.Logf("%+v: %d records, %d done, after %q", shape, len(d.writtenAt), d.effects.Records(), d.events)
				if _, err := kadm.NewClient(d.client).DeleteTopic(t.Context(), deployedTopic); err != nil { // with its failing key, the cluster is unhealthy
					d.addFailure("could not delete the queue: %v", err)
				}
			})
		})
	})
}
