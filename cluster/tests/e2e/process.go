// Package e2e tests the real kraftgo command: the tests start its processes, kill them and start
// them again. They also run the usual Kafka clients against these processes, each client in its own
// runtime.
//
// If a client or its runtime is missing, its test is skipped. 'just scenario clients' installs what is
// needed, and runs all tests. Nodes listen on free loopback ports, keep their data in the test's
// temporary directory, and end with the test.
package e2e

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/launch"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
)

var build struct {
	once   sync.Once
	binary string
	err    error
}

// binary returns the path of the kraftgo command. E2E_BINARY can name it. Otherwise the first call
// builds it for all tests of the run.
func binary(t testing.TB) string {
	t.Helper()
	build.once.Do(func() {
		if build.binary = os.Getenv("E2E_BINARY"); build.binary != "" {
			return
		}
		dir, err := os.MkdirTemp("", "kraftgo-e2e-")
		if err != nil {
			build.err = err
			return
		}
		build.binary = filepath.Join(dir, "kraftgo")
		out, err := exec.Command("go", "build", "-o", build.binary, "github.com/kraftgo/kraftgo/cmd/kraftgo").CombinedOutput()
		if err != nil {
			build.err = fmt.Errorf("%w: %s", err, out)
		}
	})
	if build.err != nil {
		t.Fatal(build.err)
	}
	return build.binary
}

// process is a node that runs as a process of its own, or one that was killed or stopped and can be
// restarted.
type process struct {
	t             testing.TB
	child         *launch.Process
	cmd           *exec.Cmd
	dir           string
	brokerID      int32
	clientAddr    string
	gossipAddr    string
	adminAddr     string
	registryAddr  string // "": the node has no such listener
	args          []string
	program       string   // path of the kraftgo command to run; "": start uses the path that binary returns
	commandPrefix []string // words before the command itself, for example a shell that joins a cgroup
	stderr        *tail
	stderrCopy    io.Writer // gets all that the process writes to stderr, also after restarts; may be nil
	exited        chan struct{}
	// readyLines is the number of ready lines since start was last called. After a fault such as a
	// hanging disk, kraftgo can stop its node and start the node again without a new process. Then
	// kraftgo prints one more ready line.
	readyLines atomic.Int32
}

// startNode starts the first node of a new cluster on free ports. The parameter args has further
// arguments of the command.
func startNode(t testing.TB, args ...string) *process {
	t.Helper()
	return startNodeWithPrefix(t, nil, args...)
}

// startNodeWithPrefix is like startNode, but puts a prefix before the command: see
// process.commandPrefix.
func startNodeWithPrefix(t testing.TB, prefix []string, args ...string) *process {
	t.Helper()
	p := &process{t: t, dir: filepath.Join(t.TempDir(), "n1"), args: args, commandPrefix: prefix}
	p.startNew("init")
	return p
}

// joinNode starts a new node that joins the cluster of another node, seed.
func joinNode(t testing.TB, seed *process, args ...string) *process {
	t.Helper()
	p := &process{t: t, dir: filepath.Join(t.TempDir(), "n"), args: args}
	p.startNew("join", "--seed", seed.gossipAddr)
	return p
}

// startNew starts a node with the given subcommand of kraftgo (init or join), and kills it when the
// test ends. The ports of the node stay reserved while it is down.
func (p *process) startNew(command string, args ...string) {
	p.t.Helper()
	for _, listener := range []string{"--client", "--admin", "--internal", "--gossip"} {
		args = append(args, listener, port.Reserve(p.t))
	}
	p.start(command, args...)
	p.t.Cleanup(func() {
		p.kill()
		if p.t.Failed() {
			p.t.Logf("broker %d wrote to stderr:\n%s", p.brokerID, p.stderr)
		}
	})
}

var readyLine = regexp.MustCompile(`^ready cluster=(\S+) broker=(\d+) client=(\S+) internal=\S+ gossip=(\S+) admin=(\S+)(?: registry=(\S+))?$`)

// start runs the node with the given subcommand of kraftgo, and returns when the node is ready.
func (p *process) start(command string, args ...string) {
	p.t.Helper()
	p.launch(command, args...)
	p.awaitReady()
}

// launch is start without the wait, for nodes that need each other to become ready.
func (p *process) launch(command string, args ...string) {
	p.t.Helper()
	args = append(append([]string{command, "--data", p.dir}, args...), p.args...)
	if p.program == "" {
		p.program = binary(p.t)
	}
	words := append(append(slices.Clone(p.commandPrefix), p.program), args...)
	p.cmd = exec.Command(words[0], words[1:]...)
	p.cmd.Env = slices.DeleteFunc(os.Environ(), func(e string) bool { return strings.HasPrefix(e, "KRAFTGO_") }) // these variables are for the tests, not for the node
	p.stderr = &tail{}
	p.cmd.Stderr = p.stderr
	if p.stderrCopy != nil {
		p.cmd.Stderr = io.MultiWriter(p.stderr, p.stderrCopy)
	}
	child, err := launch.Start(p.cmd)
	if err != nil {
		p.t.Fatal(err)
	}
	p.child, p.exited = child, child.Exited
	p.readyLines.Store(0)
}

// awaitReady waits for the ready line, and takes the node's id and addresses from it.
func (p *process) awaitReady() {
	p.t.Helper()
	child := p.child
	line, err := child.AwaitReady(time.Minute)
	m := readyLine.FindStringSubmatch(strings.TrimSuffix(line, "\n"))
	if m == nil {
		p.kill()
		p.t.Fatalf("got %q, want a ready line: %v: %s", line, err, p.stderr)
	}
	p.clientAddr, p.gossipAddr, p.adminAddr, p.registryAddr = m[3], m[4], m[5], m[6]
	id, _ := strconv.ParseInt(m[2], 10, 32) // the pattern matches only digits
	p.brokerID = int32(id)
	p.readyLines.Store(1)
	go func() {
		for lines := bufio.NewScanner(child.Out); lines.Scan(); {
			if readyLine.MatchString(lines.Text()) {
				p.readyLines.Add(1)
			}
		}
	}()
}

// kill ends the process as a crash does.
func (p *process) kill() {
	if err := p.child.Kill(); err != nil {
		p.t.Error(err)
	}
}

// restart starts a node that has ended, on the same ports. The node itself remembers the ports for
// other nodes (--internal and --gossip), so restart does not pass them.
func (p *process) restart() {
	p.t.Helper()
	p.start("start", "--client", p.clientAddr, "--admin", p.adminAddr)
}

// suspend sends SIGSTOP to the process, and returns when all threads of the process are suspended.
// The system call kill(2), which sends the signal, returns earlier.
func (p *process) suspend() {
	p.t.Helper()
	if err := p.cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		p.t.Fatal(err)
	}
	for {
		err := p.awaitSuspended()
		if err == nil {
			return
		}
		if !errors.Is(err, unix.EINTR) {
			p.t.Fatalf("wait until broker %d is suspended: %v", p.brokerID, err)
		}
	}
}

// stop sends SIGTERM to the process, and waits until it has shut down. The test fails if the exit
// code is not 0.
func (p *process) stop() {
	p.t.Helper()
	if err := p.child.Stop(syscall.SIGTERM, 40*time.Second); err != nil {
		p.t.Fatal(err)
	}
	if code := p.cmd.ProcessState.ExitCode(); code != 0 {
		p.t.Fatalf("kraftgo stopped with code %d, want 0: %s", code, p.stderr)
	}
}

// tail keeps the last 64 KiB that were written to it.
type tail struct {
	mu       sync.Mutex
	b        []byte
	keepsAll atomic.Bool // there is no limit
}

var _ io.Writer = (*tail)(nil)

func (w *tail) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.b = append(w.b, p...)
	if over := len(w.b) - 64<<10; over > 0 && !w.keepsAll.Load() {
		w.b = w.b[over:]
	}
	return len(p), nil
}

func (w *tail) String() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return string(w.b)
}
