package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"sort"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate"
)

// startBroker starts a node, and makes commands connect to it.
func (sh *shell) startBroker(t *testing.T, settings map[string]string) *kraftgotest.Node {
	t.Helper()
	node := kraftgotest.Start(t, settings)
	sh.setenv("KRAFTGO_BOOTSTRAP_SERVER", node.Client())
	return node
}

// sorted returns text with its lines in alphabetical order. Tests need it to compare the records of
// several partitions, since these are printed in any order.
func sorted(text string) string {
	lines := strings.SplitAfter(text, "\n")
	sort.Strings(lines)
	return strings.Join(lines, "")
}

// parse decodes the JSON that a command has printed.
func parse[T any](t *testing.T, text string) T {
	t.Helper()
	var out T
	if err := json.Unmarshal([]byte(text), &out); err != nil {
		t.Fatalf("%v in:\n%s", err, text)
	}
	return out
}

func TestTopicCommands(t *testing.T) {
	t.Parallel()
	sh := newShell(t)
	sh.startBroker(t, nil)
	if got := sh.must(t, "", "topic", "create", "orders", "--partitions", "6", "--config", "cleanup.policy=compact,delete"); got != "created topic orders\n" {
		t.Errorf("got %q, want 'created topic orders'", got)
	}
	sh.must(t, "", "topic", "create", "b", "c", "--replicas", "1")
	if got := sh.must(t, "", "topic", "create", "orders", "--if-not-exists"); got != "topic orders exists\n" {
		t.Errorf("got %q, want 'topic orders exists'", got)
	}
	sh.fails(t, 2, "TOPIC_ALREADY_EXISTS", "topic", "create", "orders")
	sh.fails(t, 2, "create topic bad name", "topic", "create", "bad name")
	sh.fails(t, 2, "nothing.such", "topic", "create", "d", "--config", "nothing.such=1")
	sh.fails(t, 2, "create topic d", "topic", "create", "d", "--replicas", "3")
	want := "TOPIC   PARTITIONS  REPLICAS\nb       1           1\nc       1           1\norders  6           1\n"
	if got := sh.must(t, "", "topic", "list"); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
	rows := parse[[]operate.TopicSummary](t, sh.must(t, "", "topic", "ls", "--format", "json"))
	if len(rows) != 3 || rows[2] != (operate.TopicSummary{Topic: "orders", Partitions: 6, Replicas: 1}) {
		t.Errorf("got %+v, want the topics b, c and orders, with 6 partitions in orders", rows)
	}

	sh.must(t, "", "topic", "alter", "orders", "--partitions", "8", "--config", "retention.ms=5000", "--delete-config", "cleanup.policy")
	sh.fails(t, 2, "add partitions", "topic", "alter", "orders", "--partitions", "2")
	sh.fails(t, 2, "alter topic orders", "topic", "alter", "orders", "--config", "retention.ms=long")
	sh.fails(t, 2, "topic none does not exist", "topic", "alter", "none", "--partitions", "2")
	detail := parse[[]operate.TopicDescription](t, sh.must(t, "", "topic", "describe", "orders", "--format", "json"))[0]
	if detail.Topic != "orders" || len(detail.ID) != 22 || len(detail.Partitions) != 8 || !reflect.DeepEqual(detail.Configs, map[string]string{"retention.ms": "5000"}) {
		t.Errorf("got %+v, want topic orders with 8 partitions, and with retention.ms=5000 as its only setting", detail)
	}
	for i, p := range detail.Partitions {
		if p.Partition != int32(i) || p.Leader != p.Replicas[0] || !reflect.DeepEqual(p.Replicas, p.InSync) || len(p.Offline) != 0 {
			t.Errorf("partition %d: got %+v, want the first replica as leader, and all replicas in sync", i, p)
		}
	}
	table := regexp.MustCompile(`(?m)^topic +b\nid +\S{22}\n\nPARTITION +LEADER +EPOCH +REPLICAS +ISR +OFFLINE\n0 +1 +\d+ +1 +1 +-\n$`)
	if got := sh.must(t, "", "topic", "describe", "b"); !table.MatchString(got) {
		t.Errorf("got the table\n%s\nwant topic b with one partition on broker 1", got)
	}
	sh.fails(t, 2, "topic none does not exist", "topic", "describe", "none")

	for _, words := range []string{"topic describe o", "topic copy o", "bench consume o"} {
		if got := sh.must(t, "", append([]string{"__complete", "--"}, strings.Fields(words)...)...); got != "orders\n" {
			t.Errorf("%q completes to %q, want orders", words, got)
		}
	}
	if got := sh.must(t, "", "topic", "delete", "b", "c"); got != "deleted topic b\ndeleted topic c\n" {
		t.Errorf("got %q, want topics b and c deleted", got)
	}
	sh.fails(t, 2, "delete topic b: it does not exist", "topic", "delete", "b")
	sh.must(t, "", "topic", "delete", "b", "--if-exists")
}

func TestProduceAndConsume(t *testing.T) {
	t.Parallel()
	sh := newShell(t)
	sh.startBroker(t, nil)
	sh.must(t, "", "topic", "create", "t", "--partitions", "3")
	for _, codec := range []string{"none", "gzip", "snappy", "lz4", "zstd"} {
		for _, acks := range []string{"all", "1", "0"} {
			out, stderr, code := sh.command("a:"+codec+"\nb:"+acks+"\n", "produce", "t", "--key-separator", ":", "--compression", codec, "--acks", acks, "--header", "h=1,2")
			if code != 0 || out != "" || !strings.Contains(stderr, "2 records read, 2 ") {
				t.Fatalf("%s, acks %s: exit %d, printed %q and %q; want only that 2 records were read and sent", codec, acks, code, out, stderr)
			}
		}
	}
	// With acks=0 the broker sends no response, so the last records may not have arrived yet. Wait
	// for all thirty.
	all := sh.must(t, "", "consume", "t", "--from", "start", "--count", "30", "--format", `%k=%v %h\n`)
	if strings.Count(all, "a=gzip h=1,2\n") != 3 || strings.Count(all, "b=0 h=1,2\n") != 5 {
		t.Errorf("want 3 records compressed with gzip, and 5 that were sent with acks=0, got\n%s", all)
	}
	if got := sh.must(t, "", "consume", "t", "--until", "end", "--format", `%k=%v %h\n`); sorted(got) != sorted(all) {
		t.Errorf("--until end printed\n%s\nwant all 30 records", got)
	}
	if got := sh.must(t, "", "consume", "t", "--from", "end", "--until", "end"); got != "" {
		t.Errorf("--from end --until end printed %q, want nothing", got)
	}
	if got := sh.must(t, "", "consume", "t", "--from", "-1h", "--until", "end", "--isolation", "read_committed"); strings.Count(got, "\n") != 30 {
		t.Errorf("want the 30 committed records of the last hour, got %q", got)
	}
	sh.fails(t, 2, "topic none does not exist", "consume", "none")
	sh.fails(t, 2, "topic none does not exist", "produce", "none")
	sh.fails(t, 2, "no partition 3", "consume", "t", "--partition", "3")
	sh.fails(t, 2, "no partition 3", "produce", "t", "--partition", "3")
	if got := sh.must(t, "", "topic", "list", "--internal"); strings.Contains(got, "none") {
		t.Error("'consume none' or 'produce none' has created the topic none, want no new topic")
	}
}

func TestPartitionsTombstonesAndPositions(t *testing.T) {
	t.Parallel()
	sh := newShell(t)
	sh.startBroker(t, nil)
	sh.must(t, "", "topic", "create", "t", "--partitions", "2")
	sh.must(t, "x\nNULL\n\n", "produce", "t", "--partition", "1", "--key", "k", "--null-value", "NULL")
	lines := strings.Split(sh.must(t, "", "consume", "t", "--until", "end", "--format", "json"), "\n")
	for i, want := range []string{`"value":"x"`, `"value":null`, `"value":""`} {
		if !strings.Contains(lines[i], want) || !strings.Contains(lines[i], fmt.Sprintf(`"partition":1,"offset":%d`, i)) {
			t.Errorf("got the record %s, want one with %s", lines[i], want)
		}
	}
	if got := sh.must(t, "", "consume", "t", "--from", "offset:2", "--until", "end", "--partition", "1", "--format", "%p@%o"); got != "1@2" {
		t.Errorf("got %q, want '1@2'", got)
	}
	sh.must(t, "", "topic", "create", "copy", "--partitions", "2")
	sh.must(t, strings.Join(lines, "\n"), "produce", "copy", "--input", "json")
	if got := sh.must(t, "", "consume", "copy", "--until", "end", "--format", "json"); strings.ReplaceAll(got, `"copy"`, `"t"`) != strings.Join(lines, "\n") {
		t.Errorf("the copied topic has\n%s\nwant the records of the first topic:\n%s", got, strings.Join(lines, "\n"))
	}
	if got := sh.must(t, "", "consume", "[ct].*", "--regex", "--until", "end", "--format", "%t "); sorted(strings.ReplaceAll(got, " ", "\n")) != "copy\ncopy\ncopy\nt\nt\nt\n" {
		t.Errorf("got %q, want 3 records of each topic", got)
	}
	sh.must(t, `{"value":"old","timestamp":1000}`+"\n"+`{"value":"new","timestamp":5000}`, "produce", "t", "--input", "json", "--partition", "0")
	if got := sh.must(t, "", "consume", "t", "--partition", "0", "--from", "1970-01-01T00:00:02Z", "--until", "end"); got != "new\n" {
		t.Errorf("got %q, want 'new'", got)
	}
}

// The progress file has the number of records that were acknowledged, counted from the start of the
// input to the first record that was not acknowledged. After a failed run, the next run with the
// same file skips that many records.
func TestProgressFileResumes(t *testing.T) {
	t.Parallel()
	sh := newShell(t)
	sh.startBroker(t, nil)
	sh.must(t, "", "topic", "create", "t")
	dir := t.TempDir()
	input, progress := filepath.Join(dir, "in"), filepath.Join(dir, "progress")
	args := []string{"produce", "t", "--input", "json", "--file", input, "--progress-file", progress}
	write := func(lines ...string) {
		t.Helper()
		if err := os.WriteFile(input, []byte(strings.Join(lines, "\n")+"\n"), 0o666); err != nil {
			t.Fatal(err)
		}
	}
	checkProgress := func(want string) {
		t.Helper()
		if text, err := os.ReadFile(progress); err != nil || string(text) != want {
			t.Fatalf("progress is %q, %v; want %q", text, err, want)
		}
	}
	// Record c fails, since there is no partition 7. The progress file counts only the records
	// before c. So record d does not count, even if it is acknowledged.
	write(`{"value":"a"}`, `{"value":"b"}`, `{"value":"c","partition":7}`, `{"value":"d"}`)
	if _, stderr, code := sh.command("", args...); code != 2 || !strings.Contains(stderr, "acknowledged") {
		t.Fatalf("exit %d, want 2; got\n%s\nwant a text with %q", code, stderr, "acknowledged")
	}
	checkProgress("2\n")
	write(`{"value":"a"}`, `{"value":"b"}`, `{"value":"c"}`)
	sh.must(t, "", args...)
	checkProgress("3\n")
	write(`{"value":"a"}`, `{"value":"b"}`, `{"value":"c"}`, `{"value":"e"}`, `not JSON`)
	if _, stderr, code := sh.command("", args...); code != 1 || !strings.Contains(stderr, "line 5") || !strings.Contains(stderr, "1 record read, 1 acknowledged") {
		t.Fatalf("exit %d, want 1; got\n%s\nwant a text with %q and %q", code, stderr, "line 5", "1 record read, 1 acknowledged")
	}
	checkProgress("4\n")
	write(`{"value":"a"}`)
	if _, stderr, code := sh.command("", args...); code != 1 || !strings.Contains(stderr, "ends after 1 record,") {
		t.Fatalf("exit %d, want 1; got\n%s\nwant a text with %q", code, stderr, "ends after 1 record,")
	}
	got := sh.must(t, "", "consume", "t", "--until", "end", "--format", "%v ")
	if withoutD := strings.Replace(got, "d ", "", 1); withoutD != "a b c e " {
		t.Errorf("the topic holds %q, want a, b, c and e once each, and d at most once", got)
	}
}

func TestOversizedLines(t *testing.T) {
	t.Parallel()
	sh := newShell(t)
	sh.startBroker(t, nil)
	sh.must(t, "", "topic", "create", "small", "--config", "max.message.bytes=2000")
	sh.must(t, "", "topic", "create", "large", "--config", "max.message.bytes=4000000")
	line := strings.Repeat("x", 1<<20)
	sh.must(t, line, "produce", "large")
	if _, stderr, code := sh.command(line+"x", "produce", "large"); code != 1 || !strings.Contains(stderr, "line 1 is longer than 1048576 bytes") {
		t.Errorf("exit %d, want 1; got\n%s\nwant a text with %q", code, stderr, "line 1 is longer than 1048576 bytes")
	}
	sh.must(t, line+"x", "produce", "large", "--max-line-bytes", "2000000")
	if _, stderr, code := sh.command(line, "produce", "small"); code != 2 || !strings.Contains(stderr, "MESSAGE_TOO_LARGE") || !strings.Contains(stderr, "0 acknowledged") {
		t.Errorf("exit %d, want 2; got\n%s\nwant a text with %q and %q", code, stderr, "MESSAGE_TOO_LARGE", "0 acknowledged")
	}
}

// runningCommand is a command that runs in a process of its own, so that it can get signals.
type runningCommand struct {
	process *exec.Cmd
	in      io.WriteCloser
	out     *bufio.Reader
	errs    lockedBuffer
}

// start starts a command in a process of its own. The process is killed at the end of the test if
// it still runs.
func (sh *shell) start(t *testing.T, args ...string) *runningCommand {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	r := &runningCommand{process: exec.Command(self, args...)}
	r.process.Env = sh.processVariables()
	r.process.Stderr = &r.errs
	out, err := r.process.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if r.in, err = r.process.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	if err := r.process.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if r.process.ProcessState == nil {
			r.process.Process.Kill() //nolint:errcheck // the test has failed already
			r.process.Wait()         //nolint:errcheck // likewise
		}
	})
	r.out = bufio.NewReader(out)
	return r
}

// expect reads the next line of the command's output, and checks that it is want.
func (r *runningCommand) expect(t *testing.T, want string) {
	t.Helper()
	if line, err := r.out.ReadString('\n'); err != nil || line != want {
		t.Fatalf("the command printed %q (error %v), want %q; standard error: %s", line, err, want, r.errs.String())
	}
}

// send writes to the command's input.
func (r *runningCommand) send(t *testing.T, text string) {
	t.Helper()
	if _, err := io.WriteString(r.in, text); err != nil {
		t.Fatal(err)
	}
}

// signal sends a signal to the command. A command that has just started does not catch signals yet.
// So before the test calls signal, it must have seen that the command works. For example, it has
// read output of the command, or a record that the command has produced.
func (r *runningCommand) signal(t *testing.T, s os.Signal) {
	t.Helper()
	if err := r.process.Process.Signal(s); err != nil {
		t.Fatal(err)
	}
}

// waitForExit waits until the command has ended, and checks its exit code.
func (r *runningCommand) waitForExit(t *testing.T, code int) {
	t.Helper()
	io.Copy(io.Discard, r.out) //nolint:errcheck // the exit code shows a failure
	r.process.Wait()           //nolint:errcheck // likewise
	if got := r.process.ProcessState.ExitCode(); got != code {
		t.Errorf("exit %d, want %d: %s", got, code, r.errs.String())
	}
}

func TestGroupCommands(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	sh := newShell(t)
	sh.startBroker(t, nil)
	sh.must(t, "", "topic", "create", "t", "--partitions", "2")
	sh.must(t, "1\n2\n3\n", "produce", "t", "--partition", "0")
	r := sh.start(t, "consume", "t", "--group", "billing")
	for _, want := range []string{"1\n", "2\n", "3\n"} {
		r.expect(t, want)
	}
	live := parse[[]operate.GroupDescription](t, sh.must(t, "", "group", "describe", "billing", "--format", "json"))[0]
	if len(live.Members) != 1 || !reflect.DeepEqual(live.Members[0].Assignment, map[string][]int32{"t": {0, 1}}) || live.Members[0].Host != "/127.0.0.1" {
		t.Errorf("got %+v, want one member on 127.0.0.1 with partitions 0 and 1 of t", live)
	}
	if len(live.Offsets) != 2 || live.Offsets[1].Owner != live.Members[0].Member || *live.Offsets[0].End != 3 {
		t.Errorf("got %+v, want partitions 0 and 1 with the member as owner, and 3 as the end of partition 0", live.Offsets)
	}
	sh.fails(t, 2, "has members", "group", "delete", "billing")
	sh.fails(t, 2, "has members", "group", "reset", "billing", "--topic", "t", "--to", "start", "--execute")
	r.signal(t, os.Interrupt)
	r.waitForExit(t, 0)

	sh.must(t, "4\n", "produce", "t", "--partition", "0")
	want := "GROUP    TYPE     STATE  MEMBERS\nbilling  classic  Empty  0\n"
	if got := sh.must(t, "", "group", "list"); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
	table := sh.must(t, "", "group", "describe", "billing")
	if !strings.Contains(table, "\nTOPIC  PARTITION  COMMITTED  END  LAG  OWNER\nt      0          3          4    1    -\n") {
		t.Errorf("want a committed offset of 3, an end of 4 and a lag of 1, got\n%s", table)
	}
	if got := sh.must(t, "", "consume", "t", "--group", "billing", "--until", "end"); got != "4\n" {
		t.Errorf("the group goes on with %q, want record 4", got)
	}

	dry := sh.must(t, "", "group", "reset", "billing", "--topic", "t", "--to", "offset:1", "--partition", "0")
	if want := "TOPIC  PARTITION  COMMITTED  NEW\nt      0          4          1\n"; dry != want {
		t.Errorf("got\n%swant\n%s", dry, want)
	}
	if got := sh.must(t, "", "consume", "t", "--group", "billing", "--until", "end"); got != "" {
		t.Errorf("after a reset without --execute, the group consumed %q, want nothing", got)
	}
	sh.must(t, "", "group", "reset", "billing", "--topic", "t", "--to", "offset:1", "--execute")
	if got := sh.must(t, "", "consume", "t", "--group", "billing", "--count", "2"); got != "2\n3\n" {
		t.Errorf("after the reset, the group consumed %q, want records 2 and 3", got)
	}
	if got := sh.must(t, "", "consume", "t", "--group", "billing", "--until", "end"); got != "4\n" {
		t.Errorf("after a run with --count, the group consumed %q, want record 4, since only printed records are committed", got)
	}
	for _, command := range []string{"describe", "export"} {
		if got := sh.must(t, "", "__complete", "--", "group", command, ""); got != "billing\n" {
			t.Errorf("'group %s' completes to %q, want billing", command, got)
		}
	}
	sh.must(t, "", "group", "delete", "billing")
	sh.fails(t, 2, "does not exist", "group", "delete", "billing")
	sh.fails(t, 2, "group billing does not exist", "group", "describe", "billing")
	if got := sh.must(t, "", "group", "list", "--format", "json"); got != "[]\n" {
		t.Errorf("got %q, want '[]'", got)
	}
}

// After a signal, produce sends the records that it has read, waits until they are acknowledged,
// and ends with exit code 0.
func TestProduceInterrupted(t *testing.T) {
	t.Parallel()
	sh := newShell(t)
	sh.startBroker(t, nil)
	sh.must(t, "", "topic", "create", "t")
	consumer := sh.start(t, "consume", "t", "--from", "start")
	producer := sh.start(t, "produce", "t")
	producer.send(t, "one\n")
	consumer.expect(t, "one\n")
	producer.signal(t, syscall.SIGTERM)
	producer.waitForExit(t, 0)
	if text := producer.errs.String(); !strings.HasPrefix(text, "interrupted: 1 record read, 1 acknowledged") {
		t.Errorf("got %q, want that the run was interrupted after 1 acknowledged record", text)
	}
	consumer.signal(t, os.Interrupt)
	consumer.waitForExit(t, 0)
}

// If a signal ends produce before it has read its file to the end, the exit code is
// interruptedExitCode. Scripts can then see that records are missing.
func TestProduceOfAFileInterrupted(t *testing.T) {
	t.Parallel()
	sh := newShell(t)
	sh.startBroker(t, nil)
	sh.must(t, "", "topic", "create", "t")
	name := filepath.Join(t.TempDir(), "lines")
	if err := os.WriteFile(name, []byte("one\ntwo\nthree\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	consumer := sh.start(t, "consume", "t", "--from", "start", "--count", "1")
	producer := sh.start(t, "produce", "t", "--file", name, "--rate", "0.01") // at this rate, the second record would come after 100 s
	consumer.expect(t, "one\n")
	producer.signal(t, os.Interrupt)
	producer.waitForExit(t, interruptedExitCode)
	if text := producer.errs.String(); !strings.HasPrefix(text, "interrupted: 1 record read, 1 acknowledged") || !strings.Contains(text, "not read to its end") {
		t.Errorf("got %q, want that the run was interrupted after 1 acknowledged record, and did not read its input to the end", text)
	}
}

// fullDisk is an output on which each write fails.
type fullDisk struct{}

func (fullDisk) Write([]byte) (int, error) { return 0, syscall.ENOSPC }

// Records that could not be printed are not committed. If they were, the group would never get them
// again.
func TestWhatIsNotPrintedIsNotCommitted(t *testing.T) {
	t.Parallel()
	sh := newShell(t)
	sh.startBroker(t, nil)
	sh.must(t, "", "topic", "create", "t")
	sh.must(t, "one\ntwo\n", "produce", "t")
	errs := &lockedBuffer{}
	args := []string{"consume", "t", "--group", "g", "--count", "2"}
	if code := sh.runWith(t.Context(), strings.NewReader(""), fullDisk{}, errs, args...); code != 1 || !strings.Contains(errs.String(), "no space left") {
		t.Errorf("exit %d, want 1; got\n%s\nwant a text with %q", code, errs.String(), "no space left")
	}
	if got := sh.must(t, "", "consume", "t", "--group", "g", "--until", "end"); got != "one\ntwo\n" {
		t.Errorf("the group goes on with %q, want both records", got)
	}
}

// If no broker acknowledges records, produce ends soon after the first signal. It prints how many
// records are not acknowledged, and why.
func TestProduceInterruptedWithoutALeader(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	sh := newShell(t)
	one := sh.startBroker(t, nil)
	two := one.Join(nil)
	sh.must(t, "", "topic", "create", "t", "--partitions", "2", "--replicas", "1")
	sh.waitForTopic(t, "t")
	p := parse[[]operate.TopicDescription](t, sh.must(t, "", "topic", "describe", "t", "--format", "json"))[0].Partitions
	i := slices.IndexFunc(p, func(d operate.PartitionDescription) bool { return d.Replicas[0] == two.Broker() })
	sh.must(t, "one\n", "produce", "t", "--partition", fmt.Sprint(1-i)) // to the partition that keeps its leader
	two.Stop()
	producer := sh.start(t, "produce", "t", "--partition", fmt.Sprint(i))
	// These lines do not all fit into a pipe. So the command has read some of the lines when send
	// returns.
	producer.send(t, strings.Repeat(strings.Repeat("x", 99)+"\n", 5000))
	producer.signal(t, syscall.SIGTERM)
	producer.waitForExit(t, 2)
	want := regexp.MustCompile(`interrupted: ([1-9]\d*) records read, 0 acknowledged .*\nkraftgo: produce to t: nothing was acknowledged for 2s; ([1-9]\d*) records are not acknowledged: t-` + fmt.Sprint(i) + `: no leader; replicas on broker 2 \(down\)\n$`)
	if found := want.FindStringSubmatch(producer.errs.String()); found == nil || found[1] != found[2] {
		t.Errorf("want a text that none of the records that were read is acknowledged, since their partition has no leader; got\n%s", producer.errs.String())
	}
	partition := fmt.Sprintf("t-%d", i)
	missing := "records are missing, since these partitions have no leader: " + partition
	for _, c := range []struct {
		args      []string
		out       string
		code      int
		isMissing bool
	}{
		{[]string{"consume", "t", "--until", "end"}, "one\n", 2, true},
		{[]string{"consume", "t", "--until", "offset:1"}, "one\n", 2, true},
		{[]string{"consume", "t", "--last", "1"}, "one\n", 2, true},
		{[]string{"consume", "t", "--until", "end", "--count", "1"}, "one\n", 0, true},
		{[]string{"consume", ".", "--regex", "--until", "end"}, "one\n", 2, true},
		{[]string{"consume", "t", "--until", "end", "--partition", fmt.Sprint(1 - i)}, "one\n", 0, false},
		{[]string{"consume", "t", "--last", "1", "--partition", fmt.Sprint(1 - i)}, "one\n", 0, false},
		{[]string{"consume", "t", "--until", "end", "--partition", fmt.Sprint(i)}, "", 2, true},
		{[]string{"topic", "copy", "t", "u"}, "", 2, true},
	} {
		out, stderr, code := sh.command("", c.args...)
		if out != c.out || code != c.code || strings.Contains(stderr, missing) != c.isMissing {
			t.Errorf("%v: got %q, exit %d and\n%s\nwant %q, exit %d, and %q there: %t", c.args, out, code, stderr, c.out, c.code, missing, c.isMissing)
		}
	}
	sh.fails(t, 2, "topic u does not exist", "topic", "describe", "u")
	if out, _, _ := sh.command("", "cluster", "health"); !strings.Contains(out, "1 partition has no leader, and can be neither written nor read: "+partition) {
		t.Errorf("health says %q, want the name of the partition without a leader", out)
	}
}

// --rate limits how many records a second are sent.
func TestProduceKeepsToItsRate(t *testing.T) {
	t.Parallel()
	sh := newShell(t)
	sh.startBroker(t, nil)
	sh.must(t, "", "topic", "create", "t")
	begin := time.Now()
	sh.must(t, strings.Repeat("x\n", 21), "produce", "t", "--rate", "100")
	if took := time.Since(begin); took < 200*time.Millisecond {
		t.Errorf("21 records at 100 a second took %s, want at least 200 ms", took)
	}
	if got := sh.must(t, "", "consume", "t", "--until", "end"); got != strings.Repeat("x\n", 21) {
		t.Errorf("got %q, want the 21 records that were sent", got)
	}
}

// When the broker of a producer stops, the command ends with exit code 2, and the progress file has
// the number of acknowledged records.
func TestBrokerLostWhileProducing(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	sh := newShell(t)
	node := sh.startBroker(t, nil)
	sh.must(t, "", "topic", "create", "t")
	progress := filepath.Join(t.TempDir(), "progress")
	consumer := sh.start(t, "consume", "t", "--from", "start", "--count", "1")
	producer := sh.start(t, "produce", "t", "--progress-file", progress, "--timeout", "1s")
	producer.send(t, "one\n")
	consumer.expect(t, "one\n")
	consumer.waitForExit(t, 0)
	node.Stop()
	producer.send(t, "two\n")
	producer.waitForExit(t, 2)
	if text := producer.errs.String(); !strings.Contains(text, "2 records read, 1 acknowledged") {
		t.Errorf("got %q, want 2 records read and 1 acknowledged", text)
	}
	if text, err := os.ReadFile(progress); err != nil || string(text) != "1\n" {
		t.Errorf("the progress file has %q (error %v), want 1", text, err)
	}
}

func TestClusterCommands(t *testing.T) {
	t.Parallel()
	sh := newShell(t)
	node := sh.startBroker(t, map[string]string{"broker.rack": "r1"})
	sh.must(t, "", "topic", "create", "t", "--partitions", "4")
	info := parse[operate.Summary](t, sh.must(t, "", "cluster", "info", "--format", "json"))
	if len(info.Cluster) != 22 || info.Topics != 1 || info.Partitions != 4 || len(info.Brokers) != 1 {
		t.Fatalf("got %+v, want one broker, and one topic with 4 partitions", info)
	}
	b := info.Brokers[0]
	if b.Rack != "r1" || fmt.Sprintf("%s:%d", b.Host, b.Port) != node.Client() || info.Controller != b.ID {
		t.Errorf("got %+v, want one broker in rack r1 that is the controller", info)
	}
	table := regexp.MustCompile(`^cluster +` + info.Cluster + `\ncontroller +1\ntopics +1\npartitions +4\n\nBROKER +ADDRESS +RACK\n1 +` + node.Client() + ` +r1\n$`)
	if got := sh.must(t, "", "cluster", "info"); !table.MatchString(got) {
		t.Errorf("got the table\n%s\nwant the cluster, its controller, its topics and its broker", got)
	}
	quorum := parse[operate.Quorum](t, sh.must(t, "", "cluster", "quorum", "--format", "json"))
	if quorum.Leader != b.ID || len(quorum.Replicas) != 1 || quorum.Replicas[0].Role != "leader" {
		t.Errorf("got %+v, want one replica, which leads", quorum)
	}
	sh.must(t, "", "node", "cordon", "1")
	report := parse[healthReport](t, sh.must(t, "", "cluster", "health", "--format", "json"))
	if !report.Healthy || !slices.ContainsFunc(report.Notes, func(n string) bool { return strings.Contains(n, "broker 1 is cordoned") }) {
		t.Errorf("got %+v, want a healthy cluster with a note that broker 1 is cordoned", report)
	}
}

func TestCommandConfig(t *testing.T) {
	t.Parallel()
	sh := newShell(t)
	node := kraftgotest.Start(t, nil)
	name := filepath.Join(t.TempDir(), "client.properties")
	write := func(text string) {
		t.Helper()
		if err := os.WriteFile(name, []byte(text), 0o666); err != nil {
			t.Fatal(err)
		}
	}
	sh.setenv("KRAFTGO_COMMAND_CONFIG", name)
	write("bootstrap.servers=" + node.Client() + "\nrequest.timeout.ms=1000\n")
	sh.must(t, "", "topic", "list")
	write("security.protcol=SSL\n")
	sh.fails(t, 1, "security.protcol is not a property", "topic", "list")
	// The port does not speak TLS. A client that uses TLS gets an error that names the address.
	write("security.protocol=SSL\nbootstrap.servers=" + node.Client() + "\n")
	sh.fails(t, 2, "no broker answers at "+node.Client(), "topic", "list")
}

// --command-config accepts the properties file of any client. The group and the acks setting in the
// file apply, unless a flag is given for them.
func TestCommandConfigOfAClient(t *testing.T) {
	t.Parallel()
	sh := newShell(t)
	node := kraftgotest.Start(t, nil)
	sh.setenv("KRAFTGO_BOOTSTRAP_SERVER", "") // counts as unset
	name := filepath.Join(t.TempDir(), "client.properties")
	file := "bootstrap.servers: " + strings.ReplaceAll(node.Client(), ":", "\\:") + "\nacks=1\ncompression.type=gzip\ngroup.id=billing\n" +
		"auto.offset.reset=earliest\nenable.auto.commit=true\nkey.deserializer=\\\n  org.apache.kafka.common.serialization.StringDeserializer\n"
	if err := os.WriteFile(name, []byte(file), 0o666); err != nil {
		t.Fatal(err)
	}
	sh.setenv("KRAFTGO_COMMAND_CONFIG", name)
	sh.must(t, "", "topic", "create", "t")
	sh.must(t, "one\ntwo\n", "produce", "t")
	if got := sh.must(t, "", "consume", "t", "--count", "1"); got != "one\n" {
		t.Errorf("the group begins with %q, want the first record", got)
	}
	if got := sh.must(t, "", "consume", "t", "--count", "1"); got != "two\n" {
		t.Errorf("the group goes on with %q, want the second record", got)
	}
	if got := sh.must(t, "", "consume", "t", "--group", "other", "--count", "1"); got != "one\n" {
		t.Errorf("another group begins with %q, want the first record", got)
	}
	if err := os.WriteFile(name, []byte(file+"acks=2\n"), 0o666); err != nil {
		t.Fatal(err)
	}
	sh.fails(t, 1, "acks 2", "produce", "t")
}

// A cordoned broker gets no new replicas until it is uncordoned. 'node list' shows that it is
// cordoned.
func TestNodeCordon(t *testing.T) {
	t.Parallel()
	sh := newShell(t)
	node := sh.startBroker(t, nil)
	other := node.Join(nil)
	id := fmt.Sprint(other.Broker())
	// Any broker may answer 'node list', also one that does not know the latest change yet. So
	// waitForNodes waits until the function done returns true for the list.
	waitForNodes := func(what string, done func(one, two *operate.Broker) bool) {
		t.Helper()
		for end := time.Now().Add(20 * time.Second); ; {
			nodes := parse[[]*operate.Broker](t, sh.must(t, "", "node", "list", "--format", "json"))
			if len(nodes) == 2 && done(nodes[0], nodes[1]) {
				return
			}
			if time.Now().After(end) {
				t.Fatalf("after 20 s, 'node list' has %+v; want the replicas %s", nodes, what)
			}
		}
	}
	sh.must(t, "", "node", "cordon", id)
	sh.must(t, "", "topic", "create", "t", "--partitions", "4", "--replicas", "1")
	waitForNodes("all on broker 1", func(one, two *operate.Broker) bool {
		return !one.Cordoned && two.Cordoned && one.ReplicaCount == 4 && two.ReplicaCount == 0
	})
	sh.fails(t, 2, "only 1 broker(s) are registered and not cordoned", "topic", "create", "two", "--replicas", "2")
	if got := sh.must(t, "", "node", "list"); !strings.Contains(got, "alive, cordoned") {
		t.Errorf("want broker 2 shown as cordoned, got\n%s", got)
	}
	sh.must(t, "", "node", "uncordon", id)
	sh.must(t, "", "topic", "create", "u", "--partitions", "4", "--replicas", "1")
	// The first broker has the four replicas of t. Each broker has two of u.
	waitForNodes("of topic u on both brokers", func(one, two *operate.Broker) bool {
		return !two.Cordoned && one.ReplicaCount == 6 && two.ReplicaCount == 2
	})
	sh.fails(t, 2, "broker 9 is not registered", "node", "cordon", "9")
	if got := parse[cordonResult](t, sh.must(t, "", "node", "uncordon", id, "--format", "json")); got.Cordoned || fmt.Sprint(got.Broker) != id {
		t.Errorf("got %+v, want the broker uncordoned", got)
	}
	other.Stop()
	sh.must(t, "", "node", "cordon", id) // a broker can be cordoned while it is down
	if got := parse[removeResult](t, sh.must(t, "", "node", "remove", id, "--force", "--format", "json")); !got.Removed || fmt.Sprint(got.Broker) != id {
		t.Errorf("got %+v, want the broker removed", got)
	}
}

// A new cluster has finalized the highest level of kraftgo.version. A broker that is down is
// reported as one that did not answer.
func TestClusterUpgrade(t *testing.T) {
	t.Parallel()
	sh := newShell(t)
	node := sh.startBroker(t, nil)
	report := parse[operate.Features](t, sh.must(t, "", "cluster", "upgrade", "status", "--format", "json"))
	f := report.Feature(operate.LevelFeature)
	if f == nil || f.Finalized < 1 || f.Finalized != f.Max || f.Pending || len(report.Unresponsive)+len(report.Behind) > 0 {
		t.Fatalf("got the feature %+v of %+v, want the highest level finalized, and all brokers to support it", f, report)
	}
	if got := sh.must(t, "", "cluster", "upgrade", "status"); !regexp.MustCompile(`kraftgo.version +5 +1-5\n`).MatchString(got) {
		t.Errorf("want kraftgo.version finalized at 5, got\n%s", got)
	}
	_, stderr, code := sh.command("", "cluster", "upgrade", "finalize", "--dry-run")
	if code != 0 || !strings.Contains(stderr, "the highest level that all brokers support") {
		t.Errorf("exit %d, want 0; got %s, want that the highest level is finalized already", code, stderr)
	}
	if got := parse[operate.FinalizeResult](t, sh.must(t, "", "cluster", "upgrade", "finalize", "--dry-run", "--format", "json")); got.Level != f.Finalized || !got.DryRun {
		t.Errorf("got %+v, want the finalized level and a dry run", got)
	}
	sh.fails(t, 1, "see 'kraftgo cluster upgrade --help'", "cluster", "upgrade", "bogus")
	sh.fails(t, 1, "HOST:PORT", "cluster", "token", "--data", node.Dir(), "--seed", "nonsense")
	other := node.Join(nil)
	other.Stop()
	report = parse[operate.Features](t, sh.must(t, "", "cluster", "upgrade", "status", "--format", "json"))
	if !reflect.DeepEqual(report.Unresponsive, []int32{2}) {
		t.Errorf("got %+v, want that broker 2 did not answer", report)
	}
}
