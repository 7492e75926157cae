package simnodes

import (
	"slices"
	"time"
)

// simGate stands between hosts that dial and a host that listens, as a firewall, a proxy or a stale
// name does. Connections that the listening host opens are not affected.
type simGate struct {
	from    []string
	to      string
	port    int  // 0: all ports
	refuses bool // false: a connection is never answered
}

func (g *simGate) applies(from, address string) bool {
	if !slices.Contains(g.from, from) {
		return false
	}
	to := tcpAddr(address)
	return to.IP.String() == g.to && (g.port == 0 || g.port == to.Port)
}

// gateFor returns the gate at which a host's connection to an address ends, or nil. It notes a refusal.
func (n *simNet) gateFor(from, address string) *simGate {
	n.mu.Lock()
	defer n.mu.Unlock()
	i := slices.IndexFunc(n.gates, func(g *simGate) bool { return g.applies(from, address) })
	if i < 0 {
		return nil
	}
	if n.gates[i].refuses {
		n.refusedAt[n.gates[i].to] = time.Now()
	}
	return n.gates[i]
}

// wasRefused reports whether a gate has refused a connection to a host within the time d.
func (n *simNet) wasRefused(host string, d time.Duration) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return time.Since(n.refusedAt[host]) < d
}

// distance returns the time that a message needs between two hosts, in addition to the latency.
func (n *simNet) distance(from, to string) time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	if from == simClient || to == simClient {
		return n.clientRoundTrip / 2
	}
	return n.nodeRoundTrip / 2
}

// simClient is the host of all clients.
const simClient = "10.0.0.99"
