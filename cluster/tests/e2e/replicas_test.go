package e2e

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/tests/support/acked"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// startThreeNodes starts a healthy cluster of three nodes with min.insync.replicas=2, so that
// acknowledged records are on at least two nodes.
func startThreeNodes(t *testing.T) []*process {
	t.Helper()
	return startTestCluster(t, 3, "--set", "min.insync.replicas=2").nodes
}

// clientAddrs returns the client addresses of the nodes.
func clientAddrs(nodes []*process) []string {
	var out []string
	for _, n := range nodes {
		out = append(out, n.clientAddr)
	}
	return out
}

// newAdminClient returns an admin client that uses all these nodes. The parameter options has
// further options of the client.
func newAdminClient(t *testing.T, nodes []*process, options ...kgo.Opt) *kadm.Client {
	t.Helper()
	c, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(clientAddrs(nodes)...), kgo.AlwaysRetryEOF(), kgo.MetadataMinAge(20 * time.Millisecond)}, options...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return kadm.NewClient(c)
}

// waitUntilInSync waits until every partition of a topic has a leader, and all its replicas are in
// sync. Each leader must answer too, since it may learn of the topic later than other brokers. The
// function returns the topic's partitions.
func waitUntilInSync(t *testing.T, admin *kadm.Client, topic string) kadm.PartitionDetails {
	t.Helper()
	problem := ""
	for deadline := time.Now().Add(60 * time.Second); time.Now().Before(deadline); pauseFor(t, 20*time.Millisecond) {
		problem = ""
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		topics, err := admin.ListTopics(ctx, topic)
		cancel()
		if err := cmp.Or(err, topics[topic].Err); err != nil { // a broker may not know a new topic yet
			problem = err.Error()
			continue
		}
		for _, p := range topics[topic].Partitions {
			if p.Leader < 0 || len(p.ISR) != len(p.Replicas) {
				problem = fmt.Sprintf("partition %d: leader %d, replicas %v, ISR %v", p.Partition, p.Leader, p.Replicas, p.ISR)
			}
		}
		if problem != "" {
			continue
		}
		ctx, cancel = context.WithTimeout(t.Context(), 5*time.Second)
		ends, err := admin.ListEndOffsets(ctx, topic)
		cancel()
		if err = cmp.Or(err, ends.Error()); err == nil {
			return topics[topic].Partitions
		}
		problem = err.Error()
	}
	t.Fatalf("topic %s: not all replicas are in sync after 60 s: %s", topic, problem)
	return nil
}

// pauseFor waits for the duration d. It fails the test if the test's context ends before that.
func pauseFor(t *testing.T, d time.Duration) {
	t.Helper()
	select {
	case <-time.After(d):
	case <-t.Context().Done():
		t.Fatal(t.Context().Err())
	}
}

// controllerIndex returns the index of the node that is the controller, or -1 if none of the nodes
// is.
func controllerIndex(t *testing.T, admin *kadm.Client, nodes []*process) int {
	t.Helper()
	m, err := admin.BrokerMetadata(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return slices.IndexFunc(nodes, func(n *process) bool { return n.brokerID == m.Controller })
}

// A broker is killed or shuts down while records are written to all partitions. Afterwards, the
// topic has each acknowledged record exactly once, at the acknowledged offset. The test logs the
// longest pause of a partition. FAILOVER_RUNS is the number of rounds, PARTITIONS is the number of
// partitions, and RATE is the number of records a second for each partition.
func TestBrokersAreKilledOrStopUnderLoad(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	runs, partitions, rate := envInt("FAILOVER_RUNS", 1), envInt("PARTITIONS", 12), envInt("RATE", 50)
	for _, c := range []struct {
		name           string
		endsController bool // otherwise another broker
		end            func(n *process)
	}{
		{"kill -9 of a broker", false, (*process).kill},
		{"kill -9 of the controller", true, (*process).kill},
		{"SIGTERM of a broker", false, (*process).stop},
		{"SIGTERM of the controller", true, (*process).stop},
	} {
		t.Run(c.name, func(t *testing.T) {
			nodes := startThreeNodes(t)
			admin := newAdminClient(t, nodes)
			if _, err := admin.CreateTopic(t.Context(), int32(partitions), 3, nil, "t"); err != nil {
				t.Fatal(err)
			}
			waitUntilInSync(t, admin, "t")
			w, err := acked.Start(acked.Options{Seeds: clientAddrs(nodes), Topic: "t", Partitions: partitions, Rate: rate, ValueSize: 100})
			if err != nil {
				t.Fatal(err)
			}
			var longest []time.Duration
			for range runs {
				waitForWrites(t, w)
				victim := controllerIndex(t, admin, nodes)
				if !c.endsController {
					victim = (victim + 1) % len(nodes)
				}
				before := time.Now()
				c.end(nodes[victim])
				waitForWrites(t, w)
				waitForWrites(t, w) // the first ones may have been under way at the fault
				gap, median, p := w.LongestPause(before, time.Now())
				longest = append(longest, gap)
				t.Logf("longest pause %s (partition %d), median over the partitions %s", gap.Round(time.Millisecond), p, median.Round(time.Millisecond))
				nodes[victim].restart()
				waitUntilInSync(t, admin, "t")
			}
			slices.Sort(longest)
			t.Logf("%s, %d runs, longest pause of a partition: median %s, worst %s", c.name, runs, longest[len(longest)/2].Round(time.Millisecond), longest[len(longest)-1].Round(time.Millisecond))
			checkRecords(t, w)
		})
	}
}

// The controller's process is suspended while records are written, as a debugger or a hypervisor
// can do it. Other brokers take over the partitions that the controller leads. When the process is
// resumed, it has an outdated state for a moment. Even then, no acknowledged record is lost or
// changed.
func TestABrokerIsSuspendedUnderLoad(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	nodes := startThreeNodes(t)
	admin := newAdminClient(t, nodes)
	if _, err := admin.CreateTopic(t.Context(), 12, 3, nil, "t"); err != nil {
		t.Fatal(err)
	}
	waitUntilInSync(t, admin, "t")
	w, err := acked.Start(acked.Options{Seeds: clientAddrs(nodes), Topic: "t", Partitions: 12, Rate: 50, ValueSize: 100})
	if err != nil {
		t.Fatal(err)
	}
	waitForWrites(t, w)
	victim := nodes[controllerIndex(t, admin, nodes)]
	before := time.Now()
	if err := victim.cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	waitForWrites(t, w)
	gap, _, _ := w.LongestPause(before, time.Now())
	t.Logf("SIGSTOP of the controller: longest pause %s", gap.Round(time.Millisecond))
	if err := victim.cmd.Process.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	waitUntilInSync(t, admin, "t")
	checkRecords(t, w)
}

// A produce request waits for an in-sync replica whose broker is suspended. The leader responds
// with REQUEST_TIMED_OUT after the timeout of the request, which is only 100 ms here. The response
// arrives before the client gives up on the connection.
func TestProduceTimesOut(t *testing.T) {
	tier.Second(t)
	nodes := startThreeNodes(t)
	admin := newAdminClient(t, nodes)
	created, err := admin.CreateTopic(t.Context(), 1, 3, nil, "t")
	if err != nil {
		t.Fatal(err)
	}
	leader := waitUntilInSync(t, admin, "t")[0].Leader
	var b batch.Builder
	b.Reset(batch.Template{LeaderEpoch: -1})
	if err := b.Append(wire.Timestamp(time.Now().UnixMilli()), nil, []byte("v"), nil); err != nil {
		t.Fatal(err)
	}
	records, err := b.Finish()
	if err != nil {
		t.Fatal(err)
	}
	part := kmsg.NewProduceRequestTopicPartition()
	part.Records = records
	topic := kmsg.NewProduceRequestTopic()
	topic.Topic, topic.TopicID, topic.Partitions = "t", created.ID, append(topic.Partitions, part)
	request := kmsg.NewPtrProduceRequest()
	request.Acks, request.TimeoutMillis, request.Topics = -1, 100, append(request.Topics, topic)
	c, err := kgo.NewClient(kgo.SeedBrokers(clientAddrs(nodes)...), kgo.RequestTimeoutOverhead(700*time.Millisecond), kgo.RequestRetries(0))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Broker(int(leader)).Request(t.Context(), kmsg.NewPtrMetadataRequest()); err != nil { // now the client knows the leader's address
		t.Fatal(err)
	}
	i := slices.IndexFunc(nodes, func(n *process) bool { return n.brokerID != leader })
	nodes[i].suspend()
	defer func() { _ = nodes[i].cmd.Process.Signal(syscall.SIGCONT) }() // the process still exists
	r, err := c.Broker(int(leader)).Request(t.Context(), request)
	if err != nil {
		t.Fatal(err)
	}
	if err := kerr.ErrorForCode(r.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode); !errors.Is(err, kerr.RequestTimedOut) {
		t.Errorf("got error %v, want REQUEST_TIMED_OUT", err)
	}
}

// waitForWrites waits until each partition has an acknowledgement that is newer than this call.
func waitForWrites(t *testing.T, w *acked.Writer) {
	t.Helper()
	now := time.Now()
	for deadline := now.Add(60 * time.Second); w.CountSilent(now) > 0; pauseFor(t, 10*time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("%d partitions have no new acknowledgement after 60 s", w.CountSilent(now))
		}
	}
}

// checkRecords stops the writer, and checks that the topic has each acknowledged record exactly
// once, in order and at the acknowledged offset.
func checkRecords(t *testing.T, w *acked.Writer) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 60*time.Second)
	defer cancel()
	if err := w.Stop(ctx); err != nil {
		t.Fatal(err)
	}
	v, err := w.Check(ctx)
	t.Log(v)
	if err != nil || !v.OK() || v.Acked == 0 {
		t.Errorf("check the acknowledged records: %v, error %v; want some records, and none lost, moved, doubled, reordered or malformed", v, err)
	}
}

// envInt returns the value of an environment variable, or defaultValue if the variable is not set
// to a number.
func envInt(name string, defaultValue int) int {
	if n, err := strconv.Atoi(os.Getenv(name)); err == nil {
		return n
	}
	return defaultValue
}
