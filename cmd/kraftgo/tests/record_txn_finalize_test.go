package tests

import (
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

func TestATransactionBeforeTheFinalizeNamesIt(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	startReleased(t, sh, "c8718d7")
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
