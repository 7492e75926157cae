package servecmd

import (
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

// 'cluster recover' prints what it would do and what may be lost. Without --yes it changes nothing.
// With --yes it recovers the cluster, and also prints the next steps.
func TestClusterRecover(t *testing.T) {
	tier.Second(t)
	// Not parallel: a process that another test starts inherits the locks of the data directories
	// for a moment, and this test takes them in quick succession.
	sh := commandtest.NewShell(t)
	a := kraftgotest.Start(t, nil)
	b := a.Join(nil)
	sh.Fails(t, 1, "which node's data directory", "cluster", "recover")
	sh.Fails(t, 1, "left over", "cluster", "recover", b.Dir())
	sh.Fails(t, 1, "--undo takes neither --follow nor --yes", "cluster", "recover", "--data", b.Dir(), "--yes", "--undo")
	sh.Fails(t, 1, "in use by another kraftgo process", "cluster", "recover", "--data", b.Dir(), "--yes")
	b.Stop()
	sh.Fails(t, 1, "the quorum is not lost", "cluster", "recover", "--data", b.Dir(), "--yes")
	a.Stop()
	// Without --yes, the command changes nothing. So a second run prints the same as the first.
	for range 2 {
		out, stderr, code := sh.Run("", "cluster", "recover", "--data", b.Dir())
		for _, want := range []string{"Broker 2 of cluster", "up to index", "broker 1 at 127.0.0.1:", "does not answer", "the cluster goes on with its metadata", "nothing was done. Say --yes"} {
			if code != 1 || out != "" || !strings.Contains(stderr, want) {
				t.Fatalf("exit %d, standard output %q; want %q on standard error, got\n%s", code, out, want, stderr)
			}
		}
	}
	out, stderr, code := sh.Run("", "cluster", "recover", "--data", b.Dir(), "--yes")
	name, ok := strings.CutPrefix(strings.TrimSpace(out), "recovered ")
	for _, want := range []string{"only voter now", "kept in " + b.Dir(), "kraftgo start --data " + b.Dir(), "--follow " + name, "node remove"} {
		if code != 0 || !ok || !strings.Contains(stderr, want) {
			t.Fatalf("exit %d, standard output %q; want %q on standard error, got\n%s", code, out, want, stderr)
		}
	}
	if err := b.Resume(); err != nil {
		t.Fatal(err)
	}
	sh.Fails(t, 1, "want a number", "cluster", "recover", "--data", a.Dir(), "--follow", "junk")
	unknownRecovery := "9-AAAAAAAAAAAAAAAAAAAAAA"
	sh.Fails(t, 1, "no node of this recovery is reached", "cluster", "recover", "--data", a.Dir(), "--follow", unknownRecovery)
	sh.Fails(t, 1, "nothing to undo", "cluster", "recover", "--data", a.Dir(), "--undo")
	sh.Must(t, "", "cluster", "recover", "--data", a.Dir(), "--follow", unknownRecovery, "--yes")
	sh.Fails(t, 1, "--undo' puts it back", "cluster", "recover", "--data", a.Dir(), "--yes")
	sh.Must(t, "", "cluster", "recover", "--data", a.Dir(), "--undo")
	sh.Fails(t, 1, "--follow "+name, "cluster", "recover", "--data", a.Dir(), "--yes")
	if _, stderr, code := sh.Run("", "cluster", "recover", "--data", a.Dir(), "--follow", name); code != 0 || !strings.Contains(stderr, "kraftgo start --data "+a.Dir()) {
		t.Fatalf("exit %d, want 0; got\n%s\nwant a text with %q", code, stderr, "kraftgo start --data "+a.Dir())
	}
	if err := a.Resume(); err != nil {
		t.Fatal(err)
	}
	sh.Setenv("KRAFTGO_BOOTSTRAP_SERVER", a.Client())
	if out := sh.Must(t, "", "cluster", "info"); strings.Count(out, "127.0.0.1") != 2 {
		t.Fatalf("'cluster info' prints\n%s\nwant two brokers", out)
	}
}

// If the quorum is lost, 'cluster health' reports that, and what to do. 'node list' prints that its
// output may be out of date. 'topic create' names the broker that is away.
func TestALostQuorumIsReported(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	a := sh.StartBroker(t, map[string]string{"controlled.shutdown.timeout.ms": "100"}) // broker 2 stops without a controller
	b := a.Join(nil)                                                                   // broker 2 does not vote, so the quorum is lost when broker 1 stops
	sh.Setenv("KRAFTGO_BOOTSTRAP_SERVER", b.Client())
	voter := a.Client()
	a.Stop()
	out, errs, code := sh.Run("", "cluster", "health")
	if code != 2 || !strings.Contains(out, "PROBLEM  the metadata quorum has no leader") || !strings.Contains(out, "'kraftgo cluster recover'") || strings.Contains(out, "broker 2 (") {
		t.Errorf("exit %d; want the lost quorum reported, and no problem of broker 2, which runs; got\n%s%s", code, out, errs)
	}
	_, errs, code = sh.Run("", "topic", "create", "t")
	if code != 2 || !strings.Contains(errs, "has no leader") || !strings.Contains(errs, "broker 1 ("+voter+")") {
		t.Errorf("'topic create' ended with exit %d and\n%s\nwant exit 2, and broker 1 named", code, errs)
	}
	out, errs, code = sh.Run("", "node", "list")
	if code != 0 || !strings.Contains(out, "fenced") || !strings.Contains(errs, "What follows may be out of date") {
		t.Errorf("exit %d; want the lost quorum reported, got\n%s%s", code, out, errs)
	}
}

// 'init' refuses --seed and names the command that joins a cluster. 'join' refuses a seed with a
// wrong port.
func TestInitTakesNoSeed(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.Fails(t, 1, "'kraftgo join --data DIR --seed 127.0.0.1:9094' joins", "init", "--data", t.TempDir(), "--seed", "127.0.0.1:9094")
	sh.Fails(t, 1, "with a port from 1 to 65535", "join", "--data", t.TempDir(), "--seed", "127.0.0.1:99999")
}
