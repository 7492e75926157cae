package node

import (
	"encoding/json"
	"slices"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/cluster/measure"
	"github.com/kraftgo/kraftgo/metadata"
)

const (
	// measurementLifetime is how long a node returns the same report. Without this limit, clients
	// could keep the disks busy: each measurement writes to them, and each client that is allowed
	// to describe the settings of a broker can request a report.
	measurementLifetime = 10 * time.Second
	// maxMeasuredPeers is the largest number of other nodes to which a node measures the network
	// for one report.
	maxMeasuredPeers = 8
)

// nodeMeasurer makes the reports of a node about its disks, its limits and its network.
type nodeMeasurer struct {
	node *Node

	mu     sync.Mutex // held while the node measures, so that only one measurement runs at a time
	latest string     // the report as JSON
	at     time.Time  // when latest was complete; zero: there is none
}

// report returns a [measure.Report] as JSON. The report is at most measurementLifetime old.
func (m *nodeMeasurer) report() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.at.IsZero() && time.Since(m.at) < measurementLifetime {
		return m.latest
	}
	r := measure.Report{Host: measure.ReadProcess(), Directories: []measure.Directory{}, Peers: m.measurePeers()}
	for _, d := range m.node.partitions.storage.Directories() {
		if d.Err == nil {
			r.Directories = append(r.Directories, measure.Disk(m.node.run.ctx, d.Path))
		}
	}
	text, err := json.Marshal(r)
	if err != nil {
		m.node.log.Error("could not encode the measurements of this node", "error", err)
		return "{}"
	}
	m.latest, m.at = string(text), time.Now()
	return m.latest
}

// measurePeers measures the network between this broker and others: first those with the next
// higher ids, and then those with the lowest ids. So even in a large cluster, every broker is
// measured by some of the others.
func (m *nodeMeasurer) measurePeers() []measure.Peer {
	out := []measure.Peer{}
	image, self := m.node.metadata.Image(), m.node.dir.Broker
	brokers := image.Unfenced()
	next := slices.IndexFunc(brokers, func(b *metadata.BrokerInfo) bool { return b.Broker > self })
	if next > 0 {
		brokers = slices.Concat(brokers[next:], brokers[:next])
	}
	for _, b := range brokers {
		if b.Broker == self || len(out) == maxMeasuredPeers {
			continue
		}
		p := measure.Peer{Broker: int32(b.Broker), Address: b.Internal}
		roundTrip, rate, err := m.node.connections.client.Measure(m.node.run.ctx, b)
		if err != nil {
			p.Error = err.Error()
		}
		p.RoundTripMicros, p.BytesPerSecond = roundTrip.Microseconds(), rate
		out = append(out, p)
	}
	return out
}

// removeLeftoverMeasurements removes the files that an earlier process of this node has left in its
// log directories, if it was killed while it measured them.
func (n *Node) removeLeftoverMeasurements() {
	for _, d := range n.partitions.storage.Directories() {
		if d.Err != nil {
			continue
		}
		if err := measure.RemoveLeftover(d.Path); err != nil {
			n.log.Warn("could not remove a file that was left by a measurement of the disk", "error", err)
		}
	}
}
