package simulated

import (
	"slices"
	"time"
)

// Gate stands between hosts that dial and a host that listens, as a firewall, a proxy or a stale
// name does. Connections that the listening host opens are not affected.
type Gate struct {
	From    []string
	To      string
	Port    int  // 0: all ports
	Refuses bool // false: a connection is never answered
}

func (g *Gate) applies(from, address string) bool {
	if !slices.Contains(g.From, from) {
		return false
	}
	to := tcpAddr(address)
	return to.IP.String() == g.To && (g.Port == 0 || g.Port == to.Port)
}

// gateFor returns the gate at which a host's connection to an address ends, or nil. It notes a refusal.
func (n *Net) gateFor(from, address string) *Gate {
	n.mu.Lock()
	defer n.mu.Unlock()
	i := slices.IndexFunc(n.gates, func(g *Gate) bool { return g.applies(from, address) })
	if i < 0 {
		return nil
	}
	if n.gates[i].Refuses {
		n.refusedAt[n.gates[i].To] = time.Now()
	}
	return n.gates[i]
}

// WasRefused reports whether a gate has refused a connection to a host within the time d.
func (n *Net) WasRefused(host string, d time.Duration) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return time.Since(n.refusedAt[host]) < d
}

// distance returns the time that a message needs between two hosts, in addition to the latency.
func (n *Net) distance(from, to string) time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	if from == ClientHost || to == ClientHost {
		return n.clientRoundTrip / 2
	}
	return n.nodeRoundTrip / 2
}

// ClientHost is the host of all clients.
const ClientHost = "10.0.0.99"

// CloseGate resets the connections through a gate, and keeps new ones from passing until undo is
// called.
func (n *Net) CloseGate(g *Gate) (undo func()) {
	n.mu.Lock()
	n.gates = append(n.gates, g)
	var gone []*stream
	for s := range n.streams {
		if g.applies(s.dialler, s.dialled) {
			gone = append(gone, s)
			delete(n.streams, s)
		}
	}
	n.mu.Unlock()
	for _, s := range gone {
		s.reset(errReset)
	}
	return func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.gates = slices.DeleteFunc(n.gates, func(o *Gate) bool { return o == g })
	}
}

// SetDistances sets the round trips that are added between two nodes, and between a client and a node.
func (n *Net) SetDistances(nodes, clients time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.nodeRoundTrip, n.clientRoundTrip = nodes, clients
}
