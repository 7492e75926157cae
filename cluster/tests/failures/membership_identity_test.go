package failures

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// A port in the settings goes to the listener for which it is set. If it is the default port of
// another listener, that listener gets another port. If the settings have the same port for two
// listeners, the start fails.
func TestAPortInTheSettingsGoesToItsListener(t *testing.T) {
	taken := port.Reserve(t)
	_, number, err := net.SplitHostPort(taken)
	if err != nil {
		t.Fatal(err)
	}
	// For this test, the port is also the default of the internal listener.
	c := config.Lookup(config.Broker, "internal.listener")
	original := c.Default
	c.Default = "127.0.0.1:" + number
	defer func() { c.Default = original }()
	settings := nodetest.LoopbackSettings()
	delete(settings, "internal.listener")
	settings["listeners"] = taken
	dir := t.TempDir()
	n, err := cluster.Start(t.Context(), cluster.Config{Data: dir, Found: true, Settings: settings})
	if err != nil {
		t.Fatal(err)
	}
	if a := n.Address(); a.Client != taken || a.Internal == taken {
		t.Errorf("clients connect to %s and brokers to %s; want %s for clients", a.Client, a.Internal, taken)
	}
	nodetest.StopNode(t, n)
	settings["internal.listener"] = taken
	_, err = cluster.Start(t.Context(), cluster.Config{Data: dir, Settings: settings})
	if err == nil || !strings.Contains(err.Error(), "internal ("+taken+") and client PLAINTEXT ("+taken+")") {
		t.Errorf("one port for two listeners: got error %v, want one that names both", err)
	}
}

// A start with a wrong or damaged data directory returns an error that names the next step. It does
// not change meta.json, except in one case: if meta.json names another cluster than the metadata.
func TestWrongDirectoriesAreRefused(t *testing.T) {
	founded := func(t *testing.T) string {
		dir := t.TempDir()
		n, err := nodetest.StartNode(dir, true, nil)
		if err != nil {
			t.Fatal(err)
		}
		nodetest.StopNode(t, n)
		return dir
	}
	for name, tc := range map[string]struct {
		dir       func(t *testing.T) string // makes the directory
		found     bool                      // whether the node is started to found a cluster
		settings  map[string]string
		wantError string
	}{
		"never founded":   {func(t *testing.T) string { return t.TempDir() }, false, nil, "kraftgo init"},
		"founded already": {founded, true, nil, "kraftgo start"},
		"in use": {func(t *testing.T) string {
			dir := t.TempDir()
			n, err := nodetest.StartNode(dir, true, nil)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { nodetest.StopNode(t, n) })
			return dir
		}, false, nil, "in use by another kraftgo process"},
		"newer format": {func(t *testing.T) string {
			dir := founded(t)
			nodetest.EditMetaJSON(t, dir, func(m map[string]any) { m["format"] = 9 })
			return dir
		}, false, nil, "newer kraftgo"},
		"half-created": {func(t *testing.T) string {
			dir := founded(t)
			nodetest.EditMetaJSON(t, dir, func(m map[string]any) { m["founded"] = false })
			return dir
		}, false, nil, "remove it and run 'kraftgo init"},
		"another cluster": {func(t *testing.T) string {
			dir := founded(t)
			nodetest.EditMetaJSON(t, dir, func(m map[string]any) { m["cluster"] = "AAAAAAAAAAAAAAAAAAAAAA" })
			return dir
		}, false, nil, "cluster AAAAAAAAAAAAAAAAAAAAAA"}, // one of two checks names it, by how soon the raft log is applied
		"metadata lost": {func(t *testing.T) string {
			dir := founded(t)
			if err := os.RemoveAll(filepath.Join(dir, "metadata")); err != nil {
				t.Fatal(err)
			}
			return dir
		}, false, nil, "the metadata is lost"},
		"meta.json lost": {func(t *testing.T) string {
			dir := founded(t)
			if err := os.Remove(filepath.Join(dir, "meta.json")); err != nil {
				t.Fatal(err)
			}
			return dir
		}, false, nil, "no meta.json"},
		"meta.json corrupt": {func(t *testing.T) string {
			dir := founded(t)
			if err := os.WriteFile(filepath.Join(dir, "meta.json"), []byte("{"), 0o600); err != nil {
				t.Fatal(err)
			}
			return dir
		}, false, nil, "is corrupt"},
		"another broker id": {founded, false, map[string]string{"broker.id": "7"}, "a directory keeps its broker id"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := tc.dir(t)
			before, err := os.ReadFile(filepath.Join(dir, "meta.json"))
			if err != nil && !os.IsNotExist(err) {
				t.Fatal(err)
			}
			n, err := nodetest.StartNode(dir, tc.found, tc.settings)
			if err == nil {
				nodetest.StopNode(t, n)
				t.Fatal("the node started, want an error")
			}
			if !strings.Contains(err.Error(), tc.wantError) {
				t.Fatalf("got error %v, want one with %q", err, tc.wantError)
			}
			after, err := os.ReadFile(filepath.Join(dir, "meta.json"))
			if err != nil && !os.IsNotExist(err) {
				t.Fatal(err)
			}
			// In the case "another cluster", the node has written meta.json before it notices that
			// the metadata is of a different cluster.
			if name != "another cluster" && string(before) != string(after) {
				t.Fatalf("meta.json is %s, want %s as before", after, before)
			}
		})
	}
}

// A data directory may still have the partitions of a node whose identity and metadata are lost. A
// new node in that directory would delete them, since they are not in its metadata. So no node can
// found or join a cluster there, until the partitions are moved away.
func TestANewNodeDeletesNoPartitions(t *testing.T) {
	t.Parallel()
	old, other := kraftgotest.Start(t, nil), kraftgotest.Start(t, nil)
	nodetest.CreateTopic(t, old, "t", 3, nil)
	nodetest.ProduceNumbered(t, nodetest.Client(t, old), "t", 0, 100)
	old.Stop()
	for _, name := range []string{"meta.json", "metadata"} {
		if err := os.RemoveAll(filepath.Join(old.Dir(), name)); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []cluster.Config{{Found: true}, {Join: true, Seeds: []string{other.Gossip()}}} {
		c.Data = old.Dir()
		nodetest.WantStartError(t, c, "has partitions (", "would delete them", "move away what is in "+filepath.Join(old.Dir(), "logs"))
	}
	logs := filepath.Join(old.Dir(), "logs")
	for i := range 3 {
		if kept, err := filepath.Glob(filepath.Join(logs, fmt.Sprintf("t-%d", i), "*.log")); err != nil || len(kept) == 0 {
			t.Errorf("partition %d has files %v (%v), want its log", i, kept, err)
		}
	}
	if err := os.Rename(logs, filepath.Join(t.TempDir(), "kept")); err != nil {
		t.Fatal(err)
	}
	if err := os.MkdirAll(filepath.Join(logs, "lost+found"), 0o700); err != nil { // which new disks have
		t.Fatal(err)
	}
	n, err := nodetest.StartNode(old.Dir(), true, nil)
	if err != nil {
		t.Fatal(err)
	}
	nodetest.StopNode(t, n)
}

// If the data directory does not exist, the start fails, and does not create the directory.
func TestStartCreatesNoDirectory(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "none")
	if _, err := nodetest.StartNode(dir, false, nil); err == nil || !strings.Contains(err.Error(), "kraftgo init") {
		t.Fatalf("got error %v, want one that names kraftgo init", err)
	}
	if _, err := os.Stat(dir); !os.IsNotExist(err) {
		t.Fatalf("the directory was created, or cannot be read: %v", err)
	}
}

// If a port is in use, the node does not start, and founds no cluster.
func TestAPortInUseChangesNothing(t *testing.T) {
	dir := t.TempDir()
	n, err := nodetest.StartNode(dir, true, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer nodetest.StopNode(t, n)
	other := t.TempDir()
	if _, err := nodetest.StartNode(other, true, map[string]string{"listeners": n.Address().Client}); err == nil || !strings.Contains(err.Error(), "is taken by another process") {
		t.Fatalf("got error %v, want one that says that the port is taken", err)
	}
	if _, err := os.Stat(filepath.Join(other, "meta.json")); !os.IsNotExist(err) {
		t.Fatalf("the directory has a meta.json, or cannot be read: %v; want none", err)
	}
}

// A node that is started without settings advertises the same addresses as before.
func TestAdvertisedAddressesAreRemembered(t *testing.T) {
	t.Parallel()
	settings := nodetest.LoopbackSettings()
	for _, what := range []string{"internal", "gossip"} {
		at := port.Reserve(t)
		settings[what+".listener"] = at
		settings[what+".advertised.listener"] = strings.Replace(at, "127.0.0.1", "localhost", 1)
	}
	dir := t.TempDir()
	for _, c := range []cluster.Config{{Data: dir, Found: true, Settings: settings}, {Data: dir}, {Data: dir}} {
		n, err := cluster.Start(t.Context(), c)
		if err != nil {
			t.Fatal(err)
		}
		if a := n.Address(); a.Internal != settings["internal.advertised.listener"] || a.Gossip != settings["gossip.advertised.listener"] {
			t.Errorf("the node advertises %+v, want the addresses of its first start, %v", a, settings)
		}
		nodetest.StopNode(t, n)
	}
}
