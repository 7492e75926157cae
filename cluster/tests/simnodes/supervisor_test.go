//go:build synctests

package simnodes

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"
)

// supervise is the fault of a supervisor that stops one node after the other, each as soon as the probes
// allow it. A node may return with empty disks, or behind a stale name. No other fault is under way. The
// quorum must never be lost, and the checks at the end of the run find a lost record.
//
// Like Kubernetes, the supervisor waits until all nodes pass /readyz?scope=synced. Or like a script, it
// waits for /readyz of one node.
func supervise(d *dataSimulation, _ *simNode) func() {
	release, ok := d.workload.Load().HoldFlips()
	if !ok {
		return nil
	}
	defer release()
	defer d.net.SuspendMetadataLags()()
	d.pause(2 * time.Second) // delayed metadata has arrived
	if !d.awaitAllReplicated() {
		return nil
	}
	isScript, wipes := d.random.IntN(2) == 0, d.random.IntN(3) > 0
	order := slices.Clone(d.nodes)
	d.random.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
	for _, x := range order[:3] {
		if !d.awaitProbes(isScript) {
			break
		}
		isWiped := wipes && d.random.IntN(4) > 0
		if isWiped {
			d.giveUpSoloTopics()
		}
		d.note("the supervisor stops node %d; its disks are lost: %t", x.number, isWiped)
		d.faultCounts["stop by the supervisor"]++
		old := int32(x.currentProcess().Dir().Broker)
		x.end(d.random.IntN(3) > 0)
		if why := d.awaitQuorum(); why != "" {
			d.addFailure("the supervisor has stopped node %d when the probes allowed it, and the quorum is lost: %s", x.number, why)
			x.start(asMember)
			break
		}
		if d.random.IntN(2) == 0 {
			lasts := d.between(2*time.Second, 20*time.Second)
			d.note("the name of node %d is stale for %s", x.number, lasts)
			time.AfterFunc(lasts, d.staleName(x))
		}
		if !isWiped {
			x.start(asMember)
		} else if !d.replaceDisks(x, old) {
			break
		}
	}
	if !d.hasFailed() {
		d.awaitProbes(true)
	}
	return func() {}
}

// replaceDisks starts a stopped node with empty disks. The parameter old is its former broker id.
func (d *dataSimulation) replaceDisks(x *simNode, old int32) bool {
	d.faultCounts["lost directory"]++
	x.wipe()
	x.disk.Empty()
	x.start(asNewNode)
	if !d.wait(time.Minute, "the node with empty disks serves", x.ready) {
		return false
	}
	id := int32(x.currentProcess().Dir().Broker)
	d.note("node %d is broker %d", x.number, id)
	d.lostBrokers.Store(old, nil)
	d.workload.Load().ReplaceBroker(old, id)
	return true
}

// awaitProbes waits until the probes allow the next stop.
func (d *dataSimulation) awaitProbes(isScript bool) bool {
	asked := d.nodes[d.random.IntN(len(d.nodes))]
	begun, stopOperator := time.Now(), sync.OnceFunc(d.workload.Load().StopOperator)
	return d.awaitNoProblem(3*time.Minute, "the probes allow the next stop", func() string {
		if time.Since(begun) > 25*time.Second { // it may throttle the copies, and keeps changing the replicas
			stopOperator()
		}
		if isScript {
			return d.probe(asked, "/readyz")
		}
		for _, x := range d.nodes {
			if why := d.probe(x, "/readyz?scope=synced"); why != "" {
				return why
			}
		}
		return ""
	})
}

// probe returns "" if a node answers a probe with 200, or else the reason.
func (d *dataSimulation) probe(x *simNode, path string) string {
	dial := d.net.Dialer("10.0.0.98")
	client := http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
		return dial(ctx, address)
	}}}
	response, err := client.Get("http://" + x.host + ":9644" + path)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	if text, _ := io.ReadAll(response.Body); response.StatusCode != http.StatusOK {
		return fmt.Sprintf("node %d: %s", x.number, text)
	}
	return ""
}

// awaitQuorum waits for a controller that can commit, and otherwise returns why there is none. An
// election takes less than half of its time.
func (d *dataSimulation) awaitQuorum() (why string) {
	for end := time.Now().Add(6 * time.Second); time.Now().Before(end); d.pause(50 * time.Millisecond) {
		why = "no node is the controller"
		for _, x := range d.nodes {
			if x.image() == nil || x.currentProcess().Quorum().LeaderTerm() == 0 {
				continue
			}
			ctx, cancel := contextFor(time.Second)
			err := x.currentProcess().Quorum().Barrier(ctx)
			if cancel(); err == nil {
				return ""
			}
			why = fmt.Sprintf("node %d is the controller, and commits nothing: %v", x.number, err)
		}
	}
	return why
}
