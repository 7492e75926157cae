package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/kraftgo/kraftgo/cluster/measure"
)

// AddClockMetrics adds the metrics of this broker's clock.
func (m *Metrics) AddClockMetrics(read func() measure.ClockStatus) {
	flag := func(name, help string, isSet func() bool) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 {
			if isSet() {
				return 1
			}
			return 0
		})
	}
	m.Registry.MustRegister(
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "kraftgo_clock_offset_seconds", Help: "How far this broker's clock is ahead of the cluster's time.",
		}, func() float64 { return float64(read().OffsetMs) / 1000 }),
		flag("kraftgo_clock_far_off", "1 while this broker leads only what no other can, since its clock is wrong.", func() bool { return read().IsFarOff }),
		flag("kraftgo_clock_agreement_missing", "1 while this broker deletes nothing by age, since it has no time that most nodes agree on.", func() bool { return read().IsWaiting }))
}
