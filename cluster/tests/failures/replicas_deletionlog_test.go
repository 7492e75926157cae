package failures

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
)

func TestANodeLogsTheRecordsThatItDeletes(t *testing.T) {
	t.Parallel()
	ctx := nodetest.Context(t)
	var log nodetest.LogBuffer
	n, err := cluster.Start(ctx, cluster.Config{Data: t.TempDir(), Found: true, Settings: nodetest.LoopbackSettings(), Log: slog.New(slog.NewTextHandler(&log, nil))})
	if err != nil {
		t.Fatal(err)
	}
	defer nodetest.StopNode(t, n)
	client := nodetest.ManualClient(t, []string{n.Address().Client})
	admin := kadm.NewClient(client)
	if _, err := admin.CreateTopic(ctx, 1, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	nodetest.ProduceNumbered(t, client, "t", 0, 10)
	if _, err := admin.DeleteRecords(ctx, kadm.Offsets{"t": {0: {Topic: "t", At: 4}}}); err != nil {
		t.Fatal(err)
	}
	if _, err := admin.DeleteTopic(ctx, "t"); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"from_offset=0 to_offset=4 reason=DeleteRecords", `from_offset=4 to_offset=10 reason="the replica is removed`} {
		wait.Until(t, "the log has "+want, func() bool { return strings.Contains(log.String(), "topic=t partition=0 "+want) })
	}
}
