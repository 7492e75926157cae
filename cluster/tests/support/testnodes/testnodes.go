// Package testnodes lets a test wait until the nodes in its process have applied the metadata. A
// response says that the controller has made a change, but other brokers learn of it a moment later.
package testnodes

import (
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/node/hooks"
	"github.com/kraftgo/kraftgo/metadata"
)

// Cluster has the running nodes of one cluster. The zero value has none.
type Cluster struct {
	mu    sync.Mutex
	nodes []hooks.Parts
}

// Add adds a node that has started. It counts until it begins to stop.
func (c *Cluster) Add(n hooks.Parts) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nodes = append(c.nodes, n)
}

// running returns the running nodes, and the newest metadata that one of them has.
func (c *Cluster) running() (nodes []hooks.Parts, newest *metadata.Image) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nodes = slices.DeleteFunc(c.nodes, func(n hooks.Parts) bool { return n.Context().Err() != nil })
	for _, n := range c.nodes {
		if image := n.Metadata().Image(); newest == nil || image.Index() > newest.Index() {
			newest = image
		}
	}
	return slices.Clone(c.nodes), newest
}

// AwaitMetadata waits until each node has applied all metadata that one of them has now. Unlike
// CatchUpMetadata of [hooks.Parts], it commits nothing and uses up no producer ids.
func (c *Cluster) AwaitMetadata(t testing.TB) {
	t.Helper()
	_, wanted := c.running()
	if wanted == nil {
		return
	}
	wait.Until(t, fmt.Sprint("all running brokers have applied the metadata up to index ", wanted.Index()), func() bool {
		nodes, newest := c.running()
		return !slices.ContainsFunc(nodes, func(n hooks.Parts) bool {
			// A broker that was removed, has failed or is cut off may never catch up.
			broker := newest.Broker(n.Dir().Broker)
			return broker != nil && !broker.Fenced && n.Metadata().Published() < wanted.Index()
		})
	})
}

// AwaitController returns the active controller among the running nodes and one more, which is tried first.
func (c *Cluster) AwaitController(t testing.TB, first hooks.Parts) (controller hooks.Parts) {
	t.Helper()
	wait.Until(t, "a node is the controller", func() bool {
		nodes, _ := c.running()
		for _, controller = range append([]hooks.Parts{first}, nodes...) {
			if controller.Controller().IsActive() {
				return true
			}
		}
		return false
	})
	return controller
}
