package protocol

import (
	"fmt"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/groups"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/wire"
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

// The metric and the client of the commands agree on which offsets have an age.
func TestLagAgeCountsOnlyRecordsForConsumers(t *testing.T) {
	t.Parallel()
	node := kraftgotest.Start(t, map[string]string{"offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1"})
	c := nodetest.Client(t, node)
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	// Each group has read the first record of the topic with its name.
	cases := map[string]struct {
		transactions []string
		times        []wire.Timestamp
		lag          int64
		want         string
	}{
		"marker":       {transactions: []string{"commit"}, lag: 1, want: "0s"},
		"aborted":      {transactions: []string{"commit", "abort", "abort"}, lag: 5, want: "0s"},
		"committed":    {transactions: []string{"commit", "abort", "commit"}, lag: 5, want: "3h0m0s"},
		"open":         {transactions: []string{"commit", "abort", "open"}, lag: 4, want: "3h0m0s"},
		"no-timestamp": {times: []wire.Timestamp{-1, -1}, lag: 1, want: "unknown"},
		"zero":         {times: []wire.Timestamp{0, 0}, lag: 1, want: "unknown"},
	}
	for name, k := range cases {
		nodetest.CreateTopic(t, node, name, 1, nil)
		if k.times != nil {
			nodetest.DialRaw(t, node).Produce(name, 1, k.times...)
		}
		producer := nodetest.Client(t, node, kgo.TransactionalID(name), kgo.TransactionTimeout(10*time.Minute))
		for i, outcome := range k.transactions {
			check(producer.BeginTransaction())
			check(producer.ProduceSync(t.Context(), &kgo.Record{Topic: name, Timestamp: time.Now().Add(-time.Duration(i+1) * time.Hour)}).FirstErr())
			if outcome != "open" {
				check(producer.EndTransaction(t.Context(), outcome == "commit"))
			}
		}
		var offsets kadm.Offsets
		offsets.AddOffset(name, 0, 1, -1)
		wait.Until(t, "the offset is committed", func() bool { return kadm.NewClient(c).CommitAllOffsets(t.Context(), name, offsets) == nil })
	}
	describe := func(age time.Duration, isKnown bool) string {
		if !isKnown {
			return "unknown"
		} else if age > time.Hour {
			age = age.Round(time.Hour)
		}
		return age.String()
	}
	for name, k := range cases {
		labels := fmt.Sprintf("{consumergroup=%q,topic=%[1]q}", name)
		var series map[string]float64
		wait.Until(t, "the metrics have the lag of "+name, func() bool {
			series = scrapeSeries(t, node)
			return series["kafka_consumergroup_lag_sum"+labels] == float64(k.lag)
		})
		seconds, isKnown := series["kraftgo_group_lag_seconds"+labels]
		if got := describe(time.Duration(seconds*1e9), isKnown); got != k.want {
			t.Errorf("%s: the metric has the age %s, want %s", name, got, k.want)
		}
		lags, err := groups.GroupLags(t.Context(), operate.NewClient(c), name)
		check(err)
		if l := lags[name]; l.Records != k.lag || describe(time.Duration(l.BehindMillis)*time.Millisecond, !l.IsBehindUnknown) != k.want {
			t.Errorf("%s: the client got %+v, want the lag %d and the age %s", name, l, k.lag, k.want)
		}
	}
}

// scrapeSeries returns the values of a node's metrics, by their names with their labels.
func scrapeSeries(t *testing.T, node *kraftgotest.Node) map[string]float64 {
	text, _ := nodetest.GetAdmin(t, node, "/metrics")
	series := map[string]float64{}
	for _, m := range regexp.MustCompile(`(?m)^(\w.*) (\S+)$`).FindAllStringSubmatch(text, -1) {
		value, err := strconv.ParseFloat(m[2], 64)
		if err != nil {
			t.Fatalf("the scrape has the line %q, want a series", m[0])
		}
		series[m[1]] = value
	}
	return series
}
