package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/kraftgo/kraftgo/storage/duty"
)

var (
	dutyFailing    = dutyDesc("failing", "Parts of a background duty, such as partitions, that keep failing.")
	dutyOverdue    = dutyDesc("overdue", "Workers of a background duty that have work and make no progress.")
	dutySuccessAge = dutyDesc("last_success_age_seconds", "Time since any part of a background duty last succeeded.")
	dutyErrorAge   = dutyDesc("last_error_age_seconds", "Time since any part of a background duty last failed.")
)

func dutyDesc(name, help string) *prometheus.Desc {
	return prometheus.NewDesc("kraftgo_duty_"+name, help, []string{"duty"}, nil)
}

// AddDutyMetrics adds the metrics of all background duties.
func (m *Metrics) AddDutyMetrics(board *duty.Board) { m.Registry.MustRegister(dutyCollector{board}) }

type dutyCollector struct{ board *duty.Board }

func (dutyCollector) Describe(out chan<- *prometheus.Desc) {
	for _, desc := range []*prometheus.Desc{dutyFailing, dutyOverdue, dutySuccessAge, dutyErrorAge} {
		out <- desc
	}
}

func (c dutyCollector) Collect(out chan<- prometheus.Metric) {
	for _, s := range c.board.Statuses() {
		add := func(desc *prometheus.Desc, value float64) {
			if value >= 0 { // what has never happened has no age
				out <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, value, s.Name)
			}
		}
		add(dutyFailing, float64(s.Failing.Count))
		add(dutyOverdue, float64(s.Overdue.Count))
		add(dutySuccessAge, float64(s.SuccessAgeMs)/1000)
		add(dutyErrorAge, float64(s.ErrorAgeMs)/1000)
	}
}
