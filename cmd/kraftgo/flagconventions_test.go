//go:build linux

package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestYesConfirmsAndDryRunPreviews(t *testing.T) {
	t.Parallel()
	sh := newShell(t)
	sh.startBroker(t, nil)
	sh.must(t, "", "topic", "create", "orders", "--partitions", "1")
	sh.must(t, "a\nb\n", "produce", "orders")
	sh.must(t, "", "group", "reset", "billing", "--topic", "orders", "--to", "start", "--execute")
	for _, c := range []struct{ flag, offsets, records string }{{"--dry-run", "orders,0,0\n", "a\nb\n"}, {"--yes", "orders,0,1\n", "b\n"}} {
		sh.must(t, "", "group", "reset", "billing", "--topic", "orders", "--to", "offset:1", c.flag)
		sh.must(t, "", "topic", "trim", "orders", "--until", "offset:1", c.flag)
		file := filepath.Join(t.TempDir(), "offsets.csv")
		sh.must(t, "", "group", "export", "billing", "--out", file)
		if got, err := os.ReadFile(file); err != nil || string(got) != c.offsets {
			t.Errorf("after %s the offsets are %q (error %v), want %q", c.flag, got, err, c.offsets)
		}
		if got := sh.must(t, "", "consume", "orders", "--from", "start", "--until", "end"); got != c.records {
			t.Errorf("after %s the records are %q, want %q", c.flag, got, c.records)
		}
	}
}

func TestDryRunRefusesFlagsThatAct(t *testing.T) {
	t.Parallel()
	sh := newShell(t)
	for _, line := range []string{
		"group reset g --yes", "group reset g --execute", "group resend g --yes", "topic trim t --yes", "storage repair d --yes",
		"cluster recover --yes", "cluster recover --undo", "cluster recover --follow r",
	} {
		sh.fails(t, 1, "--dry-run changes nothing", append(strings.Fields(line), "--dry-run")...)
	}
}

func TestOutWritesAFile(t *testing.T) {
	t.Parallel()
	sh := newShell(t)
	dir := t.TempDir()
	file := filepath.Join(dir, "alerts.yml")
	want := sh.must(t, "", "metrics", "alerts")
	if out := sh.must(t, "", "metrics", "alerts", "--out", file); out != "" {
		t.Errorf("the command printed %q, want nothing", out)
	}
	sh.fails(t, 1, "--jobs", "metrics", "alerts", "--out", file, "--jobs", "(") // must leave the file alone
	if got, err := os.ReadFile(file); err != nil || string(got) != want {
		t.Errorf("the file has %d bytes (error %v), want the %d of the standard output", len(got), err, len(want))
	}
	sh.fails(t, 1, "--out is empty", "metrics", "dashboard", "--out", "")
	sh.fails(t, 1, "--out: ", "metrics", "dashboard", "--out", dir)

	sh.must(t, "", "cert", "ca", "--ca", dir)
	if _, err := os.Stat(filepath.Join(dir, "ca.pem")); err != nil {
		t.Error(err)
	}
}
