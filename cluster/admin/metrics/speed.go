package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/kraftgo/kraftgo/cluster/measure"
)

// AddSpeedMetrics adds the metrics of slow brokers and hung disks. All brokers report how many are
// set aside, since the scrape of a slow one may fail.
func (m *Metrics) AddSpeedMetrics(read func() measure.SpeedStatus, countAside func() int) {
	add := func(name, help string, count func() int) {
		m.Registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 { return float64(count()) }))
	}
	add("kraftgo_brokers_set_aside", "Brokers that are set aside, since they are far slower than the others.", countAside)
	add("kraftgo_brokers_slow", "Brokers that are far slower than the others, and are not set aside. Only the controller counts them.", func() int { return len(read().Slow) })
	add("kraftgo_log_directories_hung", "Log directories for whose disks this broker waits.", func() int { return len(read().HungDirs) })
}
