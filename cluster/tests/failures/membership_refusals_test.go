package failures

import (
	"bytes"
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
)

// A node does not start with a wrong directory, seed, secret or broker id. The error says what is
// wrong, and names the next step.
func TestWrongNodesAreRefused(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	a := kraftgotest.Start(t, nil)
	b := a.Join(nil)
	other := kraftgotest.Start(t, nil)
	withSecret := kraftgotest.Start(t, nil, func(c *cluster.Config) { c.Secret = []byte("all nodes know this secret") })
	token, err := datadir.MakeToken(a.Dir(), nil)
	if err != nil {
		t.Fatal(err)
	}
	empty := func() string { return filepath.Join(t.TempDir(), "n") }

	t.Run("start without a node", func(t *testing.T) {
		nodetest.WantStartError(t, cluster.Config{Data: empty()}, "holds no node", "kraftgo init --data", "kraftgo join --data", "--replace")
	})
	t.Run("join without a seed", func(t *testing.T) {
		nodetest.WantStartError(t, cluster.Config{Data: empty(), Join: true}, "--seed HOST:PORT")
	})
	t.Run("join with a member's directory", func(t *testing.T) {
		dir := nodetest.CopyDirectory(t, b.Dir())
		nodetest.WantStartError(t, cluster.Config{Data: dir, Join: true, Seeds: []string{a.Gossip()}}, "already holds broker 2", "kraftgo start --data")
	})
	t.Run("a seed of another cluster than the token's", func(t *testing.T) {
		nodetest.WantStartError(t, cluster.Config{Data: empty(), Join: true, Seeds: []string{other.Gossip()}, Expect: token.Cluster}, "the token is for cluster "+token.Cluster)
	})
	t.Run("seeds of two clusters", func(t *testing.T) {
		nodetest.WantStartError(t, cluster.Config{Data: empty(), Join: true, Seeds: []string{a.Gossip(), other.Gossip()}}, "give only seeds of the cluster that the node is to join", a.Gossip(), other.Gossip())
	})
	t.Run("a seed that is the port of clients", func(t *testing.T) {
		nodetest.WantStartError(t, cluster.Config{Data: empty(), Join: true, Seeds: []string{a.Client()}}, a.Client(), "give the address that the node prints as gossip=")
	})
	t.Run("no secret for a cluster with one", func(t *testing.T) {
		nodetest.WantStartError(t, cluster.Config{Data: empty(), Join: true, Seeds: []string{withSecret.Gossip()}}, "the cluster has a secret", "--secret-file", "cluster token")
	})
	t.Run("another secret", func(t *testing.T) {
		nodetest.WantStartError(t, cluster.Config{Data: empty(), Join: true, Seeds: []string{withSecret.Gossip()}, Secret: []byte("what might it be, then?")}, "all nodes need the same --secret-file or KRAFTGO_CLUSTER_SECRET")
	})
	t.Run("beyond loopback without a secret", func(t *testing.T) {
		for _, listener := range []string{"internal.listener", "gossip.listener"} {
			s := nodetest.LoopbackSettings()
			s[listener] = "0.0.0.0:0"
			nodetest.WantStartError(t, cluster.Config{Data: empty(), Found: true, Settings: s}, "other machines can reach the", "--secret-file FILE")
		}
	})
	t.Run("a copy of a directory whose node runs", func(t *testing.T) {
		nodetest.WantStartError(t, cluster.Config{Data: nodetest.CopyDirectory(t, b.Dir()), Seeds: []string{a.Gossip()}}, "runs from this directory already", "remove the copy", "join with a new directory")
	})
	t.Run("an older copy of a directory", func(t *testing.T) {
		olderCopy := nodetest.CopyDirectory(t, b.Dir())
		nodetest.EditMetaJSON(t, olderCopy, func(m map[string]any) { m["generation"] = float64(0) })
		b.Restart()
		b.Stop()
		nodetest.WantStartError(t, cluster.Config{Data: olderCopy, Seeds: []string{a.Gossip()}}, "stale snapshot of the directory", "Remove the copy")
	})
	t.Run("repeated starts of a copy that is older than its original, or as old", func(t *testing.T) {
		olderCopy := nodetest.CopyDirectory(t, b.Dir())
		b.Start()
		b.Stop()
		for range 4 {
			nodetest.WantStartError(t, cluster.Config{Data: olderCopy, Seeds: []string{a.Gossip()}}, "DUPLICATE_BROKER_REGISTRATION", "opy") // the text is "Copies of" or "an older copy"
		}
		b.Start() // the original still starts
		b.Stop()
	})
	t.Run("a directory of another cluster", func(t *testing.T) {
		dir := nodetest.CopyDirectory(t, b.Dir())
		nodetest.EditMetaJSON(t, dir, func(m map[string]any) { m["broker"] = float64(-1) })
		nodetest.WantStartError(t, cluster.Config{Data: dir, Join: true, Seeds: []string{other.Gossip()}}, "began to join cluster", "join with a new directory")
	})
	t.Run("start with a seed of another cluster", func(t *testing.T) {
		nodetest.WantStartError(t, cluster.Config{Data: nodetest.CopyDirectory(t, b.Dir()), Seeds: []string{other.Gossip()}}, "seed "+other.Gossip(), "a node of another cluster", "give the node a seed of its own cluster")
	})
	t.Run("start with a seed and another secret", func(t *testing.T) {
		dir := nodetest.CopyDirectory(t, withSecret.Dir())
		if err := os.Remove(filepath.Join(dir, "secrets.json")); err != nil { // with this file, the node would treat the other secret as a new one
			t.Fatal(err)
		}
		nodetest.WantStartError(t, cluster.Config{Data: dir, Seeds: []string{withSecret.Gossip()}, Secret: []byte("what might it be, then?")}, "all nodes need the same --secret-file or KRAFTGO_CLUSTER_SECRET")
		if kept, err := os.ReadFile(filepath.Join(dir, "secret")); err != nil || string(kept) != "all nodes know this secret\n" {
			t.Errorf("the directory has the secret %q (%v), want the one that it had", kept, err)
		}
	})
	t.Run("nothing is made in a directory that holds no node", func(t *testing.T) {
		dir := t.TempDir()
		nodetest.WantStartError(t, cluster.Config{Data: dir}, "holds no node")
		nodetest.WantStartError(t, cluster.Config{Data: dir, Join: true, Seeds: []string{withSecret.Gossip()}}, "the cluster has a secret")
		if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
			t.Errorf("the directory has %v (%v), want no files", left, err)
		}
		file := filepath.Join(dir, "f")
		if err := os.WriteFile(file, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		nodetest.WantStartError(t, cluster.Config{Data: file}, "is a file; a node needs a directory")
	})
	t.Run("the id of a running broker", func(t *testing.T) {
		s := nodetest.LoopbackSettings()
		s["broker.id"] = "1"
		nodetest.WantStartError(t, cluster.Config{Data: empty(), Join: true, Seeds: []string{a.Gossip()}, Settings: s}, "registered from another directory and is alive", "another broker id")
	})
	t.Run("a corrupt token", func(t *testing.T) {
		for _, s := range []string{"", "kraftgo1.", token.String()[:40], "x" + token.String()} {
			if _, err := datadir.ParseToken(s); err == nil || !strings.Contains(err.Error(), "token") {
				t.Errorf("parse the token %q: got error %v, want one that names the token", s, err)
			}
		}
		if got, err := datadir.ParseToken(token.String()); err != nil || got.Cluster != token.Cluster || len(got.Seeds) == 0 {
			t.Errorf("parse the token: got %+v, %v; want cluster %s and its seeds", got, err, token.Cluster)
		}
	})
}

// A member is started without a seed, and with another secret than the other nodes have. The member
// uses the addresses of other nodes that are stored in its directory. If the directory still has
// the right secret, the member starts, since the other secret may be a new one that the other nodes
// get later. Otherwise its start fails with an error that names the next step.
func TestAMemberWithAnotherSecret(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	withRightSecret := func(c *cluster.Config) { c.Secret = []byte("all nodes know this secret") }
	a := kraftgotest.Start(t, nil, withRightSecret)
	b := a.Join(nil, withRightSecret)
	wait.Until(t, "the second node has stored the address of the first", func() bool {
		known, err := os.ReadFile(filepath.Join(b.Dir(), "peers.json"))
		return err == nil && strings.Contains(string(known), a.Gossip())
	})
	b.Stop()
	withWrongSecret := func(c *cluster.Config) { c.Secret = []byte("what might it be, then?") }
	if err := b.Resume(withWrongSecret); err != nil {
		t.Fatal(err)
	}
	b.Stop()
	for _, name := range []string{"secret", "secrets.json"} {
		if err := os.Remove(filepath.Join(b.Dir(), name)); err != nil {
			t.Fatal(err)
		}
	}
	nodetest.WantStartError(t, cluster.Config{Data: b.Dir(), Secret: []byte("what might it be, then?")}, "seed "+a.Gossip(), "all nodes need the same --secret-file or KRAFTGO_CLUSTER_SECRET")
	if err := b.Resume(withRightSecret); err != nil {
		t.Fatal(err)
	}
}

// ReadSecret accepts a file only if it exists, is long enough, and has a mode that gives no access
// to others (o-rwx).
func TestSecretFiles(t *testing.T) {
	name := filepath.Join(t.TempDir(), "secret")
	write := func(text string, mode os.FileMode) {
		t.Helper()
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Chmod(name, mode); err != nil {
			t.Fatal(err)
		}
	}
	// wantReadError checks that the file is refused with a text in the error.
	wantReadError := func(want string) {
		t.Helper()
		if _, err := datadir.ReadSecret(name); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got error %v, want one with %q", err, want)
		}
	}
	wantReadError("head -c 32 /dev/urandom")
	write("short\n", 0o600)
	wantReadError("at least 16 are needed")
	write("long enough to be a secret\n", 0o644)
	wantReadError("chmod o-rwx")
	write("long enough to be a secret\n", 0o600)
	if s, err := datadir.ReadSecret(name); err != nil || string(s) != "long enough to be a secret" {
		t.Fatalf("got secret %q, %v; want the line of the file", s, err)
	}
}

// Nodes may come back with new addresses, as pods do. Each node has stored the addresses of the
// others. So one node that keeps its address is enough for all to find each other.
func TestNodesComeBackWithNewAddresses(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	// This skips the test if the race detector is on.
	kraftgotest.MovesMembers(t)
	nodes := nodetest.StartThree(t)
	for _, n := range nodes {
		wait.Until(t, "there are three voters", func() bool { return len(nodetest.Voters(t, n)) == 3 })
	}
	nodetest.CreateTopic(t, nodes[0], "before", 6, nil)
	for _, n := range nodes[1:] {
		n.Stop()
		n.Move()
	}
	for _, n := range nodes {
		wait.Until(t, "there are three voters again", func() bool { return len(nodetest.Voters(t, n)) == 3 })
	}
	nodetest.CreateTopic(t, nodes[2], "after", 6, nil)
	nodetest.ProduceNumbered(t, nodetest.Client(t, nodes[1]), "before", 0, 60)
}

// A node that is to join a cluster, and reaches no seed, keeps trying. Every few seconds it logs
// that no seed responds. It joins when a seed responds. Its start ends with an error when its
// context ends.
func TestJoiningWaitsForASeed(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	seed := port.Reserve(t)
	log := &nodetest.LogBuffer{}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	stopped, joined := make(chan error, 1), make(chan *cluster.Node, 1)
	begin := func(ctx context.Context) {
		n, err := cluster.Start(ctx, cluster.Config{Data: filepath.Join(t.TempDir(), "n"), Join: true, Seeds: []string{seed}, Settings: nodetest.LoopbackSettings(), Log: slog.New(slog.NewTextHandler(log, nil))})
		if err != nil {
			stopped <- err
			return
		}
		joined <- n
	}
	go begin(ctx)
	wait.Until(t, "the node logs twice that no seed responds", func() bool { return strings.Count(log.String(), "no seed responds; trying again") >= 2 })
	if text := log.String(); !strings.Contains(text, seed) || !strings.Contains(text, "connection refused") {
		t.Errorf("the log does not name the seed %s and the error \"connection refused\":\n%s", seed, text)
	}
	cancel()
	nodetest.WantError(t, <-stopped, "stopped before a seed answered", seed)

	go begin(t.Context())
	s := map[string]string{"gossip.listener": seed}
	kraftgotest.Start(t, s)
	select {
	case n := <-joined:
		if id := n.Address().Broker; id != 2 {
			t.Errorf("the node joined as broker %d, want 2", id)
		}
		nodetest.StopNode(t, n)
	case err := <-stopped:
		t.Fatal(err)
	}
}

// If a running broker is removed from the cluster, it stops with an error that names the next step.
// If the broker was down at that time, its next start fails with such an error. With Config.Readmit
// the broker can come back.
func TestARemovedBrokerStops(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	a := kraftgotest.Start(t, map[string]string{"broker.heartbeat.interval.ms": "100"})
	b, away := a.Join(nil), a.Join(nil)
	away.Stop()
	nodetest.UnregisterBrokers(t, a, 3)
	wait.Until(t, "only the first broker votes", func() bool { return slices.Equal(nodetest.Voters(t, a), []int32{1}) })
	nodetest.UnregisterBrokers(t, a, 2)
	select {
	case err := <-b.Failed():
		nodetest.WantError(t, err, "broker 2 was removed from the cluster", "start it once with --readmit", "a node with an empty directory joins as a new broker")
	case <-time.After(30 * time.Second):
		t.Fatal("the removed broker still runs, want it to stop")
	}
	b.Stop()
	for _, n := range []*kraftgotest.Node{b, away} { // as a supervisor would restart them
		nodetest.WantError(t, n.Resume(), "was removed from the cluster, and this is its directory", "start it once with --readmit")
	}
	if err := b.Resume(func(c *cluster.Config) { c.Readmit = true }); err != nil || b.Broker() != 2 {
		t.Fatalf("start the removed broker with --readmit: %v", err)
	}
	all := "*"
	if r, err := kadm.NewClient(nodetest.Client(t, a)).AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Name: "cordoned.log.dirs", Value: &all}}, 2); err != nil || r[0].Err != nil {
		t.Fatalf("cordon a broker: got %+v, %v; want no error", r, err)
	}
	b.Stop()
	var output bytes.Buffer
	if err := b.Resume(func(c *cluster.Config) { c.Log = slog.New(slog.NewTextHandler(&output, nil)) }); err != nil {
		t.Fatalf("start the readmitted broker once more: %v", err)
	}
	b.Stop()
	if !strings.Contains(output.String(), "this broker is cordoned") { // otherwise no operator would know why the broker gets no replicas
		t.Errorf("the log does not say that the broker is cordoned: %s", &output)
	}
}

// A broker whose data directory was lost can join again with an empty directory, as a new broker.
// With Config.Replace, the node with the new directory gets the old broker id. If the old directory
// is found again, its node can take the id back in the same way. The new directory does not take
// over the vote of the old directory, even if the new node has the address of the old one.
func TestALostDirectoryIsANewNode(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	nodes := nodetest.StartThree(t)
	for _, n := range nodes {
		wait.Until(t, "there are three voters", func() bool { return len(nodetest.Voters(t, n)) == 3 })
	}
	nodetest.CreateReplicated(t, nodes[0], "t", 4, nil)
	nodetest.ProduceNumbered(t, nodetest.Client(t, nodes[0]), "t", 0, 200)
	nodes[2].Stop()
	s := nodetest.LoopbackSettings()
	s["broker.id"] = "3"
	dir := filepath.Join(t.TempDir(), "n")
	nodetest.WantStartError(t, cluster.Config{Data: dir, Join: true, Seeds: []string{nodes[0].Gossip()}, Settings: s}, "Broker 3 is registered from another directory, and the node with that directory is down", "with --replace", "another broker id")
	replace := func(c *cluster.Config) { c.Replace = true }
	replacement := nodes[0].Join(map[string]string{"broker.id": "3"}, replace)
	if replacement.Broker() != 3 {
		t.Fatalf("the node came back as broker %d, want 3", replacement.Broker())
	}
	for _, n := range []*kraftgotest.Node{nodes[0], replacement} {
		wait.Until(t, "there are three voters again", func() bool { return slices.Equal(nodetest.Voters(t, n), []int32{1, 2, 3}) })
		wait.Until(t, "all replicas are in sync", func() bool {
			return !slices.ContainsFunc(nodetest.Partitions(t, nodetest.Client(t, n), "t"), func(p nodetest.Partition) bool { return len(p.ISR) != 3 })
		})
	}
	nodetest.WantError(t, nodes[2].Resume(), "Broker 3 is registered from another directory and is alive", "another broker id")
	nodetest.ConsumeFromStart(t, nodetest.Client(t, replacement, kgo.ConsumeTopics("t")), 200)
	// The old directory takes the id back. Its replicas lack the records that were written since,
	// so they are in sync only after they have caught up.
	nodetest.ProduceNumbered(t, nodetest.Client(t, nodes[0]), "t", 200, 200)
	replacement.Stop()
	nodetest.WantError(t, nodes[2].Resume(), "Broker 3 is registered from another directory, and the node with that directory is down", "with --replace")
	if err := nodes[2].Resume(replace); err != nil || nodes[2].Broker() != 3 {
		t.Fatalf("start from the old directory with --replace: %v", err)
	}
	wait.Until(t, "all replicas are in sync once more", func() bool {
		return !slices.ContainsFunc(nodetest.Partitions(t, nodetest.Client(t, nodes[0]), "t"), func(p nodetest.Partition) bool { return len(p.ISR) != 3 })
	})
	nodetest.ConsumeFromStart(t, nodetest.Client(t, nodes[2], kgo.ConsumeTopics("t")), 400)
	if fresh := nodes[0].Join(nil); fresh.Broker() != 4 {
		t.Errorf("a new node is broker %d, want 4", fresh.Broker())
	}
	// The directory that was refused with broker id 3 can join without an id in its settings. It
	// gets a new one.
	delete(s, "broker.id")
	late, err := cluster.Start(t.Context(), cluster.Config{Data: dir, Join: true, Seeds: []string{nodes[0].Gossip()}, Settings: s})
	if err != nil || late.Address().Broker != 5 {
		t.Fatalf("join without an id: got %v, want broker 5", err)
	}
	nodetest.StopNode(t, late)
}
