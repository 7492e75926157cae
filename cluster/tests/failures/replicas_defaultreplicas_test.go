package failures

import (
	"errors"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/health"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
)

// A topic for which nobody has named a number gets three replicas as brokers join. A number in the
// request or in a setting counts as it is.
func TestADefaultTopicGrowsToThreeReplicas(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	ctx, first := nodetest.Context(t), kraftgotest.Start(t, nil)
	client := nodetest.ManualClient(t, []string{first.Client()})
	admin := kadm.NewClient(client)
	create := func(name string, replicas int16, want error) {
		t.Helper()
		if _, err := admin.CreateTopic(ctx, 1, replicas, nil, name); !errors.Is(err, want) {
			t.Fatalf("create %s: %v, want %v", name, err, want)
		}
	}
	create("early", -1, nil)
	create("single", 1, nil)
	first.Join(nil)
	first.Join(nil)
	create("late", -1, nil)
	nodetest.SetForAll(t, first, "default.replication.factor=4")
	create("too-many", -1, kerr.InvalidReplicationFactor)
	nodetest.SetForAll(t, first, "default.replication.factor=1")
	create("set", -1, nil)
	wait.Until(t, "health notes the topics with one replica, and the others have three", func() bool {
		topics, err := admin.ListTopics(ctx)
		h, _ := health.Get(ctx, operate.NewClient(client))
		return err == nil && len(topics["early"].Partitions[0].ISR) == 3 && len(topics["late"].Partitions[0].Replicas) == 3 &&
			slices.ContainsFunc(h.Notes, func(p operate.Problem) bool {
				return p.Kind == operate.TopicsUnreplicated && slices.Equal(p.Topics, []string{"set", "single"})
			})
	})
}
