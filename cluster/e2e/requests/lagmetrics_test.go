package requests

import (
	"fmt"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/e2e/nodetest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
)

// The coordinator of a group reports how many records the group has not read, and the age of the
// oldest of them. This includes partitions that other brokers lead.
func TestMetricsOfGroupLag(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	first := kraftgotest.Start(t, nil)
	nodes := []*kraftgotest.Node{first, first.Join(nil), first.Join(nil)}
	c := nodetest.ManualClient(t, []string{first.Client()}, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	admin := kadm.NewClient(c)
	if _, err := admin.CreateTopic(t.Context(), 6, 1, nil, "orders"); err != nil {
		t.Fatal(err)
	}
	// Each partition has ten records, a minute apart. The group has read the first p+1 of
	// partition p. So the oldest unread record is the second one of partition 0.
	start := time.Now().Add(-time.Hour).Truncate(time.Millisecond)
	var offsets kadm.Offsets
	for p := range int32(6) {
		for i := range time.Duration(10) {
			if err := c.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Partition: p, Timestamp: start.Add(i * time.Minute)}).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
		offsets.Add(kadm.Offset{Topic: "orders", Partition: p, At: int64(p) + 1, LeaderEpoch: -1})
	}
	wait.Until(t, "the coordinator knows the topic", func() bool { return admin.CommitAllOffsets(t.Context(), "readers", offsets) == nil })
	oldest := start.Add(time.Minute)
	minBehind := time.Since(oldest).Seconds()
	const wantRecords = 9 + 8 + 7 + 6 + 5 + 4
	line := func(metric string) *regexp.Regexp {
		return regexp.MustCompile(fmt.Sprintf(`\n%s\{consumergroup="readers",topic="orders"\} (\S+)\n`, metric))
	}
	records, seconds := line("kafka_consumergroup_lag_sum"), line("kraftgo_group_lag_seconds")
	wait.Until(t, "one broker reports the lag of all partitions", func() bool {
		reported := 0
		for _, node := range nodes {
			metrics, _ := nodetest.GetAdmin(t, node, "/metrics")
			maxBehind := time.Since(oldest).Seconds()
			n := records.FindStringSubmatch(metrics)
			if n == nil || n[1] != strconv.Itoa(wantRecords) {
				continue
			}
			reported++
			behind, err := strconv.ParseFloat(seconds.FindStringSubmatch(metrics)[1], 64)
			if err != nil || behind > maxBehind || behind < minBehind {
				t.Errorf("the group is %f s behind (%v), want %f to %f", behind, err, minBehind, maxBehind)
			}
		}
		return reported == 1
	})
}
