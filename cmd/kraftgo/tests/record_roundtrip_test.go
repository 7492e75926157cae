package tests

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
)

func TestProduceAndConsume(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	sh.Must(t, "", "topic", "create", "t", "--partitions", "3")
	for _, codec := range []string{"none", "gzip", "snappy", "lz4", "zstd"} {
		for _, acks := range []string{"all", "1", "0"} {
			out, stderr, code := sh.Run("a:"+codec+"\nb:"+acks+"\n", "produce", "t", "--key-separator", ":", "--compression", codec, "--acks", acks, "--header", "h=1,2")
			if code != 0 || out != "" || !strings.Contains(stderr, "2 records read, 2 ") {
				t.Fatalf("%s, acks %s: exit %d, printed %q and %q; want only that 2 records were read and sent", codec, acks, code, out, stderr)
			}
		}
	}
	// With acks=0 the broker sends no response, so the last records may not have arrived yet. Wait
	// for all thirty.
	all := sh.Must(t, "", "consume", "t", "--from", "start", "--count", "30", "--format", `%k=%v %h\n`)
	if strings.Count(all, "a=gzip h=1,2\n") != 3 || strings.Count(all, "b=0 h=1,2\n") != 5 {
		t.Errorf("want 3 records compressed with gzip, and 5 that were sent with acks=0, got\n%s", all)
	}
	if got := sh.Must(t, "", "consume", "t", "--until", "end", "--format", `%k=%v %h\n`); commandtest.Sorted(got) != commandtest.Sorted(all) {
		t.Errorf("--until end printed\n%s\nwant all 30 records", got)
	}
	if got := sh.Must(t, "", "consume", "t", "--from", "end", "--until", "end"); got != "" {
		t.Errorf("--from end --until end printed %q, want nothing", got)
	}
	if got := sh.Must(t, "", "consume", "t", "--from", "-1h", "--until", "end", "--isolation", "read_committed"); strings.Count(got, "\n") != 30 {
		t.Errorf("want the 30 committed records of the last hour, got %q", got)
	}
	sh.Fails(t, 2, "topic none does not exist", "consume", "none")
	sh.Fails(t, 2, "topic none does not exist", "produce", "none")
	sh.Fails(t, 2, "no partition 3", "consume", "t", "--partition", "3")
	sh.Fails(t, 2, "no partition 3", "produce", "t", "--partition", "3")
	if got := sh.Must(t, "", "topic", "list", "--internal"); strings.Contains(got, "none") {
		t.Error("'consume none' or 'produce none' has created the topic none, want no new topic")
	}
}

func TestPartitionsTombstonesAndPositions(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	sh.Must(t, "", "topic", "create", "t", "--partitions", "2")
	sh.Must(t, "x\nNULL\n\n", "produce", "t", "--partition", "1", "--key", "k", "--null-value", "NULL")
	lines := strings.Split(sh.Must(t, "", "consume", "t", "--until", "end", "--format", "json"), "\n")
	for i, want := range []string{`"value":"x"`, `"value":null`, `"value":""`} {
		if !strings.Contains(lines[i], want) || !strings.Contains(lines[i], fmt.Sprintf(`"partition":1,"offset":%d`, i)) {
			t.Errorf("got the record %s, want one with %s", lines[i], want)
		}
	}
	if got := sh.Must(t, "", "consume", "t", "--from", "offset:2", "--until", "end", "--partition", "1", "--format", "%p@%o"); got != "1@2" {
		t.Errorf("got %q, want '1@2'", got)
	}
	sh.Must(t, "", "topic", "create", "copy", "--partitions", "2")
	sh.Must(t, strings.Join(lines, "\n"), "produce", "copy", "--input", "json")
	if got := sh.Must(t, "", "consume", "copy", "--until", "end", "--format", "json"); strings.ReplaceAll(got, `"copy"`, `"t"`) != strings.Join(lines, "\n") {
		t.Errorf("the copied topic has\n%s\nwant the records of the first topic:\n%s", got, strings.Join(lines, "\n"))
	}
	if got := sh.Must(t, "", "consume", "[ct].*", "--regex", "--until", "end", "--format", "%t "); commandtest.Sorted(strings.ReplaceAll(got, " ", "\n")) != "copy\ncopy\ncopy\nt\nt\nt\n" {
		t.Errorf("got %q, want 3 records of each topic", got)
	}
	sh.Must(t, `{"value":"old","timestamp":1000}`+"\n"+`{"value":"new","timestamp":5000}`, "produce", "t", "--input", "json", "--partition", "0")
	if got := sh.Must(t, "", "consume", "t", "--partition", "0", "--from", "1970-01-01T00:00:02Z", "--until", "end"); got != "new\n" {
		t.Errorf("got %q, want 'new'", got)
	}
}

// The progress file has the number of records that were acknowledged, counted from the start of the
// input to the first record that was not acknowledged. After a failed run, the next run with the
// same file skips that many records.
func TestProgressFileResumes(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	sh.Must(t, "", "topic", "create", "t")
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
	if _, stderr, code := sh.Run("", args...); code != 2 || !strings.Contains(stderr, "acknowledged") {
		t.Fatalf("exit %d, want 2; got\n%s\nwant a text with %q", code, stderr, "acknowledged")
	}
	checkProgress("2\n")
	write(`{"value":"a"}`, `{"value":"b"}`, `{"value":"c"}`)
	sh.Must(t, "", args...)
	checkProgress("3\n")
	write(`{"value":"a"}`, `{"value":"b"}`, `{"value":"c"}`, `{"value":"e"}`, `not JSON`)
	if _, stderr, code := sh.Run("", args...); code != 1 || !strings.Contains(stderr, "line 5") || !strings.Contains(stderr, "1 record read, 1 acknowledged") {
		t.Fatalf("exit %d, want 1; got\n%s\nwant a text with %q and %q", code, stderr, "line 5", "1 record read, 1 acknowledged")
	}
	checkProgress("4\n")
	write(`{"value":"a"}`)
	if _, stderr, code := sh.Run("", args...); code != 1 || !strings.Contains(stderr, "ends after 1 record,") {
		t.Fatalf("exit %d, want 1; got\n%s\nwant a text with %q", code, stderr, "ends after 1 record,")
	}
	got := sh.Must(t, "", "consume", "t", "--until", "end", "--format", "%v ")
	if withoutD := strings.Replace(got, "d ", "", 1); withoutD != "a b c e " {
		t.Errorf("the topic holds %q, want a, b, c and e once each, and d at most once", got)
	}
}

func TestOversizedLines(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	sh.Must(t, "", "topic", "create", "small", "--config", "max.message.bytes=2000")
	sh.Must(t, "", "topic", "create", "large", "--config", "max.message.bytes=4000000")
	line := strings.Repeat("x", 1<<20)
	sh.Must(t, line, "produce", "large")
	if _, stderr, code := sh.Run(line+"x", "produce", "large"); code != 1 || !strings.Contains(stderr, "line 1 is longer than 1048576 bytes") {
		t.Errorf("exit %d, want 1; got\n%s\nwant a text with %q", code, stderr, "line 1 is longer than 1048576 bytes")
	}
	sh.Must(t, line+"x", "produce", "large", "--max-line-bytes", "2000000")
	if _, stderr, code := sh.Run(line, "produce", "small"); code != 2 || !strings.Contains(stderr, "MESSAGE_TOO_LARGE") || !strings.Contains(stderr, "0 acknowledged") {
		t.Errorf("exit %d, want 2; got\n%s\nwant a text with %q and %q", code, stderr, "MESSAGE_TOO_LARGE", "0 acknowledged")
	}
}

// After a signal, produce sends the records that it has read, waits until they are acknowledged,
// and ends with exit code 0.
func TestProduceInterrupted(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	sh.Must(t, "", "topic", "create", "t")
	consumer := sh.Start(t, "consume", "t", "--from", "start")
	producer := sh.Start(t, "produce", "t")
	producer.Send(t, "one\n")
	consumer.Expect(t, "one\n")
	producer.Signal(t, syscall.SIGTERM)
	producer.WaitForExit(t, 0)
	if text := producer.Errs.String(); !strings.HasPrefix(text, "interrupted: 1 record read, 1 acknowledged") {
		t.Errorf("got %q, want that the run was interrupted after 1 acknowledged record", text)
	}
	consumer.Signal(t, os.Interrupt)
	consumer.WaitForExit(t, 0)
}

// If a signal ends produce before it has read its file to the end, the exit code is
// exit.CodeInterrupted. Scripts can then see that records are missing.
func TestProduceOfAFileInterrupted(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	sh.Must(t, "", "topic", "create", "t")
	name := filepath.Join(t.TempDir(), "lines")
	if err := os.WriteFile(name, []byte("one\ntwo\nthree\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	consumer := sh.Start(t, "consume", "t", "--from", "start", "--count", "1")
	producer := sh.Start(t, "produce", "t", "--file", name, "--rate", "0.01") // at this rate, the second record would come after 100 s
	consumer.Expect(t, "one\n")
	producer.Signal(t, os.Interrupt)
	producer.WaitForExit(t, exit.CodeInterrupted)
	if text := producer.Errs.String(); !strings.HasPrefix(text, "interrupted: 1 record read, 1 acknowledged") || !strings.Contains(text, "not read to its end") {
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
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	sh.Must(t, "", "topic", "create", "t")
	sh.Must(t, "one\ntwo\n", "produce", "t")
	errs := &commandtest.LockedBuffer{}
	args := []string{"consume", "t", "--group", "g", "--count", "2"}
	if code := sh.RunWith(t.Context(), strings.NewReader(""), fullDisk{}, errs, args...); code != 1 || !strings.Contains(errs.String(), "no space left") {
		t.Errorf("exit %d, want 1; got\n%s\nwant a text with %q", code, errs.String(), "no space left")
	}
	if got := sh.Must(t, "", "consume", "t", "--group", "g", "--until", "end"); got != "one\ntwo\n" {
		t.Errorf("the group goes on with %q, want both records", got)
	}
}

// If no broker acknowledges records, produce ends soon after the first signal. It prints how many
// records are not acknowledged, and why.
func TestProduceInterruptedWithoutALeader(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	one := sh.StartBroker(t, nil)
	two := one.Join(nil)
	sh.Must(t, "", "topic", "create", "t", "--partitions", "2", "--replicas", "1")
	sh.WaitForTopic(t, "t")
	p := commandtest.Parse[[]operate.TopicDescription](t, sh.Must(t, "", "topic", "describe", "t", "--format", "json"))[0].Partitions
	i := slices.IndexFunc(p, func(d operate.PartitionDescription) bool { return d.Replicas[0] == two.Broker() })
	sh.Must(t, "one\n", "produce", "t", "--partition", fmt.Sprint(1-i)) // to the partition that keeps its leader
	two.Stop()
	producer := sh.Start(t, "produce", "t", "--partition", fmt.Sprint(i))
	// These lines do not all fit into a pipe. So the command has read some of the lines when send
	// returns.
	producer.Send(t, strings.Repeat(strings.Repeat("x", 99)+"\n", 5000))
	producer.Signal(t, syscall.SIGTERM)
	producer.WaitForExit(t, 2)
	want := regexp.MustCompile(`interrupted: ([1-9]\d*) records read, 0 acknowledged .*\nkraftgo: produce to t: nothing was acknowledged for 2s; ([1-9]\d*) records are not acknowledged: t-` + fmt.Sprint(i) + `: no leader; replicas on broker 2 \(down\)\n$`)
	if found := want.FindStringSubmatch(producer.Errs.String()); found == nil || found[1] != found[2] {
		t.Errorf("want a text that none of the records that were read is acknowledged, since their partition has no leader; got\n%s", producer.Errs.String())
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
		out, stderr, code := sh.Run("", c.args...)
		if out != c.out || code != c.code || strings.Contains(stderr, missing) != c.isMissing {
			t.Errorf("%v: got %q, exit %d and\n%s\nwant %q, exit %d, and %q there: %t", c.args, out, code, stderr, c.out, c.code, missing, c.isMissing)
		}
	}
	sh.Fails(t, 2, "topic u does not exist", "topic", "describe", "u")
	if out, _, _ := sh.Run("", "cluster", "health"); !strings.Contains(out, "1 partition has no leader, and can be neither written nor read: "+partition) {
		t.Errorf("health says %q, want the name of the partition without a leader", out)
	}
}

// --rate limits how many records a second are sent.
func TestProduceKeepsToItsRate(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	sh.Must(t, "", "topic", "create", "t")
	begin := time.Now()
	sh.Must(t, strings.Repeat("x\n", 21), "produce", "t", "--rate", "100")
	if took := time.Since(begin); took < 200*time.Millisecond {
		t.Errorf("21 records at 100 a second took %s, want at least 200 ms", took)
	}
	if got := sh.Must(t, "", "consume", "t", "--until", "end"); got != strings.Repeat("x\n", 21) {
		t.Errorf("got %q, want the 21 records that were sent", got)
	}
}

// When the broker of a producer stops, the command ends with exit code 2, and the progress file has
// the number of acknowledged records.
func TestBrokerLostWhileProducing(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	node := sh.StartBroker(t, nil)
	sh.Must(t, "", "topic", "create", "t")
	progress := filepath.Join(t.TempDir(), "progress")
	consumer := sh.Start(t, "consume", "t", "--from", "start", "--count", "1")
	producer := sh.Start(t, "produce", "t", "--progress-file", progress, "--timeout", "5s") // also for the first record, on a busy machine
	producer.Send(t, "one\n")
	consumer.Expect(t, "one\n")
	consumer.WaitForExit(t, 0)
	node.Stop()
	producer.Send(t, "two\n")
	producer.WaitForExit(t, 2)
	if text := producer.Errs.String(); !strings.Contains(text, "2 records read, 1 acknowledged") {
		t.Errorf("got %q, want 2 records read and 1 acknowledged", text)
	}
	if text, err := os.ReadFile(progress); err != nil || string(text) != "1\n" {
		t.Errorf("the progress file has %q (error %v), want 1", text, err)
	}
}
