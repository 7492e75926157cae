package gossip

import (
	"context"
	"encoding/binary"
	"log/slog"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/wire"
)

// assembler is a simulated node, with the votes of others that it has seen since its last step.
type assembler struct {
	own       vote
	votesSeen map[int]vote
	founded   bool
}

// There is never a second cluster, in whatever order the nodes see each other's votes, and even if
// nodes restart with new ids. When all nodes can reach each other, exactly one cluster is founded.
func TestVotesFoundOneCluster(t *testing.T) {
	for randomSeed := range uint64(20_000) {
		r := rand.New(rand.NewPCG(randomSeed, 7))
		id := func() (u wire.UUID) {
			binary.BigEndian.PutUint64(u[:], r.Uint64())
			return u
		}
		nodes := make([]*assembler, 2+r.IntN(3))
		for i := range nodes {
			nodes[i] = &assembler{own: vote{ID: id()}, votesSeen: map[int]vote{}}
		}
		clusters := func() (n int) {
			for _, a := range nodes {
				if a.founded {
					n++
				}
			}
			return n
		}
		step := func(i int) {
			a := nodes[i]
			if a.founded {
				return
			}
			others := make([]vote, 0, len(nodes))
			for _, v := range a.votesSeen {
				others = append(others, v)
			}
			a.own, a.founded = a.own.next(len(nodes), others)
			a.votesSeen = map[int]vote{}
		}
		fetchVote := func(i, j int) { // node i gets the vote of node j
			if i != j && !nodes[i].founded && !nodes[j].founded { // a founder is in a cluster, and has no vote any more
				nodes[i].votesSeen[j] = nodes[j].own
			}
		}
		for range 200 {
			switch i := r.IntN(len(nodes)); r.IntN(12) {
			case 0:
				if !nodes[i].founded { // the directory of a founder is not empty any more
					nodes[i] = &assembler{own: vote{ID: id()}, votesSeen: map[int]vote{}}
				}
			case 1, 2, 3:
				step(i)
			default:
				fetchVote(i, r.IntN(len(nodes)))
			}
			if clusters() > 1 {
				t.Fatalf("random seed %d: %d clusters were founded, want at most 1", randomSeed, clusters())
			}
		}
		for range 10 {
			for i := range nodes {
				nodes[i].votesSeen = map[int]vote{}
				for j := range nodes {
					fetchVote(i, j)
				}
				step(i)
			}
		}
		if clusters() != 1 {
			t.Fatalf("random seed %d: %d clusters in the end, want 1: %+v", randomSeed, clusters(), nodes)
		}
	}
}

// Three nodes start with the same options. Their only seed is a name that stands for all three
// nodes, and does not resolve at first. One of them founds a cluster.
func TestNodesAssemble(t *testing.T) {
	var mu sync.Mutex
	var resolved []string
	lookup := func(_ context.Context, host string) ([]string, error) {
		mu.Lock()
		defer mu.Unlock()
		if len(resolved) == 0 {
			return nil, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
		}
		return resolved, nil
	}
	// Each node has its own host name, which the dialer maps to its port.
	listeners := map[string]net.Listener{}
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		host, _, err := net.SplitHostPort(address)
		if err != nil {
			return nil, err
		}
		return (&net.Dialer{}).DialContext(ctx, "tcp", listeners[host].Addr().String())
	}
	names := []string{"a", "b", "c"}
	for _, name := range names {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		listeners[name] = l
	}
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	founded := make(chan string, len(names))
	var running sync.WaitGroup
	for _, name := range names {
		running.Go(func() {
			member, err := Assemble(ctx, AssemblyOptions{
				Listen: listeners[name], Seeds: []string{"nodes:9094"}, Nodes: 3, Secret: []byte("secret"), Log: slog.New(slog.DiscardHandler), Dial: dial, Lookup: lookup,
			})
			switch {
			case err == nil && member == "":
				founded <- name
				// The other nodes now wait until they can join the cluster of this node. The test
				// does not start that cluster, so it ends their wait.
				cancel()
			case err == nil:
				t.Errorf("Assemble returned member %[2]s to node %[1]s; want none, since no cluster exists", name, member)
			}
		})
	}
	mu.Lock()
	resolved = slices.Clone(names)
	mu.Unlock()
	running.Wait()
	if len(founded) != 1 {
		t.Errorf("%d of 3 nodes have to create a cluster, want 1", len(founded))
	}
}
