package servecmd

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

// startService runs 'kraftgo run' until the node is ready, and returns its ready line. The caller
// stops the node.
func startService(t *testing.T, sh *commandtest.Shell, args ...string) (*commandtest.RunningCommand, string) {
	t.Helper()
	args = append([]string{"run"}, args...)
	for _, l := range []string{"--client", "--internal", "--gossip", "--admin"} {
		args = append(args, l, "127.0.0.1:0")
	}
	r := sh.Start(t, args...)
	line, err := r.AwaitReady(commandtest.ProcessLimit)
	if err != nil {
		t.Fatal(err)
	}
	return r, line
}

// A service has the same command line at every start. With --secure, the first start founds a
// secure cluster. With a token file, the first start joins, and later starts do not need the file.
func TestRunFoundsASecureClusterAndJoinsIt(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	first, second := filepath.Join(t.TempDir(), "n1"), filepath.Join(t.TempDir(), "n2")
	founder, ready := startService(t, sh, "--data", first, "--expect", "1", "--secure")
	login := filepath.Join(first, datadir.AdminPropertiesName)
	sh.Must(t, "", "topic", "create", "orders", "--command-config", login)

	tokenFile := commandtest.WriteFile(t, sh.Must(t, "", "cluster", "token", "--data", first))
	if err := os.Chmod(tokenFile, 0o600); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		member, _ := startService(t, sh, "--data", second, "--token-file", tokenFile)
		member.Signal(t, syscall.SIGTERM)
		member.WaitForExit(t, 0)
		if err := os.RemoveAll(tokenFile); err != nil {
			t.Fatal(err)
		}
	}

	founder.Signal(t, syscall.SIGTERM)
	founder.WaitForExit(t, 0)
	founder, again := startService(t, sh, "--data", first, "--expect", "1", "--secure")
	if id := strings.Fields(ready)[1]; !strings.Contains(again, id+" ") {
		t.Errorf("the second start printed %q, want the cluster of the first one, %s", again, id)
	}
	founder.Signal(t, syscall.SIGTERM)
	founder.WaitForExit(t, 0)
}
