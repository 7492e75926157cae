package failures

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
)

// A broker that is stopped in good order first leaves every ISR and hands over its leaderships. In
// the metadata of another node, no partition is ever without a leader. A preferred leader that is
// not in sync cannot be elected.
func TestAStoppingBrokerHandsOverFirst(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	nodes := nodetest.StartThree(t)
	nodetest.CreateReplicated(t, nodes[0], "t", 12, nil)
	for _, stopping := range []int{2, 0} { // nodes[0] is the controller
		witness := nodetest.Client(t, nodes[1])
		wait.Until(t, "more than one broker leads partitions", func() bool { return nodetest.CountLeaders(nodetest.Partitions(t, witness, "t")) > 1 })
		stopped := make(chan struct{})
		go func() {
			defer close(stopped)
			nodes[stopping].Stop()
		}()
		responses := 0
		var leaderless []string
		for done := false; !done; {
			select {
			case <-stopped:
				done = true
			default:
			}
			for _, p := range nodetest.Partitions(t, witness, "t") {
				if p.Leader < 0 {
					leaderless = append(leaderless, fmt.Sprintf("metadata response %d: %+v", responses, p))
				}
			}
			responses++
		}
		if len(leaderless) > 0 { // checked only now, since the test must not end while the node stops
			t.Fatalf("while broker %d stopped, partitions were seen without a leader %d times, first in %s", stopping+1, len(leaderless), leaderless[0])
		}
		stoppedID := int32(stopping + 1)
		for _, p := range nodetest.Partitions(t, witness, "t") {
			if p.Leader == stoppedID || slices.Contains(p.ISR, stoppedID) || !slices.Contains(p.OfflineReplicas, stoppedID) {
				t.Errorf("broker %d has stopped, and a partition is %+v; want this broker among the offline replicas, and neither as leader nor in the ISR", stoppedID, p)
			}
		}
		t.Logf("%d metadata responses while broker %d stopped", responses, stoppedID)
		nodes[stopping].Start()
	}
	metrics, _ := nodetest.GetAdmin(t, nodes[1], "/metrics")
	if strings.Contains(metrics, "\nkafka_controller_controllerstats_leaderelections_total 0\n") || !strings.Contains(metrics, "\nkafka_controller_controllerstats_uncleanleaderelections_total 0\n") {
		t.Errorf("want elections in the metrics, and no unclean one: %s", metrics)
	}
	witness := nodetest.Client(t, nodes[1])
	wait.Until(t, "all replicas are in sync", func() bool {
		return !slices.ContainsFunc(nodetest.Partitions(t, witness, "t"), func(p kmsg.MetadataResponseTopicPartition) bool { return len(p.ISR) != 3 })
	})
	partitionCounts := electPreferred(t, witness, kadm.TopicsSet{"t": {0: {}, 1: {}, 2: {}, 77: {}}})
	if partitionCounts[nil]+partitionCounts[kerr.ElectionNotNeeded] != 3 || partitionCounts[kerr.UnknownTopicOrPartition] != 1 {
		t.Errorf("the elections returned %v; want an error only for the one partition that does not exist", partitionCounts)
	}
	wantUnavailable := int32(0) // number of partitions whose preferred leader is broker 3
	// The response comes from the controller. The node that the test asks for metadata gets the new
	// leaders a little later.
	wait.Until(t, "the preferred leaders lead", func() bool {
		return !slices.ContainsFunc(nodetest.Partitions(t, witness, "t")[:3], func(p nodetest.Partition) bool { return p.Leader != p.Replicas[0] })
	})
	for _, p := range nodetest.Partitions(t, witness, "t") {
		if p.Replicas[0] == 3 {
			wantUnavailable++
		}
	}
	nodes[2].Stop()
	if partitionCounts := electPreferred(t, witness, nil); partitionCounts[kerr.PreferredLeaderNotAvailable] != int(wantUnavailable) {
		t.Errorf("the elections returned %v; want PREFERRED_LEADER_NOT_AVAILABLE for %d partitions, those of broker 3", partitionCounts, wantUnavailable)
	}
}

// electPreferred requests the election of preferred leaders. The parameter set has the partitions.
// If set is nil, the request is for all partitions. The result counts the partitions of topic t by
// the error of their election. Successful elections are counted under the key nil.
func electPreferred(t *testing.T, c *kgo.Client, set kadm.TopicsSet) map[error]int {
	t.Helper()
	results, err := kadm.NewClient(c).ElectLeaders(nodetest.Context(t), kadm.ElectPreferredReplica, set)
	if err != nil {
		t.Fatal(err)
	}
	partitionCounts := map[error]int{}
	for _, r := range results["t"] {
		partitionCounts[r.Err]++
	}
	return partitionCounts
}

// A partition whose only replica is damaged has no leader until an operator requests an unclean
// election. The replica then leads with the records that are left, and counts as undamaged from
// then on.
func TestADamagedReplicaLeadsOnlyByRequest(t *testing.T) {
	n := kraftgotest.Start(t, map[string]string{"log.wal.bytes": "0"}) // a write-ahead log could restore the records
	nodetest.CreateTopic(t, n, "t", 2, nil)
	c := nodetest.Client(t, n, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	for p := range int32(2) {
		for range 20 {
			if err := c.ProduceSync(nodetest.Context(t), &kgo.Record{Topic: "t", Partition: p, Value: make([]byte, 1000)}).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
	}
	n.Stop()
	if err := os.Truncate(filepath.Join(n.Dir(), "logs", "t-0", "00000000000000000000.log"), 500); err != nil {
		t.Fatal(err)
	}
	// Without this file, the last stop counts as a crash, and the next start checks the logs.
	if err := os.Remove(filepath.Join(n.Dir(), "logs", "kraftgo.clean")); err != nil {
		t.Fatal(err)
	}
	// start starts the node on other ports, and replaces the client.
	start := func() {
		t.Helper()
		n.Move()
		c = nodetest.Client(t, n, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	}
	start()
	p := nodetest.Partitions(t, c, "t")
	if p[0].Leader != -1 || p[1].Leader != 1 {
		t.Fatalf("partitions %+v, want no leader for the corrupt one, and broker 1 for the other", p)
	}
	adm := kadm.NewClient(c)
	results, err := adm.ElectLeaders(nodetest.Context(t), kadm.ElectLiveReplica, kadm.TopicsSet{"t": {0: {}, 1: {}}})
	if err != nil || results["t"][0].Err != nil || !errors.Is(results["t"][1].Err, kerr.ElectionNotNeeded) {
		t.Fatalf("the elections returned %+v, %v; want success for partition 0, and ELECTION_NOT_NEEDED for 1", results, err)
	}
	if metrics, _ := nodetest.GetAdmin(t, n, "/metrics"); !strings.Contains(metrics, "\nkafka_controller_controllerstats_uncleanleaderelections_total 1\n") {
		t.Errorf("want one unclean election in the metrics: %s", metrics)
	}
	// Compressed, a record takes between 100 and 125 bytes. So four records are left in the log,
	// which was truncated to 500 bytes. Each round of the loop adds one record.
	for i := range int64(2) {
		adm = kadm.NewClient(nodetest.Client(t, n)) // the earlier client has cached that partition 0 has no leader
		ends, err := adm.ListEndOffsets(nodetest.Context(t), "t")
		if err != nil || ends["t"][0].Offset != 4+i || ends["t"][1].Offset != 20 {
			t.Fatalf("the logs end at %+v, %v; want %d and 20", ends["t"], err, 4+i)
		}
		if err := c.ProduceSync(nodetest.Context(t), &kgo.Record{Topic: "t", Partition: 0, Value: []byte("after")}).FirstErr(); err != nil {
			t.Fatal(err)
		}
		n.Stop()
		start()
		if p := nodetest.Partitions(t, c, "t"); p[0].Leader != 1 || p[1].Leader != 1 {
			t.Fatalf("after another start the partition is %+v, want broker 1 as its leader", p)
		}
	}
}

// If a topic allows unclean elections, the controller elects a damaged replica without a request of
// an operator.
func TestATopicMayAllowUncleanElections(t *testing.T) {
	n := kraftgotest.Start(t, nil)
	yes := "true"
	nodetest.CreateTopic(t, n, "t", 1, map[string]*string{"unclean.leader.election.enable": &yes})
	nodetest.ProduceNumbered(t, nodetest.Client(t, n), "t", 0, 100)
	n.Stop()
	logs := filepath.Join(n.Dir(), "logs")
	// Without the file kraftgo.clean, the last stop counts as a crash, and a crash can lose
	// records.
	if err := errors.Join(os.RemoveAll(filepath.Join(logs, "t-0")), os.Remove(filepath.Join(logs, "kraftgo.clean"))); err != nil {
		t.Fatal(err)
	}
	n.Start()
	c := nodetest.Client(t, n)
	start := time.Now()
	wait.Until(t, "an empty replica leads", func() bool { return nodetest.Partitions(t, c, "t")[0].Leader == 1 })
	t.Logf("the empty replica was elected after %s", time.Since(start))
	nodetest.ProduceNumbered(t, c, "t", 0, 100)
}
