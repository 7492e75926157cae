package main

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
)

func numberedLines(from, to int) string {
	var out strings.Builder
	for i := from; i < to; i++ {
		fmt.Fprintln(&out, i)
	}
	return out.String()
}

// The client library may begin one fetch too many as a poll returns, so the test allows for one.
func TestShareConsumerTakesWhatItPrints(t *testing.T) {
	t.Parallel()
	sh := newShell(t)
	q := sh.startQueue(t)
	sh.must(t, numberedLines(0, 300), "produce", q.topic)
	if got := q.must("consume TOPIC --share GROUP --from start --count 3"); got != "0\n1\n2\n" {
		t.Errorf("got %q, want the first three records", got)
	}
	q.awaitLag(297)
	client, records := q.take(50)
	for _, r := range records {
		if r.Offset >= 6 && r.DeliveryCount() != 1 {
			t.Errorf("offset %d has the delivery count %d, want that the run has not fetched it", r.Offset, r.DeliveryCount())
		}
	}
	client.Close()
	// --from does not move a group that has begun. The run needs a second member for its last records.
	if got := q.must("consume TOPIC --share GROUP --from start --count 105"); sorted(got) != sorted(numberedLines(3, 108)) {
		t.Errorf("got %q, want the records 3 to 107", got)
	}
	q.awaitLag(192)
}

// failingWriter takes some writes, and then fails.
type failingWriter struct {
	bytes.Buffer
	writes int
}

func (w *failingWriter) Write(p []byte) (int, error) {
	if w.writes--; w.writes < 0 {
		return 0, io.ErrClosedPipe
	}
	return w.Buffer.Write(p)
}

func TestShareConsumerAcceptsOnlyWhatWasWritten(t *testing.T) {
	t.Parallel()
	sh := newShell(t)
	q := sh.startQueue(t)
	q.fill("a b c d e")
	out := &failingWriter{writes: 2}
	if code := sh.runWith(t.Context(), nil, out, &lockedBuffer{}, q.words("consume TOPIC --share GROUP")...); code != 1 || out.String() != "a\nb\n" {
		t.Errorf("exit %d after %q, want 1 after two records", code, out)
	}

	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	reader.Close()
	defer writer.Close()
	process := exec.CommandContext(t.Context(), os.Args[0], q.words("consume TOPIC --share GROUP")...)
	process.Env, process.Stdout = sh.processVariables(), writer
	if err := process.Run(); process.ProcessState.ExitCode() != 1 {
		t.Errorf("with a closed pipe: %v, want exit 1", err)
	}
	if g := q.describe(); len(g.Members) != 0 {
		t.Errorf("the group has the members %v, want that both runs have left it", g.Members)
	}
	q.awaitLag(3)
	if got := q.must("consume TOPIC --share GROUP --count 3"); sorted(got) != "c\nd\ne\n" {
		t.Errorf("got %q, want the three records that were not written", got)
	}
}

func TestShareConsumerEndsOnASignalWhileItsOutputIsBlocked(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	sh := newShell(t)
	q := sh.startQueue(t)
	q.fill("a " + strings.Repeat("x", 900_000) + " c") // more than a pipe holds
	r := sh.start(t, q.words("consume TOPIC --share GROUP")...)
	r.expect(t, "a\n")
	if _, err := r.out.Peek(1); err != nil {
		t.Fatal(err)
	}
	r.signal(t, syscall.SIGINT)
	r.waitForStderr(t, "1 record\n")
	r.waitForExit(t, 0)
	q.awaitLag(2)
	if got := q.must(`consume TOPIC --share GROUP --count 2 --format %o\n`); sorted(got) != "1\n2\n" {
		t.Errorf("got the offsets %q, want 1 and 2", got)
	}
}

func TestShareConsumersWorkTogetherOnThreeBrokers(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	sh := newShell(t)
	sh.startThreeBrokers(t, nil)
	sh.must(t, "", "topic", "create", "jobs", "--partitions", "3")
	for p := range 3 {
		sh.must(t, numberedLines(100*p, 100*p+100), "produce", "jobs", "--partition", fmt.Sprint(p))
	}
	sh.must(t, "", "group", "reset", "workers", "--share", "--topic", "jobs", "--to", "start", "--yes")
	outputs := make(chan string)
	for range 2 {
		go func() {
			stdout, _, _ := sh.command("", "consume", "jo.*", "--regex", "--share", "workers", "--count", "100")
			outputs <- stdout
		}()
	}
	got := <-outputs + <-outputs + sh.must(t, "", "consume", "jobs", "--share", "workers", "--count", "100")
	if sorted(got) != sorted(numberedLines(0, 300)) {
		t.Errorf("got\n%swant each of 300 records once", got)
	}
	sh.waitForOutput(t, "workers share Empty 0 0 0s 0 0 0", "group", "list", "--lag")
}

func TestShareConsumerRefusesWhatCannotWork(t *testing.T) {
	t.Parallel()
	sh := newShell(t)
	for _, flags := range []string{
		"--group g", "--group-protocol consumer", "--partition 0", "--partitioner murmur2", "--until end", "--last 1", "--key k", "--value v", "--header h=v", "--isolation read_committed",
	} {
		sh.fails(t, 1, strings.Fields(flags)[0]+" does not go with --share: ", strings.Fields("consume t --share s "+flags)...)
	}
	sh.fails(t, 1, "--share is empty", "consume", "t", "--share", "")

	q := sh.startQueue(t)
	q.must("group reset GROUP-old --topic TOPIC --to start --yes")
	q.want("consume TOPIC --share GROUP-old", 2, "is a classic group, and cannot become a share group")
	q.want("consume TOPIC-none --share GROUP", 2, "does not exist")

	// A file for consumer groups does not make the run a member of one, and a new group skips old records.
	sh.must(t, "old\n", "produce", q.topic)
	r := sh.start(t, append(q.words("consume TOPIC --share GROUP --count 1 --command-config"), writeFile(t, "group.id=other"))...)
	r.waitForStderr(t, "group.id in ")
	r.waitForStderr(t, "is new, and begins where")
	producer, err := kgo.NewClient(kgo.SeedBrokers(sh.getenv("KRAFTGO_BOOTSTRAP_SERVER")))
	if err != nil {
		t.Fatal(err)
	}
	defer producer.Close()
	wait.Until(t, "the run has printed a record", func() bool {
		return producer.ProduceSync(t.Context(), &kgo.Record{Topic: q.topic, Value: []byte("new")}).FirstErr() == nil && strings.Contains(r.errs.String(), "1 record\n")
	})
	r.expect(t, "new\n")
	r.waitForExit(t, 0)
}

func TestShareConsumerGoesOnWithATopicThatIsMadeAgain(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	sh := newShell(t)
	sh.startQueue(t)
	for _, topics := range []string{"TOPIC", "TOPIC.* --regex"} {
		q := sh.newQueue(t)
		q.fill("first")
		r := sh.start(t, q.words("consume "+topics+" --share GROUP")...)
		r.expect(t, "first\n")
		q.awaitLag(0)
		q.must("topic delete TOPIC --yes")
		if topics == "TOPIC" {
			r.waitForStderr(t, "is deleted")
		}
		q.must("topic create TOPIC --partitions 1")
		sh.must(t, "second\n", "produce", q.topic)
		r.expect(t, "second\n")
		r.signal(t, syscall.SIGINT)
		r.waitForExit(t, 0)
	}
}
