package e2e

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/tests/support/acked"
	"github.com/kraftgo/kraftgo/storage/base/platform"
)

// javaClient is the program Steady.java. It has a producer and a consumer of Kafka's Java client,
// which use the same topic. The consumer reads while the producer writes.
type javaClient struct {
	t *testing.T
	// writer writes no records itself. It gets the acknowledgements that the program prints, and
	// stopAndCheck compares them with the records in the topic.
	writer *acked.Writer
	cmd    *exec.Cmd
	stdin  io.Closer
	ended  chan struct{}

	// Only readOutput uses these fields until it closes ended. After that, other goroutines may
	// read them. The field problems may be read at any time.
	readOffsets map[string]int64 // the offsets that the consumer has read, by partition and sequence number ("0/17")
	lastRead    map[int32]int64  // the offset that the consumer has read last, by partition
	failed      int
	failures    []string // failed records: the time, and the line of the program
	violations  []string // records that were read twice or out of order, and lines that the program should not print
	sent        int64
	problems    tail // the program's standard error
}

// startJavaClient starts the program with the given connection settings and an existing topic. The
// parameter rate is the number of records a second for each partition. The program runs until the
// test ends.
//
// If the Java client is not installed, and KRAFTGO_CLIENTS names it (java44), startJavaClient fails
// the test. If KRAFTGO_CLIENTS does not name it, startJavaClient logs what is missing, and returns
// nil.
func startJavaClient(t *testing.T, to clientConfig, topic string, partitions, rate int) *javaClient {
	t.Helper()
	if missing := findMissing(clientsHome(t), "java44", "java", "javac"); missing != "" {
		if strings.Contains(os.Getenv("KRAFTGO_CLIENTS"), "java44") {
			t.Fatalf("%s is missing; 'just scenario clients' installs it", missing)
		}
		t.Logf("the test runs without a Java client: %s is missing; 'just scenario clients' installs it", missing)
		return nil
	}
	path := compileJava(t, "java44", "Steady.java")
	properties := writeFile(t, filepath.Join(t.TempDir(), "client.properties"), javaOptions(t, to))
	cmd := exec.Command("java", "-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", path, "Steady", properties, topic, fmt.Sprint(partitions), fmt.Sprint(rate))
	cmd.SysProcAttr = platform.DieWithParent()
	s := &javaClient{t: t, cmd: cmd, ended: make(chan struct{}), readOffsets: map[string]int64{}, lastRead: map[int32]int64{}}
	s.writer = acked.NewPassive(acked.Options{Topic: topic, Partitions: partitions, ClientOptions: kgoOptions(t, to)})
	cmd.Stderr = &s.problems
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if s.stdin, err = cmd.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go s.readOutput(stdout)
	t.Cleanup(func() {
		_ = cmd.Process.Kill() // it may have ended
		<-s.ended
	})
	return s
}

// readOutput reads the lines that the program prints: "a" for an acknowledgement, "r" for a record
// that was read, and "f" for a record that was not acknowledged. The last line has the number of
// sent records.
func (s *javaClient) readOutput(from io.Reader) {
	defer close(s.ended)
	lines := bufio.NewScanner(from)
	for lines.Scan() {
		var kind string
		var p int32
		var sequence, offset int64
		line := lines.Text()
		switch n, _ := fmt.Sscan(line, &kind, &p, &sequence, &offset); {
		case kind == "a" && n == 4:
			s.writer.NoteAcked(p, sequence, offset)
		case kind == "r" && n == 4:
			key := fmt.Sprint(p, "/", sequence)
			if at, twice := s.readOffsets[key]; twice {
				s.violations = append(s.violations, fmt.Sprintf("%s was read at %d and at %d", key, at, offset))
			}
			if last, ok := s.lastRead[p]; ok && offset <= last {
				s.violations = append(s.violations, fmt.Sprintf("partition %d: offset %d was read after %d", p, offset, last))
			}
			s.readOffsets[key], s.lastRead[p] = offset, offset
		case kind == "f":
			s.failed++
			s.failures = append(s.failures, time.Now().Format("15:04:05.000 ")+line)
		case kind == "end":
			if _, err := fmt.Sscan(line, &kind, &s.sent); err != nil {
				s.violations = append(s.violations, line)
			}
		default:
			s.violations = append(s.violations, line)
		}
	}
	_ = s.cmd.Wait() // stopAndCheck looks at the exit code
}

// stopAndCheck ends the program. It checks that the topic has all acknowledged records, and that
// the program's consumer has read them once and in order.
func (s *javaClient) stopAndCheck() {
	s.t.Helper()
	if err := s.stdin.Close(); err != nil {
		s.t.Fatal(err)
	}
	select {
	case <-s.ended:
	case <-time.After(3 * time.Minute):
		s.t.Fatalf("the Java client still runs after 3 minutes, want it to end when its standard input is closed: %s", &s.problems)
	}
	if code := s.cmd.ProcessState.ExitCode(); code != 0 || s.sent == 0 {
		s.t.Fatalf("the Java client ended with code %d after %d records: %s", code, s.sent, &s.problems)
	}
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
	defer cancel()
	v, err := s.writer.Check(ctx)
	missed := 0
	s.writer.EachAcked(func(p int32, sequence, offset int64, _ time.Time) {
		if at, ok := s.readOffsets[fmt.Sprint(p, "/", sequence)]; !ok || at != offset {
			missed++
		}
	})
	for _, f := range s.failures[:min(len(s.failures), 40)] {
		s.t.Logf("Java: %s", f)
	}
	s.t.Logf("Java: sent %d, not acknowledged %d; %s; its consumer read %d records, and missed %d acknowledged ones", s.sent, s.failed, v, len(s.readOffsets), missed)
	if err != nil || !v.OK() || v.Acked == 0 || missed > 0 || len(s.violations) > 0 {
		s.t.Errorf("the Java client: %v, error %v; its consumer missed %d acknowledged records; violations %q; want some acknowledged records, none missed and no violations", v, err, missed, s.violations[:min(len(s.violations), 5)])
	}
}

// The controller is killed, and later the next controller shuts down, while a Java producer and a
// Java consumer run. They lose no record. TestChaos has more faults, but needs root.
func TestJavaLosesABroker(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	nodes := startThreeNodes(t)
	admin := newAdminClient(t, nodes)
	if _, err := admin.CreateTopic(t.Context(), 6, 3, nil, "java"); err != nil {
		t.Fatal(err)
	}
	waitUntilInSync(t, admin, "java")
	s := startJavaClient(t, plainConfig(nodes), "java", 6, 20)
	if s == nil {
		t.Skip("the Java client is not installed")
	}
	for _, end := range []func(*process){(*process).kill, (*process).stop} {
		waitForWrites(t, s.writer)
		victim := nodes[controllerIndex(t, admin, nodes)]
		before := time.Now()
		end(victim)
		// In this time, the program prints all acknowledgements that it got before the broker
		// ended. So waitForWrites waits for acknowledgements that the program gets later.
		pauseFor(t, 200*time.Millisecond)
		waitForWrites(t, s.writer)
		gap, median, p := s.writer.LongestPause(before, time.Now())
		t.Logf("longest pause %s (partition %d), median over the partitions %s", gap.Round(time.Millisecond), p, median.Round(time.Millisecond))
		victim.restart()
		waitUntilInSync(t, admin, "java")
	}
	s.stopAndCheck()
}
