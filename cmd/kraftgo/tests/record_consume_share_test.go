package tests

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

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

// The client library may begin one fetch too many as a poll returns, so the test allows for one.
func TestShareConsumerTakesWhatItPrints(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	q := sh.StartQueue(t)
	sh.Must(t, commandtest.NumberedLines(0, 300), "produce", q.Topic)
	if got := q.Must("consume TOPIC --share GROUP --from start --count 3"); got != "0\n1\n2\n" {
		t.Errorf("got %q, want the first three records", got)
	}
	q.AwaitLag(297)
	client, records := q.Take(50)
	for _, r := range records {
		if r.Offset >= 6 && r.DeliveryCount() != 1 {
			t.Errorf("offset %d has the delivery count %d, want that the run has not fetched it", r.Offset, r.DeliveryCount())
		}
	}
	client.Close()
	// --from does not move a group that has begun. The run needs a second member for its last records.
	if got := q.Must("consume TOPIC --share GROUP --from start --count 105"); commandtest.Sorted(got) != commandtest.Sorted(commandtest.NumberedLines(3, 108)) {
		t.Errorf("got %q, want the records 3 to 107", got)
	}
	q.AwaitLag(192)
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
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	q := sh.StartQueue(t)
	q.Fill("a b c d e")
	out := &failingWriter{writes: 2}
	if code := sh.RunWith(t.Context(), nil, out, &commandtest.LockedBuffer{}, q.Words("consume TOPIC --share GROUP")...); code != 1 || out.String() != "a\nb\n" {
		t.Errorf("exit %d after %q, want 1 after two records", code, out)
	}

	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	reader.Close()
	defer writer.Close()
	process := exec.CommandContext(t.Context(), os.Args[0], q.Words("consume TOPIC --share GROUP")...)
	process.Env, process.Stdout = sh.ProcessVariables(), writer
	if err := process.Run(); process.ProcessState.ExitCode() != 1 {
		t.Errorf("with a closed pipe: %v, want exit 1", err)
	}
	if g := q.Describe(); len(g.Members) != 0 {
		t.Errorf("the group has the members %v, want that both runs have left it", g.Members)
	}
	q.AwaitLag(3)
	if got := q.Must("consume TOPIC --share GROUP --count 3"); commandtest.Sorted(got) != "c\nd\ne\n" {
		t.Errorf("got %q, want the three records that were not written", got)
	}
}

func TestShareConsumerEndsOnASignalWhileItsOutputIsBlocked(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	q := sh.StartQueue(t)
	q.Fill("a " + strings.Repeat("x", 900_000) + " c") // more than a pipe holds
	r := sh.Start(t, q.Words("consume TOPIC --share GROUP")...)
	r.Expect(t, "a\n")
	if _, err := r.Out.Peek(1); err != nil {
		t.Fatal(err)
	}
	r.Signal(t, syscall.SIGINT)
	r.WaitForStderr(t, "1 record\n")
	r.WaitForExit(t, 0)
	q.AwaitLag(2)
	if got := q.Must(`consume TOPIC --share GROUP --count 2 --format %o\n`); commandtest.Sorted(got) != "1\n2\n" {
		t.Errorf("got the offsets %q, want 1 and 2", got)
	}
}

func TestShareConsumersWorkTogetherOnThreeBrokers(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartThreeBrokers(t, nil)
	sh.Must(t, "", "topic", "create", "jobs", "--partitions", "3")
	sh.WaitForTopic(t, "jobs")
	for p := range 3 {
		sh.Must(t, commandtest.NumberedLines(100*p, 100*p+100), "produce", "jobs", "--partition", fmt.Sprint(p))
	}
	sh.Must(t, "", "group", "reset", "workers", "--share", "--topic", "jobs", "--to", "start", "--yes")
	outputs := make(chan string)
	for range 2 {
		go func() {
			stdout, _, _ := sh.Run("", "consume", "jo.*", "--regex", "--share", "workers", "--count", "100")
			outputs <- stdout
		}()
	}
	got := <-outputs + <-outputs + sh.Must(t, "", "consume", "jobs", "--share", "workers", "--count", "100")
	if commandtest.Sorted(got) != commandtest.Sorted(commandtest.NumberedLines(0, 300)) {
		t.Errorf("got\n%swant each of 300 records once", got)
	}
	sh.WaitForOutput(t, "workers share Empty 0 0 0s 0 0 0", "group", "list", "--lag")
}

func TestShareConsumerRefusesWhatCannotWork(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	for _, flags := range []string{
		"--group g", "--group-protocol consumer", "--partition 0", "--partitioner murmur2", "--until end", "--last 1", "--key k", "--value v", "--header h=v", "--isolation read_committed",
	} {
		sh.Fails(t, 1, strings.Fields(flags)[0]+" does not go with --share: ", strings.Fields("consume t --share s "+flags)...)
	}
	sh.Fails(t, 1, "--share is empty", "consume", "t", "--share", "")

	q := sh.StartQueue(t)
	q.Must("group reset GROUP-old --topic TOPIC --to start --yes")
	q.Want("consume TOPIC --share GROUP-old", 2, "is a classic group, and cannot become a share group")
	q.Want("consume TOPIC-none --share GROUP", 2, "does not exist")

	// A file for consumer groups does not make the run a member of one, and a new group skips old records.
	sh.Must(t, "old\n", "produce", q.Topic)
	r := sh.Start(t, append(q.Words("consume TOPIC --share GROUP --count 1 --command-config"), commandtest.WriteFile(t, "group.id=other"))...)
	r.WaitForStderr(t, "group.id in ")
	r.WaitForStderr(t, "is new, and begins where")
	producer, err := kgo.NewClient(kgo.SeedBrokers(sh.Getenv("KRAFTGO_BOOTSTRAP_SERVER")))
	if err != nil {
		t.Fatal(err)
	}
	defer producer.Close()
	printed := r.ReadInBackground()
	wait.Until(t, "the run has printed a record", func() bool {
		return producer.ProduceSync(t.Context(), &kgo.Record{Topic: q.Topic, Value: []byte("new")}).FirstErr() == nil && strings.Contains(r.Errs.String(), "1 record\n")
	})
	if line := <-printed; line != "new\n" {
		t.Errorf("the run printed %q, want the new record", line)
	}
	r.WaitForExit(t, 0)
}

func TestShareConsumerGoesOnWithATopicThatIsMadeAgain(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartQueue(t)
	for _, topics := range []string{"TOPIC", "TOPIC.* --regex"} {
		q := sh.NewQueue(t)
		q.Fill("first")
		r := sh.Start(t, q.Words("consume "+topics+" --share GROUP")...)
		r.Expect(t, "first\n")
		q.AwaitLag(0)
		q.Must("topic delete TOPIC --yes")
		if topics == "TOPIC" {
			r.WaitForStderr(t, "is deleted")
		}
		q.Must("topic create TOPIC --partitions 1")
		sh.Must(t, "second\n", "produce", q.Topic)
		r.Expect(t, "second\n")
		r.Signal(t, syscall.SIGINT)
		r.WaitForExit(t, 0)
	}
}
