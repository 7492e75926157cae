package api

import (
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/admin/metrics"
	"github.com/kraftgo/kraftgo/wire/message"
)

// metricValues returns the values of all metrics whose names have a prefix. The keys are the rest of the
// name and the values of the labels, such as "errors_total NONE Fetch".
func metricValues(t *testing.T, m *metrics.Metrics, prefix string) map[string]float64 {
	t.Helper()
	families, err := m.Registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	out := map[string]float64{}
	for _, f := range families {
		name, ok := strings.CutPrefix(f.GetName(), prefix)
		if !ok {
			continue
		}
		for _, metric := range f.Metric {
			key := name
			for _, l := range metric.Label {
				key += " " + l.GetValue()
			}
			if f.GetType().String() == "COUNTER" {
				out[key] = metric.GetCounter().GetValue()
			} else {
				out[key] = metric.GetGauge().GetValue()
			}
		}
	}
	return out
}

// Requests are counted by key and version, and the error codes in their responses by key. A
// consumer's fetch is counted twice: under Fetch, and under FetchConsumer.
func TestRequestsAndErrorsAreCounted(t *testing.T) {
	b := newTestBroker(t)
	b.create("a")
	b.produce("a", 100)
	b.produce("a", 100)
	b.call(fetchOf(0, "a", "x"), fetchVersion) // there is no topic x
	// A request is counted after its response was written. When the response to this further
	// request has arrived, the requests before it are counted.
	b.call(&message.APIVersionsRequest{ClientSoftwareName: "test", ClientSoftwareVersion: "1"}, 3)
	got := metricValues(t, b.Metrics, "kafka_network_requestmetrics_")
	maps.DeleteFunc(got, func(key string, v float64) bool {
		return !strings.Contains(key, "_total ") || strings.Contains(key, "ApiVersions")
	})
	want := map[string]float64{
		"errors_total NONE Produce": 2, "errors_total NONE Fetch": 2, "errors_total UNKNOWN_TOPIC_ID Fetch": 1,
		"requests_total Produce 13": 2, "requests_total Fetch 17": 1, "requests_total FetchConsumer 17": 1,
	}
	if !maps.Equal(got, want) {
		t.Errorf("got  %v\nwant %v", got, want)
	}
}

// The total time of a fetch includes its wait for new records. The wait is not part of the broker's
// own work.
func TestAWaitIsPartOfTheTotalTime(t *testing.T) {
	b := newTestBroker(t)
	b.create("a")
	const wait = 300 * time.Millisecond
	b.call(fetchOf(wait, "a"), fetchVersion)
	b.call(&message.APIVersionsRequest{ClientSoftwareName: "test", ClientSoftwareVersion: "1"}, 3)
	got := metricValues(t, b.Metrics, "kafka_network_requestmetrics_")
	total, remote, local := got["totaltimems 0.50 FetchConsumer"], got["remotetimems 0.50 FetchConsumer"], got["localtimems 0.50 FetchConsumer"]
	const least = 300 * 15. / 16 // a quantile is off by a sixteenth at most
	if total < least || remote < least || local > total-remote*15/16 {
		t.Errorf("after a wait of %s: total %v ms, remote %v ms, local %v ms; want the wait in the first two only", wait, total, remote, local)
	}
	if got["totaltimems_count FetchConsumer"] != 1 {
		t.Errorf("%v fetches were measured, want 1", got["totaltimems_count FetchConsumer"])
	}
}
