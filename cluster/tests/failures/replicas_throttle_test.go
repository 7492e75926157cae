package failures

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"runtime/metrics"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
)

// throttleTest is a cluster of three brokers, with one partition that has replicas and some records
// on brokers 1 and 2. The tests add a replica on broker 3.
type throttleTest struct {
	*testing.T
	nodes  []*kraftgotest.Node
	client *kgo.Client
	admin  *kadm.Client
}

const throttledTopic = "throttled"

// newThrottleTest starts the cluster, and produces the given number of records of size bytes.
func newThrottleTest(t *testing.T, records, size int) *throttleTest {
	t.Helper()
	first := kraftgotest.Start(t, map[string]string{"min.insync.replicas": "2", "default.replication.factor": "2"})
	h := &throttleTest{T: t, nodes: []*kraftgotest.Node{first, first.Join(nil)}}
	t.Cleanup(func() { nodetest.DumpReplicas(t, h.nodes) })
	h.client = nodetest.ManualClient(t, []string{first.Client()}, kgo.MaxBufferedRecords(100), kgo.ProducerLinger(0))
	h.admin = kadm.NewClient(h.client)
	if _, err := h.admin.CreateTopic(t.Context(), 1, 2, nil, throttledTopic); err != nil {
		t.Fatal(err)
	}
	h.nodes = append(h.nodes, first.Join(nil))
	random := rand.NewChaCha8([32]byte{1}) // random bytes cannot be compressed
	for range records {
		value := make([]byte, size)
		if _, err := random.Read(value); err != nil {
			t.Fatal(err)
		}
		h.produce(value)
	}
	return h
}

func (h *throttleTest) produce(value []byte) {
	h.Helper()
	ctx, cancel := context.WithTimeout(h.Context(), 30*time.Second)
	defer cancel()
	if err := h.client.ProduceSync(ctx, &kgo.Record{Topic: throttledTopic, Value: value}).FirstErr(); err != nil {
		h.Fatal(err)
	}
}

// setRates sets the rate for throttled replicas on all brokers, for leaders and for followers.
func (h *throttleTest) setRates(bytesPerSecond int) {
	h.Helper()
	value := strconv.Itoa(bytesPerSecond)
	answers, err := h.admin.AlterBrokerConfigs(h.Context(), []kadm.AlterConfig{
		{Name: "leader.replication.throttled.rate", Value: &value}, {Name: "follower.replication.throttled.rate", Value: &value},
	})
	if err != nil || answers[0].Err != nil {
		h.Fatalf("alter settings: got %v, %+v; want no error", err, answers)
	}
}

// setThrottled sets which replicas of the partition are throttled. The parameter side is "leader"
// or "follower".
func (h *throttleTest) setThrottled(side, replicas string) {
	h.Helper()
	answers, err := h.admin.AlterTopicConfigs(h.Context(), []kadm.AlterConfig{{Name: side + ".replication.throttled.replicas", Value: &replicas}}, throttledTopic)
	if err != nil || answers[0].Err != nil {
		h.Fatalf("alter settings: got %v, %+v; want no error", err, answers)
	}
}

// reassign starts a reassignment of the partition.
func (h *throttleTest) reassign(replicas ...int32) {
	h.Helper()
	var r kadm.AlterPartitionAssignmentsReq
	r.Assign(throttledTopic, 0, replicas)
	if answers, err := h.admin.AlterPartitionAssignments(h.Context(), r); err != nil || answers.Error() != nil {
		h.Fatalf("start a reassignment: got errors %v and %v, want none", err, answers.Error())
	}
}

// leader returns the node that leads the partition.
func (h *throttleTest) leader() *kraftgotest.Node {
	h.Helper()
	topics, err := h.admin.ListTopics(h.Context(), throttledTopic)
	if err != nil {
		h.Fatal(err)
	}
	return h.nodes[topics[throttledTopic].Partitions[0].Leader-1]
}

// copiedBytes returns how many bytes of the partition are on broker 3.
func (h *throttleTest) copiedBytes() int64 {
	h.Helper()
	dirs, err := h.admin.DescribeBrokerLogDirs(h.Context(), 3, nil)
	if err != nil {
		h.Fatal(err)
	}
	p, _ := dirs.Lookup(dirs.Sorted()[0].Dir, throttledTopic, 0)
	return p.Size
}

// metric returns the value of a metric of n. The parameter name includes the labels.
func (h *throttleTest) metric(n *kraftgotest.Node, name string) float64 {
	h.Helper()
	text, _ := nodetest.GetAdmin(h.T, n, "/metrics")
	_, after, _ := strings.Cut(text, "\n"+name+" ")
	line, _, _ := strings.Cut(after, "\n")
	v, err := strconv.ParseFloat(line, 64)
	if err != nil {
		h.Fatalf("metric %s: %v", name, err)
	}
	return v
}

// isr returns the ISR of the partition.
func (h *throttleTest) isr() []int32 {
	h.Helper()
	topics, err := h.admin.ListTopics(h.Context(), throttledTopic)
	if err != nil {
		h.Fatal(err)
	}
	return topics[throttledTopic].Partitions[0].ISR
}

// A new replica is copied no faster than the rate that is set, whether the leader or the follower
// is throttled (KIP-73). Meanwhile the brokers still acknowledge records that are produced with
// acks=all. With a higher rate the copy ends.
func TestThrottledReplicasAreCopiedAtTheRate(t *testing.T) {
	tier.Second(t)
	for _, c := range []struct{ side, replicas, metric string }{
		{"leader", "0:1,0:2", "kafka_server_leaderreplication_byte_rate"},
		{"follower", "0:3", "kafka_server_followerreplication_byte_rate"},
		{"leader", "*", "kafka_server_leaderreplication_byte_rate"},
	} {
		t.Run(c.side+" "+c.replicas, func(t *testing.T) {
			t.Parallel()
			const batch = 40_000
			const total = 200 * batch
			h := newThrottleTest(t, total/batch, batch)
			const rate = 200_000
			h.setRates(rate)
			h.setThrottled(c.side, c.replicas)
			begin := time.Now()
			h.reassign(1, 2, 3)
			// The bytes of one second may be copied at once, and the last batches may exceed the
			// rate.
			deadline := wait.NewDeadline(t)
			for n, copied := 0, int64(0); copied < 3*rate; n++ {
				deadline.Check("%d bytes were copied, want %v", copied, 3*rate)
				copied = h.copiedBytes()
				passed := time.Since(begin)
				if most := rate*passed.Seconds() + rate + 2*batch; float64(copied) > most {
					t.Fatalf("%d bytes were copied in %v, want at most %.0f", copied, passed, most)
				}
				if n < 50 { // as many as are enough to see that the brokers still acknowledge records
					h.produce([]byte("something small"))
				}
			}
			if isr := h.isr(); len(isr) != 2 {
				t.Fatalf("the ISR is %v after %d bytes were copied, want it without the new replica", isr, h.copiedBytes())
			}
			throttled := h.leader()
			if c.side == "follower" {
				throttled = h.nodes[2]
			}
			if r := h.metric(throttled, c.metric); r <= 0 {
				t.Errorf("%s is %v, want more than 0", c.metric, r)
			}
			h.setRates(1 << 30)
			nodetest.AwaitNoProblem(t, "the copy ends", func() string { return nodetest.ISRProblem(t, h.admin, throttledTopic, 3) })
			if n := h.copiedBytes(); n < total {
				t.Errorf("%d bytes were copied, want at least %d", n, total)
			}
		})
	}
}

// If a broker is lost, its replica is replaced by a new one on another broker. The new replica is
// copied no faster than cluster.replica.rebuild.rate.
func TestRebuiltReplicasAreCopiedAtTheRate(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	const batch = 40_000
	const total = 200 * batch
	const rate = 200_000
	h := newThrottleTest(t, total/batch, batch)
	set := func(name string, value int) {
		t.Helper()
		text := strconv.Itoa(value)
		if answers, err := h.admin.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Name: name, Value: &text}}); err != nil || answers[0].Err != nil {
			t.Fatalf("alter settings: got %v, %+v; want no error", err, answers)
		}
	}
	set("cluster.replica.rebuild.rate", rate)
	set("cluster.replica.rebuild.ms", 1)
	begin := time.Now()
	h.nodes[1].Stop()
	// The bytes of one second may be copied at once, and the last batches may exceed the rate.
	deadline := wait.NewDeadline(t)
	for copied := int64(0); copied < 3*rate; {
		deadline.Check("%d bytes were copied, want %v", copied, 3*rate)
		copied = h.copiedBytes()
		passed := time.Since(begin)
		if most := rate*passed.Seconds() + rate + 2*batch; float64(copied) > most {
			t.Fatalf("%d bytes were copied in %v, want at most %.0f", copied, passed, most)
		}
	}
	if isr := h.isr(); !slices.Equal(isr, []int32{1}) {
		t.Fatalf("the ISR is %v after %d bytes were copied, want it without the new replica", isr, h.copiedBytes())
	}
	set("cluster.replica.rebuild.rate", 1<<30)
	wait.Until(t, "the copy ends", func() bool { return len(h.isr()) == 2 })
	if n := h.copiedBytes(); n < total {
		t.Errorf("%d bytes were copied, want at least %d", n, total)
	}
}

// startedGoroutines returns how many goroutines this process has started so far.
func startedGoroutines() uint64 {
	samples := []metrics.Sample{{Name: "/sched/goroutines-created:goroutines"}}
	metrics.Read(samples)
	return samples[0].Value.Uint64()
}

// A rate of 0 stops the copy of a throttled replica. The follower's fetches wait at the leader, and
// are not repeated in a busy loop. Replicas that are in sync still get their records, and so do all
// replicas of a topic that is not throttled. When the replica is no longer throttled, the copy
// ends.
func TestAThrottledFetchWaits(t *testing.T) {
	tier.Second(t)
	for _, side := range []string{"leader", "follower"} {
		t.Run(side, func(t *testing.T) {
			t.Parallel()
			h := newThrottleTest(t, 20, 10_000)
			h.setRates(0)
			h.setThrottled(side, "*")
			if _, err := h.admin.CreateTopic(t.Context(), 1, 2, nil, "free"); err != nil {
				t.Fatal(err)
			}
			h.reassign(1, 2, 3)
			var r kadm.AlterPartitionAssignmentsReq
			r.Assign("free", 0, []int32{3, 1})
			if answers, err := h.admin.AlterPartitionAssignments(t.Context(), r); err != nil || answers.Error() != nil {
				t.Fatalf("start a reassignment: got errors %v and %v, want none", err, answers.Error())
			}
			nodetest.AwaitNoProblem(t, "what is not throttled is copied", func() string {
				topics, err := h.admin.ListTopics(t.Context(), "free")
				if err != nil {
					return err.Error()
				}
				if p := topics["free"].Partitions[0]; !slices.Equal(p.Replicas, []int32{3, 1}) || len(p.ISR) != 2 {
					return fmt.Sprintf("%+v", p)
				}
				return ""
			})
			leader := h.leader()
			fetches := func() float64 { return h.metric(leader, `kraftgo_requests_total{request="Fetch"}`) }
			before, begin, goroutines := fetches(), time.Now(), startedGoroutines()
			nodetest.AwaitNoProblem(t, "two seconds pass", func() string {
				if time.Since(begin) < 2*time.Second {
					return "not yet"
				}
				return ""
			})
			newGoroutines, after, passed := startedGoroutines()-goroutines, fetches(), time.Since(begin)
			// Two brokers follow the leader. Each has two connections to the leader: one for
			// replicas in sync, and one for the others. On each of these four connections, a fetch
			// waits for half a second, so there are two fetches a second. Five more fetches on each
			// connection are allowed as a margin.
			if most := 4 * (2*passed.Seconds() + 5); after-before > most {
				t.Errorf("there were %.0f fetches in %v, want at most %.0f", after-before, passed, most)
			}
			if newGoroutines > 20_000 { // each wait starts a goroutine, so a busy loop would start very many
				t.Errorf("%d goroutines were started in %v, want at most 20000", newGoroutines, passed)
			}
			h.produce(bytes.Repeat([]byte("x"), 1000))
			if n, isr := h.copiedBytes(), h.isr(); n != 0 || len(isr) != 2 {
				t.Errorf("%d bytes were copied, and the ISR is %v; want 0 bytes and two replicas in sync", n, isr)
			}
			h.setThrottled(side, "")
			nodetest.AwaitNoProblem(t, "the copy ends", func() string { return nodetest.ISRProblem(t, h.admin, throttledTopic, 3) })
		})
	}
}

// A wrong list of throttled replicas, or a negative rate, is refused with Kafka's error text.
func TestThrottledReplicasAreChecked(t *testing.T) {
	n := kraftgotest.Start(t, nil)
	admin := kadm.NewClient(nodetest.ManualClient(t, []string{n.Client()}))
	if _, err := admin.CreateTopic(t.Context(), 1, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	for _, value := range []string{"0", "0:1,*", "0:1:2", "a:b", "0:1;0:2"} {
		answers, err := admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "leader.replication.throttled.replicas", Value: &value}}, "t")
		if err != nil {
			t.Fatal(err)
		}
		const want = "leader.replication.throttled.replicas must be the literal '*' or a list of replicas in the following format: [partitionId]:[brokerId],[partitionId]:[brokerId],..."
		if a := answers[0]; a.Err == nil || !strings.HasSuffix(a.ErrMessage, want) {
			text, _ := json.Marshal(a)
			t.Errorf("set the list %q: got %s, want an error that ends with %q", value, text, want)
		}
	}
	negative := "-1"
	answers, err := admin.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Name: "follower.replication.throttled.rate", Value: &negative}}, 1)
	if err != nil || answers[0].Err == nil || !strings.Contains(answers[0].ErrMessage, "Value must be at least 0") {
		t.Errorf("set a negative rate: got %v, %+v; want an error with \"Value must be at least 0\"", err, answers)
	}
}
