package failures

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
)

// produceRange produces records with consecutive numbers. The parameter from is the first number,
// and to-1 the last. Record i goes to partition i%3.
func produceRange(t *testing.T, c *kgo.Client, topic string, from, to int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second)
	defer cancel()
	records := make([]*kgo.Record, 0, to-from)
	for i := from; i < to; i++ {
		records = append(records, &kgo.Record{Topic: topic, Partition: int32(i % 3), Value: fmt.Appendf(nil, "record %d", i)})
	}
	if err := c.ProduceSync(ctx, records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
}

// anyFollowerLags reports whether the metrics of any node show a follower that lacks records. A lag
// counts only if the metrics show it in records and in bytes.
func anyFollowerLags(t *testing.T, nodes []*kraftgotest.Node) (found bool) {
	t.Helper()
	for _, n := range nodes {
		metrics, _ := nodetest.GetAdmin(t, n, "/metrics")
		records := !strings.Contains(metrics, "\nkraftgo_replica_lag_max_records 0\n")
		bytes := !strings.Contains(metrics, "\nkraftgo_replica_lag_max_bytes 0\n")
		if records != bytes {
			t.Logf("broker %d: the metrics show a lag in records: %v, in bytes: %v", n.Broker(), records, bytes)
		}
		found = found || records && bytes
	}
	return found
}

// A broker that stops leaves the ISR. It joins the ISR again when it is back, and has fetched the
// records that it lacked. Records that were acknowledged meanwhile can be read after all leaders
// have changed. In the end the logs of all replicas have the same bytes.
func TestAllReplicasGetTheSameRecords(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	first := kraftgotest.Start(t, map[string]string{"min.insync.replicas": "2"})
	nodes := []*kraftgotest.Node{first, first.Join(nil), first.Join(nil)}
	t.Cleanup(func() { nodetest.DumpReplicas(t, nodes) })
	seeds := []string{nodes[0].Client(), nodes[1].Client(), nodes[2].Client()}
	c := nodetest.ManualClient(t, seeds)
	admin := kadm.NewClient(c)
	if _, err := admin.CreateTopic(t.Context(), 3, 3, nil, "copied"); err != nil {
		t.Fatal(err)
	}
	produceRange(t, c, "copied", 0, 100)
	if metrics, _ := nodetest.GetAdmin(t, nodes[0], "/metrics"); !strings.Contains(metrics, "\nkafka_log_logflushstats_logflushrateandtimems{quantile=\"0.99\"}") ||
		strings.Contains(metrics, "\nkafka_log_logflushstats_logflushrateandtimems_count 0\n") {
		t.Error("the metrics count no flush of a log, although records were acknowledged")
	}
	nodes[2].Stop()
	nodetest.AwaitNoProblem(t, "the stopped broker leaves the ISRs", func() string { return nodetest.ISRProblem(t, admin, "copied", 2) })
	produceRange(t, c, "copied", 100, 200)
	if !anyFollowerLags(t, nodes[:2]) {
		t.Error("no leader's metrics show that the stopped broker lacks records")
	}
	nodes[2].Start()
	nodetest.AwaitNoProblem(t, "the restarted broker is in the ISRs", func() string { return nodetest.ISRProblem(t, admin, "copied", 3) })
	produceRange(t, c, "copied", 200, 300)
	nodes[1].Restart()
	nodes[0].Restart()
	produceRange(t, c, "copied", 300, 400)
	nodetest.AwaitNoProblem(t, "all replicas are in sync at the end", func() string { return nodetest.ISRProblem(t, admin, "copied", 3) })
	nodetest.AwaitNoProblem(t, "no follower lacks records", func() string {
		if anyFollowerLags(t, nodes) {
			return "the metrics show a lag"
		}
		return ""
	})

	reader := nodetest.ManualClient(t, seeds, kgo.ConsumeTopics("copied"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	seen := map[string]bool{}
	for len(seen) < 400 {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		fetches := reader.PollFetches(ctx)
		cancel()
		if err := fetches.Err0(); err != nil {
			t.Fatalf("got %d of 400 records, then error %v", len(seen), err)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			if seen[string(r.Value)] {
				t.Errorf("got value %s twice, want it once", r.Value)
			}
			seen[string(r.Value)] = true
		})
	}
	for p := range 3 {
		name := filepath.Join("logs", fmt.Sprintf("copied-%d", p), "00000000000000000000.log")
		nodetest.AwaitNoProblem(t, "all replicas have equal logs", func() string {
			want, err := os.ReadFile(filepath.Join(nodes[0].Dir(), name))
			if err != nil {
				return err.Error()
			}
			for _, n := range nodes[1:] {
				got, err := os.ReadFile(filepath.Join(n.Dir(), name))
				if err != nil || !bytes.Equal(got, want) {
					return fmt.Sprintf("the log of partition %[2]d on broker %[1]d has %[3]d bytes (%[5]v), want the same %[4]d bytes as on the first broker", n.Broker(), p, len(got), len(want), err)
				}
			}
			return ""
		})
	}
}

// A new topic accepts records at once. A follower's fetch that does not name the topic yet may be
// waiting at the leader. The follower asks the leader to complete this fetch, which would otherwise
// wait for 25 s. Then the follower adds the topic to its next fetch.
func TestANewTopicIsReplicatedAtOnce(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	settings := map[string]string{"replica.fetch.wait.max.ms": "25000", "min.insync.replicas": "3"}
	a := kraftgotest.Start(t, settings)
	for range 2 {
		a.Join(nil)
	}
	c := nodetest.Client(t, a)
	for i := range 5 {
		topic := fmt.Sprintf("t%d", i)
		nodetest.CreateReplicated(t, a, topic, 6, nil)
		nodetest.ProduceNumbered(t, c, topic, 0, 60)
	}
}

// A new leader returns end offsets only when it knows that its followers' logs agree with its own.
// A group coordinator, which leads a partition too, does not serve before it knows the same. The
// leader must find this out at once. In this test, no records are written after the change of
// leaders, and the fetches of the followers may wait for ten minutes.
func TestANewLeaderReturnsEndOffsetsAtOnce(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	settings := map[string]string{"replica.fetch.wait.max.ms": "600000", "replica.lag.time.max.ms": "600000", "min.insync.replicas": "2"}
	nodes := []*kraftgotest.Node{kraftgotest.Start(t, settings)}
	nodes = append(nodes, nodes[0].Join(nil), nodes[0].Join(nil))
	nodetest.CreateReplicated(t, nodes[0], "t", 6, nil)
	nodetest.ProduceNumbered(t, nodetest.Client(t, nodes[0]), "t", 0, 60)
	nodes[2].Stop()
	admin := kadm.NewClient(nodetest.ManualClient(t, []string{nodes[0].Client(), nodes[1].Client()}))
	nodetest.AwaitNoProblem(t, "the leaders return the end offsets", func() string {
		ends, err := admin.ListEndOffsets(nodetest.Context(t), "t")
		if err = errors.Join(err, ends.Error()); err != nil {
			return err.Error()
		}
		sum := int64(0)
		ends.Each(func(e kadm.ListedOffset) { sum += e.Offset })
		if sum != 60 {
			return fmt.Sprintf("the end offsets add up to %d, want 60", sum)
		}
		return ""
	})
}

// Deleted records are deleted on all replicas, so that they do not come back with the next leader.
func TestDeletedRecordsAreGoneEverywhere(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	settings := map[string]string{"replica.fetch.wait.max.ms": "25000", "min.insync.replicas": "1"}
	nodes := []*kraftgotest.Node{kraftgotest.Start(t, settings)}
	nodes = append(nodes, nodes[0].Join(nil), nodes[0].Join(nil))
	nodetest.CreateReplicated(t, nodes[0], "t", 1, nil)
	nodetest.ProduceNumbered(t, nodetest.Client(t, nodes[0]), "t", 0, 100)
	for _, start := range []int64{40, 70} {
		leader := nodetest.Partitions(t, nodetest.Client(t, nodes[0]), "t")[0].Leader
		leaderIndex := slices.IndexFunc(nodes, func(n *kraftgotest.Node) bool { return n.Running() && n.Broker() == leader })
		admin := kadm.NewClient(nodetest.Client(t, nodes[leaderIndex]))
		answers, err := admin.DeleteRecords(nodetest.Context(t), kadm.Offsets{"t": {0: {Topic: "t", Partition: 0, At: start}}})
		if err != nil || answers.Error() != nil || answers["t"][0].LowWatermark != start {
			t.Fatalf("delete the records below %d: got %+v, %v; want this low watermark", start, answers, err)
		}
		nodes[leaderIndex].Stop()
		nodes = append(nodes[:leaderIndex:leaderIndex], nodes[leaderIndex+1:]...)
		wait.Until(t, "another broker leads", func() bool {
			p := nodetest.Partitions(t, nodetest.Client(t, nodes[0]), "t")
			return len(p) == 1 && p[0].Leader >= 0 && p[0].Leader != leader
		})
		starts, err := kadm.NewClient(nodetest.Client(t, nodes[0])).ListStartOffsets(nodetest.Context(t), "t")
		if err != nil || starts.Error() != nil || starts["t"][0].Offset != start {
			t.Fatalf("after broker %d has stopped, the start offset is %+v (%v), want %d", leader, starts, err, start)
		}
	}
}

// DeleteRecords may delete a part of a batch. A new replica gets that batch as a whole. A replica
// that was down gets the whole batch too, if the leader's log no longer has the next record that
// this replica needs. In both cases, the replica must not serve the deleted records of the batch.
func TestReplicasDoNotServeTheDeletedPartOfABatch(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	settings := map[string]string{"min.insync.replicas": "1"}
	nodes := []*kraftgotest.Node{kraftgotest.Start(t, settings)}
	nodes = append(nodes, nodes[0].Join(nil), nodes[0].Join(nil))
	t.Cleanup(func() { nodetest.DumpReplicas(t, nodes) })
	seeds := []string{nodes[0].Client(), nodes[1].Client(), nodes[2].Client()}
	c := nodetest.ManualClient(t, seeds, kgo.ProducerLinger(50*time.Millisecond))
	admin := kadm.NewClient(c)
	// Broker 3 is down while the records are written and deleted. Then its replica of the topic
	// "behind" lacks records. The topic "moved" moves to broker 3 later.
	for topic, replicas := range map[string][]int32{"behind": {1, 2, 3}, "moved": {1, 2}} {
		q := kmsg.NewPtrCreateTopicsRequest()
		t1 := kmsg.NewCreateTopicsRequestTopic()
		t1.Topic, t1.NumPartitions, t1.ReplicationFactor = topic, -1, -1
		t1.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Partition: 0, Replicas: replicas}}
		q.Topics = append(q.Topics, t1)
		if answer, err := q.RequestWith(nodetest.Context(t), c); err != nil || answer.Topics[0].ErrorCode != 0 {
			t.Fatalf("create topic %s: got %+v, %v; want no error", topic, answer, err)
		}
	}
	stopped := slices.IndexFunc(nodes, func(n *kraftgotest.Node) bool { return n.Broker() == 3 })
	nodes[stopped].Stop()
	for _, topic := range []string{"behind", "moved"} {
		for range 2 { // two batches of 50 records
			var records []*kgo.Record
			for i := range 50 {
				records = append(records, &kgo.Record{Topic: topic, Value: fmt.Append(nil, i)})
			}
			if err := c.ProduceSync(nodetest.Context(t), records...).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
		answers, err := admin.DeleteRecords(nodetest.Context(t), kadm.Offsets{topic: {0: {Topic: topic, Partition: 0, At: 70}}})
		if err != nil || answers.Error() != nil {
			t.Fatalf("delete the records below 70: got %+v, %v; want no error", answers, err)
		}
	}
	nodes[stopped].Start()
	var move kadm.AlterPartitionAssignmentsReq
	move.Assign("moved", 0, []int32{3})
	if answers, err := admin.AlterPartitionAssignments(nodetest.Context(t), move); err != nil || answers.Error() != nil {
		t.Fatalf("start a reassignment: got %+v, %v; want no error", answers, err)
	}
	nodetest.AwaitNoProblem(t, "the replica that lacked records is in sync", func() string { return nodetest.ISRProblem(t, admin, "behind", 3) })
	nodetest.AwaitNoProblem(t, "the moved replica is in sync", func() string { return nodetest.ISRProblem(t, admin, "moved", 1) })
	move = nil
	move.Assign("behind", 0, []int32{3})
	if answers, err := admin.AlterPartitionAssignments(nodetest.Context(t), move); err != nil || answers.Error() != nil {
		t.Fatalf("start a reassignment: got %+v, %v; want no error", answers, err)
	}
	nodetest.AwaitNoProblem(t, "the replica that lacked records is the only one", func() string { return nodetest.ISRProblem(t, admin, "behind", 1) })
	for _, topic := range []string{"behind", "moved"} {
		starts, err := admin.ListStartOffsets(nodetest.Context(t), topic)
		if err != nil || starts.Error() != nil || starts[topic][0].Offset != 70 {
			t.Errorf("the start offset of %s is %+v (%v), want 70", topic, starts, err)
		}
		ends, err := admin.ListEndOffsets(nodetest.Context(t), topic)
		if err != nil || ends.Error() != nil || ends[topic][0].Offset != 100 {
			t.Errorf("the end offset of %s is %+v (%v), want 100", topic, ends, err)
		}
	}
}
