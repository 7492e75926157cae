//go:build linux || darwin

package tests

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

// tieredNode is a node of a cluster with the tiered topic events. Commands go to the one that was started last.
type tieredNode struct {
	*commandtest.RunningCommand
	data  string
	ready map[string]string
}

func startTieredNode(t *testing.T, sh *commandtest.Shell, b commandtest.Backup, command, data string, more ...string) tieredNode {
	t.Helper()
	n := tieredNode{RunningCommand: sh.Start(t, b.Node(command, data, append([]string{"--bucket", b.Dir}, more...)...)...), data: data}
	n.ready = commandtest.ReadReady(t, n.RunningCommand)
	sh.Setenv("KRAFTGO_BOOTSTRAP_SERVER", n.ready["client"])
	return n
}

func (n tieredNode) stop(t *testing.T) {
	t.Helper()
	n.Signal(t, syscall.SIGTERM)
	n.WaitForExit(t, 0)
}

func (n tieredNode) segments() []string {
	names, _ := filepath.Glob(n.data + "/logs/events-0/*.log") // the pattern is valid
	return names
}

func startTiered(t *testing.T, sh *commandtest.Shell, b commandtest.Backup, more ...string) tieredNode {
	n := startTieredNode(t, sh, b, "init", t.TempDir(), append(more, "--set", "cluster.tiering.new.topics=true")...)
	sh.Must(t, "", "topic", "create", "events", "--partitions", "1", "--replicas", "1", "--config", "local.retention.ms=1")
	return n
}

// produceToBucket writes lines, and waits until only the bucket has the offsets below end.
func produceToBucket(t *testing.T, sh *commandtest.Shell, lines string, end int64) {
	t.Helper()
	sh.Must(t, lines, "produce", "events")
	awaitLocalStart(t, sh, end)
}

func awaitLocalStart(t *testing.T, sh *commandtest.Shell, end int64) {
	t.Helper()
	wait.Until(t, "the records leave the disk", func() bool {
		var topics []operate.TopicDescription
		out, _, _ := sh.Run("", "topic", "describe", "events", "--format", "json")
		return json.Unmarshal([]byte(out), &topics) == nil && topics[0].Partitions[0].Tiers != nil && topics[0].Partitions[0].Tiers.LocalStart == end
	})
}

func TestARepairLeavesALostSegmentToTheBucket(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh, b := commandtest.NewShell(t), commandtest.NewBackup(t)
	n := startTiered(t, sh, b)
	produceToBucket(t, sh, "1\n", 1)
	sh.Must(t, "", "config", "set", "topic", "events", "local.retention.ms=1h", "segment.ms=1")
	for _, line := range []string{"2\n", "3\n", "4\n"} {
		sh.Must(t, line, "produce", "events")
		awaitPoint(t, sh)
	}
	n.stop(t)
	if err := os.Remove(n.segments()[0]); err != nil {
		t.Fatal(err)
	}
	sh.Fails(t, 1, "cannot be repaired", "storage", "repair", n.data, "--yes")
	startTieredNode(t, sh, b, "start", n.data)
	sh.Must(t, "", "topic", "elect", "events:0", "--unclean")
	wantAll(t, sh, "events", "1\n2\n3\n4\n")
}

func TestNothingTakesTheOnlyCopyAway(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	b := commandtest.NewBackup(t)
	n := startTiered(t, sh, b)
	produceToBucket(t, sh, "1\n2\n", 2)
	sh.Fails(t, 2, "backup.enable=false", "topic", "alter", "events", "--config", "backup.enable=false")
	sh.Fails(t, 2, "remote.log.delete.on.disable", "topic", "alter", "events", "--config", "remote.storage.enable=false")
	n.stop(t)
	sh.Must(t, "", "storage", "check", n.data)

	startFails(t, sh, "was started without it", b.Node("start", n.data, "--bucket", "none")...)
	startFails(t, sh, "on these topics: events", b.Node("start", n.data, "--bucket", "none")...)
	startFails(t, sh, "that backup is not found", b.Node("start", n.data, "--bucket", t.TempDir())...)
	rotated := commandtest.Backup{Dir: b.Dir, Key: commandtest.WritePrivate(t, t.TempDir(), "key", strings.Repeat("n", 32))}
	startFails(t, sh, "lacks the key", rotated.Node("start", n.data, "--bucket", b.Dir)...)
	// The starts that were refused have not replaced the bucket and the key that the node remembers.
	n = startWithoutFlags(t, sh, n.data)
	wantAll(t, sh, "events", "1\n2\n")
	n.stop(t)

	moved := commandtest.Backup{Dir: t.TempDir(), Key: b.Key}
	if err := os.CopyFS(moved.Dir, os.DirFS(b.Dir)); err != nil {
		t.Fatal(err)
	}
	n = startTieredNode(t, sh, moved, "start", n.data)
	produceToBucket(t, sh, "3\n", 3)
	wantAll(t, sh, "events", "1\n2\n3\n")
	wantRecords(t, sh, "1\n", "events", "--count", "1", "--from", "-1h")
	sh.Must(t, "", "group", "reset", "workers", "--share", "--topic", "events", "--to", "start", "--execute")
	wantRecords(t, sh, "1\n2\n3\n", "events", "--count", "3", "--share", "workers")

	sh.Must(t, "", "topic", "delete", "events")
	sh.Must(t, "", "topic", "undelete", "events")
	wantAll(t, sh, "events", "1\n2\n3\n")
	produceToBucket(t, sh, "", 3)
	sh.Must(t, "", "topic", "alter", "events", "--config", "remote.storage.enable=false", "--config", "remote.log.delete.on.disable=true")
	sh.Must(t, "4\n", "produce", "events")
	wait.Until(t, "the tiered records are deleted", func() bool {
		out, _, _ := sh.Run("", "consume", "events", "--from", "start", "--until", "end")
		return out == "4\n"
	})
	n.stop(t)
	commandtest.ReadReady(t, sh.Start(t, b.Node("start", n.data, "--bucket", "none")...))
}

func TestANewReplicaCopiesNoTieredRecord(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	b := commandtest.NewBackup(t)
	first := startTiered(t, sh, b)
	produceToBucket(t, sh, "1\n2\n", 2)
	sh.Must(t, "", "topic", "alter", "events", "--config", "local.retention.ms=-2")
	second := startTieredNode(t, sh, b, "join", t.TempDir(), "--seed", first.ready["gossip"])
	sh.Must(t, "", "node", "drain", "1", "--watch")
	sh.WaitForAgreement(t)
	sh.Must(t, "3\n", "produce", "events")
	if got := second.segments(); len(got) != 1 || filepath.Base(got[0]) != fmt.Sprintf("%020d.log", 2) {
		t.Errorf("the new replica has the segments %v, want one from offset 2", got)
	}
	wantAll(t, sh, "events", "1\n2\n3\n")
	second.stop(t)
	startTieredNode(t, sh, b, "start", second.data)
	wantAll(t, sh, "events", "1\n2\n3\n")
}

// The commands take silence for the end of a compacted log. A bucket that hangs is silent too.
func TestCommandsDoNotTakeASilentBucketForTheEnd(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	b := commandtest.NewBackup(t)
	n := startTiered(t, sh, b)
	produceToBucket(t, sh, "1\n", 1)
	pieces, _ := filepath.Glob(b.Dir + "/logs/*")
	if err := errors.Join(os.Remove(pieces[0]), syscall.Mkfifo(pieces[0], 0o600)); err != nil {
		t.Fatal(err)
	}
	var commands sync.WaitGroup
	for _, args := range [][]string{{"consume", "events", "--from", "start", "--until", "end"}, {"topic", "copy", "events", "copy"}} {
		commands.Go(func() {
			if out, notes, code := sh.Run("", args...); code == 0 {
				t.Errorf("%v succeeds without the record: %s%s", args, out, notes)
			}
		})
	}
	commands.Wait()
	n.stop(t)
}

// As the leader, such a replica would make all others delete their tiers.
func TestAFollowerThatHasLostItsTierGetsItAgain(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	b := commandtest.NewBackup(t)
	first := startTieredNode(t, sh, b, "init", t.TempDir())
	second := startTieredNode(t, sh, b, "join", t.TempDir(), "--seed", first.ready["gossip"])
	startTieredNode(t, sh, b, "join", t.TempDir(), "--seed", first.ready["gossip"])
	sh.Must(t, "", "topic", "create", "events", "--partitions", "1", "--replicas", "3", "--config", "local.retention.ms=1", "--config", "remote.storage.enable=true")
	sh.WaitForTopic(t, "events")
	produceToBucket(t, sh, "1\n2\n", 2)
	wait.Until(t, "the second node gives up its files", func() bool { return len(second.segments()) == 0 })
	sh.Must(t, "", "cluster", "health", "--wait", "1m")
	second.stop(t)
	files := []string{second.data + "/logs/events-0/tier", second.data + "/logs/events-0/tier.copy"}
	for _, name := range files {
		if err := os.Remove(name); err != nil {
			t.Fatal(err)
		}
	}
	startTieredNode(t, sh, b, "start", second.data)
	wait.Until(t, "the tier is back", func() bool { _, err := os.Stat(files[0]); return err == nil })
}

// A piece that is lost while its records are on disk is uploaded again, and the older ones stay.
func TestALostPieceKeepsItsFiles(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	b := commandtest.NewBackup(t)
	n := startTiered(t, sh, b, forFullPieces...)
	produceToBucket(t, sh, "1\n", 1)
	sh.Must(t, "", "topic", "alter", "events", "--config", "local.retention.ms=-2")
	older, _ := filepath.Glob(b.Dir + "/logs/*")
	large := strings.Repeat(strings.Repeat("x", 499_999)+"\n", 20)
	sh.Must(t, large, "produce", "events", "--compression", "none")
	var all []string
	wait.Until(t, "there is a further piece", func() bool {
		all, _ = filepath.Glob(b.Dir + "/logs/????????????-????????????????")
		return len(all) > len(older)
	})
	awaitPoint(t, sh)
	if err := os.Remove(all[len(all)-1]); err != nil {
		t.Fatal(err)
	}
	sh.Must(t, "", "topic", "alter", "events", "--config", "local.retention.ms=1")
	produceToBucket(t, sh, "2\n", 22)
	n.stop(t)
	startTieredNode(t, sh, b, "start", n.data)
	if got := sh.Must(t, "", "consume", "events", "--from", "start", "--until", "end"); got != "1\n"+large+"2\n" {
		t.Errorf("the topic has %d lines, want all 22", strings.Count(got, "\n"))
	}
	sh.Must(t, "", "bucket", "verify", b.Dir, "--bucket-key-file", b.Key, "--point", awaitPoint(t, sh))
}

func TestATakeOverLoadsOnlyTheTailAndStopsTheOriginal(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	b := commandtest.NewBackup(t)
	original := startTiered(t, sh, b)
	produceToBucket(t, sh, "1\n2\n", 2)
	produceToBucket(t, sh, "3\n", 3)
	sh.Must(t, "", "topic", "alter", "events", "--config", "local.retention.ms=-2")
	point := awaitPoint(t, sh)
	sh.Must(t, "", "topic", "trim", "events", "--until", "end", "--execute")
	awaitPoint(t, sh)

	restored := startTieredNode(t, sh, b, "init", t.TempDir(), "--restore", b.Dir, "--take-over", "--point", point)
	if got := restored.segments(); len(got) != 1 || filepath.Base(got[0]) != fmt.Sprintf("%020d.log", 2) {
		t.Errorf("the restored replica has the segments %v, want one from offset 2", got)
	}
	awaitStatus(t, sh, "the original stops", []string{"-b", original.ready["client"]}, func(s backupstatus.Status) bool { return s.Problem != "" })
	// Both may have written a point with one number. That shows only when the next point begins.
	// These are the manual's steps for an original that still runs.
	before := awaitStatus(t, sh, "the restored cluster has a point", nil, func(s backupstatus.Status) bool { return s.Newest != nil })
	awaitStatus(t, sh, "the restored cluster takes more points", nil, func(s backupstatus.Status) bool {
		if strings.Contains(s.Problem, "which this cluster does not know") {
			sh.Run("", "bucket", "adopt")
		}
		return s.Problem == "" && s.Newest != nil && s.Newest.Number > before.Newest.Number+1
	})
	sh.Fails(t, 2, "cannot be adopted", "bucket", "adopt", "-b", original.ready["client"])
	sh.Must(t, "", "topic", "alter", "events", "--config", "local.retention.ms=1")
	produceToBucket(t, sh, "4\n", 4)
	wantAll(t, sh, "events", "1\n2\n3\n4\n")
	sh.Must(t, "", "bucket", "verify", b.Dir, "--bucket-key-file", b.Key, "--point", awaitPoint(t, sh))
}

// A cluster from an old copy of its disk has other records than the newest points. Its tier outlives them and their sweep.
func TestAnAdoptedBucketKeepsTheTier(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	b, copied := commandtest.NewBackup(t), t.TempDir()
	n := startTiered(t, sh, b)
	produceToBucket(t, sh, "1\n", 1)
	sh.Fails(t, 2, "nothing to adopt", "bucket", "adopt")
	n.stop(t)
	if err := os.CopyFS(copied, os.DirFS(n.data)); err != nil {
		t.Fatal(err)
	}
	n = startTieredNode(t, sh, b, "start", n.data)
	sh.Must(t, "", "topic", "delete", "events")
	awaitPoint(t, sh)
	awaitPoint(t, sh)
	n.stop(t)

	short := []string{"--set", "cluster.bucket.window.ms=2000"}
	n = startTieredNode(t, sh, b, "start", copied, short...)
	awaitStatus(t, sh, "the copy stops", nil, func(s backupstatus.Status) bool { return strings.Contains(s.Problem, "bucket adopt") })
	sh.Must(t, "", "bucket", "adopt")
	produceToBucket(t, sh, "2\n", 2)
	last := fmt.Sprintf("%s/points/%012s-*", b.Dir, awaitPoint(t, sh))
	wait.Until(t, "a sweep has passed the adoption", func() bool { names, _ := filepath.Glob(last); return len(names) == 0 })
	n.stop(t)
	startTieredNode(t, sh, b, "start", copied, short...)
	wantAll(t, sh, "events", "1\n2\n")
}

// The bucket has records that the leader of an unclean election lacks. It takes them before its first write.
func TestAnUncleanElectionKeepsTheTier(t *testing.T) {
	tier.Second(t)
	kraftgotest.MovesMembers(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	b := commandtest.NewBackup(t)
	first := startTieredNode(t, sh, b, "init", t.TempDir())
	nodes := map[string]tieredNode{first.ready["broker"]: first}
	for range 2 {
		n := startTieredNode(t, sh, b, "join", t.TempDir(), "--seed", first.ready["gossip"])
		nodes[n.ready["broker"]] = n
	}
	sh.Must(t, "", "topic", "create", "events", "--partitions", "1", "--replicas", "2", "--config", "remote.storage.enable=true", "--config", "local.retention.ms=1",
		"--config", "min.insync.replicas=1", "--config", "unclean.leader.election.enable=true")
	sh.WaitForTopic(t, "events")
	produceToBucket(t, sh, "1\n", 1)
	var topics []operate.TopicDescription
	if err := json.Unmarshal([]byte(sh.Must(t, "", "topic", "describe", "events", "--format", "json")), &topics); err != nil {
		t.Fatal(err)
	}
	replicas := topics[0].Partitions[0].Replicas
	ahead, behind := nodes[fmt.Sprint(replicas[0])], nodes[fmt.Sprint(replicas[1])]
	wait.Until(t, "the follower gives up its files", func() bool { _, err := os.Stat(behind.data + "/logs/events-0/tier"); return err == nil })
	sh.Must(t, "", "cluster", "health", "--wait", "1m")
	behind.stop(t)
	sh.Setenv("KRAFTGO_BOOTSTRAP_SERVER", ahead.ready["client"])
	produceToBucket(t, sh, "missed\nmissed\n", 3)
	ahead.Signal(t, syscall.SIGKILL)
	behind = startTieredNode(t, sh, b, "start", behind.data)
	produceToBucket(t, sh, "2\n", 4)
	wantAll(t, sh, "events", "1\nmissed\nmissed\n2\n")

	startTieredNode(t, sh, b, "start", ahead.data)
	sh.Must(t, "", "cluster", "health", "--wait", "1m")
	behind.stop(t)
	produceToBucket(t, sh, "3\n", 5)
	wantAll(t, sh, "events", "1\nmissed\nmissed\n2\n3\n")
	sh.Must(t, "", "topic", "restore", "events", "--as", "copy", "--point", awaitPoint(t, sh))
	sh.WaitForTopic(t, "copy")
	wantAll(t, sh, "copy", "1\nmissed\nmissed\n2\n3\n")
}

func TestAMirrorHasItsOwnTiering(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	source := startTiered(t, sh, commandtest.NewBackup(t))
	produceToBucket(t, sh, "1\n2\n", 2)
	sh.Must(t, "", "topic", "alter", "events", "--config", "remote.log.delete.on.disable=true")
	startTieredNode(t, sh, commandtest.NewBackup(t), "init", t.TempDir(), "--set", "cluster.tiering.new.topics=true", "--set", "log.local.retention.ms=1")
	sh.Must(t, "", "mirror", "create", "old", "--from", source.ready["client"])
	awaitLocalStart(t, sh, 2)
	sh.Must(t, "", "topic", "alter", "events", "--config", "local.retention.ms=-2", "--config", "max.message.bytes=77777", "-b", source.ready["client"])
	sh.Must(t, "3\n", "produce", "events", "-b", source.ready["client"])
	var described string
	wait.Until(t, "the mirror follows the settings", func() bool {
		described = sh.Must(t, "", "topic", "describe", "events")
		return strings.Contains(described, "77777")
	})
	if !strings.Contains(described, "remote.storage.enable=true") || strings.Contains(described, "local.retention") || strings.Contains(described, "delete.on.disable") {
		t.Errorf("the copy is\n%s\nwant it tiered, without the source's settings for that", described)
	}
	awaitLocalStart(t, sh, 3)
	sh.Must(t, "", "mirror", "verify", "old")
	sh.Must(t, "", "mirror", "cutover", "old")
	produceToBucket(t, sh, "4\n", 4)
	wantAll(t, sh, "events", "1\n2\n3\n4\n")
}

// The new topic has the pieces of the old one, also after a sweep has passed all points of that.
func TestUndeleteLeavesTieredRecordsInTheBucket(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	b, short := commandtest.NewBackup(t), []string{"--set", "cluster.tiering.new.topics=true", "--set", "cluster.bucket.window.ms=4000"}
	n := startTieredNode(t, sh, b, "init", t.TempDir(), short...)
	sh.Must(t, "", "topic", "create", "events", "--partitions", "1", "--config", "local.retention.ms=1")
	produceToBucket(t, sh, "1\n2\n", 2)
	produceToBucket(t, sh, "3\n", 3)
	sh.Must(t, "", "bucket", "mark", "slow-machine")
	sh.Must(t, "", "topic", "delete", "events")
	sh.Must(t, "", "topic", "undelete", "events", "--config", "local.retention.ms=-2")
	sh.Must(t, "", "bucket", "unmark", "slow-machine")
	if got := n.segments(); len(got) != 1 || filepath.Base(got[0]) != fmt.Sprintf("%020d.log", 2) {
		t.Errorf("the replica has the segments %v, want one from offset 2", got)
	}
	last := fmt.Sprintf("%s/points/%012s-*", b.Dir, awaitPoint(t, sh))
	wait.Until(t, "a sweep has passed the deletion", func() bool { names, _ := filepath.Glob(last); return len(names) == 0 })
	n.stop(t)
	startTieredNode(t, sh, b, "start", n.data, short...)
	wantAll(t, sh, "events", "1\n2\n3\n")
}

func TestATieredMarkerHasNoLagAge(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	n := startTiered(t, sh, commandtest.NewBackup(t))
	sh.Must(t, "1\n", "produce", "events", "--transactional-id", "shop")
	awaitLocalStart(t, sh, 2)
	sh.Must(t, "", "group", "reset", "done", "--topic", "events", "--to", "offset:1", "--execute")
	sh.Must(t, "", "group", "reset", "stuck", "--topic", "events", "--to", "start", "--execute")
	ages := regexp.MustCompile(`lag_seconds{consumergroup="done".* 0\n.*lag_seconds{consumergroup="stuck".* [0.]*[1-9]`)
	wait.Until(t, "only the group with an unread record has an age", func() bool {
		response, err := http.Get("http://" + n.ready["admin"] + "/metrics")
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		text, err := io.ReadAll(response.Body)
		return err == nil && ages.Match(text)
	})
	wait.Until(t, "the command agrees", func() bool {
		out, _, _ := sh.Run("", "group", "list", "--lag")
		return regexp.MustCompile(`done .* 1 +0s\n`).MatchString(out)
	})
}
