// Package kraftgotest runs whole nodes inside a test. The nodes listen on free loopback ports, and
// have their data in temporary directories of the test. [Start] founds a cluster with one node, and
// [Node.Join] adds further nodes.
package kraftgotest

import (
	"context"
	"io"
	"log/slog"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cluster/node/hooks"
	"github.com/kraftgo/kraftgo/cluster/tests/support/testnodes"
)

// Start founds a cluster with one node, which runs until the test ends. The parameter settings is
// added to the settings that this package chooses for tests, and replaces those with the same name.
// The functions in change may change any part of the configuration.
func Start(t testing.TB, settings map[string]string, change ...func(*cluster.Config)) *Node {
	t.Helper()
	n := &Node{t: t, peers: &testnodes.Cluster{}, dir: t.TempDir(), settings: map[string]string{
		"group.initial.rebalance.delay.ms": "0",
		"offsets.topic.num.partitions":     "4",
		"cluster.balance.disk.percent":     "100", // a test must not depend on how full the machine's disk is
	}}
	n.reserve()
	maps.Copy(n.settings, settings)
	n.start(func(c *cluster.Config) {
		c.Found = true
		for _, f := range change {
			f(c)
		}
	})
	t.Cleanup(n.Stop)
	return n
}

// Join adds a new node to the cluster of n. The new node runs until the test ends. It has the
// settings of n, except for those in the parameter settings. The functions in change may change the
// configuration of its first start. Join returns when the other nodes know the new one.
func (n *Node) Join(settings map[string]string, change ...func(*cluster.Config)) *Node {
	n.t.Helper()
	m := &Node{t: n.t, peers: n.peers, dir: n.t.TempDir(), settings: maps.Clone(n.settings)}
	m.reserve()
	maps.Copy(m.settings, settings)
	seed := n.node.Address().Gossip
	m.start(func(c *cluster.Config) {
		c.Join, c.Seeds = true, []string{seed}
		for _, f := range change {
			f(c)
		}
	})
	n.t.Cleanup(m.Stop)
	m.AwaitMetadata()
	return m
}

// AwaitMetadata waits until each node of the cluster has applied the changes that were acknowledged
// so far, such as new topics, settings, users and ACLs. It does not wait for nodes that are stopped,
// fenced or removed. The node n itself may be stopped.
func (n *Node) AwaitMetadata() {
	n.t.Helper()
	n.peers.AwaitMetadata(n.t)
}

// reserve chooses new ports for the node. They stay reserved until the test ends, even while the
// node is stopped.
func (n *Node) reserve() {
	for _, name := range listeners {
		n.settings[name] = port.Reserve(n.t)
	}
}

// listeners has the names of the settings with a node's addresses.
var listeners = []string{"listeners", "admin.listener", "internal.listener", "gossip.listener", "registry.listener"}

// Node is a node of a test, which can be stopped and started again.
type Node struct {
	t               testing.TB
	peers           *testnodes.Cluster // the nodes of its cluster, including itself
	dir             string
	settings        map[string]string
	node            *cluster.Node
	addressesAtStop cluster.Address // the node's addresses when it was last stopped
}

// Client returns the address of the listener for clients. It may be called only while the node
// runs. The same is true of the other methods that return an address or an id.
func (n *Node) Client() string { return n.node.Address().Client }

// Admin returns the address of the admin listener.
func (n *Node) Admin() string { return n.node.Address().Admin }

// Registry returns the URL of the node's schema registry.
func (n *Node) Registry() string { return n.node.Address().RegistryURL }

// Running reports whether the node was started and not stopped.
func (n *Node) Running() bool { return n.node != nil }

// Broker returns the broker's id.
func (n *Node) Broker() int32 { return int32(n.node.Address().Broker) }

// Dir returns the data directory.
func (n *Node) Dir() string { return n.dir }

// Stop shuts the node down. It does nothing if the node does not run.
func (n *Node) Stop() {
	n.t.Helper()
	if n.node == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	n.addressesAtStop = n.node.Address()
	if err := n.node.Stop(ctx); err != nil {
		n.t.Errorf("stop: %v", err)
	}
	n.node = nil
}

// Gossip returns the gossip address, which other nodes can use as their seed.
func (n *Node) Gossip() string { return n.node.Address().Gossip }

// MovesMembers skips the test if the race detector is on. It must be called by tests in which
// members of the quorum are restarted at other addresses. The reason is a data race in
// hashicorp/raft v1.8.0 when the address of a member changes: one goroutine reads the member's id
// (in updateLastAppended) while another one replaces the id by an equal one.
func MovesMembers(t testing.TB) {
	t.Helper()
	if raceDetector {
		t.Skip("hashicorp/raft races with itself when a member's address changes; without the race detector this test runs")
	}
}

// Move starts the stopped node on other ports. A test that moves members of the quorum has to call
// [MovesMembers] first.
func (n *Node) Move() {
	n.t.Helper()
	n.reserve()
	n.start(func(*cluster.Config) {})
}

// Node returns the running node; nil if it is stopped.
func (n *Node) Node() *cluster.Node { return n.node }

// Failed returns a channel that gets an error if the running node has to stop because of a fault.
func (n *Node) Failed() <-chan error { return n.node.Failed() }

// Resume starts the stopped node like [Node.Start], but without any addresses in its settings. So
// the node uses the addresses in its data directory. If the node does not start, Resume returns the
// error, and the test goes on.
func (n *Node) Resume(change ...func(*cluster.Config)) error {
	n.t.Helper()
	for _, name := range listeners {
		delete(n.settings, name)
	}
	return n.tryStart(func(c *cluster.Config) {
		for _, f := range change {
			f(c)
		}
	})
}

// Restart stops the node, and starts it again on the same addresses.
func (n *Node) Restart() {
	n.t.Helper()
	n.Stop()
	n.Start()
}

// Start starts the stopped node on the same addresses.
func (n *Node) Start() {
	n.t.Helper()
	if n.settings["advertised.listeners"] == "" { // else the address may be that of a proxy
		n.settings["listeners"] = n.addressesAtStop.Client
	}
	n.settings["admin.listener"] = n.addressesAtStop.Admin
	n.settings["internal.listener"], n.settings["gossip.listener"] = n.addressesAtStop.Internal, n.addressesAtStop.Gossip
	n.start(func(*cluster.Config) {})
}

func (n *Node) start(change func(*cluster.Config)) {
	n.t.Helper()
	if err := n.tryStart(change); err != nil {
		n.t.Fatalf("start: %v", err)
	}
}

func (n *Node) tryStart(change func(*cluster.Config)) error {
	log := slog.New(slog.NewTextHandler(testWriter{n.t}, &slog.HandlerOptions{Level: slog.LevelWarn}))
	c := cluster.Config{Data: n.dir, Settings: n.settings, Log: log}
	change(&c)
	node, err := cluster.Start(n.t.Context(), c)
	if err == nil {
		n.node = node
		n.peers.Add(hooks.PartsOf(node))
	}
	return err
}

// testWriter writes the node's log to the log of the test.
type testWriter struct{ t testing.TB }

var _ io.Writer = testWriter{}

func (w testWriter) Write(p []byte) (int, error) {
	w.t.Log(strings.TrimSuffix(string(p), "\n"))
	return len(p), nil
}
