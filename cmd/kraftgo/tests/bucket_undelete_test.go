//go:build linux || darwin

package tests

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

// startBackedUp starts nodes that take a point only at their start and on request, and returns the address of the first.
func startBackedUp(t *testing.T, sh *commandtest.Shell, b commandtest.Backup, nodes int) string {
	t.Helper()
	flags := []string{"--bucket", b.Dir, "--set", "cluster.bucket.interval.ms=3600000"}
	node := func(command string, more ...string) []string {
		args := b.Node(command, t.TempDir(), more...)
		return append(append(args[:5:5], args[7:]...), flags...)
	}
	first := commandtest.ReadReady(t, sh.Start(t, node("init")...))
	for range nodes - 1 {
		commandtest.ReadReady(t, sh.Start(t, node("join", "--seed", first["gossip"])...))
	}
	awaitStatus(t, sh, "there is a point", []string{"-b", first["client"]}, func(s backupstatus.Status) bool { return s.Newest != nil })
	sh.Setenv("KRAFTGO_BOOTSTRAP_SERVER", first["client"])
	sh.WaitForAgreement(t)
	return first["client"]
}

func wantRecords(t *testing.T, sh *commandtest.Shell, want string, args ...string) {
	t.Helper()
	if got := sh.Must(t, "", append([]string{"consume"}, args...)...); got != want {
		t.Errorf("consume %v prints %q, want %q", args, got, want)
	}
}

func wantAll(t *testing.T, sh *commandtest.Shell, topic, want string) {
	t.Helper()
	wantRecords(t, sh, want, topic, "--from", "start", "--until", "end")
}

// No point has the last records, offsets and settings before the deletion.
func TestUndeleteBringsBackAllThatWasAcknowledged(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	startBackedUp(t, sh, commandtest.NewBackup(t), 3)
	sh.Must(t, "", "topic", "create", "orders", "--partitions", "1", "--replicas", "3")
	sh.WaitForTopic(t, "orders")
	sh.Must(t, "1\n2\n", "produce", "orders")
	wantRecords(t, sh, "1\n", "orders", "--from", "start", "--count", "1", "--group", "billing")
	sh.Must(t, "", "bucket", "mark", "early")
	sh.Must(t, "3\n4\n", "produce", "orders")
	wantRecords(t, sh, "2\n3\n", "orders", "--count", "2", "--group", "billing")
	sh.Must(t, "", "group", "reset", "workers", "--share", "--topic", "orders", "--to", "offset:2", "--execute")
	sh.Must(t, "", "topic", "alter", "orders", "--config", "retention.ms=999999999")
	sh.Must(t, "", "group", "reset", "retired", "--topic", "orders", "--to", "end", "--execute")
	sh.Must(t, "", "group", "delete", "retired")
	if _, notes, _ := sh.Run("", "topic", "delete", "orders"); !strings.Contains(notes, "'kraftgo topic undelete orders' brings it back") {
		t.Errorf("topic delete notes %q, want how to bring the topic back", notes)
	}
	sh.WaitForAgreement(t)
	if _, got, _ := sh.Run("", "topic", "undelete", "orders"); !strings.Contains(got, "4 offsets, and the positions of 2 groups") {
		t.Errorf("topic undelete prints %q, want 4 offsets and 2 groups", got)
	}
	sh.WaitForTopic(t, "orders")
	sh.Must(t, "5\n", "produce", "orders")
	wantAll(t, sh, "orders", "1\n2\n3\n4\n5\n")
	wantRecords(t, sh, "4\n", "orders", "--count", "1", "--group", "billing")
	wantRecords(t, sh, "3\n", "orders", "--count", "1", "--share", "workers")
	if got := sh.Must(t, "", "topic", "describe", "orders"); !strings.Contains(got, "retention.ms=999999999") {
		t.Errorf("the topic is\n%s\nwant its last retention", got)
	}
	sh.Must(t, "", "topic", "compare", "orders")

	sh.Fails(t, 2, "give another name with --as", "topic", "restore", "orders", "--point", "early")
	sh.Must(t, "", "topic", "restore", "orders", "--point", "early", "--as", "then")
	sh.WaitForTopic(t, "then")
	wantAll(t, sh, "then", "1\n2\n")
	if got := sh.Must(t, "", "topic", "describe", "then"); !strings.Contains(got, "retention.ms=-1") {
		t.Errorf("the copy is\n%s\nwant that it keeps its records", got)
	}
	sh.Must(t, "", "topic", "delete", "orders")
	sh.Fails(t, 2, "choose one with --id", "topic", "undelete", "orders")
	var deleted []backupstatus.DeletedTopic
	if err := json.Unmarshal([]byte(sh.Must(t, "", "topic", "undelete", "--format", "json")), &deleted); err != nil || len(deleted) != 2 {
		t.Fatalf("the deleted topics are %v (error %v), want two", deleted, err)
	}
	sh.Must(t, "", "topic", "undelete", "orders", "--id", deleted[0].ID, "--as", "newest")
	wantAll(t, sh, "newest", "1\n2\n3\n4\n5\n")
	sh.Must(t, "", "topic", "restore", "orders", "--point", "early")
	wantRecords(t, sh, "2\n", "orders", "--count", "1", "--group", "billing")
}

func TestUndeleteAbortsOpenTransactionsAndForgetsProducers(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	address := startBackedUp(t, sh, commandtest.NewBackup(t), 1)
	sh.Must(t, "", "topic", "create", "orders", "--partitions", "1")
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
	sh.Must(t, "", "topic", "delete", "orders")
	if _, notes, _ := sh.Run("", "topic", "undelete", "orders"); !strings.Contains(notes, "aborted the open transaction") {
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
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	b := commandtest.NewBackup(t)
	startBackedUp(t, sh, b, 1)
	sh.Must(t, "", "topic", "create", "orders", "scratch", "--partitions", "1")
	sh.Must(t, "", "topic", "alter", "scratch", "--config", "backup.enable=false")
	sh.Must(t, "1\n", "produce", "orders")
	if _, notes, _ := sh.Run("", "topic", "delete", "orders", "scratch"); !strings.Contains(notes, "no backup has topic scratch") {
		t.Errorf("topic delete notes %q, want that scratch is gone for good", notes)
	}
	sh.Must(t, "", "bucket", "mark", "saved")
	packs, _ := filepath.Glob(b.Dir + "/packs/*")
	// A directory in the place of an object cannot be read, and is not missing either.
	if len(packs) != 1 || os.Rename(packs[0], b.Key+".pack") != nil || os.Mkdir(packs[0], 0o700) != nil {
		t.Fatalf("the bucket has the packs %v, want one to hide", packs)
	}
	sh.Must(t, "", "topic", "undelete", "orders", "--no-wait")
	sh.Fails(t, 2, "is being restored", "topic", "create", "orders")
	wait.Until(t, "the status says why the restore waits", func() bool {
		out, _, _ := sh.Run("", "bucket", "status")
		return strings.Contains(out, "the restore waits: broker 1")
	})
	sh.Must(t, "", "topic", "undelete", "orders", "--cancel")
	if err := os.Remove(packs[0]); err != nil {
		t.Fatal(err)
	}
	sh.Fails(t, 2, "the object is missing", "topic", "undelete", "orders")
	if err := os.Rename(b.Key+".pack", packs[0]); err != nil {
		t.Fatal(err)
	}
	sh.Must(t, "", "topic", "undelete", "orders")
	wantAll(t, sh, "orders", "1\n")
}

// The restore waits for the offsets of groups, while its log is filled and not assigned yet.
func TestALogDirectoryThatReturnsLeavesARestoreAlone(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	b, data, second := commandtest.NewBackup(t), t.TempDir(), filepath.Join(t.TempDir(), "second")
	rename := func(from, to string) {
		if err := os.Rename(from, to); err != nil {
			t.Fatal(err)
		}
	}
	node := sh.Start(t, b.Node("init", data, "--set", "log.dirs="+second)...)
	commandtest.ReadReady(t, node)
	node.Signal(t, syscall.SIGTERM)
	node.WaitForExit(t, 0)
	rename(second, second+".away")
	args := b.Node("start", data, "--set", "log.dirs="+second, "--bucket", b.Dir, "--set", "cluster.bucket.interval.ms=3600000")
	node = sh.Start(t, append(args[:5:5], args[7:]...)...)
	sh.Setenv("KRAFTGO_BOOTSTRAP_SERVER", commandtest.ReadReady(t, node)["client"])
	awaitStatus(t, sh, "there is a point", nil, func(s backupstatus.Status) bool { return s.Newest != nil })
	sh.Must(t, "", "topic", "create", "orders", "--partitions", "1")
	sh.Must(t, "", "group", "reset", "billing", "--topic", "orders", "--to", "end", "--execute")
	sh.Must(t, "", "bucket", "mark", "offsets")
	packs, _ := filepath.Glob(b.Dir + "/packs/*")
	sh.Must(t, "1\n", "produce", "orders")
	sh.Must(t, "", "topic", "delete", "orders")
	sh.Must(t, "", "bucket", "mark", "records")
	if rename(packs[0], b.Key+".pack"); os.Mkdir(packs[0], 0o700) != nil {
		t.Fatal("could not hide the pack with the offsets")
	}
	sh.Must(t, "", "topic", "undelete", "orders", "--no-wait")
	wait.Until(t, "the restore waits", func() bool {
		out, _, _ := sh.Run("", "bucket", "status")
		return strings.Contains(out, "the restore waits")
	})
	rename(second+".away", second)
	node.WaitForStderr(t, "works again")
	sh.Must(t, "", "topic", "create", "later") // is placed after the directory has returned
	_ = os.Remove(packs[0])                    // the rename fails otherwise
	rename(b.Key+".pack", packs[0])
	wait.Until(t, "the topic is back", func() bool { return strings.Contains(sh.Must(t, "", "topic", "list"), "orders") })
	wantAll(t, sh, "orders", "1\n")
}

func TestTheBucketNeedsAlterOnTheCluster(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	b, data, alice := commandtest.NewBackup(t), t.TempDir(), filepath.Join(t.TempDir(), "alice")
	commandtest.ReadReady(t, sh.Start(t, b.Node("init", data, "--secure", "--bucket", b.Dir)...))
	admin := func(args ...string) {
		sh.Must(t, "", append(args, "--command-config", filepath.Join(data, datadir.AdminPropertiesName))...)
	}
	admin("topic", "create", "orders", "salaries")
	admin("user", "add", "alice", "--generate", "--out", alice)
	admin("acl", "grant", "alice", "all", "topic", "orders")
	admin("acl", "grant", "alice", "describe", "cluster")
	awaitPoint(t, sh, "--command-config", filepath.Join(data, datadir.AdminPropertiesName))
	admin("topic", "delete", "orders", "salaries")
	for _, args := range [][]string{{"topic", "undelete", "orders"}, {"topic", "restore", "salaries", "--as", "orders"}, {"topic", "undelete", "orders", "--cancel"}, {"bucket", "mark", "m"}, {"bucket", "unmark", "m"}} {
		if _, notes, code := sh.Run("", append(args, "--command-config", alice)...); code != 2 || !strings.Contains(notes, "grant alice alter cluster") {
			t.Errorf("%v ends with %d and %q, want a refusal that names the right", args, code, notes)
		}
	}
	if got := sh.Must(t, "", "topic", "undelete", "--command-config", alice); !strings.Contains(got, "orders") || strings.Contains(got, "salaries") {
		t.Errorf("alice sees\n%s\nwant orders alone", got)
	}
}

func TestAMarkKeepsItsPoint(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	b := commandtest.NewBackup(t)
	flags := []string{"-b", commandtest.ReadReady(t, sh.Start(t, b.Node("init", t.TempDir(), "--bucket", b.Dir, "--set", "cluster.bucket.window.ms=1000")...))["client"]}
	awaitPoint(t, sh, flags...)
	sh.Must(t, "", append([]string{"bucket", "mark", "before-migration"}, flags...)...)
	sh.Fails(t, 2, "exists", append([]string{"bucket", "mark", "before-migration"}, flags...)...)
	sh.Fails(t, 2, "is no name for a mark", append([]string{"bucket", "mark", "7"}, flags...)...)
	s := awaitStatus(t, sh, "three windows have passed", flags, func(s backupstatus.Status) bool { return s.Newest.Time.Sub(s.Marks[0].Time) > 3*time.Second })
	if s.Oldest.Number != s.Marks[0].Number {
		t.Errorf("the oldest point is %d, want the marked one, %d", s.Oldest.Number, s.Marks[0].Number)
	}
	sh.Must(t, "", "bucket", "verify", b.Dir, "--bucket-key-file", b.Key, "--point", "before-migration")
	sh.Must(t, "", append([]string{"bucket", "unmark", "before-migration"}, flags...)...)
	awaitStatus(t, sh, "the marked point goes", flags, func(now backupstatus.Status) bool { return now.Oldest.Number > s.Oldest.Number })
}

func TestLostObjectsAreFoundAndUploadedAgain(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	for _, folder := range []string{"packs", "logs", "tables", "metadata", "points"} {
		t.Run(folder, func(t *testing.T) {
			t.Parallel()
			b := commandtest.NewBackup(t)
			args := b.Node("init", t.TempDir(), "--bucket", b.Dir)
			if folder == "logs" {
				args = append(args, forFullPieces...)
			}
			flags := []string{"-b", commandtest.ReadReady(t, sh.Start(t, args...))["client"]}
			sh.Must(t, "", append([]string{"topic", "create", "large", "small", "--partitions", "1"}, flags...)...)
			sh.Must(t, "1\n", append([]string{"produce", "small"}, flags...)...)
			sh.Must(t, strings.Repeat(strings.Repeat("x", 1000)+"\n", 9000), append([]string{"produce", "large", "--compression", "none"}, flags...)...)
			wait.Until(t, "there is a piece", func() bool { found, _ := filepath.Glob(b.Dir + "/logs/*"); return len(found) > 0 })
			awaitPoint(t, sh, flags...)
			awaitPoint(t, sh, flags...)
			lost, _ := filepath.Glob(filepath.Join(b.Dir, folder, "*"))
			for _, name := range lost {
				_ = os.Remove(name) // a temporary file is gone by itself
			}
			// Each point is followed by one random sample, so the search takes points, and no fixed time.
			for range 100 {
				if awaitStatus(t, sh, "there is a status", flags, func(backupstatus.Status) bool { return true }).Damage != nil {
					break
				}
				awaitPoint(t, sh, flags...)
			}
			awaitStatus(t, sh, "the loss is reported and mended", flags, func(s backupstatus.Status) bool {
				return s.Damage != nil && s.NewestExact.Number > s.Damage.UpTo && strings.Contains(s.Trouble(), "has lost objects")
			})
			if _, got, _ := sh.Run("", "bucket", "verify", b.Dir, "--bucket-key-file", b.Key, "--point", awaitPoint(t, sh, flags...)); !strings.Contains(got, "MB") {
				t.Errorf("verify prints %q, want all records", got)
			}
		})
	}
}

func TestTheDryRunOfARestoreRefusesWhatTheRestoreDoes(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	startBackedUp(t, sh, commandtest.NewBackup(t), 1)
	for _, line := range []string{"bucket mark early", "topic create t gone", "bucket mark late", "topic delete gone"} {
		sh.Ends(t, 0, "", line)
	}
	for line, reason := range map[string]string{
		"topic restore t --point early --as copy":          `has no topic "t"`,
		"topic restore t --as copy --config retention.x=1": "retention.x",
		"topic undelete gone --as t":                       "topic t exists",
		"topic undelete other":                             "no such deleted topic",
	} {
		sh.Fails(t, 2, reason, strings.Fields(line+" --dry-run")...)
		sh.Fails(t, 2, reason, strings.Fields(line)...)
	}
	sh.Ends(t, 1, "", "topic restore t --cancel --dry-run", "give only one")
	sh.Ends(t, 0, "", "topic restore t --point late --as copy --dry-run", "would restore topic copy")
	sh.Ends(t, 0, "", "topic undelete gone --dry-run", "would restore topic gone")
	sh.Ends(t, 0, "", "topic create copy gone") // their names are neither taken nor reserved
}
