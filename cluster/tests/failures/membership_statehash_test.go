package failures

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/node/hooks"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/feed"
)

// hashReport is the response to /debug/metadata.
type hashReport struct {
	Index int64
	Hash  string
	// While the node is the controller, it compares the hashes of the other brokers with its own.
	// Same counts the equal hashes, and Other the different ones.
	Same, Other int64
}

// metadataHash returns what a node reports of the hash of its metadata.
func metadataHash(t *testing.T, n *kraftgotest.Node, query string) (r hashReport) {
	t.Helper()
	text, code := nodetest.GetAdmin(t, n, "/debug/metadata"+query)
	if code != http.StatusOK {
		t.Fatalf("/debug/metadata%s: got status %d and %s, want %d", query, code, text, http.StatusOK)
	}
	if err := json.Unmarshal([]byte(text), &r); err != nil {
		t.Fatal(err)
	}
	return r
}

// All brokers have the same hash of the metadata at the same index. The controller compares the
// hashes.
func TestTheControllerComparesMetadataHashes(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	nodes := nodetest.StartThree(t)
	nodetest.CreateTopic(t, nodes[1], "t", 6, nil)
	wait.Until(t, "the controller has compared equal hashes", func() bool {
		a := metadataHash(t, nodes[0], "")
		for _, n := range nodes[1:] {
			if b := metadataHash(t, n, ""); b.Index != a.Index || b.Hash != a.Hash {
				return false
			}
		}
		const comparisons = 6 // a few heartbeats of the two other brokers
		return a.Same >= comparisons && a.Other == 0
	})
	a := metadataHash(t, nodes[0], "")
	if _, code := nodetest.GetAdmin(t, nodes[1], "/debug/metadata?index=999999"); code != http.StatusNotFound {
		t.Errorf("the hash at a future index: got status %d, want 404", code)
	}
	metrics, _ := nodetest.GetAdmin(t, nodes[0], "/metrics")
	for _, name := range []string{"kraftgo_metadata_hash ", "kraftgo_metadata_compared_total ", "kraftgo_metadata_differences_total 0"} {
		if !strings.Contains(metrics, "\n"+name) {
			t.Errorf("the metrics have no %q", name)
		}
	}
	if a.Index == 0 || len(a.Hash) != 32 {
		t.Errorf("the node reports %+v, want an index and a hash of 32 digits", a)
	}
}

// A node stops with an error if its metadata differs from that of the controller at the same index.
func TestANodeWithOtherMetadataStops(t *testing.T) {
	t.Parallel()
	a := kraftgotest.Start(t, nil)
	b := a.Join(nil) // does not vote, so it pulls the metadata that the first node commits
	nodetest.CreateTopic(t, a, "t", 1, nil)
	wait.Until(t, "both nodes have the same index", func() bool { return metadataHash(t, a, "").Index == metadataHash(t, b, "").Index })
	b.Stop()
	replaceMetadata(t, filepath.Join(b.Dir(), "metadata"))
	err := b.Resume()
	if err == nil {
		err = <-b.Failed()
	}
	for _, want := range []string{"is not that of the controller", "it has hash", "replace or recover this node"} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("got error %q, want one with %q", err, want)
		}
	}
	nodetest.CreateTopic(t, a, "after", 1, nil) // the first node still works
}

// The node with the wrong metadata has the longest log, and so becomes the controller. The two intact
// voters replace it, and only it stops.
func TestAControllerDoesNotOverruleTheOtherVoters(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	nodes := nodetest.StartThree(t)
	wait.Until(t, "three nodes vote", func() bool { return len(nodetest.Voters(t, nodes[0])) == 3 })
	damaged, parts := nodes[0], hooks.PartsOf(nodes[0].Node())
	shared := parts.Metadata().Snapshot()
	nodes[1].Stop()
	nodes[2].Stop()
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	_, _ = parts.Quorum().Propose(ctx, metadata.Command{Term: parts.Quorum().Term()}) // no other voter gets it
	damaged.Stop()
	for _, n := range nodes { // a voter that lacked this state would fetch the controller's
		storeFetched(t, filepath.Join(n.Dir(), "metadata"), shared)
	}
	replaceMetadata(t, filepath.Join(damaged.Dir(), "metadata"))

	errs := make([]error, len(nodes))
	var starts sync.WaitGroup
	for i, n := range nodes {
		starts.Go(func() { errs[i] = n.Resume() })
	}
	starts.Wait()
	if err := errors.Join(errs[1:]...); err != nil {
		t.Fatalf("an intact node does not start: %v", err)
	}
	if errs[0] == nil {
		errs[0] = <-damaged.Failed()
		damaged.Stop()
	}
	nodetest.WantError(t, errs[0], "is not that of the controller", "2 of 3 voters")
	if _, err := kadm.NewClient(nodetest.Client(t, nodes[1])).CreateTopic(nodetest.Context(t), 1, 2, nil, "after"); err != nil {
		t.Errorf("the intact nodes do not work: %v", err)
	}
}

// storeFetched gives a stopped node a snapshot, unless it has fetched newer metadata.
func storeFetched(t *testing.T, dir string, snapshot *metadata.Snapshot) {
	t.Helper()
	local := feed.NewLocalCopy(feed.Options{})
	defer local.Close()
	store, _, err := feed.OpenStore(dir, local)
	if err != nil {
		t.Fatal(err)
	}
	var b bytes.Buffer
	_, err = snapshot.WriteTo(&b)
	if err := errors.Join(err, local.Restore(&b), store.WriteSnapshot(local), store.Close()); err != nil {
		t.Fatal(err)
	}
}

// replaceMetadata changes the metadata in the directory of a stopped node, but not its index. The
// node itself cannot detect that.
func replaceMetadata(t *testing.T, dir string) {
	t.Helper()
	r := feed.NewLocalCopy(feed.Options{})
	defer r.Close()
	store, damage, err := feed.OpenStore(dir, r)
	if err != nil || damage != nil {
		t.Fatalf("open the metadata: got error %v and corruption %v, want neither", err, damage)
	}
	defer store.Close()
	image, value := r.Image(), "1234567"
	c := metadata.Command{Term: image.Term()}
	image.Brokers(func(b *metadata.BrokerInfo) bool {
		c.Records = append(c.Records, &b.RegisterBroker, &metadata.BrokerState{Broker: b.Broker, Fenced: b.Fenced})
		return true
	})
	c.Records = append(c.Records, image.Records()...)
	c.Records = append(c.Records, &metadata.ConfigRecord{Resource: metadata.Resource{Type: metadata.ResourceBroker}, Name: "log.retention.ms", Value: &value})
	other := feed.NewLocalCopy(feed.Options{})
	defer other.Close()
	if err := other.Apply(feed.Entry{Index: image.Index(), Term: image.Term(), Data: c.AppendTo(nil)}); err != nil {
		t.Fatal(err)
	}
	if err := store.WriteSnapshot(other); err != nil {
		t.Fatal(err)
	}
}
