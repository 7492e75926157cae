package tests

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/groups"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest/texttest"
)

// startSkipQueue returns a topic with one partition, and the name of a group, in kraftgo or in
// the cluster of SHARE_BOOTSTRAP.
func startSkipQueue(t *testing.T) *commandtest.Queue {
	t.Parallel()
	return commandtest.NewShell(t).StartQueue(t)
}

func wantOffsets(q *commandtest.Queue, want string) {
	q.Helper()
	if got := q.Must("group export GROUP"); got != q.Named(want) {
		q.Fatalf("the offsets are %q, want %q", got, q.Named(want))
	}
}

// suggestedSkip returns the command that a preview or a refusal ends with, without "kraftgo".
func suggestedSkip(output string) string {
	_, command, _ := strings.Cut(output, "run: kraftgo ")
	return strings.TrimSpace(command)
}

func TestTheSuggestedSkipSkipsOnlyItsRecord(t *testing.T) {
	q := startSkipQueue(t)
	q.Shell.Must(t, "a\npoison\nc\nd\ne\nf\n", "produce", q.Topic, "--key", "k")
	q.Want("group skip GROUP", 2, "does not exist")
	q.Must("group reset GROUP --topic TOPIC --to offset:1 --yes")
	server := q.Shell.Getenv("KRAFTGO_BOOTSTRAP_SERVER")
	command := suggestedSkip(q.Want("group skip GROUP -b "+server, 0, "members 0", "offset 1", `key "k" value "poison" size key 1 byte, value 6 bytes`))
	if want := q.Named("group skip GROUP TOPIC:0 --offset 1 --yes --bootstrap-server ") + server; command != want {
		t.Fatalf("the preview suggests %q, want %q", command, want)
	}
	wantOffsets(q, "TOPIC,0,1\n")
	q.Want(command, 0, "goes on at offset 2")
	q.Want(command, 2, "already past offset 1")
	wantOffsets(q, "TOPIC,0,2\n")

	// The group has moved back, or the consumer has failed in the middle of a batch.
	q.Must("group reset GROUP --topic TOPIC --to start --yes")
	q.Want(command, 2, "also drops 1 record before offset 1")
	command = suggestedSkip(q.Want("group skip GROUP --topic TOPIC -p 0 --offset 3", 0, `value "d"`, "also drops 3 records before offset 3", "--max-records 4"))
	q.Want("group skip GROUP TOPIC:0 --offset 3 --max-records 3 --yes", 2, "nothing was changed")
	wantOffsets(q, "TOPIC,0,0\n")
	q.Want(command, 0, "skipped the records;")
	wantOffsets(q, "TOPIC,0,4\n")

	q.Want("group skip GROUP --offset 6", 2, "its offsets are 0 to 5")
	q.Must("topic trim TOPIC --until offset:5 --yes")
	report := commandtest.Parse[struct {
		groups.Skip
		Record   struct{ Value string }
		DryRun   bool
		Warnings []string
	}](t, q.Must("group skip GROUP TOPIC:0 --yes --format json"))
	if report.Offset != 5 || report.New != 6 || report.Before != 0 || report.Record.Value != "f" || report.DryRun || !strings.Contains(fmt.Sprint(report.Warnings), "below the log start 5") {
		t.Errorf("got %+v, want that the first record of the log is skipped, with a warning", report)
	}
	q.Want("group skip GROUP TOPIC:0 --yes", 2, "has no lag")
	wantOffsets(q, "TOPIC,0,6\n")
	for _, wrong := range []string{"TOPIC:0,1", "TOPIC --topic TOPIC", "TOPIC:", "-p 0", "--offset -1", "--max-records 0", "--wait -1s"} {
		q.Want("group skip GROUP "+wrong, 1)
	}
}

func TestSkipFindsTheRecordAmongTransactions(t *testing.T) {
	q := startSkipQueue(t)
	producer, err := kgo.NewClient(kgo.SeedBrokers(q.Shell.Getenv("KRAFTGO_BOOTSTRAP_SERVER")), kgo.TransactionalID(q.Topic), kgo.DefaultProduceTopic(q.Topic))
	if err != nil {
		t.Fatal(err)
	}
	defer producer.Close()
	begin := func(value string) {
		if err := errors.Join(producer.BeginTransaction(), producer.ProduceSync(t.Context(), kgo.StringRecord(value)).FirstErr()); err != nil {
			t.Fatal(err)
		}
	}
	end := func(how kgo.TransactionEndTry, stable int64) {
		if err := producer.EndTransaction(t.Context(), how); err != nil {
			t.Fatal(err)
		}
		wait.Until(t, "the marker is written", func() bool {
			ends, _ := operate.NewClient(producer).EndOffsets(t.Context(), true, q.Topic) // empty after an error
			return ends[q.Topic][0] == stable
		})
	}
	for i, value := range []string{"done", "aborted", "poison", "next"} { // at 0, 2, 4 and 6, each before its marker
		begin(value)
		end(value != "aborted", int64(2*i+2))
	}
	q.Must("group reset GROUP --topic TOPIC --to offset:1 --yes")
	q.Want("group skip GROUP --offset 1", 2, "no record at offset 1")
	q.Want("group skip GROUP --offset 2", 0, `value "aborted"`, "--offset 2 --yes")
	q.Want("group skip GROUP --offset 6", 0, "1 record before offset 6", "passes 1 aborted record")
	q.Want(suggestedSkip(q.Want("group skip GROUP TOPIC:0 --yes", 2, "aborted record before offset 4")), 0, `value "poison"`, "passes 1 aborted record", "read_uncommitted")
	wantOffsets(q, "TOPIC,0,5\n")
	q.Want("group skip GROUP TOPIC:0 --yes", 0, `value "next"`)
	q.Want("group skip GROUP TOPIC:0 --yes", 2, "only transaction markers")
	begin("open")
	q.Want("group skip GROUP TOPIC:0 --yes", 2, "open at offset 8")
	wantOffsets(q, "TOPIC,0,7\n")
	q.Want("group skip GROUP TOPIC:0 --offset 8 --yes", 0, `value "open"`)
	wantOffsets(q, "TOPIC,0,9\n")
}

func TestSkipPassesAGapOfCompaction(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, map[string]string{"log.cleaner.backoff.ms": "50"})
	sh.Ends(t, 0, "", "topic create t --partitions 1 --config cleanup.policy=compact --config segment.ms=1 --config min.cleanable.dirty.ratio=0")
	sh.Ends(t, 0, "old\nolder\npoison\n", "produce t --key k")
	sh.Ends(t, 0, "", "group reset g --topic t --to start --yes")
	wait.Until(t, "compaction has removed two records", func() bool {
		sh.Ends(t, 0, "later\n", "produce t --key other") // rolls the segment
		return sh.Must(t, "", "consume", "t", "--from", "start", "--count", "1") == "poison\n"
	})
	sh.Ends(t, 2, "", "group skip g --offset 1", "no record at offset 1")
	sh.Ends(t, 0, "", "group skip g t:0 --yes", `value "poison"`, "goes on at offset 3")
}

func TestSkipAsksWhichPartition(t *testing.T) {
	q := startSkipQueue(t)
	q.Must("topic create TOPIC-3 --partitions 3")
	q.Shell.WaitForTopic(t, q.Topic+"-3")
	q.Shell.Must(t, "a\n", q.Words("produce TOPIC-3 -p 0 --transactional-id TOPIC")...)
	q.Must("group reset GROUP --topic TOPIC-3 --to start --yes")
	q.Must("group skip GROUP TOPIC-3:0 --yes") // leaves the marker, which is a lag without a record
	q.Want("group skip GROUP", 2, "has no lag")
	q.Shell.Must(t, "b\n", q.Words("produce TOPIC-3 -p 2")...)
	q.Want("group skip GROUP", 0, "partition TOPIC-3:2")
	q.Shell.Must(t, "c\n", q.Words("produce TOPIC-3 -p 1")...)
	q.Want("group skip GROUP", 2, "which partition?", "lags in 2", "TOPIC-3:1 (at offset 0, lag 1", "TOPIC-3:2 (at offset 0, lag 1")
	q.Want("group skip GROUP TOPIC", 2, "no committed offset in TOPIC")
	q.Want("group skip GROUP TOPIC-3:3", 2, "no partition 3")
	q.Must("group skip GROUP TOPIC-3:1 --yes")
	wantOffsets(q, "TOPIC-3,0,1\nTOPIC-3,1,1\nTOPIC-3,2,0\n")

	q.Must("group delete GROUP --topic TOPIC-3:1")
	q.Want("group skip GROUP", 2, "which partition?", "no committed offset in TOPIC-3:1")

	q.Must("group reset GROUP-share --share --topic TOPIC --to start --yes")
	q.Want("group skip GROUP-share TOPIC:0 --yes", 2, "has no lag in TOPIC:0")
}

func TestSkipWaitsForMembersAndKeepsItsRecord(t *testing.T) {
	q := startSkipQueue(t)
	q.Shell.Must(t, "a\nb\nc\n", "produce", q.Topic)
	q.Must("group reset GROUP --topic TOPIC --to start --yes")
	join := func() (*kgo.Client, *kgo.Record) {
		member, err := kgo.NewClient(kgo.SeedBrokers(q.Shell.Getenv("KRAFTGO_BOOTSTRAP_SERVER")), kgo.ConsumerGroup(q.Group), kgo.ConsumeTopics(q.Topic), kgo.DisableAutoCommit())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(member.Close)
		return member, member.PollRecords(t.Context(), 1).Records()[0]
	}
	startWaiting := func() *commandtest.RunningCommand {
		skip := q.Shell.Start(t, q.Words("group skip GROUP TOPIC:0 --yes --wait 2m")...)
		skip.WaitForStderr(t, "waiting, because")
		return skip
	}
	member, first := join()
	q.Want("group skip GROUP", 2, "members 1", "only while it has no members")
	q.Want("group skip GROUP --wait 1m", 0, "members 1", "warning: the group has 1 member")
	q.Want("group skip GROUP TOPIC:0 --yes", 2, "'kraftgo group kick GROUP --all'", "--wait")
	q.Want("group skip GROUP TOPIC:0 --yes --wait 1ms", 2, "no members")

	// The consumer gets past the record by itself.
	skip := startWaiting()
	if err := member.CommitRecords(t.Context(), first); err != nil {
		t.Fatal(err)
	}
	skip.WaitForExit(t, 2)
	wantOffsets(q, "TOPIC,0,1\n")

	skip = startWaiting()
	member.Close()
	skip.WaitForExit(t, 0)
	wantOffsets(q, "TOPIC,0,2\n")
}

func TestSkipShowsRecordsAsTextAndOnlyToReaders(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	login := sh.StartWithACLs(t)
	properties := filepath.Join(t.TempDir(), "client.properties")
	sh.Must(t, "", "user", "add", "viewer", "--generate", "--out", properties)
	for _, line := range []string{"topic create t --partitions 1", "acl grant viewer describe topic t", "acl grant viewer read group *"} {
		sh.Ends(t, 0, "", line)
	}
	group := texttest.HostileName
	sh.Must(t, "secret\x1b[2J"+strings.Repeat("\u00e4", 5000)+"\n", "produce", "t", "--key", texttest.HostileName)
	sh.Must(t, "", "group", "reset", group, "--topic", "t", "--to", "start", "--yes")
	stdout, stderr, _ := sh.Run("", "group", "skip", group)
	texttest.CheckStaysText(t, "group skip", stdout+stderr)
	commandtest.WantTexts(t, stdout, `"secret\x1b[2J`+"\u00e4", "\u00e4\"... size", "value 10010 bytes")
	if len(stdout) > 1000 {
		t.Errorf("the preview has %d bytes, want only an excerpt", len(stdout))
	}

	asViewer := []string{"group", "skip", group, "t:0", "-b", login, "--command-config", properties}
	stdout, stderr, code := sh.Run("", asViewer...)
	commandtest.WantTexts(t, stdout+stderr, "new 1", "may not read topic t", "--offset 0 --yes", "acl grant viewer read topic t")
	if code != 2 || strings.Contains(stdout, "secret") {
		t.Errorf("exit %d, %q; want 2, and the plan without the record", code, stdout)
	}
	sh.Fails(t, 2, "acl grant viewer read topic t", append(asViewer, "--yes")...)
}

func TestSkipDoesNotGuessAmongTheVisibleTopics(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	login := sh.StartWithACLs(t)
	properties := filepath.Join(t.TempDir(), "ann.properties")
	sh.Must(t, "", "user", "add", "ann", "--generate", "--out", properties)
	for _, topic := range []string{"clicks", "payments"} {
		sh.Ends(t, 0, "", "topic create --partitions 1 "+topic)
		sh.Ends(t, 0, "a\nb\n", "produce "+topic)
		sh.Ends(t, 0, "", "group reset ledger --to start --yes --topic "+topic)
	}
	sh.Ends(t, 0, "", "acl grant ann consume topic clicks --group ledger")
	skip := "group skip ledger -b " + login + " --command-config " + properties
	sh.Ends(t, 0, "", skip, "clicks:0", "may not see")
	sh.Ends(t, 1, "", skip+" --yes", "TOPIC:PARTITION")
	sh.Ends(t, 1, "", skip+" --topic clicks --offset 0 --yes", "TOPIC:PARTITION")
	sh.Ends(t, 0, "", "group export ledger", "clicks,0,0")
	sh.Ends(t, 0, "", skip+" --topic clicks --partition 0 --yes", "skipped the record")
}
