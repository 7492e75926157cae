package tests

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

func TestATransactionBeforeTheFinalizeNamesIt(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	dir := t.TempDir()
	if out, err := exec.Command("tar", "-xzf", "../../../testdata/released/c8718d7/clean.tar.gz", "-C", dir).CombinedOutput(); err != nil {
		t.Fatalf("unpack the directory of the first release: %v, %s", err, out)
	}
	node := kraftgotest.Start(t, nil, func(c *cluster.Config) { c.Found, c.Data = false, filepath.Join(dir, "data") })
	sh.Setenv("KRAFTGO_BOOTSTRAP_SERVER", node.Client())
	sh.Must(t, "", "topic", "create", "new-topic")
	for _, line := range [][]string{{"produce", "new-topic", "--transactional-id", "x"}, {"txn", "describe", "x"}, {"txn", "abort", "x"}} {
		sh.Fails(t, 2, "run 'kraftgo cluster upgrade finalize'", line...)
	}
	for _, flag := range []string{"--dry-run", "--all"} {
		if _, stderr, code := sh.Run("", "cluster", "upgrade", "finalize", flag); code != 0 || !strings.Contains(stderr, "- transactions") || !strings.Contains(stderr, "console.enable=true") {
			t.Errorf("finalize %s: exit %d, %s; want 0, and what it turns on", flag, code, stderr)
		}
	}
}
