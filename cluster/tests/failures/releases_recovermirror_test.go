package failures

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
)

// A recovery has lost a reversed mirror, and the finalize of level 3 before it. The mirror's topic
// gets a leader that takes records when the level is finalized again.
func TestARecoveryLosesAMirrorAndItsLevel(t *testing.T) {
	t.Parallel()
	check := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir, ctx := t.TempDir(), nodetest.Context(t)
	unpack(t, "../../../testdata/released/8dde799b/clean.tar.gz", dir)
	data, saved := filepath.Join(dir, "data"), filepath.Join(dir, "saved")
	withNode := func(f func(address string, c *kgo.Client)) {
		n, err := nodetest.StartNode(data, false, map[string]string{"cluster.acls": "stored"})
		check(n, err)
		defer nodetest.StopNode(t, n)
		c, err := kgo.NewClient(kgo.SeedBrokers(n.Address().Client), kgo.AlwaysRetryEOF(), kgo.MetadataMinAge(20*time.Millisecond))
		check(c, err)
		defer c.Close()
		f(n.Address().Client, c)
	}
	finalize := func(c *kgo.Client) {
		check(kadm.NewClient(c).UpdateFeatures(ctx, false, kadm.FeatureUpdate{Feature: "kraftgo.version", MaxVersionLevel: 3, UpgradeType: 1}))
	}
	withNode(func(_ string, c *kgo.Client) { check(kadm.NewClient(c).CreateTopic(ctx, 1, 1, nil, "t")) })
	check(nil, os.CopyFS(saved, os.DirFS(filepath.Join(data, "metadata"))))
	second := kraftgotest.Start(t, nil)
	withNode(func(address string, c *kgo.Client) {
		finalize(c)
		there := nodetest.Client(t, second)
		check(operate.NewClient(there).CreateMirror(ctx, "m", operate.MirrorOptions{Servers: []string{address}, Topics: "t"}, nil, false))
		check(operate.NewClient(there).CutOver(ctx, "m", operate.CutOverOptions{Quiet: time.Millisecond}))
		check(there.ProduceSync(ctx, &kgo.Record{Topic: "t"}).First())
		check(operate.NewClient(c).CreateMirror(ctx, "m", operate.MirrorOptions{Servers: []string{second.Client()}, Reverse: true}, nil, false))
		wait.Until(t, "the record is copied", func() bool {
			ends, _ := kadm.NewClient(c).ListEndOffsets(ctx, "t")
			return ends["t"][0].Offset == 1
		})
	})

	check(nil, os.RemoveAll(filepath.Join(data, "metadata")))
	check(nil, os.Rename(saved, filepath.Join(data, "metadata")))
	r, err := cluster.OpenRecovery(data)
	check(r, err)
	_, _, err = r.Run()
	check(nil, err)
	check(nil, r.Close())
	withNode(func(_ string, c *kgo.Client) {
		wait.Until(t, "the other topics have leaders", func() bool {
			topics, _ := kadm.NewClient(c).ListTopics(ctx)
			for name, topic := range topics {
				if name != "t" && topic.Partitions[0].Leader < 0 {
					return false
				}
			}
			return len(topics) > 1
		})
		finalize(c)
		if record, err := c.ProduceSync(ctx, &kgo.Record{Topic: "t"}).First(); err != nil || record.Offset != 1 {
			t.Errorf("a record gets offset %d, %v; want 1", record.Offset, err)
		}
	})
}
