//go:build linux || darwin

package tests

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

// forFullPieces are the flags of a node that uploads pieces of the full size. A leader discards the first
// piece whose upload has outlasted two points, which at the usual 200 ms happens on a busy machine.
var forFullPieces = []string{"--set", "cluster.bucket.interval.ms=2000"}

// awaitStatus waits until the state of a cluster's backup is as wanted. The flags name the cluster.
func awaitStatus(t *testing.T, sh *commandtest.Shell, what string, flags []string, isWanted func(backupstatus.Status) bool) (s backupstatus.Status) {
	t.Helper()
	wait.Until(t, what, func() bool {
		s = backupstatus.Status{}
		out, _, _ := sh.Run("", append([]string{"bucket", "status", "--format", "json"}, flags...)...)
		return json.Unmarshal([]byte(out), &s) == nil && isWanted(s)
	})
	return s
}

// awaitPoint returns the number of an exact point that is taken after the call.
func awaitPoint(t *testing.T, sh *commandtest.Shell, flags ...string) string {
	t.Helper()
	begin := time.Now()
	return fmt.Sprint(awaitStatus(t, sh, "there is a new point", flags, func(s backupstatus.Status) bool { return s.NewestExact != nil && s.NewestExact.Time.After(begin) }).NewestExact.Number)
}

// startFails runs a node that has to end with an error that has a text.
func startFails(t *testing.T, sh *commandtest.Shell, text string, args ...string) {
	t.Helper()
	node := sh.Start(t, args...)
	node.WaitForStderr(t, text)
	node.WaitForExit(t, 1)
}

// A secure cluster comes back from its bucket with records, offsets, users and ACLs, and never less protected.
func TestASecureClusterIsRestored(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	b, data, alice := commandtest.NewBackup(t), t.TempDir(), filepath.Join(t.TempDir(), "alice")
	commandtest.ReadReady(t, sh.Start(t, b.Node("init", data, "--secure", "--bucket", b.Dir, "--set", "log.retention.hours=9000")...))
	as := func(data string, args ...string) []string {
		return append(args, "--command-config", filepath.Join(data, datadir.AdminPropertiesName))
	}
	sh.Must(t, "", as(data, "topic", "create", "orders", "--partitions", "1")...)
	sh.Must(t, "", as(data, "topic", "create", "scratch", "--partitions", "1", "--config", "backup.enable=false")...)
	sh.Must(t, "", as(data, "user", "add", "alice", "--generate", "--out", alice)...)
	sh.Must(t, "", as(data, "acl", "grant", "alice", "produce", "topic", "orders")...)
	sh.Must(t, "1\n2\n3\n", as(data, "produce", "orders")...)
	sh.Must(t, "1\n2\n", as(data, "produce", "scratch")...)
	sh.Must(t, "", as(data, "consume", "orders", "--from", "start", "--count", "2", "--group", "billing")...)
	sh.Must(t, "", as(data, "user", "passwd", "admin", "--mechanism", "scram-sha-256", "--keep-other", "--generate", "--out", alice+"-admin")...)
	point := awaitPoint(t, sh, as(data)...)
	sh.Must(t, "4\n", as(data, "produce", "orders")...)
	sh.Must(t, "", as(data, "topic", "delete", "orders")...)
	awaitPoint(t, sh, as(data)...)
	sh.Must(t, "", "bucket", "verify", b.Dir, "--bucket-key-file", b.Key, "--point", point)

	restore := func(data string, more ...string) []string {
		return b.Node("init", data, append([]string{"--restore", b.Dir, "--point", point}, more...)...)
	}
	authority := filepath.Join(data, "authority.pem")
	data = t.TempDir()
	startFails(t, sh, "give --secure", restore(data)...)
	startFails(t, sh, "--set log.retention.hours=9000", restore(data, "--secure")...)
	commandtest.ReadReady(t, sh.Start(t, restore(data, "--secure", "--set", "log.retention.hours=9000", "--bucket", b.Dir)...))
	for want, args := range map[string][]string{
		"1\n2\n3\n": {"consume", "orders", "--from", "start", "--until", "end"}, "3\n": {"consume", "orders", "--count", "1", "--group", "billing"},
		"": {"consume", "scratch", "--from", "start", "--until", "end"},
	} {
		if got := sh.Must(t, "", as(data, args...)...); got != want {
			t.Errorf("%v prints %q, want %q", args, got, want)
		}
	}
	for _, args := range [][]string{{"user", "list"}, {"acl", "list"}} {
		if got := sh.Must(t, "", as(data, args...)...); !strings.Contains(got, "alice") {
			t.Errorf("%v prints %q, want alice", args, got)
		}
	}
	if got := sh.Must(t, "", as(data, "user", "list")...); strings.Count(strings.ToUpper(got), "SHA-256") != 1 {
		t.Errorf("the users are\n%s\nwant that only alice has a password for SCRAM-SHA-256, and the old one of admin is gone", got)
	}
	awaitStatus(t, sh, "the restored cluster leaves the original's bucket alone, and is paused", as(data), func(s backupstatus.Status) bool {
		return s.IsPaused && s.Newest == nil && strings.Contains(s.Problem, "has the backup of cluster")
	})

	// With the original's authority, the file of a client works as it is.
	args := restore(t.TempDir(), "--secure", "--set", "log.retention.hours=9000",
		"--set", "cluster.authority.certificate.file="+authority, "--set", "cluster.authority.key.file="+authority)
	address := commandtest.ReadReady(t, sh.Start(t, args...))["client"]
	sh.Must(t, "5\n", "produce", "orders", "--command-config", alice, "-b", address)
}

// A node from a copy of its directory finds the points of the original, and writes nothing.
func TestACopyOfTheClusterStopsItsBackup(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	b, data, copied := commandtest.NewBackup(t), t.TempDir(), t.TempDir()
	run := func(command, data string) (*commandtest.RunningCommand, []string) {
		node := sh.Start(t, b.Node(command, data, "--bucket", b.Dir)...)
		return node, []string{"-b", commandtest.ReadReady(t, node)["client"]}
	}
	for _, command := range []string{"init", "start"} {
		node, flags := run(command, data)
		awaitPoint(t, sh, flags...)
		node.Signal(t, syscall.SIGTERM)
		node.WaitForExit(t, 0)
		if command == "init" {
			if err := os.CopyFS(copied, os.DirFS(data)); err != nil {
				t.Fatal(err)
			}
		}
	}
	before, _ := filepath.Glob(b.Dir + "/*/*")
	_, flags := run("start", copied)
	awaitStatus(t, sh, "the copy stops", flags, func(s backupstatus.Status) bool {
		return strings.Contains(s.Problem, "which this cluster does not know")
	})
	if after, _ := filepath.Glob(b.Dir + "/*/*"); !slices.Equal(after, before) {
		t.Errorf("the bucket has %v, want %v as before", after, before)
	}
	if out, _, _ := sh.Run("", append([]string{"cluster", "health"}, flags...)...); !strings.Contains(out, "backup") {
		t.Errorf("health prints %q, want a problem of the backup", out)
	}
}

func TestABrokerWithAnotherDirectoryIsNamed(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	b := commandtest.NewBackup(t)
	first := commandtest.ReadReady(t, sh.Start(t, b.Node("init", t.TempDir(), "--bucket", b.Dir)...))
	commandtest.ReadReady(t, sh.Start(t, b.Node("join", t.TempDir(), "--bucket", t.TempDir(), "--seed", first["gossip"])...))
	sh.Must(t, "", "topic", "create", "orders", "--partitions", "2", "-b", first["client"])
	status := awaitStatus(t, sh, "an inconsistent point names the broker", []string{"-b", first["client"]}, func(s backupstatus.Status) bool {
		return len(s.WhyLoose) == 1 && strings.Contains(s.WhyLoose[0], "broker 2") && strings.Contains(s.WhyLoose[0], "is not the controller's")
	})
	sh.Fails(t, 2, "is inconsistent", "bucket", "verify", b.Dir, "--bucket-key-file", b.Key)

	// Who chooses the point by its number is told what it lacks.
	point := fmt.Sprint(status.Newest.Number)
	_, notes, _ := sh.Run("", "bucket", "verify", b.Dir, "--bucket-key-file", b.Key, "--point", point)
	if !strings.Contains(notes, "may lack their newer records") || !strings.Contains(notes, "orders") {
		t.Errorf("verify notes %q, want that a partition of orders may lack records", notes)
	}
	sh.Start(t, b.Node("init", t.TempDir(), "--restore", b.Dir, "--point", point)...).WaitForStderr(t, "may lack their newer records")
}

func TestADamagedBackupFailsLoudly(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	b := commandtest.NewBackup(t)
	node := sh.Start(t, b.Node("init", t.TempDir(), "--bucket", b.Dir)...)
	client := commandtest.ReadReady(t, node)["client"]
	sh.Must(t, "", "topic", "create", "orders", "-b", client)
	sh.Must(t, "1\n", "produce", "orders", "-b", client)
	awaitPoint(t, sh, "-b", client)
	node.Signal(t, syscall.SIGKILL)
	packs, _ := filepath.Glob(b.Dir + "/packs/*")
	if len(packs) != 1 || os.Truncate(packs[0], 50) != nil {
		t.Fatalf("the bucket has the packs %v, want one to corruption", packs)
	}
	sh.Fails(t, 2, "the object is corrupt", "bucket", "verify", b.Dir, "--bucket-key-file", b.Key)
	startFails(t, sh, "the restore has failed", b.Node("init", t.TempDir(), "--restore", b.Dir)...)
	b.Key = commandtest.WritePrivate(t, t.TempDir(), "key", "another key of as many characters")
	sh.Fails(t, 2, "the key is not one of the backup", "bucket", "verify", b.Dir, "--bucket-key-file", b.Key)
	startFails(t, sh, "the key is not one of the backup", b.Node("init", t.TempDir(), "--restore", b.Dir)...)
}

// Old objects go although a log was trimmed past its pieces, and a point was deleted by hand.
func TestTheWindowMovesOn(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	b := commandtest.NewBackup(t)
	client := commandtest.ReadReady(t, sh.Start(t, b.Node("init", t.TempDir(), "--bucket", b.Dir, "--set", "cluster.bucket.window.ms=2000")...))["client"]
	sh.Must(t, "", "topic", "create", "trimmed", "-b", client)
	sh.Must(t, strings.Repeat(strings.Repeat("x", 1000)+"\n", 10_000), "produce", "trimmed", "--compression", "none", "-b", client)
	awaitPoint(t, sh, "-b", client)
	sh.Must(t, "1\n2\n", "produce", "trimmed", "-b", client)
	awaitPoint(t, sh, "-b", client)
	sh.Must(t, "", "topic", "trim", "trimmed", "--until", "offset:10001", "--yes", "-b", client)
	awaitPoint(t, sh, "-b", client)
	old, _ := filepath.Glob(b.Dir + "/points/*-exact")
	if err := os.Remove(old[len(old)-2]); err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "the points from before the trim are deleted", func() bool {
		_, err := os.Stat(old[len(old)-1])
		return err != nil
	})
	sh.Must(t, "", "bucket", "verify", b.Dir, "--bucket-key-file", b.Key)
}
