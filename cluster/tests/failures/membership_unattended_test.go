package failures

import (
	"context"
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
)

// unattendedNode is a node that is started with the same arguments each time, as a supervisor would
// do it.
type unattendedNode struct {
	dir      string
	settings map[string]string
	node     *cluster.Node // nil: it does not run
}

// newUnattended returns a node that has an empty directory, and does not start it.
func newUnattended(t *testing.T) *unattendedNode {
	u := &unattendedNode{dir: t.TempDir(), settings: nodetest.LoopbackSettings()}
	u.settings["gossip.listener"] = port.Reserve(t)
	t.Cleanup(func() {
		if u.node != nil {
			nodetest.StopNode(t, u.node)
		}
	})
	return u
}

// start starts the node. The parameter b says what the node does if its directory is empty.
func (u *unattendedNode) start(ctx context.Context, seeds []string, b cluster.Beginning) error {
	c := cluster.Config{Data: u.dir, Settings: u.settings, Seeds: seeds}
	err := c.Settle(ctx, b)
	if err == nil {
		u.node, err = cluster.Start(ctx, c)
	}
	return err
}

// allowsRestart reports whether the node passes the probe for rolling restarts.
func (u *unattendedNode) allowsRestart() bool {
	r, err := http.Get("http://" + u.node.Address().Admin + "/readyz")
	if err != nil {
		return false
	}
	defer r.Body.Close()
	return r.StatusCode == http.StatusOK
}

// Three nodes start at the same time with empty directories and the same arguments, as containers
// may do. Together they create one cluster. Later two of them restart with their directories, and
// the third with an empty one. All three are in the same cluster again.
func TestNodesThatStartTogetherAreOneCluster(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	nodes := []*unattendedNode{newUnattended(t), newUnattended(t), newUnattended(t)}
	var seeds []string
	for _, u := range nodes {
		seeds = append(seeds, u.settings["gossip.listener"])
	}
	id := ""
	for round := range 2 {
		var starting sync.WaitGroup
		for i, u := range nodes {
			starting.Go(func() {
				if err := u.start(ctx, seeds, cluster.Beginning{Nodes: 3}); err != nil {
					t.Errorf("round %d, node %d: %v", round, i, err)
				}
			})
		}
		starting.Wait()
		if t.Failed() {
			return
		}
		for i, u := range nodes {
			if got := u.node.Address().Cluster; id == "" {
				id = got
			} else if got != id {
				t.Errorf("round %d: node %d is in cluster %s, want %s", round, i, got, id)
			}
		}
		if round == 0 {
			// A node serves clients a moment before it has its vote. Until then, the founder's directory must not be lost.
			wait.Until(t, "all voters have the metadata log", nodes[0].allowsRestart)
		}
		var stopping sync.WaitGroup
		for _, u := range nodes {
			stopping.Go(func() {
				nodetest.StopNode(t, u.node)
				u.node = nil
			})
		}
		stopping.Wait()
		nodes[0].dir = t.TempDir()
	}
}

// A node with an empty directory waits for a seed that does not respond, and founds no cluster.
// Without a seed it does not start.
func TestANodeWithoutAClusterWaits(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
	defer cancel()
	u := newUnattended(t)
	if err := u.start(ctx, []string{port.Reserve(t)}, cluster.Beginning{}); err == nil || ctx.Err() == nil {
		t.Errorf("with a seed that does not respond, the start returned %v before its context ended; want it to wait", err)
	}
	if err := u.start(t.Context(), nil, cluster.Beginning{}); err == nil || !strings.Contains(err.Error(), "--seed HOST:PORT") {
		t.Errorf("without a seed: got error %v, want one that names the option --seed", err)
	}
}

// A node that was killed while it founded its cluster founds the cluster at its next start, without
// an operator.
func TestAnInterruptedFoundingIsRepeated(t *testing.T) {
	t.Parallel()
	u := newUnattended(t)
	if err := u.start(t.Context(), nil, cluster.Beginning{Nodes: 1}); err != nil {
		t.Fatal(err)
	}
	nodetest.StopNode(t, u.node)
	u.node = nil
	nodetest.EditMetaJSON(t, u.dir, func(m map[string]any) { m["founded"] = false })
	if err := u.start(t.Context(), nil, cluster.Beginning{Nodes: 1}); err != nil {
		t.Fatal(err)
	}
	b, err := os.ReadFile(filepath.Join(u.dir, "meta.json"))
	m := map[string]any{}
	if err != nil || json.Unmarshal(b, &m) != nil || m["founded"] != true {
		t.Errorf("meta.json is %s (%v), want founded=true", b, err)
	}
}

// A node that founds alone has lost its directory. Its cluster still calls it, so it founds no second
// one, whether it had a vote or not.
func TestAFounderThatLostItsDirectory(t *testing.T) {
	t.Parallel()
	for name, secret := range map[string][]byte{"plain": nil, "encrypted": []byte("a secret that is long enough for a cluster")} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withSecret := func(c *cluster.Config) { c.Secret = secret }
			lost := kraftgotest.Start(t, nil, withSecret)
			if secret != nil { // this time the lost node has no vote
				lost = lost.Join(nil, withSecret)
			} else {
				lost.Join(nil)
			}
			c := cluster.Config{Data: t.TempDir(), Settings: map[string]string{"internal.listener": lost.Node().Address().Internal}}
			lost.Stop()
			if err := c.Settle(nodetest.Context(t), cluster.Beginning{Nodes: 1}); err == nil || c.Found || !strings.Contains(err.Error(), "--replace") {
				t.Errorf("Settle returned %v, and founds: %v; want an error with the way to replace the broker", err, c.Found)
			}
		})
	}
}
