package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
	"github.com/kraftgo/kraftgo/cluster/tests/e2e/chaos"
	"github.com/kraftgo/kraftgo/cluster/tests/support/tcpproxy"
)

// backupNodeSettings are the settings of the original nodes and of the restored ones.
var backupNodeSettings = []string{
	"--set", "min.insync.replicas=2", "--set", "group.initial.rebalance.delay.ms=0", "--set", "log.cleaner.backoff.ms=1000",
	"--set", "transaction.abort.timed.out.transaction.cleanup.interval.ms=2000",
}

// openTransaction is the id of a transaction that is open when the cluster is lost, and the value
// of its record.
const openTransaction = "uncommitted"

// backupChaos is a cluster of three nodes with a backup, on which Kafka Streams counts words.
type backupChaos struct {
	t         *testing.T
	random    *rand.Rand
	endsLoose bool // one node is lost before the others, so that the newest point is loose
	classPath string
	keyFile   string
	server    *s3Server
	proxy     *tcpproxy.Proxy // between the original nodes and the server
	nodes     []*process
	cluster   *txnCluster
	streams   *supervised
	input     *wordWriter
	output    *countWatcher
	// points has all points that the bucket has listed, also those that have left the window since.
	points      map[int64]backupstatus.Point
	faultCounts map[string]int
}

// Kafka Streams counts words with exactly_once_v2, while nodes, Streams and the S3 server of the
// backup are killed, and the server is cut off. Then all nodes are deleted under load, and the
// cluster is restored to one node and to four, with credentials that may only read. It has all that
// was acknowledged before the point's time, and nothing that was sent later. Streams goes on without
// its local state, and its counts equal the restored input and what is written after the restore.
//
// The topics that are not compacted are tiered.
//
// The faults last for BACKUP_SECONDS, and until each kind has occurred. From 60 seconds on, a point
// from the middle is restored too. CHAOS_SEED sets the seed. With an odd seed, the newest point is
// loose, and the last exact one is restored.
func TestBackupChaos(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	duration := time.Duration(envInt("BACKUP_SECONDS", 5)) * time.Second
	for _, name := range s3ServerNames {
		t.Run(name, func(t *testing.T) {
			b := startBackupChaos(t, name, duration)
			begin := time.Now()
			endReader := b.startColdReader()
			b.disturb(duration)
			endReader()
			middle := begin.Add(time.Since(begin) / 2)
			b.checkUndelete()
			b.loseCluster()

			points, err := b.listPoints()
			if err != nil {
				t.Fatal(err)
			}
			b.report(len(points))
			newest, args := b.chooseNewest(points)
			for _, nodes := range []int{1, 4} {
				t.Run(fmt.Sprintf("newest to %d", nodes), func(t *testing.T) {
					t.Parallel()
					c := b.restore(t, nodes, args...)
					b.checkRestored(t, c, newest, true)
				})
			}
			if duration < time.Minute {
				return
			}
			t.Run("middle to 3", func(t *testing.T) {
				p := points[slices.IndexFunc(points, func(p backupstatus.Point) bool { return p.IsExact && p.Time.After(middle) })]
				c := b.restore(t, 3, "--point", fmt.Sprint(p.Number))
				b.checkRestored(t, c, p, false)
			})
		})
	}
}

// startBackupChaos returns when the backup has a point with committed counts.
func startBackupChaos(t *testing.T, serverName string, duration time.Duration) *backupChaos {
	requireClient(t, "connect", "java", "javac") // its jars include those of Kafka Streams
	b := &backupChaos{t: t, server: startS3Server(t, serverName), points: map[int64]backupstatus.Point{}}
	seed := chaos.Seed(t)
	b.random, b.endsLoose = rand.New(rand.NewPCG(seed, 1)), seed%2 == 1
	b.classPath = compileJava(t, "connect", "Words.java")
	b.keyFile = writeFile(t, filepath.Join(t.TempDir(), "key"), "dGhlIGtleSBvZiBhIHRlc3QncyBiYWNrdXAsIDMyIEI=\n")
	b.proxy = tcpproxy.Start(t, b.server.endpoint, tcpproxy.Options{})
	// In a long run, the oldest points leave the window and are deleted. The middle stays.
	window := duration/2 + 2*time.Minute
	args := append(slices.Concat(backupNodeSettings, tieringArgs), "--bucket", b.server.address(b.proxy.Address, "cluster"), "--bucket-key-file", b.keyFile,
		"--set", "cluster.bucket.interval.ms=500", "--set", fmt.Sprint("cluster.bucket.window.ms=", window.Milliseconds()))
	b.nodes, b.cluster = startNodesTogether(t, 3, s3Writer, args)
	if r, err := newAdminClient(t, b.nodes).CreateTopics(t.Context(), 4, 3, nil, "lines", "counts"); err != nil || r.Error() != nil {
		t.Fatal(err, r.Error())
	}
	client := b.cluster.client()
	defer client.Close()
	awaitTopics(t, client, "lines", "counts")
	b.streams = b.startStreams(t, b.cluster)
	b.input, b.output = startWordWriter(b.cluster, 0), startCountWatcher(b.cluster)
	b.waitForCounts()
	b.waitForPoint(true)
	return b
}

// startNodesTogether starts all nodes of a new cluster at once, since no node of a restore is ready
// before all have joined. All nodes get args, and the first one also gets initArgs.
func startNodesTogether(t *testing.T, n int, login s3Login, args []string, initArgs ...string) ([]*process, *txnCluster) {
	t.Helper()
	program, seed := binary(t), port.Reserve(t)
	var nodes []*process
	var starts sync.WaitGroup
	for i := range n {
		p := &process{t: t, program: program, dir: filepath.Join(t.TempDir(), "n"), args: args, commandPrefix: login.commandPrefix()}
		words := []string{"join", "--seed", seed, "--gossip", port.Reserve(t)}
		if i == 0 {
			words = append([]string{"init", "--gossip", seed}, initArgs...)
		}
		words = append(words, "--client", port.Reserve(t), "--admin", port.Reserve(t), "--internal", port.Reserve(t))
		starts.Go(func() { p.start(words[0], words[1:]...) })
		t.Cleanup(func() {
			if p.exited == nil {
				return // the process could not be created
			}
			p.kill()
			if t.Failed() {
				t.Logf("broker %d wrote to stderr:\n%s", p.brokerID, p.stderr)
			}
		})
		nodes = append(nodes, p)
	}
	starts.Wait()
	if t.Failed() {
		t.FailNow()
	}
	(&testCluster{t: t, nodes: nodes}).waitUntilHealthy()
	awaitBrokerCount(t, plainConfig(nodes), n)
	addresses := clientAddrs(nodes)
	return nodes, &txnCluster{t: t, addresses: addresses, servers: strings.Join(addresses, ",")}
}

// startStreams starts Words.java with an empty directory for its state.
func (b *backupChaos) startStreams(t *testing.T, c *txnCluster) *supervised {
	dir := t.TempDir()
	// The changelog is compacted all the time. As a static member, a restarted instance need not
	// wait for the end of its former session.
	properties := writeFile(t, filepath.Join(t.TempDir(), "properties"),
		"topic.segment.ms=5000\ntopic.min.cleanable.dirty.ratio=0.01\ngroup.instance.id=words\n")
	return supervise(t, "Streams", func() *exec.Cmd {
		cmd := javaProgram(b.classPath, "Words", c.servers, dir, properties)
		// A killed process leaves RocksDB's library in its temporary directory.
		cmd.Args = slices.Insert(cmd.Args, 1, "-Djava.io.tmpdir="+dir)
		return cmd
	})
}

// faults returns the faults of the nodes, and the other ones.
func (b *backupChaos) faults() (ofNodes, others chaos.Faults) {
	ofNodes = chaos.Faults{
		"kill -9 of a node": func(i int) func() { b.nodes[i].kill(); return b.nodes[i].restart },
		"SIGTERM of a node": func(i int) func() { b.nodes[i].stop(); return b.nodes[i].restart },
		"SIGSTOP of a node": func(i int) func() {
			b.nodes[i].suspend()
			return func() { _ = b.nodes[i].cmd.Process.Signal(syscall.SIGCONT) } // the process exists
		},
		"kill -9 of all nodes": func(int) func() {
			for _, p := range b.nodes {
				p.kill()
			}
			return func() { restartTogether(b.nodes...) }
		},
	}
	return ofNodes, chaos.Faults{
		"outage of the server": b.stopServer,
		"link to S3 drops":     func(int) func() { return b.proxy.Drop() },
		"link to S3 hangs":     func(int) func() { return b.proxy.Hang() },
		"kill -9 of Streams":   func(int) func() { b.streams.signal(syscall.SIGKILL); return func() {} },
	}
}

// stopServer kills the server. Azurite is only suspended, since it saves its list of objects late.
func (b *backupChaos) stopServer(int) (undo func()) {
	if !b.server.isAzurite {
		b.server.kill()
		return b.server.start
	}
	_ = b.server.cmd.Process.Signal(syscall.SIGSTOP) // the process exists
	return func() { _ = b.server.cmd.Process.Signal(syscall.SIGCONT) }
}

// checkUndelete deletes a topic, and brings it back from the bucket.
func (b *backupChaos) checkUndelete() {
	const records = "a\nb\nc\n"
	c := b.cluster
	c.mustCommand("cluster", "health", "--wait", "2m")
	c.mustCommand("topic", "create", "mistake")
	c.mustCommand("produce", "mistake", "--file", writeFile(b.t, filepath.Join(b.t.TempDir(), "records"), records))
	b.waitForPoint(true)
	c.mustCommand("topic", "delete", "mistake", "--yes")
	c.mustCommand("topic", "undelete", "mistake")
	if got := c.mustCommand("consume", "mistake", "--from", "start", "--until", "end"); !strings.Contains(got, records) {
		b.t.Errorf("the undeleted topic has %q, want %q", got, records)
	}
}

// disturb causes faults in rounds. The first rounds have each kind once, a fault of nodes together
// with another fault. A later round has one of the two, or both.
func (b *backupChaos) disturb(duration time.Duration) {
	all, otherFaults := b.faults()
	ofNodes, others := all.Names(), otherFaults.Names()
	maps.Copy(all, otherFaults)
	b.random.Shuffle(len(ofNodes), func(i, j int) { ofNodes[i], ofNodes[j] = ofNodes[j], ofNodes[i] })
	// In a long run, some faults outlast the sessions of brokers and the timeout of requests to S3.
	longest := min(max(duration/5, time.Second), 12*time.Second)
	firstRounds := max(len(ofNodes), len(others))
	schedule := func(round int) (steps []chaos.Step) {
		names := []string{others[round%len(others)], ofNodes[round%len(ofNodes)]}
		if round >= firstRounds {
			other, ofNode := others[b.random.IntN(len(others))], ofNodes[b.random.IntN(len(ofNodes))]
			names = [][]string{{other}, {ofNode}, {other, ofNode}}[b.random.IntN(3)]
		}
		node := b.random.IntN(len(b.nodes))
		for _, name := range names {
			steps = append(steps, chaos.Step{Fault: name, Node: node})
		}
		steps[len(steps)-1].Pause = 300*time.Millisecond + time.Duration(b.random.Int64N(int64(longest))).Round(time.Millisecond)
		return steps
	}
	b.faultCounts = chaos.Run(b.t, chaos.Plan{
		Faults: all, Schedule: schedule, Duration: duration,
		NeedsRound: func(round int) bool { return round < firstRounds },
		AfterRound: func(round int) {
			// Without these waits, the faults might keep Streams and the backup from doing anything.
			if round >= firstRounds && round%3 == 0 {
				b.waitForCounts()
				b.waitForPoint(true)
			}
		},
	})
}

// waitForCounts waits until Streams has committed further counts.
func (b *backupChaos) waitForCounts() {
	b.t.Helper()
	before := b.output.countBefore(time.Now())
	eventually(b.t, "Streams commits further counts", func() error {
		if b.output.countBefore(time.Now()) == before {
			return fmt.Errorf("there are still %d", before)
		}
		return nil
	})
}

// waitForPoint waits until the bucket has an exact or a loose point that was taken after the call.
func (b *backupChaos) waitForPoint(isExact bool) {
	b.t.Helper()
	now := time.Now()
	eventually(b.t, fmt.Sprint("the bucket has a new point with exact=", isExact), func() error {
		pauseFor(b.t, 300*time.Millisecond) // each listing starts a process
		points, err := b.listPoints()
		if err != nil || slices.ContainsFunc(points, func(p backupstatus.Point) bool { return p.IsExact == isExact && p.Time.After(now) }) {
			return err
		}
		return fmt.Errorf("the newest is %+v", points[len(points)-1])
	})
}

// readBackup runs kraftgo with the key of the backup, and with the credentials that may only read.
func (b *backupChaos) readBackup(args ...string) (stdout []byte, err error) {
	words := slices.Concat(s3Reader.commandPrefix(), []string{binary(b.t)}, args, []string{"--bucket-key-file", b.keyFile})
	stdout, stderr, err := runCommand(b.t, 2*time.Minute, "", words[0], words[1:]...)
	if err != nil {
		return nil, fmt.Errorf("kraftgo %s: %w: %s", strings.Join(args, " "), err, stderr)
	}
	return stdout, nil
}

// address returns the address of the backup, without the proxy.
func (b *backupChaos) address() string { return b.server.address(b.server.endpoint, "cluster") }

// listPoints returns the points that can be restored, in order, and adds them to b.points.
func (b *backupChaos) listPoints() (points []backupstatus.Point, err error) {
	stdout, err := b.readBackup("bucket", "points", b.address(), "--format", "json")
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(stdout, &points); err != nil {
		return nil, err
	}
	for _, p := range points {
		b.points[p.Number] = p
	}
	return points, nil
}

// loseCluster kills and deletes the nodes while input is written and a transaction is open.
func (b *backupChaos) loseCluster() {
	t := b.t
	b.waitForCounts()
	admin := newAdminClient(t, b.nodes)
	eventually(t, "a topic with one replica is created", func() error {
		if _, err := admin.CreateTopic(t.Context(), 1, 1, nil, "single"); !errors.Is(err, kerr.TopicAlreadyExists) {
			return err
		}
		return nil
	})
	leader := waitUntilInSync(t, admin, "single")[0].Leader
	b.cluster.beginTransaction(openTransaction, "lines", 0)
	b.waitForPoint(true)
	if b.endsLoose {
		// While a partition has no leader, all points are loose.
		b.nodes[slices.IndexFunc(b.nodes, func(p *process) bool { return p.brokerID == leader })].kill()
		b.waitForPoint(false)
	}
	for _, p := range b.nodes {
		p.kill()
	}
	for _, p := range b.nodes {
		if err := os.RemoveAll(p.dir); err != nil {
			t.Fatal(err)
		}
	}
	b.streams.stop()
	b.input.abandon()
	b.output.stop()
	if b.server.isAzurite { // see stopServer
		b.proxy.Drop()
		return
	}
	// After this, no upload is under way, and the server has only what it has written to its files.
	b.server.kill()
	b.proxy.Drop()
	b.server.start()
	b.server.waitUntilReadable()
}

func (b *backupChaos) report(keptPoints int) {
	exact := 0
	for _, p := range b.points {
		if p.IsExact {
			exact++
		}
	}
	b.t.Logf("figures: %d points, %d of them exact, %d kept; %d lines acknowledged, %d counts committed; faults %v",
		len(b.points), exact, keptPoints, len(b.input.ackedBefore(time.Now())), b.output.countBefore(time.Now()), b.faultCounts)
}

var offeredPoint = regexp.MustCompile(`--point (\d+) chooses the consistent`)

// chooseNewest returns the newest exact point, and the arguments that restore it. If the newest
// point is loose, a restore must refuse it and offer the exact one.
func (b *backupChaos) chooseNewest(points []backupstatus.Point) (newest backupstatus.Point, args []string) {
	t := b.t
	for _, number := range slices.Sorted(maps.Keys(b.points)) {
		if p := b.points[number]; p.IsExact {
			newest = p
		}
	}
	if !slices.Contains(points, newest) {
		t.Fatalf("the bucket has lost point %d: its newest is %+v", newest.Number, points[len(points)-1])
	}
	if points[len(points)-1] != newest {
		_, err := b.readBackup("init", "--data", filepath.Join(t.TempDir(), "n"), "--restore", b.address(),
			"--client", port.Reserve(t), "--admin", port.Reserve(t), "--internal", port.Reserve(t), "--gossip", port.Reserve(t))
		offer := offeredPoint.FindStringSubmatch(fmt.Sprint(err))
		if offer == nil || offer[1] != strconv.FormatInt(newest.Number, 10) {
			t.Fatalf("the restore of an inconsistent point gives the error %v, want one that offers point %d", err, newest.Number)
		}
		t.Logf("the newest point is inconsistent, and the restore offers point %d", newest.Number)
		args = []string{"--point", offer[1]}
	}
	stdout, err := b.readBackup(append([]string{"bucket", "verify", b.address(), "--format", "json"}, args...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("figures: verified %s", strings.Join(strings.Fields(string(stdout)), " "))
	return newest, args
}

// restore restores a point to a new cluster of n nodes. The parameter pointArgs chooses the point.
func (b *backupChaos) restore(t *testing.T, n int, pointArgs ...string) *txnCluster {
	begin := time.Now()
	nodes, c := startNodesTogether(t, n, s3Reader, append(slices.Clone(backupNodeSettings), "--bucket-key-file", b.keyFile),
		append([]string{"--restore", b.address(), "--nodes", strconv.Itoa(n)}, pointArgs...)...)
	t.Logf("figures: restored to %d nodes in %s", n, time.Since(begin).Round(time.Millisecond))
	admin, used := newAdminClient(t, nodes), map[int32]bool{}
	for _, topic := range []string{"lines", "counts"} {
		for _, p := range waitUntilInSync(t, admin, topic) {
			if len(p.Replicas) != min(n, 3) {
				t.Errorf("%s-%d has the replicas %v, want %d", topic, p.Partition, p.Replicas, min(n, 3))
			}
			for _, id := range p.Replicas {
				used[id] = true
			}
		}
	}
	if len(used) != n {
		t.Errorf("%d nodes have replicas, want all %d", len(used), n)
	}
	return c
}

// checkRestored compares a restored cluster with what the clients of the original had seen at the
// point's time. Then Streams must go on.
func (b *backupChaos) checkRestored(t *testing.T, c *txnCluster, p backupstatus.Point, hasOpenTransaction bool) {
	client := c.client()
	defer client.Close()
	admin := kadm.NewClient(client)
	// A reader with read_committed would stop at a transaction that the restore has yet to end.
	c.checkNothingOpen(admin)
	restored := readLines(c)
	if err := b.input.compare(restored, p.Time); err != nil {
		t.Fatalf("the input of point %d: %v", p.Number, err)
	}
	if hasOpenTransaction {
		values := c.mustCommand("consume", "lines", "--from", "start", "--until", "end", "--isolation", "read_uncommitted", "--format", `%v\n`)
		if !strings.Contains(values, openTransaction) {
			t.Errorf("the record of the open transaction is missing, want it restored and aborted")
		}
	}
	// If the output and the offsets were both lost, Streams would count all again and be right.
	counted, err := checkCountSequences(c, countWords(restored))
	seen := b.output.countBefore(p.Time)
	if err != nil || counted < seen {
		t.Fatalf("point %d has %d committed counts (%v), want at least the %d that were read before its time", p.Number, counted, err, seen)
	}

	streams, more := b.startStreams(t, c), startWordWriter(c, b.input.next())
	eventually(t, "more lines are acknowledged", func() error {
		if n := len(more.ackedBefore(time.Now())); n < 200 {
			return fmt.Errorf("%d lines, want 200", n)
		}
		return nil
	})
	more.finish()
	all := readLines(c)
	added := maps.Clone(all)
	maps.DeleteFunc(added, func(number int, text string) bool { return restored[number] == text })
	if err := more.compare(added, time.Now()); err != nil || len(all) != len(restored)+len(added) {
		t.Fatalf("the input has %d lines (%v), want the %d restored ones and those written since", len(all), err, len(restored))
	}
	want := countWords(all)
	total := waitUntilCounted(c, want)
	// Streams could still count a word twice, until it has committed the ends of its topics.
	waitUntilConsumed(c, admin, "words", "lines", "words-by-word-repartition")
	streams.stop()
	c.checkNothingOpen(admin)
	if n, err := checkCountSequences(c, want); err != nil || n != total {
		t.Fatalf("there are %d committed counts (%v), want %d", n, err, total)
	}
	t.Logf("figures: point %d has %d lines and %d counts; with %d more lines, Streams has counted all %d words once",
		p.Number, len(restored), counted, len(all)-len(restored), total)
}
