package e2e

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/health"
	"github.com/kraftgo/kraftgo/cluster/report/admincall"
	"github.com/kraftgo/kraftgo/cluster/tests/e2e/chaos"
	"github.com/kraftgo/kraftgo/cluster/tests/support/acked"
	"github.com/kraftgo/kraftgo/storage/base/platform"
)

// testbed is a cluster of three nodes. Each node has its own network namespace and its own disk, so
// that tests can cut networks and simulate power losses.
type testbed struct {
	t       *testing.T
	name    string // of the bridge; the names of the namespaces begin with it
	network string // the first three numbers of the nodes' IP addresses
	nodes   []*process
	mounts  []string
	images  []string
	random  *rand.Rand
	// faultCounts has the number of faults that were caused, by name.
	faultCounts map[string]int
	router      *router
	// clients has the connection settings of the clients that write and read records. admin has
	// those of the client that manages the cluster.
	clients, admin clientConfig
	// prepareNode is called before the first start of each node, if it is not nil.
	prepareNode func(a *testbed, p *process, mount string)
}

// sh runs a system command. Its error includes the output.
func sh(words ...string) error {
	out, err := exec.Command(words[0], words[1:]...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s: %w: %s", strings.Join(words, " "), err, bytes.TrimSpace(out))
	}
	return nil
}

// mustRun is like sh, but fails the test if the command fails.
func (a *testbed) mustRun(words ...string) {
	a.t.Helper()
	if err := sh(words...); err != nil {
		a.t.Fatal(err)
	}
}

// newTestbed creates the networks and the disks, and starts the cluster. If isSecure is true, the
// cluster is founded with --secure: clients log in over TLS, and need ACLs. The last parameters are
// further settings of the brokers, each as KEY=VALUE.
func newTestbed(t *testing.T, seed uint64, isSecure bool, further ...string) *testbed {
	t.Helper()
	a, secret := newEmptyTestbed(t, seed)
	a.startCluster(secret, isSecure, further...)
	return a
}

// startCluster starts the three nodes of an empty testbed, as newTestbed says.
func (a *testbed) startCluster(secret string, isSecure bool, further ...string) {
	t := a.t
	t.Helper()
	settings := []string{"--set", "min.insync.replicas=2", "--set", "cluster.disk.scrub.ms=10000", "--set", "log.cleaner.backoff.ms=1000", "--set", "log.flush.offset.checkpoint.interval.ms=5000"}
	for _, s := range further {
		settings = append(settings, "--set", s)
	}
	if isSecure {
		a.addNode(settings, "init", "--secure")
		token := writeToken(t, a.nodes[0])
		a.addNode(settings, "join", "--token-file", token)
		a.addNode(settings, "join", "--token-file", token)
		a.admin, a.clients = addAlice(t, a.nodes, filepath.Join(t.TempDir(), nodeAuthorityFile))
	} else {
		settings = append(settings, "--secret-file", secret)
		a.addNode(settings, "init")
		a.addNode(settings, "join", "--seed", a.address(1)+":9094")
		a.addNode(settings, "join", "--seed", a.address(1)+":9094")
		a.admin, a.clients = plainConfig(a.nodes), plainConfig(a.nodes)
	}
	awaitBrokerCount(t, a.admin, len(a.nodes))
	a.router = newRouter(a)
}

// newEmptyTestbed creates the bridge that connects the networks of the nodes, and a file with the
// secret of the cluster. The testbed has no nodes yet.
func newEmptyTestbed(t *testing.T, seed uint64) (a *testbed, secret string) {
	t.Helper()
	a = &testbed{t: t, random: rand.New(rand.NewPCG(seed, 1)), faultCounts: map[string]int{}}
	a.addBridge()
	a.mustRun("ip", "addr", "add", a.network+".254/24", "dev", a.name)
	a.mustRun("ip", "link", "set", a.name, "up")
	secret = filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(secret, []byte("c2VjcmV0IG9mIGEgdGVzdCBjbHVzdGVyLCAzMiBieXRlcw==\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return a, secret
}

// addBridge chooses a network that no other testbed on the machine has. The bridge is named after
// the network, and the kernel gives out a name only once.
func (a *testbed) addBridge() {
	var err error
	for _, number := range rand.Perm(250) {
		a.name = fmt.Sprint("kg", number)
		a.network = fmt.Sprint("10.77.", number)
		if err = sh("ip", "link", "add", a.name, "type", "bridge"); err == nil {
			a.t.Cleanup(func() { _ = sh("ip", "link", "del", a.name) })
			return
		}
	}
	a.t.Fatal(err)
}

func (a *testbed) namespace(i int) string { return fmt.Sprintf("%s-%d", a.name, i) }
func (a *testbed) address(i int) string   { return fmt.Sprintf("%s.%d", a.network, i) }

// connect creates the network namespace of node i, and connects it to the bridge. Nodes are
// numbered from 1 here, as in namespace and address.
func (a *testbed) connect(i int) {
	t, space, link := a.t, a.namespace(i), fmt.Sprintf("%sv%d", a.name, i)
	a.mustRun("ip", "netns", "add", space)
	t.Cleanup(func() { _ = sh("ip", "netns", "del", space) })
	a.mustRun("ip", "link", "add", link, "type", "veth", "peer", "name", "eth0", "netns", space)
	// The kernel removes a namespace's links only later, and the next test may use the same names.
	t.Cleanup(func() { _ = sh("ip", "link", "del", link) })
	a.mustRun("ip", "link", "set", link, "master", a.name, "up")
	a.mustRun("ip", "-n", space, "addr", "add", a.address(i)+"/24", "dev", "eth0")
	a.mustRun("ip", "-n", space, "link", "set", "eth0", "up")
	a.mustRun("ip", "-n", space, "link", "set", "lo", "up")
}

// addNode creates the network and the disk of the next node, and starts the node with the given
// subcommand of kraftgo (init or join) and its arguments. The parameter settings has arguments that
// the node also gets when it is restarted.
func (a *testbed) addNode(settings []string, command string, args ...string) {
	t, i := a.t, len(a.nodes)+1
	a.connect(i)
	image, mount, err := newDisk(t, "1G")
	if err != nil {
		t.Fatal(err)
	}
	a.mounts, a.images = append(a.mounts, mount), append(a.images, image)
	// Do not use 'ip netns exec' here. It copies all mounts, and so would keep a disk busy after a
	// power loss.
	p := &process{t: t, dir: filepath.Join(mount, "data"), commandPrefix: []string{"nsenter", "--net=/run/netns/" + a.namespace(i)}, args: settings}
	if a.prepareNode != nil {
		a.prepareNode(a, p, mount)
	}
	at := func(port int) string { return fmt.Sprintf("%s:%d", a.address(i), port) }
	p.start(command, append(args, "--client", at(9092), "--internal", at(9093), "--gossip", at(9094), "--admin", "127.0.0.1:9644")...)
	t.Cleanup(func() {
		p.kill()
		if t.Failed() {
			t.Logf("broker %d wrote:\n%s", p.brokerID, p.stderr)
		}
	})
	a.nodes = append(a.nodes, p)
}

// restartTogether restarts nodes at the same time. A node that is started alone might never become
// ready, because there may be no quorum without the others.
func restartTogether(nodes ...*process) {
	var all sync.WaitGroup
	for _, n := range nodes {
		all.Go(func() { n.restart() })
	}
	all.Wait()
}

// cutPower makes a node's disk lose all writes that were not synced, and kills the node. Nodes are
// numbered from 0 here and in the faults.
func (a *testbed) cutPower(i int) {
	a.t.Helper()
	failFileSystem(a.t, a.mounts[i])
	a.nodes[i].kill()
	a.mustRun("umount", a.mounts[i])
	// Programs such as 'ip -n' create a mount namespace, which gets a copy of all mounts. While
	// such a copy exists, a new mount would get the old file system, on which all operations fail.
	for deadline := time.Now().Add(2 * time.Minute); a.diskInUse(i); <-time.After(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			a.t.Fatal("the disk is still in use two minutes after its power loss: does another program on this machine keep a mount namespace?")
		}
	}
	a.mustRun("mount", "-o", "loop", a.images[i], a.mounts[i])
}

// diskInUse reports whether the image of a node's disk is still attached to a loop device.
func (a *testbed) diskInUse(i int) bool {
	out, err := exec.Command("losetup", "-j", a.images[i]).CombinedOutput()
	if err != nil {
		a.t.Fatalf("losetup -j %s: %v: %s", a.images[i], err, out)
	}
	return len(out) > 0
}

// setBlocked cuts the route from node i to node j if cut is true, and restores it if cut is false.
// The route from node j to node i stays as it is.
func (a *testbed) setBlocked(i, j int, cut bool) {
	command := map[bool]string{true: "add", false: "del"}[cut]
	a.mustRun("ip", "-n", a.namespace(i+1), "route", command, "blackhole", a.address(j+1))
}

// slowDisk freezes a node's disk for 200 ms at a time, with short pauses, so that most writes take
// up to 200 ms.
func (a *testbed) slowDisk(i int) (undo func()) {
	endGuard := guardFreeze(a.t, a.mounts[i])
	stop, stopped := make(chan struct{}), make(chan int, 1)
	go func() {
		times := 0
		defer func() { stopped <- times }()
		for {
			if sh("fsfreeze", "-f", a.mounts[i]) == nil {
				times++
			}
			<-time.After(200 * time.Millisecond)
			_ = sh("fsfreeze", "-u", a.mounts[i]) // the disk is not frozen if the first command failed
			select {
			case <-stop:
				return
			case <-a.t.Context().Done():
				return
			case <-time.After(50 * time.Millisecond):
			}
		}
	}()
	return func() {
		close(stop)
		if times := <-stopped; times == 0 {
			a.t.Error("the disk was never frozen, so it was not slow")
		}
		endGuard()
	}
}

// newDisk creates a file with an ext4 file system (image), and mounts it until the test ends. It
// needs root.
func newDisk(t *testing.T, size string, options ...string) (image, mount string, err error) {
	image, mount = filepath.Join(t.TempDir(), "disk"), t.TempDir()
	for _, words := range [][]string{{"truncate", "-s", size, image}, append([]string{"mkfs.ext4", "-q", "-F", image}, options...), {"mount", "-o", "loop", image, mount}} {
		if err := sh(words...); err != nil {
			return "", "", err
		}
	}
	t.Cleanup(func() { _ = sh("umount", mount) })
	return image, mount, nil
}

// guardFreeze starts a process that thaws a disk when the test ends or dies, or after ten minutes.
// A process that writes to a frozen disk cannot be killed.
func guardFreeze(t *testing.T, mount string) (end func()) {
	t.Helper()
	guard := exec.Command("sh", "-c", `timeout 600 cat; fsfreeze -u "$0"`, mount)
	guard.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // Ctrl-C does not reach it
	input, err := guard.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := guard.Start(); err != nil {
		t.Fatal(err)
	}
	end = sync.OnceFunc(func() {
		input.Close()
		_ = guard.Wait() // it fails if the disk is not frozen
	})
	t.Cleanup(end)
	return end
}

// freeze makes all writes to a disk wait until the returned function is called.
func freeze(t *testing.T, mount string) (thaw func()) {
	t.Helper()
	endGuard := guardFreeze(t, mount)
	if err := sh("fsfreeze", "-f", mount); err != nil {
		t.Fatal(err)
	}
	return func() {
		t.Helper()
		if err := sh("fsfreeze", "-u", mount); err != nil {
			t.Fatal(err)
		}
		endGuard()
	}
}

// fillDisk fills a node's disk completely, until undo is called.
func (a *testbed) fillDisk(i int) (undo func()) {
	tier.NeedsLinux(a.t, "fallocate")
	filler := filepath.Join(a.mounts[i], "filler")
	var free syscall.Statfs_t
	if err := syscall.Statfs(a.mounts[i], &free); err != nil {
		a.t.Fatal(err)
	}
	f, err := os.Create(filler)
	if err != nil {
		a.t.Fatal(err)
	}
	// Each step adds blocks to the file, first as many as are free. When this fails, the next step
	// adds half as many: the file system needs some blocks for its own data about the file.
	for size, blocks := int64(0), int64(free.Bfree); blocks > 0; {
		if err := platform.Allocate(int(f.Fd()), size, blocks*int64(free.Bsize)); err != nil {
			blocks /= 2
			continue
		}
		size += blocks * int64(free.Bsize)
	}
	if err := f.Close(); err != nil {
		a.t.Fatal(err)
	}
	return func() {
		if err := os.Remove(filler); err != nil {
			a.t.Fatal(err)
		}
		// Without the sync, the filler file would be back after the next power loss, and a node
		// cannot restore its logs on a full disk.
		a.mustRun("sync", "-f", a.mounts[i])
		a.waitUntilReadyAgain(i)
	}
}

// waitUntilReadyAgain waits until a node is ready, after its disk can be written again. If the node
// could not write to the disk, it is started again without a new process: the process stops the
// node, and then starts it. This may begin only a moment after the call of waitUntilReadyAgain.
func (a *testbed) waitUntilReadyAgain(i int) {
	n := a.nodes[i]
	pauseFor(a.t, time.Second)
	for deadline := time.Now().Add(60 * time.Second); ; pauseFor(a.t, 10*time.Millisecond) {
		log := n.stderr.String()
		// The node is ready if it has started again after it last stopped, and the process has
		// printed a ready line for its first start and for each later one.
		const restartLine = "starting again"
		lastStop := max(strings.LastIndex(log, "giving up all leaderships"), strings.LastIndex(log, "the node cannot go on"))
		if lastStop <= strings.LastIndex(log, restartLine) && int(n.readyLines.Load()) > strings.Count(log, restartLine) {
			if lastStop >= 0 {
				a.t.Logf("         node %d has started again by itself %d times in this process", i+1, n.readyLines.Load()-1)
			}
			return
		}
		select {
		case <-n.exited:
			a.t.Fatalf("the process of node %d has ended: %s", i+1, log)
		default:
		}
		if time.Now().After(deadline) {
			a.t.Fatalf("node %d is not ready after 60 s: %s", i+1, log)
		}
	}
}

// faults has the faults by name. Each function causes its fault on node i, and returns the function
// that undoes it.
var faults = map[string]func(a *testbed, i int) (undo func()){
	"kill -9": func(a *testbed, i int) func() {
		a.nodes[i].kill()
		return func() { a.nodes[i].restart() }
	},
	"SIGTERM": func(a *testbed, i int) func() {
		a.nodes[i].stop()
		return func() { a.nodes[i].restart() }
	},
	"SIGSTOP": func(a *testbed, i int) func() {
		_ = a.nodes[i].cmd.Process.Signal(syscall.SIGSTOP)
		return func() { _ = a.nodes[i].cmd.Process.Signal(syscall.SIGCONT) }
	},
	"kill -9 of all": func(a *testbed, _ int) func() {
		for _, n := range a.nodes {
			n.kill()
		}
		return func() { restartTogether(a.nodes...) }
	},
	"power loss": func(a *testbed, i int) func() {
		a.cutPower(i)
		return func() { a.nodes[i].restart() }
	},
	"power loss of all": func(a *testbed, _ int) func() {
		for i := range a.nodes {
			a.cutPower(i)
		}
		return func() { restartTogether(a.nodes...) }
	},
	"cable": func(a *testbed, i int) func() { // as if the network cable of node i was unplugged
		link := fmt.Sprintf("%sv%d", a.name, i+1)
		a.mustRun("ip", "link", "set", link, "down")
		return func() { a.mustRun("ip", "link", "set", link, "up") }
	},
	"one-way": func(a *testbed, i int) func() { // packets from node i to node j are lost, and those from j to i are not
		j := (i + 1 + a.random.IntN(2)) % 3
		a.setBlocked(i, j, true)
		return func() { a.setBlocked(i, j, false) }
	},
	"bridge": func(a *testbed, i int) func() { // nodes i and j are cut from each other, and only the third node can reach both
		j := (i + 1) % 3
		a.setBlocked(i, j, true)
		a.setBlocked(j, i, true)
		return func() {
			a.setBlocked(i, j, false)
			a.setBlocked(j, i, false)
		}
	},
	"20 % loss":   func(a *testbed, i int) func() { return a.router.impair(i, 200, 0) }, // 200 of 1000 packets
	"50 ms delay": func(a *testbed, i int) func() { return a.router.impair(i, 0, 50*time.Millisecond) },
	"slow disk":   func(a *testbed, i int) func() { return a.slowDisk(i) },
	"full disk":   func(a *testbed, i int) func() { return a.fillDisk(i) },
	"hung disk": func(a *testbed, i int) func() {
		thaw := freeze(a.t, a.mounts[i])
		return func() {
			thaw()
			a.waitUntilReadyAgain(i)
		}
	},
	"hung disks of all": func(a *testbed, _ int) func() { // as if all nodes used the same storage
		var thaw []func()
		for i := range a.nodes {
			thaw = append(thaw, freeze(a.t, a.mounts[i]))
		}
		return func() {
			for _, f := range thaw {
				f()
			}
			for i := range a.nodes {
				a.waitUntilReadyAgain(i)
			}
		}
	},
}

// disturb causes random faults one after the other, and returns their counts. CHAOS_FAULTS can
// select some of them.
func (a *testbed) disturb(all chaos.Faults, seconds int, afterFault func(n int)) map[string]int {
	names := all.Names()
	if s := os.Getenv("CHAOS_FAULTS"); s != "" {
		names = strings.Split(s, ",")
	}
	schedule := chaos.AtRandom(a.random, names, len(a.nodes), 500*time.Millisecond)
	counts := chaos.Run(a.t, chaos.Plan{Faults: all, Schedule: schedule, Duration: time.Duration(seconds) * time.Second, AfterRound: afterFault})
	a.awaitDemotions("rejoins the ISR", func(n admincall.BrokerNote) int64 {
		if n.Slow == nil {
			return 0
		}
		return n.Slow.ProbationMs
	})
	return counts
}

// awaitDemotions waits until no broker has a wait left, and changes nothing in the cluster for that.
// Each wait must end within the time that the cluster has first announced, and half a minute.
func (a *testbed) awaitDemotions(what string, waitMs func(admincall.BrokerNote) int64) {
	const longestWait = 1280 * time.Second // the manual's 21 minutes
	client := newMirrorClient(a.t, a.admin)
	deadlines := map[int32]time.Time{}
	for isWaiting := true; isWaiting; {
		var notes []admincall.BrokerNote
		eventually(a.t, "a broker reports the demotions", func() error {
			request := kmsg.NewPtrDescribeClusterRequest()
			admincall.BrokerNotes.Request.Set(&request.UnknownTags)
			response, err := request.RequestWith(a.t.Context(), client)
			if err != nil {
				return err
			}
			notes, _ = admincall.BrokerNotes.Response.Get(&response.UnknownTags) // the field is absent without notes
			return kerr.ErrorForCode(response.ErrorCode)
		})
		isWaiting = false
		for _, n := range notes {
			wait := time.Duration(waitMs(n)) * time.Millisecond
			if wait == 0 {
				continue
			}
			isWaiting = true
			if deadlines[n.Broker].IsZero() {
				a.t.Logf("broker %d %s when it has kept up for %s", n.Broker, what, wait)
				deadlines[n.Broker] = time.Now().Add(min(wait, longestWait) + 30*time.Second)
			}
			if time.Now().After(deadlines[n.Broker]) {
				health, err := health.Get(a.t.Context(), operate.NewClient(client))
				a.t.Fatalf("broker %d is still demoted; want that it %s in the announced time. The health is %+v (%v)", n.Broker, what, health, err)
			}
		}
		if isWaiting {
			pauseFor(a.t, 500*time.Millisecond)
		}
	}
}

// Random faults occur one after the other, with pauses, while records are written. No acknowledged
// record is lost, duplicated, moved or out of order. Demotions end by themselves, in their
// documented time. Within half a minute of the last fault, or of the end of a wait for the ISR, all
// replicas are in sync and all partitions accept records again, and the replicas are equal at the
// end. In compacted topics, no replica has a deleted key or an aborted record.
//
// Meanwhile package workload runs transactions, compaction, reassignments, moves between log
// directories and more, flips bits, and checks every replica of its topics all the time.
//
// The test needs root, and runs for CHAOS_SECONDS. CHAOS_SEED sets the seed, and CHAOS_FAULTS has
// the names of the faults, separated by commas. With CHAOS_SECURE=1, the cluster is founded with
// --secure, and all clients connect over SASL_SSL.
func TestChaos(t *testing.T) {
	tier.Second(t)
	seconds, seed := chaosOptions(t, "CHAOS_SECONDS")
	a, secret := newEmptyTestbed(t, seed)
	var load chaosWorkload
	a.prepareNode = load.prepareNode
	a.startCluster(secret, os.Getenv("CHAOS_SECURE") == "1")
	admin := newAdminClient(t, nil, kgoOptions(t, a.admin)...)
	for _, topic := range []string{"t", "java"} {
		// By the settings of the brokers, a log would get a new segment every second.
		if _, err := admin.CreateTopic(t.Context(), 12, 3, map[string]*string{"segment.ms": new("604800000")}, topic); err != nil {
			t.Fatal(err)
		}
		waitUntilInSync(t, admin, topic)
	}
	compacted := startTable(t, admin, kgoOptions(t, a.clients))
	deletions := startDeleter(t, admin, kgoOptions(t, a.admin))
	java := startJavaClient(t, a.clients, "java", 12, 20)
	w, err := acked.Start(acked.Options{Topic: "t", Partitions: 12, Rate: 50, ValueSize: 100, ClientOptions: kgoOptions(t, a.clients)})
	if err != nil {
		t.Fatal(err)
	}
	everything := load.start(a, seed)
	pauseFor(t, 2*time.Second)
	ackedBefore := w.Acked()
	ackedBeforeFault := ackedBefore
	a.faultCounts = a.disturb(load.faults(a), seconds, func(int) {
		if a.random.IntN(4) == 0 {
			waitForWrites(t, w)
			a.waitForJavaWrites(java, admin)
			pauseFor(t, time.Duration(a.random.IntN(3000))*time.Millisecond)
		}
		t.Logf("         %d acknowledged since the fault began", w.Acked()-ackedBeforeFault)
		ackedBeforeFault = w.Acked()
	})
	ackedUntilLastFault := w.Acked()
	lastFaultEnd := time.Now()
	for _, topic := range []string{"t", tableTopic, deletionsTopic} {
		waitUntilInSync(t, admin, topic)
	}
	waitForWrites(t, w)
	a.waitForJavaWrites(java, admin)
	healTime := time.Since(lastFaultEnd)
	pauseFor(t, 2*time.Second)
	t.Logf("the cluster had recovered %s after the last fault; acknowledged before the faults %d, during them %d, after them %d; faults %v", healTime, ackedBefore, ackedUntilLastFault-ackedBefore, w.Acked()-ackedUntilLastFault, a.faultCounts)
	if healTime > 30*time.Second {
		t.Errorf("the cluster had recovered %s after the last fault, want at most 30 s", healTime)
	}
	if ackedBefore == 0 || ackedUntilLastFault-ackedBefore < 10*seconds || w.Acked() == ackedUntilLastFault {
		t.Errorf("too few records were acknowledged to test anything: %d before the faults, %d during them, %d after them; want at least 1, %d and 1", ackedBefore, ackedUntilLastFault-ackedBefore, w.Acked()-ackedUntilLastFault, 10*seconds)
	}
	everything.StopOperator()
	a.awaitDemotions("may lead", func(n admincall.BrokerNote) int64 { return n.ProbationLeftMs })
	everything.Finish()
	t.Logf("the workload has done: %v", everything.Counts())
	checkRecords(t, w)
	compacted.stopAndCheck()
	deletions.stopAndCheck()
	if java != nil {
		java.stopAndCheck()
	}
	for _, topic := range []string{"t", "java"} {
		if topic == "java" && java == nil {
			continue // the topic is empty, and so has no files
		}
		waitUntilInSync(t, admin, topic)
		a.checkSameReplicas(topic, 12)
	}
}

// waitForJavaWrites waits until the Java producer has got a new acknowledgement for each partition,
// as waitForWrites does for the Go client. It does nothing if there is no Java producer.
func (a *testbed) waitForJavaWrites(java *javaClient, admin *kadm.Client) {
	if java == nil {
		return
	}
	now := time.Now()
	for deadline := now.Add(30 * time.Second); java.writer.CountSilent(now) > 0; pauseFor(a.t, 10*time.Millisecond) {
		if time.Now().Before(deadline) {
			continue
		}
		silent := map[int32]struct{}{}
		for _, p := range java.writer.SilentPartitions(now) {
			silent[int32(p)] = struct{}{}
		}
		producers, err := admin.DescribeProducers(a.t.Context(), kadm.TopicsSet{"java": silent})
		topics, lerr := admin.ListTopics(a.t.Context(), "java")
		a.t.Fatalf("the Java producer got no acknowledgement for some partitions in 30 s: producers %+v (%v); partitions %+v (%v); it wrote %s", producers, err, topics["java"].Partitions, lerr, &java.problems)
	}
}

// checkSameReplicas checks that a topic's logs are equal on all nodes, byte for byte.
func (a *testbed) checkSameReplicas(topic string, partitions int) {
	a.t.Helper()
	for p := range partitions {
		var first []byte
		for i, mount := range a.mounts {
			name, dirs := fmt.Sprintf("%s-%d", topic, p), logDirs(mount)
			content, err := readLog(filepath.Join(dirs[0], name))
			if errors.Is(err, fs.ErrNotExist) {
				content, err = readLog(filepath.Join(dirs[1], name))
			}
			if err != nil {
				a.t.Error(err)
			}
			if i == 0 {
				first = content
			} else if !bytes.Equal(first, content) {
				a.t.Errorf("partition %d: node %d has %d bytes, node 1 has %d, and they differ", p, i+1, len(content), len(first))
			}
		}
	}
}

// readLog returns the bytes of all segments in a log's directory, in order.
func readLog(dir string) (all []byte, err error) {
	err = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".log" {
			return err
		}
		b, err := os.ReadFile(path)
		all = append(all, b...)
		return err
	})
	return all, err
}
