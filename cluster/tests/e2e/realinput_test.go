package e2e

import (
	"bufio"
	"crypto/sha256"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
)

// 'kraftgo produce' sends the lines of a file while the broker is killed three times and restarted.
// Afterwards 'kraftgo consume' and Kafka's console consumer read exactly the same text, which the
// test compares by checksum. REAL_INPUT is the file. By default it is some megabytes of Go's source
// code.
func TestRealInputThroughKills(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	input := os.Getenv("REAL_INPUT")
	if input == "" {
		input = goSource(t, 24<<20)
	}
	want, lines := checksum(t, func(w io.Writer) error {
		f, err := os.Open(input)
		if err != nil {
			return err
		}
		defer f.Close()
		_, err = io.Copy(w, f)
		return err
	})
	p := startNode(t)
	kraftgo := binary(t)
	if out, err := exec.Command(kraftgo, "topic", "create", "lines", "--partitions", "1", "-b", p.clientAddr).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	progress := filepath.Join(t.TempDir(), "progress")
	start := time.Now()
	killed := 0
	for attempt := 0; ; attempt++ {
		if attempt > 20 {
			t.Fatal("'kraftgo produce' has not sent the whole file in 20 attempts")
		}
		produce := exec.Command(kraftgo, "produce", "lines", "--file", input, "--progress-file", progress, "-b", p.clientAddr)
		stderr := &tail{}
		produce.Stderr = stderr
		if err := produce.Start(); err != nil {
			t.Fatal(err)
		}
		ended := make(chan error, 1)
		go func() { ended <- produce.Wait() }()
		// Kill the broker three times, when its log has one fifth, two fifths and three fifths of
		// the input's size.
		for killed < 3 && waitForLog(t, p.dir, int64(killed+1)*fileSize(t, input)/5, ended) {
			p.kill()
			p.restart()
			killed++
		}
		if err := <-ended; err == nil {
			t.Logf("produce, attempt %d: %s", attempt+1, strings.TrimSpace(stderr.String()))
			break
		}
		t.Logf("produce, attempt %d ended: %s", attempt+1, strings.TrimSpace(stderr.String()))
	}
	t.Logf("%d lines, %d MB in %s, broker killed %d times", lines, fileSize(t, input)>>20, time.Since(start).Round(time.Millisecond), killed)
	compareOutput(t, "kraftgo consume", want, lines, kraftgo, "consume", "lines", "--from", "start", "--until", "end", "-b", p.clientAddr)
	if killed < 3 {
		t.Errorf("the broker was killed %d times, want 3", killed)
	}
	t.Run("java", func(t *testing.T) { compareWithJava(t, p.clientAddr, want, lines) })
}

// compareWithJava reads the topic with Kafka's console consumer. It skips the test if Kafka's tools
// are not installed.
func compareWithJava(t *testing.T, server, want string, lines int) {
	k := kafkaTools(t)
	compareOutput(t, "Kafka's console consumer", want, lines, "env", "PEER_HOME="+filepath.Join(clientsHome(t), "peer"), k.peerScript, "tool",
		"org.apache.kafka.tools.consumer.ConsoleConsumer", "--bootstrap-server", server, "--topic", "lines", "--from-beginning", "--max-messages", fmt.Sprint(lines))
}

// compareOutput runs a consumer, and compares the checksum of its output with want. The parameter
// lines is the number of lines that were sent.
func compareOutput(t *testing.T, name, want string, lines int, command string, args ...string) {
	t.Helper()
	start := time.Now()
	c := exec.Command(command, args...)
	stderr := &tail{}
	c.Stderr = stderr
	got, n := checksum(t, func(w io.Writer) error {
		c.Stdout = w
		return c.Run()
	})
	if got != want {
		t.Fatalf("%s read %d lines with checksum %s, want %d lines with checksum %s: %s", name, n, got, lines, want, stderr)
	}
	t.Logf("%s: %d lines, checksum equal, %s", name, n, time.Since(start).Round(time.Millisecond))
}

// lineHash is a hash that also counts the lines.
type lineHash struct {
	hash.Hash
	lines int
}

func (h *lineHash) Write(p []byte) (int, error) {
	for _, b := range p {
		if b == '\n' {
			h.lines++
		}
	}
	return h.Hash.Write(p)
}

// checksum returns the checksum and the number of lines of the text that writeTo writes.
func checksum(t *testing.T, writeTo func(io.Writer) error) (string, int) {
	t.Helper()
	h := &lineHash{Hash: sha256.New()}
	if err := writeTo(h); err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("%x", h.Sum(nil)), h.lines
}

func fileSize(t *testing.T, name string) int64 {
	t.Helper()
	info, err := os.Stat(name)
	if err != nil {
		t.Fatal(err)
	}
	return info.Size()
}

// waitForLog waits until the segments of the topic have at least the given number of bytes, and
// returns true. It returns false if the producer ends before that.
func waitForLog(t *testing.T, dir string, bytes int64, ended chan error) bool {
	t.Helper()
	for deadline := time.Now().Add(2 * time.Minute); time.Now().Before(deadline); {
		var size int64
		names, err := filepath.Glob(filepath.Join(dir, "logs", "lines-0", "*.log"))
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range names {
			size += fileSize(t, name)
		}
		if size >= bytes {
			return true
		}
		select {
		case err := <-ended:
			ended <- err
			return false
		case <-time.After(time.Millisecond):
		}
	}
	t.Fatalf("after 2 minutes, the log still has fewer than %d bytes", bytes)
	return false
}

// goSource creates a file for the test's input, and returns the name of this file. The file has the
// text of Go's own source files, as many as make up about the given size. The file ends with a line
// feed.
func goSource(t *testing.T, size int64) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "input")
	f, err := os.Create(name)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	w := bufio.NewWriter(f)
	err = filepath.WalkDir(filepath.Join(goRoot(t), "src"), func(p string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || size < 0 || !strings.HasSuffix(p, ".go") {
			return err
		}
		b, err := os.ReadFile(p)
		if err != nil {
			return err
		}
		size -= int64(len(b))
		_, err = w.Write(append(b, '\n'))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := w.Flush(); err != nil {
		t.Fatal(err)
	}
	return name
}

// goRoot returns the directory of the Go installation.
func goRoot(t *testing.T) string {
	t.Helper()
	out, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(string(out))
}
