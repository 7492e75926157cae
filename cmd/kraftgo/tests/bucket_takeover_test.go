//go:build linux || darwin

package tests

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

// startWithoutFlags starts a node again with nothing that names its bucket.
func startWithoutFlags(t *testing.T, sh *commandtest.Shell, data string) tieredNode {
	t.Helper()
	n := tieredNode{data: data, RunningCommand: sh.Start(t, "start", "--data", data, "--set", "cluster.bucket.interval.ms=200",
		"--client", "127.0.0.1:0", "--internal", "127.0.0.1:0", "--gossip", "127.0.0.1:0", "--admin", "127.0.0.1:0")}
	n.ready = commandtest.ReadReady(t, n.RunningCommand)
	sh.Setenv("KRAFTGO_BOOTSTRAP_SERVER", n.ready["client"])
	return n
}

func TestOnlyATakeOverInheritsTheBackup(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh, b := commandtest.NewShell(t), commandtest.NewBackup(t)
	original := startTiered(t, sh, b, "--set", "cluster.bucket.window.ms=90d")
	produceToBucket(t, sh, "1\n", 1)
	sh.Must(t, "", "topic", "delete", "events")
	point := awaitPoint(t, sh)
	original.stop(t)

	drill := tieredNode{data: t.TempDir()}
	drill.RunningCommand = sh.Start(t, b.Node("init", drill.data, "--restore", b.Dir, "--point", point)...)
	commandtest.ReadReady(t, drill.RunningCommand)
	drill.stop(t)
	drill = startWithoutFlags(t, sh, drill.data)
	if health := sh.Must(t, "", "cluster", "health", "--wait", "1m"); !strings.Contains(health, "has no backup of its own") {
		t.Errorf("the health of a drill is\n%s\nwant a note that it has no backup", health)
	}
	drill.stop(t)

	heir := startTieredNode(t, sh, b, "init", t.TempDir(), "--restore", b.Dir, "--take-over", "--point", point)
	heir.stop(t)
	startWithoutFlags(t, sh, heir.data)
	awaitPoint(t, sh)
	awaitStatus(t, sh, "the window is 90 days", nil, func(s backupstatus.Status) bool { return s.WindowMs == 90*24*3600*1000 })
	sh.Must(t, "", "topic", "undelete", "events")
	wantAll(t, sh, "events", "1\n")
}

func TestAnAbandonedTakeOverHasAWayBack(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh, b := commandtest.NewShell(t), commandtest.NewBackup(t)
	original := startTiered(t, sh, b)
	produceToBucket(t, sh, "1\n", 1)
	produceToBucket(t, sh, "2\n", 2)
	point := awaitPoint(t, sh)
	original.stop(t)
	other := startTieredNode(t, sh, b, "init", t.TempDir(), "--restore", b.Dir, "--take-over", "--point", point)
	produceToBucket(t, sh, "other\n", 3)
	point = awaitPoint(t, sh)
	other.stop(t)

	startTieredNode(t, sh, b, "start", original.data)
	sh.Must(t, "3\n", "produce", "events")
	sh.Fails(t, 2, "The newest point there is", "bucket", "adopt")
	pieces, _ := filepath.Glob(b.Dir + "/logs/*")
	aside := filepath.Join(t.TempDir(), "piece")
	if err := os.Rename(pieces[0], aside); err != nil {
		t.Fatal(err)
	}
	sh.Fails(t, 2, "has lost records of events:0 below offset 1", "bucket", "adopt", "--force")
	if err := os.Rename(aside, pieces[0]); err != nil {
		t.Fatal(err)
	}
	sh.Must(t, "", "bucket", "adopt", "--force")
	awaitLocalStart(t, sh, 3)
	wantAll(t, sh, "events", "1\n2\n3\n")
	sh.Must(t, "", "topic", "restore", "events", "--point", point, "--as", "theirs")
	wantAll(t, sh, "theirs", "1\n2\nother\n")
}

func TestATakeOverSkipsLostPieces(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh, b := commandtest.NewShell(t), commandtest.NewBackup(t)
	original := startTiered(t, sh, b)
	for i := range int64(6) {
		produceToBucket(t, sh, fmt.Sprintln(i), i+1)
	}
	point := awaitPoint(t, sh)
	awaitPoint(t, sh)
	original.stop(t)
	pieces, _ := filepath.Glob(b.Dir + "/logs/*")
	points, _ := filepath.Glob(b.Dir + "/points/*")
	if err := errors.Join(os.Remove(pieces[3]), os.Remove(pieces[5]), os.Truncate(points[len(points)-1], 10)); err != nil {
		t.Fatal(err)
	}

	takeOver := []string{"--restore", b.Dir, "--take-over", "--point", point}
	startFails(t, sh, "The newest intact one is", b.Node("init", t.TempDir(), takeOver...)...)
	heir := startTieredNode(t, sh, b, "init", t.TempDir(), append(takeOver, "--skip-damage")...)
	list, _ := os.ReadFile(filepath.Join(heir.data, "restore-losses.json"))
	if !strings.Contains(string(list), `"firstOffset": 3`) || !strings.Contains(string(list), `"lastOffset": 5`) {
		t.Errorf("the list of losses is\n%s\nwant the offsets 3 and 5", list)
	}
	produceToBucket(t, sh, "6\n", 7)
	wantAll(t, sh, "events", "0\n1\n2\n4\n6\n")
	verify := []string{"bucket", "verify", b.Dir, "--bucket-key-file", b.Key, "--point", awaitPoint(t, sh)}
	// A check would soon replace the damaged chains too, so only the first new point shows that none was continued.
	sh.Must(t, "", "bucket", "verify", b.Dir, "--bucket-key-file", b.Key, "--point", fmt.Sprint(len(points)+1))
	sh.Must(t, "", verify...)

	// The tier was not loaded and uploaded again, so the new backup needs the original's first piece.
	if err := os.Remove(pieces[0]); err != nil {
		t.Fatal(err)
	}
	sh.Fails(t, 2, filepath.Base(pieces[0]), verify...)
}
