//go:build linux || darwin

package root

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

func TestYesConfirmsAndDryRunPreviews(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	sh.Must(t, "", "topic", "create", "orders", "--partitions", "1")
	sh.Must(t, "a\nb\n", "produce", "orders")
	sh.Must(t, "", "group", "reset", "billing", "--topic", "orders", "--to", "start", "--execute")
	for _, c := range []struct{ flag, offsets, records string }{{"--dry-run", "orders,0,0\n", "a\nb\n"}, {"--yes", "orders,0,1\n", "b\n"}} {
		sh.Must(t, "", "group", "reset", "billing", "--topic", "orders", "--to", "offset:1", c.flag)
		sh.Must(t, "", "topic", "trim", "orders", "--until", "offset:1", c.flag)
		file := filepath.Join(t.TempDir(), "offsets.csv")
		sh.Must(t, "", "group", "export", "billing", "--out", file)
		if got, err := os.ReadFile(file); err != nil || string(got) != c.offsets {
			t.Errorf("after %s the offsets are %q (error %v), want %q", c.flag, got, err, c.offsets)
		}
		if got := sh.Must(t, "", "consume", "orders", "--from", "start", "--until", "end"); got != c.records {
			t.Errorf("after %s the records are %q, want %q", c.flag, got, c.records)
		}
	}
}

func TestDryRunRefusesFlagsThatAct(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	for _, line := range []string{
		"group reset g --yes", "group reset g --execute", "group skip g --yes", "group resend g --yes", "topic trim t --yes", "storage repair d --yes",
		"cluster recover --yes", "cluster recover --undo", "cluster recover --follow r",
	} {
		sh.Fails(t, 1, "--dry-run changes nothing", append(strings.Fields(line), "--dry-run")...)
	}
}

func TestOutWritesAFile(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	dir := t.TempDir()
	file := filepath.Join(dir, "alerts.yml")
	want := sh.Must(t, "", "metrics", "alerts")
	if out := sh.Must(t, "", "metrics", "alerts", "--out", file); out != "" {
		t.Errorf("the command printed %q, want nothing", out)
	}
	sh.Fails(t, 1, "--jobs", "metrics", "alerts", "--out", file, "--jobs", "(") // must leave the file alone
	if got, err := os.ReadFile(file); err != nil || string(got) != want {
		t.Errorf("the file has %d bytes (error %v), want the %d of the standard output", len(got), err, len(want))
	}
	sh.Fails(t, 1, "--out is empty", "metrics", "dashboard", "--out", "")
	sh.Fails(t, 1, "--out: ", "metrics", "dashboard", "--out", dir)

	sh.Must(t, "", "cert", "ca", "--ca", dir)
	if _, err := os.Stat(filepath.Join(dir, "ca.pem")); err != nil {
		t.Error(err)
	}
}
