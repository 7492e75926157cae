package e2e

import (
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/tests/support/acked"
)

// Three nodes are far from each other, and have the default timeouts. Under load there is no election,
// of the controller or of a partition's leader, and no replica falls out of sync. Then nodes are
// killed, and no record is lost. The test logs the latency and the pauses of a producer that is near
// all nodes.
//
// It needs root, and runs for DISTANCE_SECONDS. DISTANCE_MS is the round trip between two nodes.
func TestDistantNodes(t *testing.T) {
	tier.Second(t)
	seconds, roundTrip := envInt("DISTANCE_SECONDS", 0), time.Duration(envInt("DISTANCE_MS", 70))*time.Millisecond
	if seconds == 0 || os.Getuid() != 0 {
		t.Skip("needs root, and DISTANCE_SECONDS")
	}
	a := newTestbed(t, 1, false)
	a.router.delayAll(roundTrip / 2)
	admin := newAdminClient(t, nil, kgoOptions(t, a.admin)...)
	if _, err := admin.CreateTopic(t.Context(), 12, 3, nil, "t"); err != nil {
		t.Fatal(err)
	}
	client, err := kgo.NewClient(kgoOptions(t, a.admin)...)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	epochs := func() string {
		quorum, err := operate.NewClient(client).Quorum(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		text := fmt.Sprint("quorum ", quorum.Epoch, ", partitions")
		for _, p := range waitUntilInSync(t, admin, "t").Sorted() {
			text += fmt.Sprint(" ", p.LeaderEpoch)
		}
		return text
	}
	w, err := acked.Start(acked.Options{Topic: "t", Partitions: 12, Rate: 100, ValueSize: 100, ClientOptions: kgoOptions(t, a.clients)})
	if err != nil {
		t.Fatal(err)
	}
	waitForWrites(t, w)
	before, start := epochs(), time.Now()
	for time.Since(start) < time.Duration(seconds)*time.Second {
		topics, err := admin.ListTopics(t.Context(), "t")
		for _, p := range topics["t"].Partitions {
			if len(p.ISR) != 3 {
				t.Fatalf("partition %d has the ISR %v, want all three replicas", p.Partition, p.ISR)
			}
		}
		if pauseFor(t, time.Second); err != nil {
			t.Fatal(err)
		}
	}
	if after := epochs(); after != before {
		t.Errorf("the epochs went from %s to %s, want no election", before, after)
	}
	p50, p99, count := w.Latencies(start, time.Now())
	t.Logf("round trip %s: %d records, latency p50 %s, p99 %s", roundTrip, count, p50, p99)
	for _, role := range []string{"a broker", "the controller"} {
		var pauses []time.Duration
		for range 5 {
			// Without an election, the node that was killed last leads nothing.
			_, _ = admin.ElectLeaders(t.Context(), 0, nil) // a partition that needs none is an error
			pauseFor(t, 3*time.Second)
			i := controllerIndex(t, admin, a.nodes)
			if role == "a broker" {
				i = (i + 1) % 3
			}
			killedAt := time.Now()
			a.nodes[i].kill()
			pauseFor(t, 2*time.Second)
			waitForWrites(t, w)
			longest, _, _ := w.LongestPause(killedAt, time.Now())
			pauses = append(pauses, longest.Round(time.Millisecond))
			a.nodes[i].restart()
			waitUntilInSync(t, admin, "t")
		}
		slices.Sort(pauses)
		t.Logf("round trip %s, kill -9 of %s: longest pauses %v", roundTrip, role, pauses)
	}
	checkRecords(t, w)
}

// delayAll delays all packets between nodes, until the test ends.
func (r *router) delayAll(delay time.Duration) {
	a := r.testbed
	r.delay.Store(int64(delay))
	for from := 1; from <= len(a.nodes); from++ {
		for to := 1; to <= len(a.nodes); to++ {
			if from != to {
				a.mustRun("ip", "-n", a.namespace(from), "route", "add", a.address(to), "dev", tunDevice, "src", a.address(from))
			}
		}
	}
}
