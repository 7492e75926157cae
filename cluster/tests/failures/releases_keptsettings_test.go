package failures

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/health"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// The release was started with a long offsets.retention.minutes, which this start omits.
func TestTheMigrationHandsKeptSettingsToTheCluster(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	unpack(t, "../../../testdata/released/7bf3ce27/clean.tar.gz", dir)
	n, err := nodetest.StartNode(filepath.Join(dir, "data"), false, map[string]string{config.Migrate: "true"})
	if err != nil {
		t.Fatal(err)
	}
	defer nodetest.StopNode(t, n)
	operator := operate.NewClient(nodetest.ManualClient(t, []string{n.Address().Client}))
	wait.Until(t, "health says that the cluster keeps the setting", func() bool {
		h, err := health.Get(t.Context(), operator)
		return err == nil && slices.ContainsFunc(h.Notes, func(p operate.Problem) bool {
			return p.Kind == operate.SettingKeptByCluster && p.Severity == operate.Note && strings.Contains(p.Why, `offsets.retention.minutes="100000000"`)
		})
	})
}

func TestANewNodeDeletesByTheRetentionOfTheCluster(t *testing.T) {
	t.Parallel()
	first := kraftgotest.Start(t, map[string]string{"log.retention.hours": "8760"})
	first.Join(map[string]string{"log.retention.check.interval.ms": "20"}, func(c *cluster.Config) { delete(c.Settings, "log.retention.hours") })
	c := nodetest.ManualClient(t, []string{first.Client()})
	admin := kadm.NewClient(c)
	ctx := nodetest.Context(t)
	// write gives each broker a partition of a new topic, with one record.
	write := func(topic string, ageInDays int) {
		if _, err := admin.CreateTopic(ctx, 2, 1, nil, topic); err != nil {
			t.Fatal(err)
		}
		for p := range int32(2) {
			if err := c.ProduceSync(ctx, &kgo.Record{Topic: topic, Partition: p, Timestamp: time.Now().AddDate(0, 0, -ageInDays)}).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
	}
	hasLostRecords := func(topic string) bool {
		starts, err := admin.ListStartOffsets(ctx, topic)
		if err != nil {
			t.Fatal(err)
		}
		return starts[topic][0].Offset > 0 || starts[topic][1].Offset > 0
	}
	write("ledger", 30)
	// Two deletions in a row prove that a whole round of retention has seen the ledger.
	for _, topic := range []string{"expired", "expired-too"} {
		write(topic, 400)
		wait.Until(t, "the new node deletes from "+topic, func() bool { return hasLostRecords(topic) })
	}
	if hasLostRecords("ledger") {
		t.Fatal("the new node has deleted a record of 30 days ago, want it kept for a year")
	}
	nodetest.SetDefaults(t, admin, "log.retention.hours=24")
	wait.Until(t, "a retention that is set on purpose takes effect", func() bool { return hasLostRecords("ledger") })
}
