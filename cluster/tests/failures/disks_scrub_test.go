package failures

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/tests/support/acked"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
)

// flipRandomBit changes a random bit in the first half of a random segment of a partition, and
// returns where. All replicas have the records in the first half already, so another replica can
// repair the damage.
func flipRandomBit(t *testing.T, n *kraftgotest.Node, partition int, random *rand.Rand) string {
	t.Helper()
	dir := filepath.Join(n.Dir(), "logs", fmt.Sprintf("t-%d", partition))
	for deadline := wait.NewDeadline(t); ; {
		names, err := filepath.Glob(filepath.Join(dir, "*.log"))
		if err != nil {
			t.Fatal(err)
		}
		name := names[random.IntN(len(names))]
		if random.IntN(3) == 0 {
			name = names[len(names)-1] // the active one
		}
		info, err := os.Stat(name)
		if err != nil || info.Size() < 1000 {
			deadline.Check("want a segment of 1000 bytes among %v", names)
			continue // the active segment has only begun
		}
		f, err := os.OpenFile(name, os.O_RDWR, 0)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		at, bit := random.Int64N(info.Size()/2), random.IntN(8)
		var b [1]byte
		if _, err := f.ReadAt(b[:], at); err != nil {
			t.Fatal(err)
		}
		b[0] ^= 1 << bit
		if _, err := f.WriteAt(b[:], at); err != nil {
			t.Fatal(err)
		}
		return fmt.Sprintf("bit %d at %d of %d in %s", bit, at, info.Size(), name)
	}
}

// While a cluster takes records, bits are flipped in sealed and active segments of leaders and
// followers. Each is found, and repaired with the records of another replica. No acknowledged
// record is lost or wrong. SCRUB_FLIPS is the number of flipped bits, and SCRUB_SEED the seed.
func TestFlippedBitsAreRepairedUnderLoad(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	const partitions = 3
	flips, _ := strconv.Atoi(os.Getenv("SCRUB_FLIPS"))
	flips = max(flips, 2*partitions)
	seed, err := strconv.ParseUint(os.Getenv("SCRUB_SEED"), 10, 64)
	if err != nil {
		seed = 1
	}
	t.Logf("seed %d", seed)
	random := rand.New(rand.NewPCG(seed, 0))
	nodes := []*kraftgotest.Node{kraftgotest.Start(t, map[string]string{
		"cluster.disk.scrub.ms": "200", "log.flush.offset.checkpoint.interval.ms": "200",
	})}
	nodes = append(nodes, nodes[0].Join(nil), nodes[0].Join(nil))
	nodetest.CreateReplicated(t, nodes[0], "t", partitions, map[string]*string{"segment.ms": new("1000")})
	w, err := acked.Start(acked.Options{Seeds: []string{nodes[0].Client(), nodes[1].Client()}, Topic: "t", Partitions: partitions, Rate: 200, ValueSize: 200})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Duration(60+2*flips)*time.Second)
	defer cancel()
	await := func(what string, done func() bool) {
		t.Helper()
		for tick := time.Tick(20 * time.Millisecond); !done(); {
			select {
			case <-tick:
			case <-ctx.Done():
				t.Fatalf("want that %s, but it has not happened in time; the test flips %d bits in all", what, flips)
			}
		}
	}
	await("some records are written", func() bool { return w.Acked() > 1500 })
	sum := func(name string) (total int) {
		for _, n := range nodes {
			total += nodetest.Metric(t, n, name)
		}
		return total
	}
	slowest := time.Duration(0)
	flippedSoFar := 0
	for ; flippedSoFar < flips; flippedSoFar += partitions {
		begun := time.Now()
		var where []string
		for p := range partitions { // a bit in one replica of each partition
			where = append(where, flipRandomBit(t, nodes[random.IntN(len(nodes))], p, random))
		}
		await("corruption is found and repaired: "+strings.Join(where, "; "), func() bool {
			return sum("kraftgo_log_damage_repaired_total") >= flippedSoFar+partitions && sum("kraftgo_log_damaged_ranges") == 0
		})
		slowest = max(slowest, time.Since(begun))
	}
	t.Logf("%d bits flipped, %d corrupt ranges found; the slowest repair took %s", flippedSoFar, sum("kraftgo_log_damage_found_total"), slowest)
	if err := w.Stop(ctx); err != nil {
		t.Fatal(err)
	}
	v, err := w.Check(ctx)
	if err != nil || !v.OK() || v.Acked == 0 {
		t.Errorf("check the acknowledged records: %v, error %v; want some records, and none lost, moved, doubled, reordered or malformed", v, err)
	}
	t.Log(v)
	for p := range partitions {
		// Each try reads the first node again, since it too may be a follower that is behind.
		await("all replicas have the same records", func() bool {
			first := partitionContent(t, nodes[0], p)
			return partitionContent(t, nodes[1], p) == first && partitionContent(t, nodes[2], p) == first
		})
	}
}

// partitionContent returns the records of a partition on the disk of a node.
func partitionContent(t *testing.T, n *kraftgotest.Node, partition int) string {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(n.Dir(), "logs", fmt.Sprintf("t-%d", partition), "*.log"))
	if err != nil {
		t.Fatal(err)
	}
	slices.Sort(names)
	var all strings.Builder
	for _, name := range names {
		b, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		all.Write(b)
	}
	return all.String()
}

// If no other replica has the damaged records, the node reports the damage and the next step to
// operators. It goes on serving the other records.
func TestDamageWithoutAnotherReplicaIsReported(t *testing.T) {
	t.Parallel()
	n := kraftgotest.Start(t, map[string]string{"cluster.disk.scrub.ms": "200", "log.flush.offset.checkpoint.interval.ms": "200"})
	nodetest.CreateTopic(t, n, "t", 1, nil)
	nodetest.ProduceNumbered(t, nodetest.Client(t, n), "t", 0, 2000)
	flipRandomBit(t, n, 0, rand.New(rand.NewPCG(1, 1)))
	ctx := nodetest.Context(t)
	for deadline := wait.NewDeadline(t); nodetest.Metric(t, n, "kraftgo_log_damaged_ranges") != 1; <-time.After(20 * time.Millisecond) {
		deadline.Check("%d corrupt ranges were found, want 1", nodetest.Metric(t, n, "kraftgo_log_damaged_ranges"))
	}
	// The damage is "being repaired" until the node has looked for another replica.
	broker, fault := nodetest.Client(t, n).Broker(int(n.Broker())), "being repaired"
	for tick := time.Tick(20 * time.Millisecond); strings.Contains(fault, "being repaired"); <-tick {
		response, err := kmsg.NewPtrDescribeLogDirsRequest().RequestWith(ctx, broker)
		if err != nil {
			t.Fatalf("%v, after the fault %q", err, fault)
		}
		fault = ""
		for _, topic := range response.Dirs[0].Topics {
			topic.Partitions[0].UnknownTags.Each(func(_ uint32, value []byte) { fault += string(value) })
		}
	}
	if !strings.Contains(fault, "are corrupt on this broker") || !strings.Contains(fault, "--topic t --partition 0 --to offset:") {
		t.Errorf("DescribeLogDirs returns fault %q, want the corrupt range and the next step", fault)
	}
	if r, err := http.Get("http://" + n.Admin() + "/readyz?scope=node"); err != nil || r.StatusCode != http.StatusOK {
		t.Errorf("/readyz returned %+v, %v; want that the node serves", r, err)
	} else {
		r.Body.Close()
	}
}

// The periodic check is off. A follower that fetches old records finds that they are damaged on the
// leader, and notifies the leader. The leader repairs its log with the third replica, and the
// follower goes on fetching.
func TestALeaderRepairsDamageThatAFollowerFinds(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	nodes := []*kraftgotest.Node{kraftgotest.Start(t, map[string]string{"cluster.disk.scrub.ms": "0", "log.flush.offset.checkpoint.interval.ms": "200"})}
	nodes = append(nodes, nodes[0].Join(nil), nodes[0].Join(nil))
	nodetest.CreateReplicated(t, nodes[0], "t", 1, nil)
	c := nodetest.Client(t, nodes[0], kgo.SeedBrokers(nodes[0].Client(), nodes[1].Client(), nodes[2].Client()))
	nodetest.ProduceNumbered(t, c, "t", 0, 2000)
	admin := kadm.NewClient(c)
	nodetest.AwaitNoProblem(t, "all replicas are in sync", func() string { return nodetest.ISRProblem(t, admin, "t", 3) })
	leader := slices.IndexFunc(nodes, func(n *kraftgotest.Node) bool { return n.Broker() == nodetest.Partitions(t, c, "t")[0].Leader })
	follower := nodes[(leader+1)%3]
	follower.Stop()
	if err := os.RemoveAll(filepath.Join(follower.Dir(), "logs", "t-0")); err != nil {
		t.Fatal(err)
	}
	t.Log(flipRandomBit(t, nodes[leader], 0, rand.New(rand.NewPCG(3, 3))))
	follower.Start()
	nodetest.AwaitNoProblem(t, "the leader repairs its log", func() string {
		if got := nodetest.Metric(t, nodes[leader], "kraftgo_log_damage_repaired_total"); got != 1 {
			return fmt.Sprintf("%d corrupt ranges were repaired, want 1", got)
		}
		return ""
	})
	nodetest.AwaitNoProblem(t, "the follower gets all records", func() string {
		if has, want := partitionContent(t, follower, 0), partitionContent(t, nodes[leader], 0); has != want {
			return fmt.Sprintf("the follower has %d bytes, which differ from the %d bytes of the leader", len(has), len(want))
		}
		return nodetest.ISRProblem(t, admin, "t", 3)
	})
}
