package protocol

import (
	"context"
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/peers/secrets"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
)

var (
	formerSecret = []byte("the first secret of this cluster")
	newestSecret = []byte("the second secret of this cluster")
)

// secretCluster is a cluster of three nodes whose secret is replaced by a new one. Node 0 uses the
// secret file in its data directory. Each other node uses a file outside of its data directory.
type secretCluster struct {
	t     *testing.T
	nodes []*nodetest.HookedNode
	files []string // the secret file of each node
}

func startSecretCluster(t *testing.T) *secretCluster {
	s := &secretCluster{t: t, nodes: make([]*nodetest.HookedNode, 3), files: make([]string, 3)}
	for i := range s.nodes {
		c := cluster.Config{Data: t.TempDir(), Secret: formerSecret}
		if s.files[i] = filepath.Join(t.TempDir(), "secret"); i == 0 {
			s.files[i] = filepath.Join(c.Data, "secret")
		} else {
			s.replace(i, formerSecret)
		}
		if c.Found = i == 0; !c.Found {
			c.Join, c.Seeds = true, []string{s.nodes[0].Address().Gossip}
		}
		s.start(i, c)
		t.Cleanup(func() { nodetest.StopNodeAt(t, s.nodes, i) })
	}
	return s
}

// start starts node i with its secret file.
func (s *secretCluster) start(i int, c cluster.Config) {
	s.t.Helper()
	if restarts := !c.Found && !c.Join; restarts {
		kraftgotest.MovesMembers(s.t)
	}
	c.Settings = map[string]string{"listeners": "127.0.0.1:0", "admin.listener": "127.0.0.1:0", "internal.listener": "127.0.0.1:0", "gossip.listener": "127.0.0.1:0"}
	if i > 0 {
		c.Settings["cluster.secret.file"] = s.files[i]
	}
	var err error
	if s.nodes[i], err = nodetest.StartWithHooks(s.t.Context(), c, nodetest.Hooks{}); err != nil {
		s.t.Fatal(err)
	}
}

// replace replaces the secret file of node i.
func (s *secretCluster) replace(i int, secret []byte) {
	s.t.Helper()
	if err := os.WriteFile(s.files[i]+".new", append(secret[:len(secret):len(secret)], '\n'), 0o600); err != nil {
		s.t.Fatal(err)
	}
	if err := os.Rename(s.files[i]+".new", s.files[i]); err != nil {
		s.t.Fatal(err)
	}
}

// await waits until node i accepts as many secrets as the parameter count says, and encrypts its
// gossip with the given secret.
func (s *secretCluster) await(i, count int, gossip []byte) {
	s.t.Helper()
	wait.Until(s.t, fmt.Sprintf("node %d accepts %d secrets, and encrypts its gossip with %q", i, count, gossip), func() bool {
		state := s.nodes[i].Secrets().State()
		return len(state.Known) == count && state.Gossip == secrets.ID(gossip)
	})
}

// awaitEnd waits until the secret is replaced everywhere: all nodes have only the newest secret,
// and see each other.
func (s *secretCluster) awaitEnd() {
	s.t.Helper()
	for i := range s.nodes {
		s.await(i, 1, newestSecret)
	}
	wait.Until(s.t, "all nodes see each other", func() bool {
		return len(s.nodes[0].Gossip().Members()) == 3 && len(s.nodes[1].Gossip().Members()) == 3 && len(s.nodes[2].Gossip().Members()) == 3
	})
}

// awaitTopic waits until every node knows the topic "t", and each of its partitions has taken a
// record. Until then a client that does not retry can be refused.
func (s *secretCluster) awaitTopic(ctx context.Context, partitions int32) {
	s.t.Helper()
	for i, n := range s.nodes {
		wait.Until(s.t, fmt.Sprintf("node %d knows the topic", i), func() bool { return n.Metadata().Image().Topic("t") != nil })
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(s.nodes[0].Address().Client), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DisableIdempotentWrite())
	if err != nil {
		s.t.Fatal(err)
	}
	defer client.Close()
	for p := range partitions {
		if err := client.ProduceSync(ctx, &kgo.Record{Topic: "t", Partition: p}).FirstErr(); err != nil {
			s.t.Fatal(err)
		}
	}
}

// The secret of a cluster can be replaced while clients write, and no write fails. The operator
// replaces the secret file of one node after the other. Until the last node has the new secret, all
// nodes also accept the former one. After that, the former secret is refused.
func TestTheSecretIsReplacedWhileTheClusterRuns(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	s := startSecretCluster(t)
	client, err := kgo.NewClient(kgo.SeedBrokers(s.nodes[0].Address().Client, s.nodes[1].Address().Client), kgo.DefaultProduceTopic("t"), kgo.RecordRetries(0), kgo.DisableIdempotentWrite())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	two := "2"
	if _, err := kadm.NewClient(client).CreateTopic(ctx, 3, 3, map[string]*string{"min.insync.replicas": &two}, "t"); err != nil {
		t.Fatal(err)
	}
	s.awaitTopic(ctx, 3)
	written, stopWriting := make(chan error), make(chan struct{})
	go func() {
		defer close(written)
		for i := 0; ; i++ {
			select {
			case <-stopWriting:
				return
			default:
			}
			if err := client.ProduceSync(ctx, &kgo.Record{Value: fmt.Append(nil, i)}).FirstErr(); err != nil {
				written <- fmt.Errorf("write %d: %w", i, err)
				return
			}
		}
	}()
	s.replace(0, newestSecret)
	s.await(0, 2, formerSecret)
	s.replace(1, newestSecret)
	s.await(1, 2, formerSecret)
	s.replace(2, newestSecret)
	s.awaitEnd()
	close(stopWriting)
	if err := <-written; err != nil {
		t.Error(err)
	}
	if _, err := nodetest.StartWithHooks(ctx, cluster.Config{Data: t.TempDir(), Join: true, Seeds: []string{s.nodes[0].Address().Gossip}, Secret: formerSecret, Settings: s.nodes[0].Config.Settings}, nodetest.Hooks{}); err == nil {
		t.Error("a node joined with the former secret, want an error")
	}
	if kept, err := os.ReadFile(filepath.Join(s.nodes[2].Config.Data, "secrets.json")); err != nil || strings.Contains(string(kept), base64.StdEncoding.EncodeToString(formerSecret)) {
		t.Errorf("the data directory of node 2 has the secrets %q (%v), want only the newest", kept, err)
	}
}

// Nodes 0 and 1 restart while the secret is being replaced. While a node is stopped, the operator
// replaces its secret file. Node 0 has this file in its data directory, and node 1 has it
// elsewhere. After the restart, both nodes still accept the former secret, and gossip with it.
func TestNodesRestartWhileTheSecretIsReplaced(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	s := startSecretCluster(t)
	for i := range 2 {
		directory := s.nodes[i].Config.Data
		nodetest.StopNodeAt(t, s.nodes, i)
		s.replace(i, newestSecret)
		c := cluster.Config{Data: directory, Seeds: []string{s.nodes[2].Address().Gossip}} // a restarted node has other ports
		// Start finds the secret file in the data directory itself. Any other secret file is read
		// by the command kraftgo, which passes the secret to Start.
		if i > 0 {
			c.Secret = newestSecret
		}
		s.start(i, c)
		s.await(i, 2, formerSecret)
	}
	s.replace(2, newestSecret)
	s.awaitEnd()
}
