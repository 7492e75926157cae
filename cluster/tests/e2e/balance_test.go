package e2e

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/host/space"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/moves"
	"github.com/kraftgo/kraftgo/cluster/tests/support/acked"
)

var shortBalanceDelay = []string{"--set", "cluster.balance.delay.ms=1000", "--set", "cluster.balance.tolerance.bytes=1000000", "--set", noDiskLimit}

// fillTopic creates a topic, and writes about as many bytes to each of its partitions.
func (f *testCluster) fillTopic(name string, partitions int32, replicas int16, bytes int) {
	f.t.Helper()
	admin := newAdminClient(f.t, f.nodes)
	if _, err := admin.CreateTopic(f.t.Context(), partitions, replicas, nil, name); err != nil {
		f.t.Fatal(err)
	}
	waitUntilInSync(f.t, admin, name)
	c, err := kgo.NewClient(kgo.SeedBrokers(clientAddrs(f.nodes)...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MaxBufferedRecords(500))
	if err != nil {
		f.t.Fatal(err)
	}
	defer c.Close()
	awaitTopics(f.t, c, name)
	written, value := kgo.AbortingFirstErrPromise(c), make([]byte, max(1, min(bytes, 50_000)))
	for range bytes / len(value) {
		for p := range partitions {
			c.Produce(f.t.Context(), &kgo.Record{Topic: name, Partition: p, Value: value}, written.Promise())
		}
	}
	if err := written.Err(); err != nil {
		f.t.Fatal(err)
	}
}

// run runs a command of kraftgo on the cluster, which must succeed.
func (f *testCluster) run(words ...string) string {
	f.t.Helper()
	out, err := runKraftgo(f.t, append(words, "-b", f.nodes[0].clientAddr)...)
	if err != nil {
		f.t.Fatalf("%q: %v: %s", words, err, out)
	}
	return out
}

// balancerMoves returns how many moves the nodes have logged, and their bytes.
func balancerMoves(logs *tail) (moves int, bytes int64) {
	for _, m := range regexp.MustCompile(`the balancer moves a .* bytes=(\d+)`).FindAllStringSubmatch(logs.String(), -1) {
		n, _ := strconv.ParseInt(m[1], 10, 64)
		moves, bytes = moves+1, bytes+n
	}
	return moves, bytes
}

// A fourth node joins three under load, and gets its share without a command. BALANCE_MB is the size of
// the records, and BALANCE_SECONDS how long latency is measured before the join. After the moves, nothing
// may move for BALANCE_QUIET_SECONDS.
func TestANewNodeGetsItsShare(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	number := func(name string, otherwise int) int {
		n, _ := strconv.Atoi(os.Getenv(name))
		return cmp.Or(n, otherwise)
	}
	f := startTestCluster(t, 3, shortBalanceDelay...)
	const partitions = 24
	for i, part := range []int{700, 230, 70, 7, 1} { // of a thousand
		f.fillTopic(fmt.Sprint("skewed", i), partitions, 3, number("BALANCE_MB", 40)*1000*part/partitions)
	}
	f.fillTopic("load", partitions, 3, 0)
	w, err := acked.Start(acked.Options{Seeds: clientAddrs(f.nodes), Topic: "load", Partitions: partitions, Rate: 40, ValueSize: 200})
	if err != nil {
		t.Fatal(err)
	}
	begin := time.Now()
	pauseFor(t, time.Duration(number("BALANCE_SECONDS", 1))*time.Second)
	_, before, _ := w.Latencies(begin, time.Now())
	logs := f.controller().stderr
	logs.keepsAll.Store(true)
	f.nodes = append(f.nodes, joinNode(t, f.nodes[0], shortBalanceDelay...))
	for _, line := range []string{"the balancer begins", "the balancer is done"} {
		for begin = time.Now(); !strings.Contains(logs.String(), line); pauseFor(t, 50*time.Millisecond) {
			if time.Since(begin) > 10*time.Minute {
				t.Fatalf("the controller does not log %q", line)
			}
		}
	}
	_, during, _ := w.Latencies(begin, time.Now())
	took := time.Since(begin)
	moves, copied := balancerMoves(logs)
	var brokers []operate.Broker
	if err := json.Unmarshal([]byte(f.run("node", "list", "--format", "json")), &brokers); err != nil {
		t.Fatal(err)
	}
	mean := 0.0
	for _, b := range brokers {
		mean += float64(*b.Bytes) / 4
	}
	for _, b := range brokers {
		if t.Logf("broker %d has %.3f of the mean, and leads %d partitions", b.ID, float64(*b.Bytes)/mean, b.Leads); math.Abs(float64(*b.Bytes)/mean-1) > 0.1 {
			t.Error("want that within a tenth")
		}
	}
	t.Logf("%d moves copied %.2f times the share of %.0f MB in %s; p99 of acks %s before, %s meanwhile", moves, float64(copied)/mean, mean/1e6, took.Round(time.Second), before, during)
	pauseFor(t, time.Duration(number("BALANCE_QUIET_SECONDS", 3))*time.Second)
	if later, _ := balancerMoves(logs); later > moves || float64(copied) > 1.3*mean {
		t.Errorf("%d moves followed; want none, and at most 1.3 times the share copied", later-moves)
	}
	if err := w.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	if v, err := w.Check(t.Context()); err != nil || !v.OK() {
		t.Errorf("got %v, %v; want all acknowledged records", v, err)
	}
	f.run("topic", "compare", "skewed0", "skewed4", "load")
}

// fillDisk leaves a part of a disk free, by a file that is not the node's.
func fillDisk(t *testing.T, mount string, free float64) {
	t.Helper()
	fs, err := space.Describe(mount)
	if err == nil {
		err = sh("fallocate", "-l", fmt.Sprint(fs.Free-int64(free*float64(fs.Capacity))), filepath.Join(mount, "other"))
	}
	if err != nil {
		t.Fatal(err)
	}
}

// A disk that fills up sheds replicas at once: to other nodes, or to another disk of the same node.
func TestAFillingDiskShedsReplicas(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	for _, isSecondDisk := range []bool{false, true} {
		t.Run(fmt.Sprint("second disk ", isSecondDisk), func(t *testing.T) {
			t.Parallel()
			var mounts [2]string
			for i := range mounts {
				var err error
				if _, mounts[i], err = newDisk(t, "200M"); err != nil {
					t.Skipf("this test needs root and a loop device: %v", err)
				}
			}
			args := []string{"--set", "cluster.balance.delay.ms=10000", "--set", "log.wal.bytes=0", "--set", "log.segment.delete.delay.ms=3000"}
			f := &testCluster{t: t, nodes: []*process{{t: t, dir: filepath.Join(mounts[0], "data"), args: args}}}
			if isSecondDisk {
				f.nodes[0].args = append(args, "--set", "log.dirs="+filepath.Join(mounts[1], "logs"))
			}
			if f.nodes[0].startNew("init"); !isSecondDisk {
				f.nodes = append(f.nodes, &process{t: t, dir: filepath.Join(mounts[1], "data"), args: args})
				f.nodes[1].startNew("join", "--seed", f.nodes[0].gossipAddr)
			}
			f.fillTopic("t", 20, 1, 3e6)
			fillDisk(t, mounts[0], 0.1)
			f.waitUntil("the disk has free space again", func() bool {
				pauseFor(t, 100*time.Millisecond)
				fs, err := space.Describe(mounts[0])
				return err == nil && float64(fs.Free) > 0.15*float64(fs.Capacity)
			})
			if moves, _ := balancerMoves(f.nodes[0].stderr); moves > 7 {
				t.Errorf("%d replicas were moved, though 6 make enough room when their files are deleted", moves)
			}
			if got := strings.Count(f.run("consume", "t", "--from", "start", "--until", "end"), "\x00\n"); got != 1200 {
				t.Errorf("got %d records, want 1200", got)
			}
		})
	}
}

// Kafka's tool lists a move of the balancer, and replaces it only with --additional.
func TestClientToolReplacesAMoveOfTheBalancer(t *testing.T) {
	tier.Second(t)
	requireClient(t, "tools", "java", "bash")
	f := startTestCluster(t, 1, shortBalanceDelay...)
	f.fillTopic("t", 8, 1, 3e6)
	f.run("config", "set", "topic", "t", "leader.replication.throttled.replicas=*")
	f.run("config", "set", "broker", "1", "leader.replication.throttled.rate=1")
	joinNode(t, f.nodes[0], shortBalanceDelay...)
	var moves []moves.MoveStatus
	f.waitUntil("the balancer moves a partition", func() bool {
		return json.Unmarshal([]byte(f.run("reassign", "status", "--format", "json")), &moves) == nil && len(moves) > 0
	})
	if got := f.run("cluster", "health"); !strings.Contains(got, "the balancer moves") || !strings.Contains(got, "of its share of bytes") {
		t.Errorf("the health is %q, want a note about the balancer", got)
	}
	file := filepath.Join(t.TempDir(), "moves.json")
	if err := os.WriteFile(file, fmt.Appendf(nil, `{"version":1,"partitions":[{"topic":"t","partition":%d,"replicas":[1]}]}`, moves[0].Partition), 0o600); err != nil {
		t.Fatal(err)
	}
	const tool = "reassign.ReassignPartitionsCommand"
	k, server := kafkaTools(t), []string{"--bootstrap-server", f.nodes[0].clientAddr}
	execute := slices.Concat(server, []string{"--execute", "--reassignment-json-file", file})
	k.run("", tool, append(server, "--list"), []string{fmt.Sprintf("t-%d: replicas: 2,1. adding: 2. removing: 1.", moves[0].Partition)})
	if out, err := k.tryRun("", tool, execute...); err == nil || !strings.Contains(out, "--additional") {
		t.Errorf("--execute during a move: got %v and %s; want that the tool asks for --additional", err, out)
	}
	k.run("", tool, append(execute, "--additional"), []string{"Successfully started"})
	listed, err := newAdminClient(t, f.nodes).ListPartitionReassignments(t.Context(), kadm.TopicsSet{"t": {moves[0].Partition: {}}})
	if err != nil || len(listed["t"]) > 0 {
		t.Errorf("got the moves %v, %v; want the balancer's replaced", listed, err)
	}
	f.waitUntil("the topic is left alone", func() bool { return strings.Contains(f.run("cluster", "balance", "status"), "leaves 1 topic alone") })
	if f.run("cluster", "balance", "pause"); !strings.Contains(f.run("cluster", "balance", "status"), "the balancer is off") {
		t.Error("the balancer is not off after the pause")
	}
}

// 'reassign apply' puts present and new replicas into the log directories that a plan names.
func TestAPlanChoosesLogDirectories(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	dirs := []string{filepath.Join(t.TempDir(), "a"), filepath.Join(t.TempDir(), "b")}
	f := &testCluster{t: t, nodes: []*process{startNode(t, "--set", "log.dirs="+dirs[0])}}
	f.fillTopic("t", 1, 1, 1e6)
	f.nodes = append(f.nodes, joinNode(t, f.nodes[0], "--set", "log.dirs="+dirs[1]))
	file := filepath.Join(t.TempDir(), "plan.json")
	write := func(dirs ...string) {
		if err := os.WriteFile(file, fmt.Appendf(nil, `{"partitions":[{"topic":"t","partition":0,"replicas":[1,2],"log_dirs":[%q,%q]}]}`, dirs[0], dirs[1]), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(dirs[0], dirs[0])
	if out, err := runKraftgo(t, "reassign", "apply", file, "-b", f.nodes[0].clientAddr); err == nil || !strings.Contains(out, "whose working log directories are") {
		t.Errorf("a plan with a wrong directory: got %q, %v", out, err)
	}
	for _, want := range [][]string{dirs, {filepath.Join(f.nodes[0].dir, "logs"), filepath.Join(f.nodes[1].dir, "logs")}} {
		write(want...)
		f.run("reassign", "apply", file, "--watch")
		for _, dir := range want {
			if _, err := os.Stat(filepath.Join(dir, "t-0")); err != nil {
				t.Error(err)
			}
		}
	}
}
