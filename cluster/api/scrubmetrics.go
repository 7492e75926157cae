package api

import (
	"fmt"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kraftgo/kraftgo/cluster/security/escape"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/disk"
	"github.com/kraftgo/kraftgo/storage/logdirs"
	"github.com/kraftgo/kraftgo/wire"
)

// AddScrubberMetrics adds metrics of the search for damaged records, and of their repair.
func (m *Metrics) AddScrubberMetrics(d *logdirs.Set) {
	counter := func(name, help string, f func(disk.Scrubbed) int64) {
		m.Registry.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{Name: name, Help: help}, func() float64 { return float64(f(d.Scrubbed())) }))
	}
	counter("kraftgo_log_scrubbed_bytes_total", "Bytes of logs that were read again and checked for damage.", func(s disk.Scrubbed) int64 { return s.Bytes })
	counter("kraftgo_log_damage_found_total", "Damaged ranges of logs that were found.", func(s disk.Scrubbed) int64 { return s.Found })
	counter("kraftgo_log_damage_repaired_total", "Damaged ranges of logs that were replaced by the records of another replica.", func(s disk.Scrubbed) int64 { return s.Repaired })
	counter("kraftgo_log_reindexed_segments_total", "Segments whose index files were damaged, and were written again.", func(s disk.Scrubbed) int64 { return s.Reindexed })
	m.Registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "kraftgo_log_damaged_ranges", Help: "Damaged ranges of logs that are not repaired: 'kraftgo cluster health' names them.",
	}, func() (n float64) {
		for _, list := range d.Damages() {
			n += float64(len(list))
		}
		return n
	}))
}

// recordReadFailure notes that a part of a log could not be read. If the log seems to be damaged
// there, it is checked and repaired.
func (b *Broker) recordReadFailure(operation string, p *replica.Partition, at wire.Offset, err error) {
	b.Faults.Record(operation, p.Name, err, "offset", at)
	if storage.IsDamage(err) {
		b.Disk.CheckLog(p.ID, at)
	}
}

// describeDamage returns a text for operators about the damaged ranges of a log; "": there are
// none.
func describeDamage(p wire.TopicPartition, damages []disk.Damage) string {
	var texts []string
	for _, d := range damages {
		text := fmt.Sprintf("records from offset %d to %d are damaged on this broker, and are being repaired: %v", d.From, d.To-1, d.Err)
		if d.RepairError != nil {
			text = fmt.Sprintf("records from offset %d to %d are damaged on this broker (%v), and cannot be repaired yet (%v). If no other replica with these records comes back, there are two ways to go on. To let one group skip the records, run 'kraftgo group reset GROUP --topic %s --partition %d --to offset:%d --execute'. To let all consumers skip them, stop the node and run 'kraftgo storage repair'",
				d.From, d.To-1, d.Err, d.RepairError, escape.Word(p.Topic), p.Partition, d.To)
		}
		texts = append(texts, text)
	}
	return strings.Join(texts, "; ")
}
