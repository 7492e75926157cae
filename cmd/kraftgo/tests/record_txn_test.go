package tests

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate/transactions"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
)

// committedRecords returns the records of topic t that consumers with
// isolation.level=read_committed get.
func committedRecords(t *testing.T, sh *commandtest.Shell) string {
	t.Helper()
	return commandtest.Sorted(sh.Must(t, "", "consume", "t", "--until", "end", "--isolation", "read_committed"))
}

// With --transactional-id, 'produce' commits all records of its input or none: none if a line is
// wrong, a record is refused or the command is interrupted.
func TestProduceInATransaction(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	sh.Must(t, "", "topic", "create", "t", "--partitions", "3")
	_, stderr, code := sh.Run("a\nb\nc\n", "produce", "t", "--transactional-id", "loader")
	if got := committedRecords(t, sh); code != 0 || !strings.Contains(stderr, "3 records read, 3 committed") || got != "a\nb\nc\n" {
		t.Errorf("exit %d, %q, committed records %q; want 0, that 3 were committed, and these 3", code, stderr, got)
	}
	for _, c := range []struct {
		input, text string
		code        int
		flags       []string
	}{
		{`{"value":"wrong"}` + "\n{", "line 2", 1, []string{"--input", "json"}},
		{"wrong\n" + strings.Repeat("x", 2<<20), "MESSAGE_TOO_LARGE", 2, []string{"--max-line-bytes", "3000000"}},
	} {
		_, stderr, code := sh.Run(c.input, append([]string{"produce", "t", "--transactional-id", "loader"}, c.flags...)...)
		if code != c.code || !strings.Contains(stderr, c.text) || !strings.Contains(stderr, "none committed") {
			t.Errorf("a wrong record: exit %d, %q; want %d, with %q, and that none was committed", code, stderr, c.code, c.text)
		}
	}
	producer := sh.Start(t, "produce", "t", "--transactional-id", "loader")
	producer.Send(t, "wrong\n")
	waitForOpenTransaction(t, sh, "loader")
	producer.Signal(t, os.Interrupt)
	producer.WaitForExit(t, exit.CodeInterrupted)
	if stderr := producer.Errs.String(); !strings.Contains(stderr, "none committed") || !strings.Contains(stderr, "the transaction was aborted") {
		t.Errorf("an interrupted run wrote %q, want that the transaction was aborted", stderr)
	}
	if got := committedRecords(t, sh); got != "a\nb\nc\n" {
		t.Errorf("committed records are %q, want only those of the first run", got)
	}
	for _, c := range []struct{ args, text string }{
		{"--transactional-id x --acks 1", "--acks 1"},
		{"--transactional-id x --progress-file /tmp/none", "--progress-file"},
		{"--transactional-id x --transaction-timeout 0s", "--transaction-timeout 0s"},
		{"--transaction-timeout 1m", "--transactional-id"},
	} {
		sh.Fails(t, 1, c.text, append([]string{"produce", "t"}, strings.Fields(c.args)...)...)
	}
	sh.Fails(t, 2, "longer than the brokers allow", "produce", "t", "--transactional-id", "x", "--transaction-timeout", "24h")
}

// waitForOpenTransaction waits until 'txn list' shows an open transaction of an id.
func waitForOpenTransaction(t *testing.T, sh *commandtest.Shell, id string) {
	t.Helper()
	for end := time.Now().Add(30 * time.Second); time.Now().Before(end); {
		list := commandtest.Parse[[]transactions.Transaction](t, sh.Must(t, "", "txn", "list", "--state", "ongoing", "--match", id, "--format", "json"))
		if len(list) == 1 && list[0].OpenMillis != nil {
			return
		}
	}
	t.Fatalf("after 30 s, %s has no open transaction", id)
}

// 'txn abort' fences the producer whose transaction it aborts, and changes nothing if no
// transaction is open.
func TestAbortFencesTheProducer(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	sh.Must(t, "", "topic", "create", "t")
	producer := sh.Start(t, "produce", "t", "--transactional-id", "loader")
	producer.Send(t, "one\n")
	waitForOpenTransaction(t, sh, "loader")
	if got := sh.Must(t, "", "txn", "describe", "loader"); !strings.Contains(got, "Ongoing") || !strings.Contains(got, "\nt      0\n") {
		t.Errorf("txn describe printed\n%s\nwant an ongoing transaction in partition 0 of t", got)
	}
	if got := sh.Must(t, "", "__complete", "--", "txn", "abort", "lo"); got != "loader\n" {
		t.Errorf("the last word completes to %q, want the id that exists", got)
	}
	if got := sh.Must(t, "", "txn", "abort", "loader"); got != "aborted the transaction of loader\n" {
		t.Errorf("txn abort printed %q", got)
	}
	producer.Send(t, "two\n")
	producer.WaitForExit(t, 2)
	if stderr := producer.Errs.String(); !strings.Contains(stderr, "the cluster has aborted the transaction of loader") {
		t.Errorf("the fenced producer wrote %q, want that its transaction was aborted", stderr)
	}
	producer = sh.Start(t, "produce", "t", "--transactional-id", "loader")
	producer.Send(t, "one\n")
	waitForOpenTransaction(t, sh, "loader")
	sh.Must(t, "", "txn", "abort", "loader")
	// 'txn abort' has fenced this producer, as the start of another producer with the same id would
	// do. So the error names such a start as the reason.
	producer.In.Close() //nolint:errcheck // the command then commits, and fails
	producer.WaitForExit(t, 2)
	if stderr := producer.Errs.String(); !strings.Contains(stderr, "another producer with this id has started") {
		t.Errorf("the producer that was fenced before its commit wrote %q, want the reason", stderr)
	}
	if got := committedRecords(t, sh); got != "" {
		t.Errorf("committed records are %q, want none", got)
	}
	sh.Fails(t, 2, "none is open", "txn", "abort", "loader")
	sh.Fails(t, 2, "transactional id other does not exist", "txn", "abort", "other")
	sh.Fails(t, 2, "transactional id other does not exist", "txn", "describe", "other")
	sh.Fails(t, 2, "no open transaction begins at offset 0 of t:0", "txn", "abort", "--topic", "t", "--partition", "0", "--start-offset", "0")
	sh.Fails(t, 2, "partition t:7 does not exist", "txn", "abort", "--topic", "t", "--partition", "7", "--start-offset", "0")
	sh.Fails(t, 2, "broker 9 is not registered", "txn", "hanging", "--broker", "9")
	sh.Fails(t, 1, "want TOPIC or TOPIC:PARTITION", "txn", "hanging", "")
	for _, c := range []struct{ args, text string }{
		{"list x", "left over"},
		{"list --state open", "--state open"},
		{"list --match (", "--match"},
		{"list --open-longer -1s", "--open-longer -1s"},
		{"describe", "which transactional id?"},
		{"abort", "which transaction?"},
		{"abort --topic t --partition 0", "which transaction?"},
		{"abort loader --topic t", "do not go together"},
		{"abort --topic t:0 --partition 0 --start-offset 0", "--topic t:0: want the name of a topic"},
		{"abort --topic= --partition 0 --start-offset 0", "--topic : want the name of a topic"},
		{"list --producer-id x", "--producer-id x: want a whole number"},
		{"hanging :0", "want TOPIC or TOPIC:PARTITION"},
		{"hanging --broker -1", "--broker -1"},
	} {
		sh.Fails(t, 1, c.text, append([]string{"txn"}, strings.Fields(c.args)...)...)
	}
}

// 'produce' gives up after --timeout also if its transaction cannot begin.
func TestATransactionThatCannotBeginTimesOut(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	controller := sh.StartBroker(t, nil)
	other := controller.Join(nil)
	sh.Must(t, "", "topic", "create", "t", "--replicas", "2")
	sh.Setenv("KRAFTGO_BOOTSTRAP_SERVER", other.Client())
	wait.Until(t, "the other broker has the topic", func() bool { return strings.Contains(sh.Must(t, "", "topic", "list"), "\nt ") })
	controller.Stop() // the topic for the state of transactions cannot be created now
	sh.Fails(t, 2, "no coordinator was ready within 300ms", "produce", "t", "--transactional-id", "loader", "--timeout", "300ms")
	controller.Start() // otherwise the other broker would wait for it when it stops
}

// While 'txn abort' waits for its answer, the producer may commit, and begin another transaction.
func TestAbortSparesATransactionThatBeganAfterItsQuestion(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	sh.Must(t, "", "topic", "create", "t")
	begin := func() *commandtest.RunningCommand {
		producer := sh.Start(t, "produce", "t", "--transactional-id", "loader")
		producer.Send(t, "one\n")
		waitForOpenTransaction(t, sh, "loader")
		return producer
	}
	commit := func(producer *commandtest.RunningCommand) {
		producer.In.Close() //nolint:errcheck // the exit code shows a failure
		producer.WaitForExit(t, 0)
	}
	first := begin()
	testEnd, commandEnd := commandtest.OpenTerminal(t)
	abort := exec.CommandContext(t.Context(), os.Args[0], "txn", "abort", "loader")
	abort.Env, abort.Stdin, abort.Stderr = sh.ProcessVariables(), commandEnd, commandEnd
	abort.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := abort.Start(); err != nil {
		t.Fatal(err)
	}
	commandEnd.Close()
	shown := bufio.NewReader(testEnd)
	if question, err := shown.ReadString(':'); !strings.Contains(question, "Type the id") {
		t.Fatalf("the terminal shows %q and %v, want the question", question, err)
	}
	commit(first)
	second := begin()
	if _, err := testEnd.WriteString("loader\n"); err != nil {
		t.Fatal(err)
	}
	rest, _ := io.ReadAll(shown) // ends with an error when the command has closed the terminal
	if err := abort.Wait(); err == nil || !strings.Contains(string(rest), "has begun another one") {
		t.Errorf("the command ends with %v and %q, want a refusal", err, rest)
	}
	commit(second)
}
