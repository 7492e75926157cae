//go:build linux

package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate/backupstatus"
)

// startBackedUp starts nodes that take a point only at their start and on request, and returns the address of the first.
func startBackedUp(t *testing.T, sh *shell, b testBackup, nodes int) string {
	t.Helper()
	flags := []string{"--bucket", b.dir, "--set", "cluster.bucket.interval.ms=3600000"}
	node := func(command string, more ...string) []string {
		args := b.node(command, t.TempDir(), more...)
		return append(append(args[:5:5], args[7:]...), flags...)
	}
	first := readReady(t, sh.start(t, node("init")...))
	for range nodes - 1 {
		readReady(t, sh.start(t, node("join", "--seed", first["gossip"])...))
	}
	awaitStatus(t, sh, "there is a point", []string{"-b", first["client"]}, func(s backupstatus.Status) bool { return s.Newest != nil })
	sh.setenv("KRAFTGO_BOOTSTRAP_SERVER", first["client"])
	return first["client"]
}

func wantRecords(t *testing.T, sh *shell, want string, args ...string) {
	t.Helper()
	if got := sh.must(t, "", append([]string{"consume"}, args...)...); got != want {
		t.Errorf("consume %v prints %q, want %q", args, got, want)
	}
}

func wantAll(t *testing.T, sh *shell, topic, want string) {
	t.Helper()
	wantRecords(t, sh, want, topic, "--from", "start", "--until", "end")
}

// No point has the last records, offsets and settings before the deletion.
func TestUndeleteBringsBackAllThatWasAcknowledged(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	sh := newShell(t)
	startBackedUp(t, sh, newTestBackup(t), 3)
	sh.must(t, "", "topic", "create", "orders", "--partitions", "1", "--replicas", "3")
	sh.must(t, "1\n2\n", "produce", "orders")
	wantRecords(t, sh, "1\n", "orders", "--from", "start", "--count", "1", "--group", "billing")
	sh.must(t, "", "bucket", "mark", "early")
	sh.must(t, "3\n4\n", "produce", "orders")
	wantRecords(t, sh, "2\n3\n", "orders", "--count", "2", "--group", "billing")
	sh.must(t, "", "group", "reset", "workers", "--share", "--topic", "orders", "--to", "offset:2", "--execute")
	sh.must(t, "", "topic", "alter", "orders", "--config", "retention.ms=999999999")
	sh.must(t, "", "group", "reset", "retired", "--topic", "orders", "--to", "end", "--execute")
	sh.must(t, "", "group", "delete", "retired")
	if _, notes, _ := sh.command("", "topic", "delete", "orders"); !strings.Contains(notes, "'kraftgo topic undelete orders' brings it back") {
		t.Errorf("topic delete notes %q, want how to bring the topic back", notes)
	}
	if _, got, _ := sh.command("", "topic", "undelete", "orders"); !strings.Contains(got, "4 offsets, and the positions of 2 groups") {
		t.Errorf("topic undelete prints %q, want 4 offsets and 2 groups", got)
	}
	sh.must(t, "5\n", "produce", "orders")
	wantAll(t, sh, "orders", "1\n2\n3\n4\n5\n")
	wantRecords(t, sh, "4\n", "orders", "--count", "1", "--group", "billing")
	wantRecords(t, sh, "3\n", "orders", "--count", "1", "--share", "workers")
	if got := sh.must(t, "", "topic", "describe", "orders"); !strings.Contains(got, "retention.ms=999999999") {
		t.Errorf("the topic is\n%s\nwant its last retention", got)
	}
	sh.must(t, "", "topic", "compare", "orders")

	sh.fails(t, 2, "give another name with --as", "topic", "restore", "orders", "--point", "early")
	sh.must(t, "", "topic", "restore", "orders", "--point", "early", "--as", "then")
	wantAll(t, sh, "then", "1\n2\n")
	if got := sh.must(t, "", "topic", "describe", "then"); !strings.Contains(got, "retention.ms=-1") {
		t.Errorf("the copy is\n%s\nwant that it keeps its records", got)
	}
	sh.must(t, "", "topic", "delete", "orders")
	sh.fails(t, 2, "choose one with --id", "topic", "undelete", "orders")
	var deleted []backupstatus.DeletedTopic
	if err := json.Unmarshal([]byte(sh.must(t, "", "topic", "undelete", "--format", "json")), &deleted); err != nil || len(deleted) != 2 {
		t.Fatalf("the deleted topics are %v (error %v), want two", deleted, err)
	}
	sh.must(t, "", "topic", "undelete", "orders", "--id", deleted[0].ID, "--as", "newest")
	wantAll(t, sh, "newest", "1\n2\n3\n4\n5\n")
	sh.must(t, "", "topic", "restore", "orders", "--point", "early")
	wantRecords(t, sh, "2\n", "orders", "--count", "1", "--group", "billing")
}

func TestUndeleteAbortsOpenTransactionsAndForgetsProducers(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	sh := newShell(t)
	address := startBackedUp(t, sh, newTestBackup(t), 1)
	sh.must(t, "", "topic", "create", "orders", "--partitions", "1")
	newClient := func(more ...kgo.Opt) *kgo.Client {
		client, err := kgo.NewClient(append(more, kgo.SeedBrokers(address), kgo.DefaultProduceTopic("orders"))...)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(client.Close)
		return client
	}
	send := func(client *kgo.Client, value string) {
		if err := client.ProduceSync(t.Context(), kgo.StringRecord(value)).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	plain, transactional := newClient(), newClient(kgo.TransactionalID("open"))
	send(plain, "before")
	if err := transactional.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	send(transactional, "open")
	sh.must(t, "", "topic", "delete", "orders")
	if _, notes, _ := sh.command("", "topic", "undelete", "orders"); !strings.Contains(notes, "aborted the open transaction") {
		t.Errorf("topic undelete notes %q, want the aborted transaction", notes)
	}
	if transactional.EndTransaction(t.Context(), kgo.TryCommit) == nil {
		t.Error("the producer has committed the transaction whose records are aborted")
	}
	plain.PurgeTopicsFromClient("orders") // its sequence begins at 0 again
	send(plain, "after")
	wantRecords(t, sh, "before\nafter\n", "orders", "--from", "start", "--until", "end", "--isolation", "read_committed")
}

func TestARestoreThatWaitsKeepsItsNameUntilItIsCancelled(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	sh := newShell(t)
	b := newTestBackup(t)
	startBackedUp(t, sh, b, 1)
	sh.must(t, "", "topic", "create", "orders", "scratch", "--partitions", "1")
	sh.must(t, "", "topic", "alter", "scratch", "--config", "backup.enable=false")
	sh.must(t, "1\n", "produce", "orders")
	if _, notes, _ := sh.command("", "topic", "delete", "orders", "scratch"); !strings.Contains(notes, "no backup has topic scratch") {
		t.Errorf("topic delete notes %q, want that scratch is gone for good", notes)
	}
	sh.must(t, "", "bucket", "mark", "saved")
	packs, _ := filepath.Glob(b.dir + "/packs/*")
	// A directory in the place of an object cannot be read, and is not missing either.
	if len(packs) != 1 || os.Rename(packs[0], b.key+".pack") != nil || os.Mkdir(packs[0], 0o700) != nil {
		t.Fatalf("the bucket has the packs %v, want one to hide", packs)
	}
	sh.must(t, "", "topic", "undelete", "orders", "--no-wait")
	sh.fails(t, 2, "is being restored", "topic", "create", "orders")
	wait.Until(t, "the status says why the restore waits", func() bool {
		out, _, _ := sh.command("", "bucket", "status")
		return strings.Contains(out, "the restore waits: broker 1")
	})
	sh.must(t, "", "topic", "undelete", "orders", "--cancel")
	if err := os.Remove(packs[0]); err != nil {
		t.Fatal(err)
	}
	sh.fails(t, 2, "the object is missing", "topic", "undelete", "orders")
	if err := os.Rename(b.key+".pack", packs[0]); err != nil {
		t.Fatal(err)
	}
	sh.must(t, "", "topic", "undelete", "orders")
	wantAll(t, sh, "orders", "1\n")
}

// The restore waits for the offsets of groups, while its log is filled and not assigned yet.
func TestALogDirectoryThatReturnsLeavesARestoreAlone(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	sh := newShell(t)
	b, data, second := newTestBackup(t), t.TempDir(), filepath.Join(t.TempDir(), "second")
	rename := func(from, to string) {
		if err := os.Rename(from, to); err != nil {
			t.Fatal(err)
		}
	}
	node := sh.start(t, b.node("init", data, "--set", "log.dirs="+second)...)
	readReady(t, node)
	node.signal(t, syscall.SIGTERM)
	node.waitForExit(t, 0)
	rename(second, second+".away")
	args := b.node("start", data, "--set", "log.dirs="+second, "--bucket", b.dir, "--set", "cluster.bucket.interval.ms=3600000")
	node = sh.start(t, append(args[:5:5], args[7:]...)...)
	sh.setenv("KRAFTGO_BOOTSTRAP_SERVER", readReady(t, node)["client"])
	awaitStatus(t, sh, "there is a point", nil, func(s backupstatus.Status) bool { return s.Newest != nil })
	sh.must(t, "", "topic", "create", "orders", "--partitions", "1")
	sh.must(t, "", "group", "reset", "billing", "--topic", "orders", "--to", "end", "--execute")
	sh.must(t, "", "bucket", "mark", "offsets")
	packs, _ := filepath.Glob(b.dir + "/packs/*")
	sh.must(t, "1\n", "produce", "orders")
	sh.must(t, "", "topic", "delete", "orders")
	sh.must(t, "", "bucket", "mark", "records")
	if rename(packs[0], b.key+".pack"); os.Mkdir(packs[0], 0o700) != nil {
		t.Fatal("could not hide the pack with the offsets")
	}
	sh.must(t, "", "topic", "undelete", "orders", "--no-wait")
	wait.Until(t, "the restore waits", func() bool {
		out, _, _ := sh.command("", "bucket", "status")
		return strings.Contains(out, "the restore waits")
	})
	rename(second+".away", second)
	node.waitForStderr(t, "works again")
	sh.must(t, "", "topic", "create", "later") // is placed after the directory has returned
	_ = os.Remove(packs[0])                    // the rename fails otherwise
	rename(b.key+".pack", packs[0])
	wait.Until(t, "the topic is back", func() bool { return strings.Contains(sh.must(t, "", "topic", "list"), "orders") })
	wantAll(t, sh, "orders", "1\n")
}

func TestTheBucketNeedsAlterOnTheCluster(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	sh := newShell(t)
	b, data, alice := newTestBackup(t), t.TempDir(), filepath.Join(t.TempDir(), "alice")
	readReady(t, sh.start(t, b.node("init", data, "--secure", "--bucket", b.dir)...))
	admin := func(args ...string) {
		sh.must(t, "", append(args, "--command-config", filepath.Join(data, cluster.AdminProperties))...)
	}
	admin("topic", "create", "orders", "salaries")
	admin("user", "add", "alice", "--generate", "--out", alice)
	admin("acl", "grant", "alice", "all", "topic", "orders")
	admin("acl", "grant", "alice", "describe", "cluster")
	awaitPoint(t, sh, "--command-config", filepath.Join(data, cluster.AdminProperties))
	admin("topic", "delete", "orders", "salaries")
	for _, args := range [][]string{{"topic", "undelete", "orders"}, {"topic", "restore", "salaries", "--as", "orders"}, {"topic", "undelete", "orders", "--cancel"}, {"bucket", "mark", "m"}, {"bucket", "unmark", "m"}} {
		if _, notes, code := sh.command("", append(args, "--command-config", alice)...); code != 2 || !strings.Contains(notes, "grant alice alter cluster") {
			t.Errorf("%v ends with %d and %q, want a refusal that names the right", args, code, notes)
		}
	}
	if got := sh.must(t, "", "topic", "undelete", "--command-config", alice); !strings.Contains(got, "orders") || strings.Contains(got, "salaries") {
		t.Errorf("alice sees\n%s\nwant orders alone", got)
	}
}

func TestAMarkKeepsItsPoint(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	sh := newShell(t)
	b := newTestBackup(t)
	flags := []string{"-b", readReady(t, sh.start(t, b.node("init", t.TempDir(), "--bucket", b.dir, "--set", "cluster.bucket.window.ms=1000")...))["client"]}
	awaitPoint(t, sh, flags...)
	sh.must(t, "", append([]string{"bucket", "mark", "before-migration"}, flags...)...)
	sh.fails(t, 2, "exists", append([]string{"bucket", "mark", "before-migration"}, flags...)...)
	sh.fails(t, 2, "is no name for a mark", append([]string{"bucket", "mark", "7"}, flags...)...)
	s := awaitStatus(t, sh, "three windows have passed", flags, func(s backupstatus.Status) bool { return s.Newest.Time.Sub(s.Marks[0].Time) > 3*time.Second })
	if s.Oldest.Number != s.Marks[0].Number {
		t.Errorf("the oldest point is %d, want the marked one, %d", s.Oldest.Number, s.Marks[0].Number)
	}
	sh.must(t, "", "bucket", "verify", b.dir, "--bucket-key-file", b.key, "--point", "before-migration")
	sh.must(t, "", append([]string{"bucket", "unmark", "before-migration"}, flags...)...)
	awaitStatus(t, sh, "the marked point goes", flags, func(now backupstatus.Status) bool { return now.Oldest.Number > s.Oldest.Number })
}

func TestLostObjectsAreFoundAndUploadedAgain(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	sh := newShell(t)
	for _, folder := range []string{"packs", "logs", "tables", "metadata", "points"} {
		t.Run(folder, func(t *testing.T) {
			t.Parallel()
			b := newTestBackup(t)
			flags := []string{"-b", readReady(t, sh.start(t, b.node("init", t.TempDir(), "--bucket", b.dir)...))["client"]}
			sh.must(t, "", append([]string{"topic", "create", "large", "small", "--partitions", "1"}, flags...)...)
			sh.must(t, "1\n", append([]string{"produce", "small"}, flags...)...)
			sh.must(t, strings.Repeat(strings.Repeat("x", 1000)+"\n", 9000), append([]string{"produce", "large", "--compression", "none"}, flags...)...)
			wait.Until(t, "there is a piece", func() bool { found, _ := filepath.Glob(b.dir + "/logs/*"); return len(found) > 0 })
			awaitPoint(t, sh, flags...)
			awaitPoint(t, sh, flags...)
			lost, _ := filepath.Glob(filepath.Join(b.dir, folder, "*"))
			for _, name := range lost {
				_ = os.Remove(name) // a temporary file is gone by itself
			}
			awaitStatus(t, sh, "the loss is reported and mended", flags, func(s backupstatus.Status) bool {
				return s.Damage != nil && s.NewestExact.Number > s.Damage.UpTo && strings.Contains(s.Trouble(), "has lost objects")
			})
			if _, got, _ := sh.command("", "bucket", "verify", b.dir, "--bucket-key-file", b.key, "--point", awaitPoint(t, sh, flags...)); !strings.Contains(got, "MB") {
				t.Errorf("verify prints %q, want all records", got)
			}
		})
	}
}
