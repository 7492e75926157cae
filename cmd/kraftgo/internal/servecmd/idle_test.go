//go:build linux || darwin

package servecmd

import (
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

func TestAnIdleNodeLeavesItsDirectoryAlone(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	dir := t.TempDir()
	admin := port.Reserve(t)
	file := commandtest.WriteFile(t, "")
	start := func(flag string) *commandtest.RunningCommand {
		node := sh.Start(t, "run", "--data", dir, "--expect", "1", "--idle-file", file, flag, "--log-level", "error",
			"--admin", admin, "--client", "127.0.0.1:0", "--internal", "127.0.0.1:0", "--gossip", "127.0.0.1:0", "--registry", "none")
		node.WaitForStderr(t, "held idle")
		if err := newProber(admin).ask(t.Context(), "/healthz"); err != nil {
			t.Errorf("%s: got %v, want a node that is alive", flag, err)
		}
		if err := newProber(admin).ask(t.Context(), "/readyz"); err == nil || !strings.Contains(err.Error(), "held idle") {
			t.Errorf("%s: got %v, want a node that is not ready", flag, err)
		}
		return node
	}
	node := start("--secure")
	node.Signal(t, syscall.SIGTERM)
	node.WaitForExit(t, 0)
	if entries, err := os.ReadDir(dir); len(entries) > 0 || err != nil {
		t.Fatalf("the directory has %v (%v), want nothing", entries, err)
	}
	node = start("--secure=false")
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	commandtest.ReadReady(t, node)
}
