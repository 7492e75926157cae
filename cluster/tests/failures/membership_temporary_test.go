package failures

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/wire"
)

// A cluster of 'kraftgo dev' is temporary. Nodes that other commands start can join this cluster,
// and then log a warning. The nodes of 'kraftgo dev' itself log none.
func TestJoiningATemporaryClusterIsLogged(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	// start starts a node, and returns the warnings that it has logged.
	start := func(c cluster.Config) (*nodetest.HookedNode, string) {
		t.Helper()
		var log nodetest.LogBuffer
		c.Data, c.Log = t.TempDir(), slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
		c.Settings = map[string]string{"listeners": "127.0.0.1:0", "internal.listener": "127.0.0.1:0", "gossip.listener": "127.0.0.1:0", "admin.listener": "127.0.0.1:0"}
		n, err := nodetest.StartWithHooks(ctx, c, nodetest.Hooks{})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
			defer cancel()
			if err := n.Stop(ctx); err != nil {
				t.Error(err)
			}
		})
		return n, log.String()
	}
	founder, _ := start(cluster.Config{Found: true, Temporary: true})
	id := founder.Address().Cluster
	if _, err := wire.ParseUUID(id); err != nil || !strings.HasPrefix(id, "dev-") {
		t.Errorf("cluster id %q (%v), want a UUID that begins with dev-", id, err)
	}
	seeds := []string{founder.Address().Gossip}
	if _, log := start(cluster.Config{Join: true, Temporary: true, Seeds: seeds}); strings.Contains(log, "kraftgo dev") {
		t.Errorf("a node of 'kraftgo dev' itself logs %q, want no warning", log)
	}
	if _, log := start(cluster.Config{Join: true, Seeds: seeds}); !strings.Contains(log, "made by 'kraftgo dev'") {
		t.Errorf("a node that joins logs %q, want a warning that the cluster is temporary", log)
	}
}
