package metrics

import (
	"math"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kraftgo/kraftgo/cluster/bounds"
	"github.com/kraftgo/kraftgo/cluster/measure"
	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
	"github.com/kraftgo/kraftgo/cluster/report/problems"
	"github.com/kraftgo/kraftgo/storage/base/background"
)

// furtherMetrics has the metrics of each report that belong to no row of [problems.Table].
var furtherMetrics = map[*problems.Report][]problems.Metric{
	problems.Room.Report: {
		problems.ByLabel("kraftgo_log_directory_reserve_bytes", "directory", "Bytes of the disk's reserve that are preallocated in files.",
			func(r measure.Room) (string, float64) { return r.Dir, float64(r.HeldBytes) }),
	},
	problems.Backup.Report: {
		problems.Single("kraftgo_backup_exact_point_age_seconds", "Age of the backup's newest consistent (exact) restore point.", func(s backupstatus.Status) float64 {
			if s.NewestExact == nil {
				return math.NaN()
			}
			return s.Now.Sub(s.NewestExact.Time).Seconds()
		}),
		problems.Single("kraftgo_backup_check_age_seconds", "Age of the last restore point of the backup whose check succeeded.", func(s backupstatus.Status) float64 {
			if s.Checked.Number == 0 {
				return math.NaN()
			}
			return s.Now.Sub(s.Checked.Time).Seconds()
		}),
	},
	problems.Clock.Report: {
		problems.Single("kraftgo_clock_offset_seconds", "How far this broker's clock is ahead of the cluster's time.",
			func(s measure.ClockStatus) float64 { return float64(s.OffsetMs) / 1000 }),
	},
	problems.Memory.Report: {
		problems.ByLabel("kraftgo_memory_kept_bytes", "kind", "Estimated memory that this node uses for each kind of state that clients create.",
			func(s bounds.Status) (string, float64) { return s.Kind, float64(s.Bytes) }),
		problems.ByLabel("kraftgo_memory_bound_bytes", "kind", "The memory limit for each kind of state. For a shared limit, it is what the other kinds leave unused.",
			func(s bounds.Status) (string, float64) { return s.Kind, float64(s.BoundBytes) }),
		problems.ByLabel("kraftgo_memory_refusals_total", "kind", "New entries that were refused for lack of memory.",
			func(s bounds.Status) (string, float64) { return s.Kind, float64(s.Refusals) }),
	},
	problems.Connections.Report: {
		problems.Single("kraftgo_connections_refused_total", "Connections that were refused at a limit.",
			func(c measure.Connections) float64 { return float64(c.Refused) }),
		problems.Single("kraftgo_connections_evicted_total", "Connections that were closed at a limit to admit a connection from another address, or to free file descriptors for the node's files.",
			func(c measure.Connections) float64 { return float64(c.Evicted) }),
		problems.Single("kraftgo_file_descriptor_waits_total", "Operations on files that had to wait, since too many files were open.",
			func(c measure.Connections) float64 { return float64(c.FileWaits) }),
	},
	problems.LogOutput.Report: {
		problems.Single("kraftgo_logging_dropped_lines_total", "Lines that were dropped, since the node's log was blocked or could not be written.",
			func(s measure.LogOutput) float64 { return float64(s.Dropped) }),
	},
	problems.Duties.Report: {
		problems.ByLabel("kraftgo_duty_last_success_age_seconds", "duty", "Time since any part of a background task (duty) last succeeded.",
			func(s background.Status) (string, float64) { return s.Name, ageSeconds(s.SuccessAgeMs) }),
		problems.ByLabel("kraftgo_duty_last_error_age_seconds", "duty", "Time since any part of a background task (duty) last failed.",
			func(s background.Status) (string, float64) { return s.Name, ageSeconds(s.ErrorAgeMs) }),
	},
}

// ageSeconds returns NaN for a negative age, which stands for an event that has never happened.
func ageSeconds(ms int64) float64 {
	if ms < 0 {
		return math.NaN()
	}
	return float64(ms) / 1000
}

// CollectReport adds the metrics that follow from a report. Each scrape calls read once.
func (m *Metrics) CollectReport(report *problems.Report, read func() any) {
	c := reportCollector{read: read, metrics: slices.Clone(furtherMetrics[report])}
	for _, row := range problems.Table {
		if row.Report == report && row.Metric.Read != nil {
			c.metrics = append(c.metrics, row.Metric)
		}
	}
	for _, metric := range c.metrics {
		c.descs = append(c.descs, prometheus.NewDesc(metric.Name, metric.Help, strings.Fields(metric.Label), nil))
	}
	if len(c.metrics) > 0 {
		m.Registry.MustRegister(c)
	}
}

type reportCollector struct {
	read    func() any
	metrics []problems.Metric
	descs   []*prometheus.Desc // one for each metric
}

// Describe implements [prometheus.Collector].
func (c reportCollector) Describe(out chan<- *prometheus.Desc) {
	for _, desc := range c.descs {
		out <- desc
	}
}

// Collect implements [prometheus.Collector].
func (c reportCollector) Collect(out chan<- prometheus.Metric) {
	report := c.read()
	for i, metric := range c.metrics {
		kind := prometheus.GaugeValue
		if strings.HasSuffix(metric.Name, "_total") {
			kind = prometheus.CounterValue
		}
		metric.Read(report, func(label string, value float64) {
			var labels []string
			if metric.Label != "" {
				labels = []string{strings.ToValidUTF8(label, "?")}
			}
			if !math.IsNaN(value) {
				out <- prometheus.MustNewConstMetric(c.descs[i], kind, value, labels...)
			}
		})
	}
}
