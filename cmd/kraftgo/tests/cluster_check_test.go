package tests

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

// 'cluster check' has every node measure its disk, its clock, its limits and the network to the
// other nodes, and finds settings that do not fit together. It leaves no files of its own in the
// log directories.
func TestClusterCheck(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	one := sh.StartBroker(t, nil)
	two := one.Join(nil)
	one.Join(nil)
	sh.Must(t, "", "topic", "create", "t", "--replicas", "2", "--config", "min.insync.replicas=3")
	sh.WaitForTopic(t, "t")
	sh.Must(t, "", "cluster", "health", "--wait", "60s")
	out, stderr, code := sh.Run("", "cluster", "check", "--format", "json")
	report := commandtest.Parse[checkReport](t, out)
	if code != 2 || len(report.Findings) == 0 || report.Findings[0].Kind != "min-isr-too-high" || !strings.Contains(report.Findings[0].Text, "topic t") {
		t.Errorf("exit %d, %s%s; want 2, and the settings of topic t first", code, out, stderr)
	}
	if len(report.Nodes) != 3 {
		t.Fatalf("%d nodes have measured, want 3: %s", len(report.Nodes), out)
	}
	for _, n := range report.Nodes {
		if len(n.Directories) != 1 || n.Directories[0].Error != "" || n.Directories[0].Syncs == 0 || n.Host.MaxOpenFiles == 0 || n.ClockMs == nil {
			t.Errorf("node %d: got %+v, want its disk, its limits and its clock", *n.Broker, n)
		}
		if len(n.Peers) != 2 || n.Peers[0].Error != "" || n.Peers[0].BytesPerSecond <= 0 {
			t.Errorf("node %d: got %+v, want measurements of the network to two others", *n.Broker, n.Peers)
		}
	}
	left, err := filepath.Glob(filepath.Join(two.Dir(), "logs", ".kraftgo-check*"))
	if err != nil || len(left) > 0 {
		t.Errorf("the check left the files %v in the log directory (error %v), want none", left, err)
	}

	// A node does not measure again at once, so that clients cannot keep its disks busy.
	out, _, _ = sh.Run("", "cluster", "check", "--format", "json")
	if again := commandtest.Parse[checkReport](t, out); !reflect.DeepEqual(again.Nodes[0].Directories, report.Nodes[0].Directories) {
		t.Errorf("broker 1 has measured again: %+v, want %+v", again.Nodes[0].Directories, report.Nodes[0].Directories)
	}
}

// When a node starts, it removes the file of a measurement that was cut short.
func TestLeftoverOfACheckIsRemoved(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	node := sh.StartBroker(t, nil)
	node.Stop()
	name := filepath.Join(node.Dir(), "logs", ".kraftgo-check.tmp")
	if err := os.WriteFile(name, []byte("left"), 0o600); err != nil {
		t.Fatal(err)
	}
	node.Start()
	if _, err := os.Stat(name); !os.IsNotExist(err) {
		t.Errorf("%s is still there (%v)", name, err)
	}
}

// With --data, 'cluster check' measures the disk of a directory, and asks no broker.
func TestCheckOfAMachine(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	dir := t.TempDir()
	out, stderr, _ := sh.Run("", "cluster", "check", "--data", dir, "--format", "json", "-b", "127.0.0.1:1")
	report := commandtest.Parse[checkReport](t, out)
	if len(report.Nodes) != 1 || report.Nodes[0].Broker != nil || report.Nodes[0].Directories[0].Syncs == 0 {
		t.Errorf("got %s%s, want the measurements of %s", out, stderr, dir)
	}
	sh.Fails(t, 1, "no such file or directory", "cluster", "check", "--data", filepath.Join(dir, "missing"))
	sh.Fails(t, 1, "is empty", "cluster", "check", "--data", "")
	sh.Fails(t, 1, "left over", "cluster", "check", dir)
	sh.Fails(t, 2, "no broker answers", "cluster", "check", "-b", "127.0.0.1:1")
}
