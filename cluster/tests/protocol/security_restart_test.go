package protocol

import (
	"bytes"
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/node/laststart"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
)

// A node keeps its protection through several starts without settings, or refuses to start.
func TestAStartWithoutItsSettings(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	var log bytes.Buffer // read only while no node runs
	start := func(flags, settings string) (inForce map[string]string, err error) {
		log.Reset()
		c := cluster.Config{Data: dir, Found: flags == "--config first", Flags: flags, Log: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn})),
			Settings: parseSettings("listeners=127.0.0.1:0 internal.listener=127.0.0.1:0 gossip.listener=127.0.0.1:0 admin.listener=127.0.0.1:0 " + settings)}
		n, err := nodetest.StartWithHooks(t.Context(), c, nodetest.Hooks{})
		if err != nil {
			return nil, err
		}
		return n.SettingsInForce(), n.Stop(context.Background())
	}
	const allowed = "super.users=User:root "
	if _, err := start("--config first", allowed+"log.retention.hours=8760 cluster.acls=enforced delegation.token.secret.key=hunter2"); err != nil {
		t.Fatal(err)
	}
	if stored, err := os.ReadFile(filepath.Join(dir, "laststart.json")); err != nil || bytes.Contains(stored, []byte("hunter2")) {
		t.Errorf("the directory has %s (%v), want a file without the secret", stored, err)
	}
	for range 2 {
		if _, err := start("", ""); err == nil || !strings.Contains(err.Error(), "--config first") {
			t.Fatalf("a start without a super user returned %v, want an error with the flags of the last start", err)
		}
	}
	for range 2 {
		s, err := start("", allowed)
		if err != nil || s["log.retention.hours"] != "8760" || s["cluster.acls"] != "enforced" || !strings.Contains(log.String(), "log.retention.hours") {
			t.Fatalf("the node has %v (%v), and logged %q; want the former retention and ACLs, with a warning", s, err, &log)
		}
	}
	for _, given := range []string{"log.retention.hours=24 cluster.acls=off", ""} {
		if s, err := start("", given); err != nil || s["log.retention.hours"] == "8760" || s["cluster.acls"] == "enforced" {
			t.Fatalf("with %q the node has %v (%v), want the former values gone", given, s, err)
		}
	}
}

// An address without a name does not turn the port of a listener with a login into a plain one.
func TestAPortKeepsItsProtocol(t *testing.T) {
	t.Parallel()
	const others = " sasl.enabled.mechanisms=SCRAM-SHA-512 internal.listener=127.0.0.1:0 gossip.listener=127.0.0.1:0 admin.listener=127.0.0.1:0"
	c := cluster.Config{Data: t.TempDir(), Found: true, Settings: parseSettings("listeners=SASL_PLAINTEXT://127.0.0.1:0,PLAINTEXT://127.0.0.1:0" + others)}
	n, err := nodetest.StartWithHooks(t.Context(), c, nodetest.Hooks{})
	if err != nil {
		t.Fatal(err)
	}
	address := n.Address().Client
	if err := n.Stop(context.Background()); err != nil {
		t.Fatal(err)
	}
	given := parseSettings("listeners=" + address)
	err = laststart.New(n.Dir(), given, "").KeepOmittedSettings(c.Data, func(map[string]string) error { return nil }, slog.New(slog.DiscardHandler))
	if err != nil || given["listeners"] != "SASL_PLAINTEXT://"+address {
		t.Errorf("a start with the address %s has %v (%v), want the listener with the login", address, given, err)
	}
}

func parseSettings(text string) map[string]string {
	out := map[string]string{}
	for pair := range strings.FieldsSeq(text) {
		name, value, _ := strings.Cut(pair, "=")
		out[name] = value
	}
	return out
}
