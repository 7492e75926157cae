//go:build linux || darwin

package tests

import (
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

func TestANewNodeWithAnotherKeyIsRefused(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh, b := commandtest.NewShell(t), commandtest.NewBackup(t)
	first := startTieredNode(t, sh, b, "init", t.TempDir())
	first.WaitForStderr(t, "join --data DIR --seed "+first.ready["gossip"]+" --bucket "+b.Dir+" --bucket-key-file "+b.Key)
	awaitPoint(t, sh)
	wrong, data := b, t.TempDir()
	wrong.Key = commandtest.WritePrivate(t, t.TempDir(), "key", "another key of thirty-two bytes .\n")
	refused := sh.Start(t, wrong.Node("join", data, "--seed", first.ready["gossip"], "--bucket", b.Dir)...)
	refused.WaitForStderr(t, "without the --bucket-key-file of the other nodes")
	refused.WaitForExit(t, 1)
	startTieredNode(t, sh, b, "join", data, "--seed", first.ready["gossip"])
}

func TestANodeThatJoinsWithoutTheBucketIsNamedEverywhere(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh, b := commandtest.NewShell(t), commandtest.NewBackup(t)
	first := startTieredNode(t, sh, b, "init", t.TempDir())
	awaitPoint(t, sh)
	second := sh.Start(t, b.Node("join", t.TempDir(), "--seed", first.ready["gossip"], "--bucket", "none")...)
	commandtest.ReadReady(t, second)
	second.WaitForStderr(t, "Restart it with --bucket and --bucket-key-file")

	const lack = "broker 2 cannot use the bucket"
	if out, notes, _ := sh.Run("", "cluster", "health"); !strings.Contains(out+notes, lack) {
		t.Errorf("the health is\n%s%s\nwant %q at once", out, notes, lack)
	}
	sh.Fails(t, 2, lack, "bucket", "status")
	sh.Must(t, "", "topic", "create", "orders", "--partitions", "2", "--replicas", "1")
	if _, notes, _ := sh.Run("", "topic", "delete", "orders"); strings.Contains(notes, "brings it back") || !strings.Contains(notes, lack) {
		t.Errorf("topic delete notes %q, want a warning in place of the promise", notes)
	}
}
