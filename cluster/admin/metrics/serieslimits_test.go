package metrics

import (
	"maps"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kraftgo/kraftgo/cluster/bounds"
	"github.com/kraftgo/kraftgo/cluster/security/quota"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/wire"
)

// gatherGauges returns the values by metric, and by the values of their labels.
func gatherGauges(t *testing.T, collect prometheus.CollectorFunc) map[string]map[string]float64 {
	registry := prometheus.NewRegistry()
	registry.MustRegister(collect)
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	out := map[string]map[string]float64{}
	for _, f := range families {
		out[f.GetName()] = map[string]float64{}
		for _, m := range f.Metric {
			var labels []string
			for _, l := range m.Label {
				labels = append(labels, l.GetValue())
			}
			out[f.GetName()][strings.Join(labels, "/")] = m.Gauge.GetValue()
		}
	}
	return out
}

func TestSumsOfPartitionsStayRightAtTheLimit(t *testing.T) {
	var samples []*replicaSample
	for i := range wire.Partition(maxReplicasWithSeries + 1) {
		samples = append(samples, &replicaSample{name: wire.TopicPartition{Topic: "t", Partition: i}, bytes: 1})
	}
	for _, s := range samples[7:10] {
		s.isLeader, s.status = true, replica.LeaderStatus{InSync: 1, MinInSync: 2, WantedInSync: 3}
	}
	samples[9].bytes = 50
	got := gatherGauges(t, func(ch chan<- prometheus.Metric) {
		collectReplicas(ch, samples, 2*int64(len(partitionRows))*bounds.SeriesBytes)
	})
	for name, want := range map[string]map[string]float64{
		"kafka_cluster_partition_underminisr": {"9/t": 1, "7/t": 1, "/": 1},
		"kafka_cluster_partition_atminisr":    {"9/t": 0, "7/t": 0, "/": 0},
		"kafka_log_log_size":                  {"9/t": 50, "7/t": 1, "/": maxReplicasWithSeries - 1},
		"kafka_log_log_logendoffset":          {"9/t": 0, "7/t": 0},
	} {
		if !maps.Equal(got[name], want) {
			t.Errorf("%s: got %v, want %v", name, got[name], want)
		}
	}
	got = gatherGauges(t, func(ch chan<- prometheus.Metric) { collectReplicas(ch, samples, math.MaxInt64) })
	if n := got["kraftgo_replicas_without_series"][""]; n != 1 {
		t.Errorf("with enough memory, %v replicas have no series, want 1", n)
	}
}

func TestThrottledClientsKeepTheirSeriesAtTheLimit(t *testing.T) {
	list := []quota.Usage{
		{User: "busy", Rate: 1e9},
		{User: "twice", MeanWait: 3 * time.Second},
		{User: "twice", MeanWait: 2 * time.Second},
		{ClientID: strings.Repeat("x", 30_000), MeanWait: time.Minute},
		{ClientID: "\xff", MeanWait: time.Second},
	}
	got := gatherGauges(t, func(ch chan<- prometheus.Metric) { quotaRows[0].collect(ch, list, 5*bounds.SeriesBytes) })
	if want := (map[string]float64{"/twice": 3000, `$'\xff'/`: 1000}); !maps.Equal(got["kafka_server_produce_throttle_time"], want) {
		t.Errorf("got %v, want the throttle times %v", got, want)
	}
}
