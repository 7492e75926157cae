//go:build linux

package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/backupstatus"
)

// tieredNode is a node of a cluster with the tiered topic events. Commands go to the one that was started last.
type tieredNode struct {
	*runningCommand
	data  string
	ready map[string]string
}

func (b testBackup) startNode(t *testing.T, command, data string, more ...string) tieredNode {
	t.Helper()
	n := tieredNode{runningCommand: start(t, b.node(command, data, append([]string{"--bucket", b.dir}, more...)...)...), data: data}
	n.ready = readReady(t, n.runningCommand)
	t.Setenv("KRAFTGO_BOOTSTRAP_SERVER", n.ready["client"])
	return n
}

func (n tieredNode) stop(t *testing.T) {
	t.Helper()
	n.signal(t, syscall.SIGTERM)
	n.waitForExit(t, 0)
}

func (n tieredNode) segments() []string {
	names, _ := filepath.Glob(n.data + "/logs/events-0/*.log") // the pattern is valid
	return names
}

func startTiered(t *testing.T, b testBackup) tieredNode {
	n := b.startNode(t, "init", t.TempDir(), "--set", "cluster.tiering.new.topics=true")
	must(t, "", "topic", "create", "events", "--partitions", "1", "--replicas", "1", "--config", "local.retention.ms=1")
	return n
}

// produceToBucket writes lines, and waits until only the bucket has the offsets below end.
func produceToBucket(t *testing.T, lines string, end int64) {
	t.Helper()
	must(t, lines, "produce", "events")
	awaitLocalStart(t, end)
}

func awaitLocalStart(t *testing.T, end int64) {
	t.Helper()
	wait.Until(t, "the records leave the disk", func() bool {
		var topics []operate.TopicDescription
		out, _, _ := command("", "topic", "describe", "events", "--format", "json")
		return json.Unmarshal([]byte(out), &topics) == nil && topics[0].Partitions[0].Tiers != nil && topics[0].Partitions[0].Tiers.LocalStart == end
	})
}

func TestNothingTakesTheOnlyCopyAway(t *testing.T) {
	wait.Long(t)
	b := newTestBackup(t)
	n := startTiered(t, b)
	produceToBucket(t, "1\n2\n", 2)
	fails(t, 2, "backup.enable=false", "topic", "alter", "events", "--config", "backup.enable=false")
	fails(t, 2, "remote.log.delete.on.disable", "topic", "alter", "events", "--config", "remote.storage.enable=false")
	n.stop(t)
	must(t, "", "storage", "check", n.data)

	startFails(t, "was started without it", b.node("start", n.data)...)
	startFails(t, "was started without it", b.node("start", n.data, "--bucket", "none")...)
	startFails(t, "that backup is not found", b.node("start", n.data, "--bucket", t.TempDir())...)
	rotated := testBackup{b.dir, writePrivate(t, t.TempDir(), "key", strings.Repeat("n", 32))}
	startFails(t, "lacks the key", rotated.node("start", n.data, "--bucket", b.dir)...)

	moved := testBackup{t.TempDir(), b.key}
	if err := os.CopyFS(moved.dir, os.DirFS(b.dir)); err != nil {
		t.Fatal(err)
	}
	n = moved.startNode(t, "start", n.data)
	produceToBucket(t, "3\n", 3)
	wantAll(t, "events", "1\n2\n3\n")
	wantRecords(t, "1\n", "events", "--count", "1", "--from", "-1h")
	must(t, "", "group", "reset", "workers", "--share", "--topic", "events", "--to", "start", "--execute")
	wantRecords(t, "1\n2\n3\n", "events", "--count", "3", "--share", "workers")

	must(t, "", "topic", "delete", "events")
	must(t, "", "topic", "undelete", "events")
	wantAll(t, "events", "1\n2\n3\n")
	produceToBucket(t, "", 3)
	must(t, "", "topic", "alter", "events", "--config", "remote.storage.enable=false", "--config", "remote.log.delete.on.disable=true")
	must(t, "4\n", "produce", "events")
	wait.Until(t, "the tiered records are deleted", func() bool {
		out, _, _ := command("", "consume", "events", "--from", "start", "--until", "end")
		return out == "4\n"
	})
	n.stop(t)
	readReady(t, start(t, b.node("start", n.data, "--bucket", "none")...))
}

func TestANewReplicaCopiesNoTieredRecord(t *testing.T) {
	wait.Long(t)
	b := newTestBackup(t)
	first := startTiered(t, b)
	produceToBucket(t, "1\n2\n", 2)
	must(t, "", "topic", "alter", "events", "--config", "local.retention.ms=-2")
	second := b.startNode(t, "join", t.TempDir(), "--seed", first.ready["gossip"])
	must(t, "", "node", "drain", "1", "--watch")
	must(t, "3\n", "produce", "events")
	if got := second.segments(); len(got) != 1 || filepath.Base(got[0]) != fmt.Sprintf("%020d.log", 2) {
		t.Errorf("the new replica has the segments %v, want one from offset 2", got)
	}
	wantAll(t, "events", "1\n2\n3\n")
	second.stop(t)
	b.startNode(t, "start", second.data)
	wantAll(t, "events", "1\n2\n3\n")
}

// The commands take silence for the end of a compacted log. A bucket that hangs is silent too.
func TestCommandsDoNotTakeASilentBucketForTheEnd(t *testing.T) {
	wait.Long(t)
	b := newTestBackup(t)
	n := startTiered(t, b)
	produceToBucket(t, "1\n", 1)
	pieces, _ := filepath.Glob(b.dir + "/logs/*")
	if err := errors.Join(os.Remove(pieces[0]), syscall.Mkfifo(pieces[0], 0o600)); err != nil {
		t.Fatal(err)
	}
	var commands sync.WaitGroup
	for _, args := range [][]string{{"consume", "events", "--from", "start", "--until", "end"}, {"topic", "copy", "events", "copy"}} {
		commands.Go(func() {
			if out, notes, code := command("", args...); code == 0 {
				t.Errorf("%v succeeds without the record: %s%s", args, out, notes)
			}
		})
	}
	commands.Wait()
	n.stop(t)
}

// As the leader, such a replica would make all others delete their tiers.
func TestAFollowerThatHasLostItsTierGetsItAgain(t *testing.T) {
	wait.Long(t)
	b := newTestBackup(t)
	first := b.startNode(t, "init", t.TempDir())
	second := b.startNode(t, "join", t.TempDir(), "--seed", first.ready["gossip"])
	b.startNode(t, "join", t.TempDir(), "--seed", first.ready["gossip"])
	must(t, "", "topic", "create", "events", "--partitions", "1", "--replicas", "3", "--config", "local.retention.ms=1", "--config", "remote.storage.enable=true")
	produceToBucket(t, "1\n2\n", 2)
	wait.Until(t, "the second node gives up its files", func() bool { return len(second.segments()) == 0 })
	must(t, "", "cluster", "health", "--wait", "1m")
	second.stop(t)
	files := []string{second.data + "/logs/events-0/tier", second.data + "/logs/events-0/tier.copy"}
	for _, name := range files {
		if err := os.Remove(name); err != nil {
			t.Fatal(err)
		}
	}
	b.startNode(t, "start", second.data)
	wait.Until(t, "the tier is back", func() bool { _, err := os.Stat(files[0]); return err == nil })
}

// A piece that is lost while its records are on disk is uploaded again, and the older ones stay.
func TestALostPieceKeepsItsFiles(t *testing.T) {
	wait.Long(t)
	b := newTestBackup(t)
	n := startTiered(t, b)
	produceToBucket(t, "1\n", 1)
	must(t, "", "topic", "alter", "events", "--config", "local.retention.ms=-2")
	older, _ := filepath.Glob(b.dir + "/logs/*")
	large := strings.Repeat(strings.Repeat("x", 499_999)+"\n", 20)
	must(t, large, "produce", "events", "--compression", "none")
	var all []string
	wait.Until(t, "there is a further piece", func() bool {
		all, _ = filepath.Glob(b.dir + "/logs/????????????-????????????????")
		return len(all) > len(older)
	})
	awaitPoint(t)
	if err := os.Remove(all[len(all)-1]); err != nil {
		t.Fatal(err)
	}
	must(t, "", "topic", "alter", "events", "--config", "local.retention.ms=1")
	produceToBucket(t, "2\n", 22)
	n.stop(t)
	b.startNode(t, "start", n.data)
	if got := must(t, "", "consume", "events", "--from", "start", "--until", "end"); got != "1\n"+large+"2\n" {
		t.Errorf("the topic has %d lines, want all 22", strings.Count(got, "\n"))
	}
	must(t, "", "bucket", "verify", b.dir, "--bucket-key-file", b.key, "--point", awaitPoint(t))
}

func TestATakeOverLoadsOnlyTheTailAndStopsTheOriginal(t *testing.T) {
	wait.Long(t)
	b := newTestBackup(t)
	original := startTiered(t, b)
	produceToBucket(t, "1\n2\n", 2)
	produceToBucket(t, "3\n", 3)
	must(t, "", "topic", "alter", "events", "--config", "local.retention.ms=-2")
	point := awaitPoint(t)
	must(t, "", "topic", "trim", "events", "--until", "end", "--execute")
	awaitPoint(t)

	restored := b.startNode(t, "init", t.TempDir(), "--restore", b.dir, "--take-over", "--point", point)
	if got := restored.segments(); len(got) != 1 || filepath.Base(got[0]) != fmt.Sprintf("%020d.log", 2) {
		t.Errorf("the restored replica has the segments %v, want one from offset 2", got)
	}
	wait.Until(t, "the restored cluster takes points", func() bool {
		_, _, code := command("", "bucket", "status")
		if code != 0 { // both may have written a point with one number
			command("", "bucket", "adopt")
		}
		return code == 0
	})
	awaitStatus(t, "the original stops", []string{"-b", original.ready["client"]}, func(s backupstatus.Status) bool { return s.Problem != "" })
	fails(t, 2, "cannot be adopted", "bucket", "adopt", "-b", original.ready["client"])
	must(t, "", "topic", "alter", "events", "--config", "local.retention.ms=1")
	produceToBucket(t, "4\n", 4)
	wantAll(t, "events", "1\n2\n3\n4\n")
	must(t, "", "bucket", "verify", b.dir, "--bucket-key-file", b.key, "--point", awaitPoint(t))
}

// A cluster from an old copy of its disk has other records than the newest points. Its tier outlives them and their sweep.
func TestAnAdoptedBucketKeepsTheTier(t *testing.T) {
	wait.Long(t)
	b, copied := newTestBackup(t), t.TempDir()
	n := startTiered(t, b)
	produceToBucket(t, "1\n", 1)
	fails(t, 2, "nothing to adopt", "bucket", "adopt")
	n.stop(t)
	if err := os.CopyFS(copied, os.DirFS(n.data)); err != nil {
		t.Fatal(err)
	}
	n = b.startNode(t, "start", n.data)
	must(t, "", "topic", "delete", "events")
	awaitPoint(t)
	awaitPoint(t)
	n.stop(t)

	short := []string{"--set", "cluster.bucket.window.ms=2000"}
	n = b.startNode(t, "start", copied, short...)
	awaitStatus(t, "the copy stops", nil, func(s backupstatus.Status) bool { return strings.Contains(s.Problem, "bucket adopt") })
	must(t, "", "bucket", "adopt")
	produceToBucket(t, "2\n", 2)
	last := fmt.Sprintf("%s/points/%012s-*", b.dir, awaitPoint(t))
	wait.Until(t, "a sweep has passed the adoption", func() bool { names, _ := filepath.Glob(last); return len(names) == 0 })
	n.stop(t)
	b.startNode(t, "start", copied, short...)
	wantAll(t, "events", "1\n2\n")
}

// The bucket has records that an unclean election drops. The older ones stay, and the new history follows them.
func TestAnUncleanElectionKeepsTheOlderTier(t *testing.T) {
	wait.Long(t)
	b := newTestBackup(t)
	first := b.startNode(t, "init", t.TempDir())
	nodes := map[string]tieredNode{first.ready["broker"]: first}
	for range 2 {
		n := b.startNode(t, "join", t.TempDir(), "--seed", first.ready["gossip"])
		nodes[n.ready["broker"]] = n
	}
	must(t, "", "topic", "create", "events", "--partitions", "1", "--replicas", "2", "--config", "remote.storage.enable=true", "--config", "local.retention.ms=1",
		"--config", "min.insync.replicas=1", "--config", "unclean.leader.election.enable=true")
	produceToBucket(t, "1\n", 1)
	var topics []operate.TopicDescription
	if err := json.Unmarshal([]byte(must(t, "", "topic", "describe", "events", "--format", "json")), &topics); err != nil {
		t.Fatal(err)
	}
	replicas := topics[0].Partitions[0].Replicas
	ahead, behind := nodes[fmt.Sprint(replicas[0])], nodes[fmt.Sprint(replicas[1])]
	wait.Until(t, "the follower gives up its files", func() bool { _, err := os.Stat(behind.data + "/logs/events-0/tier"); return err == nil })
	must(t, "", "cluster", "health", "--wait", "1m")
	behind.stop(t)
	t.Setenv("KRAFTGO_BOOTSTRAP_SERVER", ahead.ready["client"])
	produceToBucket(t, "lost\nlost\n", 3)
	ahead.signal(t, syscall.SIGKILL)
	behind = b.startNode(t, "start", behind.data)
	produceToBucket(t, "2\n", 2)
	wantAll(t, "events", "1\n2\n")

	b.startNode(t, "start", ahead.data)
	must(t, "", "cluster", "health", "--wait", "1m")
	behind.stop(t)
	produceToBucket(t, "3\n", 3)
	wantAll(t, "events", "1\n2\n3\n")
	must(t, "", "topic", "restore", "events", "--as", "copy", "--point", awaitPoint(t))
	wantAll(t, "copy", "1\n2\n3\n")
}

func TestAMirrorHasItsOwnTiering(t *testing.T) {
	wait.Long(t)
	source := startTiered(t, newTestBackup(t))
	produceToBucket(t, "1\n2\n", 2)
	must(t, "", "topic", "alter", "events", "--config", "remote.log.delete.on.disable=true")
	newTestBackup(t).startNode(t, "init", t.TempDir(), "--set", "cluster.tiering.new.topics=true", "--set", "log.local.retention.ms=1")
	must(t, "", "mirror", "create", "old", "--from", source.ready["client"])
	awaitLocalStart(t, 2)
	must(t, "", "topic", "alter", "events", "--config", "local.retention.ms=-2", "--config", "max.message.bytes=77777", "-b", source.ready["client"])
	must(t, "3\n", "produce", "events", "-b", source.ready["client"])
	var described string
	wait.Until(t, "the mirror follows the settings", func() bool {
		described = must(t, "", "topic", "describe", "events")
		return strings.Contains(described, "77777")
	})
	if !strings.Contains(described, "remote.storage.enable=true") || strings.Contains(described, "local.retention") || strings.Contains(described, "delete.on.disable") {
		t.Errorf("the copy is\n%s\nwant it tiered, without the source's settings for that", described)
	}
	awaitLocalStart(t, 3)
	must(t, "", "mirror", "verify", "old")
	must(t, "", "mirror", "cutover", "old")
	produceToBucket(t, "4\n", 4)
	wantAll(t, "events", "1\n2\n3\n4\n")
}

// The new topic has the pieces of the old one, also after a sweep has passed all points of that.
func TestUndeleteLeavesTieredRecordsInTheBucket(t *testing.T) {
	wait.Long(t)
	b, short := newTestBackup(t), []string{"--set", "cluster.tiering.new.topics=true", "--set", "cluster.bucket.window.ms=4000"}
	n := b.startNode(t, "init", t.TempDir(), short...)
	must(t, "", "topic", "create", "events", "--partitions", "1", "--config", "local.retention.ms=1")
	produceToBucket(t, "1\n2\n", 2)
	produceToBucket(t, "3\n", 3)
	must(t, "", "bucket", "mark", "slow-machine")
	must(t, "", "topic", "delete", "events")
	must(t, "", "topic", "undelete", "events", "--config", "local.retention.ms=-2")
	must(t, "", "bucket", "unmark", "slow-machine")
	if got := n.segments(); len(got) != 1 || filepath.Base(got[0]) != fmt.Sprintf("%020d.log", 2) {
		t.Errorf("the replica has the segments %v, want one from offset 2", got)
	}
	last := fmt.Sprintf("%s/points/%012s-*", b.dir, awaitPoint(t))
	wait.Until(t, "a sweep has passed the deletion", func() bool { names, _ := filepath.Glob(last); return len(names) == 0 })
	n.stop(t)
	b.startNode(t, "start", n.data, short...)
	wantAll(t, "events", "1\n2\n3\n")
}
