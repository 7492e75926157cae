package secrets

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// node is the model of a node: it has the secrets that the node knows, the newest first, and the
// one with which it encrypts its gossip.
type node struct {
	known  []string
	gossip string
}

func (n *node) state() State { return State{Known: n.known, Gossip: n.gossip} }

// Nodes get the new secret, and take their steps, in any order. After every step, each node can
// decrypt the gossip of every other. So any two of them always have a secret in common.
func TestANewSecretCutsOffNoNode(t *testing.T) {
	for seed := range uint64(2000) {
		r := rand.New(rand.NewPCG(seed, 1))
		nodes := make([]*node, 2+r.IntN(4))
		for i := range nodes {
			nodes[i] = &node{[]string{"old"}, "old"}
		}
		isReplaced := func() bool {
			for _, n := range nodes {
				if len(n.known) != 1 || n.known[0] != "new" || n.gossip != "new" {
					return false
				}
			}
			return true
		}
		steps := 0
		for ; !isReplaced(); steps++ {
			if steps > 10000 {
				t.Fatalf("seed %d: some nodes still have the old secret after %d steps; want all nodes to have only the new one", seed, steps)
			}
			i := r.IntN(len(nodes))
			n := nodes[i]
			switch {
			case n.known[0] == "old":
				if r.IntN(5) == 0 {
					n.known = []string{"new", "old"}
				}
				continue
			case len(n.known) == 1:
				continue
			}
			var others []State
			for j, o := range nodes {
				if j != i {
					others = append(others, o.state())
				}
			}
			switch n.state().Next(others) {
			case UseNewest:
				n.gossip = "new"
			case KeepNewest:
				n.known = []string{"new"}
			}
			for _, a := range nodes {
				for _, b := range nodes {
					if !slices.Contains(a.known, b.gossip) {
						t.Fatalf("seed %d, after step %d: a node that knows %q cannot read the gossip of one that uses %q", seed, steps, a.known, b.gossip)
					}
				}
			}
		}
	}
}
