package failures

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/cluster/peers/calls"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// A recovery has lost a reversed mirror, and the migration before it. The mirror's topic
// gets a leader that takes records.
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
	withNode := func(migrates string, f func(address string, c *kgo.Client)) {
		n, err := nodetest.StartNode(data, false, map[string]string{"cluster.acls": "stored", config.Migrate: migrates})
		check(n, err)
		defer nodetest.StopNode(t, n)
		c, err := kgo.NewClient(kgo.SeedBrokers(n.Address().Client), kgo.AlwaysRetryEOF(), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(20*time.Millisecond))
		check(c, err)
		defer c.Close()
		f(n.Address().Client, c)
	}
	check(nil, os.CopyFS(saved, os.DirFS(filepath.Join(data, "metadata"))))
	second := kraftgotest.Start(t, nil)
	withNode("true", func(address string, c *kgo.Client) {
		there := nodetest.ManualClient(t, []string{second.Client()})
		check(mirrors.Create(ctx, operate.NewClient(there), "m", mirrors.Options{Servers: []string{address}, Topics: "orders"}, nil, false))
		check(mirrors.CutOver(ctx, operate.NewClient(there), "m", mirrors.CutOverOptions{Quiet: time.Millisecond}))
		check(there.ProduceSync(ctx, &kgo.Record{Topic: "orders"}).First())
		check(mirrors.Create(ctx, operate.NewClient(c), "m", mirrors.Options{Servers: []string{second.Client()}, Reverse: true}, nil, false))
		wait.Until(t, "the record is copied", func() bool {
			ends, _ := kadm.NewClient(c).ListEndOffsets(ctx, "orders")
			return ends["orders"][0].Offset == 101
		})
	})

	check(nil, os.RemoveAll(filepath.Join(data, "metadata")))
	check(nil, os.Rename(saved, filepath.Join(data, "metadata")))
	r, err := datadir.OpenRecovery(data, calls.Inquire)
	check(r, err)
	_, _, err = r.Run()
	check(nil, err)
	check(nil, r.Close())
	withNode("false", func(_ string, c *kgo.Client) {
		if record, err := c.ProduceSync(ctx, &kgo.Record{Topic: "orders"}).First(); err != nil || record.Offset != 101 {
			t.Errorf("a record gets offset %d, %v; want 101", record.Offset, err)
		}
	})
}
