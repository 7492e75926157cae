package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/kraftgo/kraftgo/cluster/operate/backupstatus"
)

// AddBackupMetrics adds the metrics of the cluster's backup.
func (m *Metrics) AddBackupMetrics(status func() backupstatus.Status) {
	m.Registry.MustRegister(backupCollector(status))
}

type backupCollector func() backupstatus.Status

var (
	backupAge      = prometheus.NewDesc("kraftgo_backup_exact_point_age_seconds", "Age of the newest exact point of the backup.", nil, nil)
	backupCheckAge = prometheus.NewDesc("kraftgo_backup_check_age_seconds", "Age of the last point of the backup whose check has succeeded.", nil, nil)
	backupDamaged  = prometheus.NewDesc("kraftgo_backup_damaged", "1 while the backup reports objects that the bucket has lost or changed.", nil, nil)
	tiersGivenUp   = prometheus.NewDesc("kraftgo_tier_given_up_partitions", "Partitions whose leaders have gone on without tiered records, which only old restore points have.", nil, nil)
	backupFailing  = prometheus.NewDesc("kraftgo_backup_failing", "1 if the backup takes no points, cannot be read back, or has had no exact one for five minutes.", nil, nil)
)

// Describe implements [prometheus.Collector].
func (backupCollector) Describe(ch chan<- *prometheus.Desc) {
	ch <- backupAge
	ch <- backupCheckAge
	ch <- backupFailing
	ch <- backupDamaged
	ch <- tiersGivenUp
}

// Collect implements [prometheus.Collector].
func (c backupCollector) Collect(ch chan<- prometheus.Metric) {
	s := c()
	failing := 0.0
	if s.Trouble() != "" {
		failing = 1
	}
	ch <- prometheus.MustNewConstMetric(backupFailing, prometheus.GaugeValue, failing)
	ch <- prometheus.MustNewConstMetric(backupDamaged, prometheus.GaugeValue, oneIf(s.Damage != nil))
	ch <- prometheus.MustNewConstMetric(tiersGivenUp, prometheus.GaugeValue, float64(len(s.GivenUp)))
	if s.Checked.Number != 0 {
		ch <- prometheus.MustNewConstMetric(backupCheckAge, prometheus.GaugeValue, s.Now.Sub(s.Checked.Time).Seconds())
	}
	if s.NewestExact != nil {
		ch <- prometheus.MustNewConstMetric(backupAge, prometheus.GaugeValue, s.Now.Sub(s.NewestExact.Time).Seconds())
	}
}
