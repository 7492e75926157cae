package e2e

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
)

// hostileLoad is a node with 256 MiB of memory, a thousand clients that misbehave, and a good
// client beside them.
type hostileLoad struct {
	ctx           context.Context // of the good client
	duration      time.Duration
	commandPrefix []string // for startNodeWithPrefix: it limits the memory of the node
	node          *process
	// actions has what the misbehaving clients do, by name. Each call opens a connection and closes
	// it, and returns after a few seconds at most.
	actions map[string]func(*rand.Rand)
	good    func() // produces and consumes a record, or fails the test
}

// hostileSettings are arguments of a node under a hostileLoad.
var hostileSettings = []string{"--log-level", "error", "--set", "queued.max.request.bytes=16777216"}

// hostileWait is how long most misbehaving clients wait for the node to close the connection. Then
// they close it themselves.
const hostileWait = 500 * time.Millisecond

// newHostileLoad returns a load without its node and clients. HOSTILE_SECONDS is the duration.
func newHostileLoad(t *testing.T) *hostileLoad {
	t.Helper()
	l := &hostileLoad{duration: 3 * time.Second, commandPrefix: memoryCgroup(t, 256<<20)}
	if s := os.Getenv("HOSTILE_SECONDS"); s != "" {
		n, err := strconv.Atoi(s)
		if err != nil {
			t.Fatal(err)
		}
		l.duration = time.Duration(n) * time.Second
	}
	// Without a cgroup, the kraftgo command does not know that it should use only 256 MiB. So set
	// the limits that it would set for itself in a cgroup with 256 MiB: see its function limitHeap.
	if l.commandPrefix == nil {
		l.commandPrefix = []string{"env", "GOGC=50", "GOMEMLIMIT=102MiB"}
	}
	ctx, cancel := context.WithTimeout(t.Context(), l.duration+5*time.Minute)
	t.Cleanup(cancel)
	l.ctx = ctx
	return l
}

// run lets the misbehaving clients work for the duration of the load. It fails the test if the node
// crashes, if it does not serve the good client, or if its memory grows by more than maxGrowthKiB.
func (l *hostileLoad) run(t *testing.T, maxGrowthKiB int) {
	t.Helper()
	for range 200 {
		l.good()
	}
	before := residentKiB(t, l.node.cmd.Process.Pid)
	running, stop := context.WithCancel(t.Context())
	defer stop() // after a failure, the clients would take the processors from all later tests
	var done atomic.Int64
	var clients sync.WaitGroup
	names := slices.Sorted(maps.Keys(l.actions))
	for i := range 1000 {
		clients.Go(func() {
			r := rand.New(rand.NewPCG(uint64(i), 1))
			for running.Err() == nil {
				l.actions[names[r.IntN(len(names))]](r)
				done.Add(1)
			}
		})
	}
	peak, worst, served := before, time.Duration(0), 0
	// The loop runs for the duration of the load at least. On a slow machine it runs on until the
	// good client was served 10 times, and the misbehaving clients have finished 1000 actions. If
	// this takes too long, the context of the load ends, and l.good fails the test.
	for end := time.Now().Add(l.duration); time.Now().Before(end) || served < 10 || done.Load() < 1000; served++ {
		start := time.Now()
		l.good()
		worst = max(worst, time.Since(start))
		peak = max(peak, residentKiB(t, l.node.cmd.Process.Pid))
	}
	stop()
	clients.Wait()
	select {
	case <-l.node.exited:
		t.Fatalf("the node has ended, want it to run on: %s", l.node.stderr)
	default:
	}
	t.Logf("command prefix %v; %d hostile actions; resident memory %d KiB before, %d KiB at most; %d requests of the good client, the slowest in %s", l.commandPrefix, done.Load(), before, peak, served, worst)
	if growth := peak - before; growth > maxGrowthKiB {
		t.Errorf("resident memory grew by %d KiB, want at most %d", growth, maxGrowthKiB)
	}
	if strings.Contains(l.node.stderr.String(), "panic") {
		t.Errorf("the node logs a panic, want none: %s", l.node.stderr)
	}
}

// dialHostile connects to a node. The connection can be used for the given time. If the node does
// not accept the connection, dialHostile returns nil. The client's address differs from that of the
// good client, so that limits for each address do not affect the good client.
func dialHostile(addr string, usable time.Duration) net.Conn {
	dialer := net.Dialer{Timeout: 2 * time.Second, LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}
	c, err := dialer.Dial("tcp", addr)
	if err != nil {
		return nil
	}
	if err := c.SetDeadline(time.Now().Add(usable)); err != nil {
		c.Close()
		return nil
	}
	return c
}

// sendHostile sends bytes on a connection, and waits until the node closes it, or until its
// deadline. Then it closes the connection. The connection may be nil.
func sendHostile(c net.Conn, b []byte) {
	if c == nil {
		return
	}
	defer c.Close()
	if _, err := c.Write(b); err != nil {
		return
	}
	// The node may close the connection, or wait for the rest of the frame until the deadline.
	_, _ = io.Copy(io.Discard, c)
}

// goodClient creates a topic, and returns a function that produces a record to it and consumes it.
// The function fails the test if this is not possible.
func goodClient(ctx context.Context, t *testing.T, topic string, options ...kgo.Opt) func() {
	t.Helper()
	c, err := kgo.NewClient(append(options, kgo.DefaultProduceTopic(topic), kgo.ConsumeTopics(topic), kgo.ProducerLinger(0))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	if _, err := kadm.NewClient(c).CreateTopic(ctx, 1, 1, nil, topic); err != nil {
		t.Fatal(err)
	}
	n := 0
	return func() {
		n++
		want := fmt.Sprint(n)
		if err := c.ProduceSync(ctx, kgo.StringRecord(want)).FirstErr(); err != nil {
			t.Fatalf("the good client: %v", err)
		}
		for got := ""; got != want; {
			f := c.PollFetches(ctx)
			if err := f.Err(); err != nil {
				t.Fatalf("the good client: %v", err)
			}
			f.EachRecord(func(r *kgo.Record) { got = string(r.Value) })
		}
	}
}

// residentKiB returns the resident memory of a process in KiB.
func residentKiB(t *testing.T, pid int) int {
	t.Helper()
	tier.NeedsLinux(t, "/proc")
	f, err := os.Open(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		t.Fatalf("the node is gone: %v", err)
	}
	defer f.Close()
	for lines := bufio.NewScanner(f); lines.Scan(); {
		if rest, ok := strings.CutPrefix(lines.Text(), "VmRSS:"); ok {
			n, err := strconv.Atoi(strings.Fields(rest)[0])
			if err != nil {
				t.Fatal(err)
			}
			return n
		}
	}
	t.Fatal("no VmRSS")
	return 0
}

// memoryCgroup creates a memory cgroup with a limit in bytes. It returns the command prefix that
// runs a command in the cgroup, or nil if the machine has no such cgroups.
func memoryCgroup(t *testing.T, bytes int64) []string {
	t.Helper()
	dir := filepath.Join("/sys/fs/cgroup/memory", fmt.Sprintf("kraftgo-test-%d", os.Getpid()))
	if os.Mkdir(dir, 0o755) != nil {
		return nil
	}
	t.Cleanup(func() { _ = os.Remove(dir) }) // it is empty once the process has ended
	if os.WriteFile(filepath.Join(dir, "memory.limit_in_bytes"), fmt.Append(nil, bytes), 0o644) != nil {
		return nil
	}
	return []string{"sh", "-c", `echo $$ > ` + dir + `/cgroup.procs && exec "$0" "$@"`}
}
