package e2e

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/tests/support/acked"
)

// ballastTopic is a topic with data, which takes time to move to other brokers.
const ballastTopic = "ballast"

// startFourNodes starts a cluster of four nodes with two topics of three replicas. The topic "t" is
// empty, and ballastTopic has the given number of megabytes. It returns the number of records in
// ballastTopic.
func startFourNodes(t *testing.T, megabytes int, settings ...string) (nodes []*process, admin *kadm.Client, records int) {
	t.Helper()
	settings = append([]string{"--set", "min.insync.replicas=2"}, settings...)
	nodes = []*process{startNode(t, settings...)}
	for range 3 {
		nodes = append(nodes, joinNode(t, nodes[0], settings...))
	}
	(&testCluster{t: t, nodes: nodes}).waitUntilHealthy()
	admin = newAdminClient(t, nodes)
	for _, topic := range []string{"t", ballastTopic} {
		r, err := admin.CreateTopic(t.Context(), 12, 3, nil, topic)
		if err := errors.Join(err, r.Err); err != nil {
			t.Fatal(err)
		}
		waitUntilInSync(t, admin, topic)
	}
	c, err := kgo.NewClient(kgo.SeedBrokers(clientAddrs(nodes)...), kgo.AlwaysRetryEOF(), kgo.DefaultProduceTopic(ballastTopic), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MaxBufferedRecords(2000))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	values := make([][]byte, 64) // random bytes, so that they cannot be compressed
	source := rand.NewChaCha8([32]byte{1})
	for i := range values {
		values[i] = make([]byte, 16<<10)
		if _, err := source.Read(values[i]); err != nil {
			t.Fatal(err)
		}
	}
	var failed error
	records = megabytes << 20 / len(values[0])
	for i := range records {
		c.Produce(t.Context(), kgo.SliceRecord(values[i%len(values)]), func(_ *kgo.Record, err error) { failed = errors.Join(failed, err) })
	}
	if err := errors.Join(c.Flush(t.Context()), failed); err != nil {
		t.Fatal(err)
	}
	return nodes, admin, records
}

// countReplicas returns how many replicas of the topics are assigned to a broker, and how many
// replicas are in sync on all brokers together. It returns -1 and 0 if the cluster does not answer.
func countReplicas(t *testing.T, admin *kadm.Client, id int32, topics ...string) (replicas, inSync int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	m, err := admin.ListTopics(ctx, topics...)
	if err != nil {
		return -1, 0
	}
	m.EachPartition(func(p kadm.PartitionDetail) {
		if slices.Contains(p.Replicas, id) {
			replicas++
		}
		inSync += len(p.ISR)
	})
	return replicas, inSync
}

// checkBallast waits until all replicas of ballastTopic are in sync, and checks that it still has
// all its records.
func checkBallast(t *testing.T, admin *kadm.Client, records int) {
	t.Helper()
	waitUntilInSync(t, admin, ballastTopic)
	ends, err := admin.ListEndOffsets(t.Context(), ballastTopic)
	if err := errors.Join(err, ends.Error()); err != nil {
		t.Fatal(err)
	}
	n := int64(0)
	ends.Each(func(o kadm.ListedOffset) { n += o.Offset })
	if n != int64(records) {
		t.Errorf("%s has %d records, want %d", ballastTopic, n, records)
	}
}

// 'kraftgo node decommission' removes one of four brokers from the cluster while records are
// written. When the command ends, all replicas of the broker were moved to the others, and its
// process stops. No record is lost. These variables change the test:
//
//   - DECOMMISSION_MB: the number of megabytes in ballastTopic;
//   - AT_A_TIME: the number of partitions that are moved at the same time;
//   - RATE: the number of records a second that are written to each of 12 partitions;
//   - BEFORE_SECONDS: the number of seconds for which latencies are measured before the command;
//   - THROTTLE: the number of bytes a second to which the copy is limited, for example 50MB.
func TestDecommissionUnderLoad(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	nodes, admin, records := startFourNodes(t, envInt("DECOMMISSION_MB", 48))
	w, err := acked.Start(acked.Options{Seeds: clientAddrs(nodes), Topic: "t", Partitions: 12, Rate: envInt("RATE", 50), ValueSize: 100})
	if err != nil {
		t.Fatal(err)
	}
	waitForWrites(t, w)
	baselineStart := time.Now()
	pauseFor(t, time.Duration(envInt("BEFORE_SECONDS", 2))*time.Second)
	victim := nodes[3]
	moved, _ := countReplicas(t, admin, victim.brokerID, "t", ballastTopic)
	commandStart := time.Now()
	words := []string{"node", "decommission", fmt.Sprint(victim.brokerID), "--watch", "--at-a-time", fmt.Sprint(envInt("AT_A_TIME", 2)), "-b", nodes[0].clientAddr}
	if rate := os.Getenv("THROTTLE"); rate != "" {
		words = append(words, "--throttle", rate)
	}
	out, err := exec.Command(binary(t), words...).CombinedOutput()
	end := time.Now()
	if err != nil || !strings.Contains(string(out), "is out of the cluster") {
		t.Fatalf("decommission broker %d: got error %v and output %q; want no error, and output with \"is out of the cluster\"", victim.brokerID, err, out)
	}
	select {
	case <-victim.exited:
	case <-time.After(30 * time.Second):
		t.Fatal("the removed broker still runs 30 s after the command has ended")
	}
	if code := victim.cmd.ProcessState.ExitCode(); code != 0 {
		t.Errorf("the removed broker ended with code %d, want 0: %s", code, victim.stderr)
	}
	p50, p99, n := w.Latencies(baselineStart, commandStart)
	movingP50, movingP99, movingN := w.Latencies(commandStart, end)
	gap, _, _ := w.LongestPause(commandStart, end)
	t.Logf("%d MB, %d replicas moved in %s; latency before the move: median %s, 99th percentile %s (%d records); latency during the move: median %s, 99th percentile %s (%d records); the 99th percentile during the move is %.1f times the one before; longest pause of a partition %s",
		envInt("DECOMMISSION_MB", 48), moved, end.Sub(commandStart).Round(time.Millisecond), p50, p99, n, movingP50, movingP99, movingN, float64(movingP99)/float64(p99), gap.Round(time.Millisecond))
	if moved == 0 {
		t.Error("the broker had no replicas, want some to move")
	}
	if assigned, _ := countReplicas(t, admin, victim.brokerID, "t", ballastTopic); assigned != 0 {
		t.Errorf("%d replicas are still assigned to the removed broker, want 0", assigned)
	}
	waitUntilInSync(t, admin, "t")
	checkBallast(t, admin, records)
	checkRecords(t, w)
}

// A broker is killed, and not restarted. After the time in cluster.replica.rebuild.ms, its replicas
// are re-created on other brokers.
func TestReplicasOfAKilledBrokerAreRecreated(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	nodes, admin, records := startFourNodes(t, envInt("DECOMMISSION_MB", 48), "--set", "cluster.replica.rebuild.ms=3000")
	w, err := acked.Start(acked.Options{Seeds: clientAddrs(nodes), Topic: "t", Partitions: 12, Rate: envInt("RATE", 50), ValueSize: 100})
	if err != nil {
		t.Fatal(err)
	}
	waitForWrites(t, w)
	victim := nodes[3]
	lost, inSyncBefore := countReplicas(t, admin, victim.brokerID, "t", ballastTopic)
	start := time.Now()
	victim.kill()
	for deadline := start.Add(5 * time.Minute); ; pauseFor(t, 100*time.Millisecond) {
		assigned, inSync := countReplicas(t, admin, victim.brokerID, "t", ballastTopic)
		if assigned == 0 && inSync == inSyncBefore {
			break
		}
		if time.Now().After(deadline) {
			t.Fatalf("after 5 minutes, %d replicas are still assigned to the killed broker, and %d replicas are in sync; want 0 and %d", assigned, inSync, inSyncBefore)
		}
	}
	t.Logf("%d replicas were re-created and in sync %s after their broker was killed, including 3 s of cluster.replica.rebuild.ms", lost, time.Since(start).Round(time.Millisecond))
	if lost == 0 {
		t.Error("the broker had no replicas, want some to move")
	}
	checkBallast(t, admin, records)
	checkRecords(t, w)
}
