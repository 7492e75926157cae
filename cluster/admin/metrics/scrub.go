package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/kraftgo/kraftgo/storage/disk"
	"github.com/kraftgo/kraftgo/storage/logdirs"
)

// AddScrubberMetrics adds metrics of the search for damaged records, and of their repair.
func (m *Metrics) AddScrubberMetrics(d *logdirs.Set) {
	counter := func(name, help string, f func(disk.Scrubbed) int64) {
		m.Registry.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{Name: name, Help: help}, func() float64 { return float64(f(d.Scrubbed())) }))
	}
	counter("kraftgo_log_scrubbed_bytes_total", "Bytes of logs that were read again and checked for corruption.", func(s disk.Scrubbed) int64 { return s.Bytes })
	counter("kraftgo_log_damage_found_total", "Corrupt ranges of logs that were found.", func(s disk.Scrubbed) int64 { return s.Found })
	counter("kraftgo_log_damage_repaired_total", "Corrupt ranges of logs that were replaced by the records of another replica.", func(s disk.Scrubbed) int64 { return s.Repaired })
	counter("kraftgo_log_reindexed_segments_total", "Segments whose index files were corrupt, and were rebuilt.", func(s disk.Scrubbed) int64 { return s.Reindexed })
	m.Registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "kraftgo_log_damaged_ranges", Help: "Corrupt ranges of logs that are not repaired: 'kraftgo cluster health' names them.",
	}, func() (n float64) {
		for _, list := range d.Damages() {
			n += float64(len(list))
		}
		return n
	}))
}
