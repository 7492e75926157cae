package metrics

import (
	"cmp"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kraftgo/kraftgo/cluster/bounds"
	"github.com/kraftgo/kraftgo/cluster/security/quota"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// maxClientsWithSeries is for each quota. Under a default quota, clients make any number of meters.
const maxClientsWithSeries = 1000

// AddQuotaMetrics adds the rates and throttle times of clients that have a quota. usage takes the
// key of a quota.
func (m *Metrics) AddQuotaMetrics(usage func(key string) []quota.Usage) {
	m.Registry.MustRegister(quotaCollector{usage, m.spareBytes})
}

type quotaCollector struct {
	usage      func(key string) []quota.Usage
	spareBytes func() int64
}

type quotaRow struct {
	key            string
	rate, throttle *prometheus.Desc
}

func newQuotaRow(key, kind, rateName, unit string) quotaRow {
	prefix := "kafka_server_" + kind + "_"
	labels := []string{"user", "client_id"}
	return quotaRow{
		key:      key,
		rate:     prometheus.NewDesc(prefix+rateName, unit+" that clients have used of their quota "+key+", in the last 10 to 20 seconds.", labels, nil),
		throttle: prometheus.NewDesc(prefix+"throttle_time", "Mean throttle time, in milliseconds, for the quota "+key+", in the last 10 to 20 seconds; 0 if there was none.", labels, nil),
	}
}

var quotaRows = []quotaRow{
	newQuotaRow(quota.ProduceBytes, "produce", "byte_rate", "Bytes per second"),
	newQuotaRow(quota.FetchBytes, "fetch", "byte_rate", "Bytes per second"),
	newQuotaRow(quota.RequestPercentage, "request", "request_time", "Percent of a processor"),
	newQuotaRow(quota.ControllerMutation, "controllermutation", "mutation_rate", "Partitions per second"),
}

// Describe implements [prometheus.Collector].
func (quotaCollector) Describe(ch chan<- *prometheus.Desc) {
	for _, row := range quotaRows {
		ch <- row.rate
		ch <- row.throttle
	}
}

// Collect implements [prometheus.Collector].
func (c quotaCollector) Collect(ch chan<- prometheus.Metric) {
	for _, row := range quotaRows {
		row.collect(ch, c.usage(row.key), c.spareBytes()/int64(len(quotaRows)))
	}
}

// collect prefers the clients that wait longest, and then the busiest.
func (row quotaRow) collect(ch chan<- prometheus.Metric, list []quota.Usage, maxBytes int64) {
	slices.SortFunc(list, func(a, b quota.Usage) int {
		return cmp.Or(cmp.Compare(b.MeanWait, a.MeanWait), cmp.Compare(b.Rate, a.Rate))
	})
	// A user's quota, and one for that user with the empty client id, have the same labels.
	// Duplicate series would fail the scrape.
	isCollected := map[[2]string]bool{}
	for _, u := range list[:min(len(list), maxClientsWithSeries)] {
		labels := [2]string{escape.Name(u.User), escape.Name(u.ClientID)}
		bytes := 2 * int64(bounds.SeriesBytes+len(labels[0])+len(labels[1]))
		if isCollected[labels] || bytes > maxBytes {
			continue
		}
		isCollected[labels] = true
		maxBytes -= bytes
		ch <- prometheus.MustNewConstMetric(row.rate, prometheus.GaugeValue, u.Rate, labels[:]...)
		ch <- prometheus.MustNewConstMetric(row.throttle, prometheus.GaugeValue, u.MeanWait.Seconds()*1000, labels[:]...)
	}
}
