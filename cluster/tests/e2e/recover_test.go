package e2e

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
)

// runKraftgo runs a kraftgo command until it ends, and returns its output. It is not for commands
// that start a node.
func runKraftgo(t *testing.T, words ...string) (string, error) {
	t.Helper()
	var out bytes.Buffer
	c := exec.Command(binary(t), words...)
	c.Stdout, c.Stderr = &out, &out
	err := c.Run()
	return out.String(), err
}

// All three nodes are killed, and two of them lose their data directories. After the recovery that
// the manual describes, the third node serves all acknowledged topics and records. Two new nodes
// can join it.
func TestTwoOfThreeMachinesAreLost(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	f := startTestCluster(t, 3)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	c, err := kgo.NewClient(kgo.SeedBrokers(clientAddrs(f.nodes)...), kgo.AlwaysRetryEOF(), kgo.DefaultProduceTopic("orders"))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for i := range 20 {
		if _, err := kadm.NewClient(c).CreateTopic(ctx, 2, 3, nil, fmt.Sprintf("old%d", i)); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := kadm.NewClient(c).CreateTopic(ctx, 6, 3, nil, "orders"); err != nil {
		t.Fatal(err)
	}
	waitUntilInSync(t, kadm.NewClient(c), "orders")
	const records = 3000
	for i := range records {
		if err := c.ProduceSync(ctx, &kgo.Record{Value: fmt.Append(nil, i)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	survivor := f.others(f.controller())[0]
	for _, p := range f.nodes {
		p.kill()
	}
	for _, p := range f.others(survivor) {
		if err := os.RemoveAll(p.dir); err != nil {
			t.Fatal(err)
		}
	}
	if out, err := runKraftgo(t, "cluster", "recover", "--data", survivor.dir); err == nil || !strings.Contains(out, "does not answer") || !strings.Contains(out, "--yes") {
		t.Fatalf("'cluster recover' without --yes: got error %v and output %q; want an error, and output with \"does not answer\" and --yes", err, out)
	}
	// The command prints the name of the recovery: its number, which is 1 here, a hyphen and an id.
	out, err := runKraftgo(t, "cluster", "recover", "--data", survivor.dir, "--yes")
	if err != nil || !strings.Contains(out, "recovered 1-") {
		t.Fatalf("'cluster recover --yes': got error %v and output %q; want no error, and output with \"recovered 1-\"", err, out)
	}
	survivor.restart()
	for _, p := range f.others(survivor) {
		if out, err := runKraftgo(t, "node", "remove", fmt.Sprint(p.brokerID), "--force", "-b", survivor.clientAddr); err != nil {
			t.Fatalf("remove broker %d: %v: %s", p.brokerID, err, out)
		}
	}
	r, err := kgo.NewClient(kgo.SeedBrokers(survivor.clientAddr), kgo.AlwaysRetryEOF(), kgo.ConsumeTopics("orders"))
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	seen := map[string]bool{}
	for len(seen) < records {
		fetches := r.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatalf("read the records after the recovery, %d of %d: %v", len(seen), records, err)
		}
		fetches.EachRecord(func(r *kgo.Record) { seen[string(r.Value)] = true })
	}
	list, err := kadm.NewClient(r).ListTopics(ctx)
	if err != nil || len(list.Names()) < 21 {
		t.Fatalf("after the recovery: got topics %v and error %v, want the 20 old topics and orders", list.Names(), err)
	}
	f.nodes = []*process{survivor, joinNode(t, survivor), joinNode(t, survivor)}
	f.waitUntilHealthy()
	if err := f.createTopic(f.nodes[2]); err != nil {
		t.Fatal(err)
	}
}
