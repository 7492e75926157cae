package metrics

import "github.com/prometheus/client_golang/prometheus"

// AddHealthMetrics adds the problems of the health that belong to no other group of metrics.
// hasLostProtection is nil unless the cluster was created as a secure one.
func (m *Metrics) AddHealthMetrics(countUnreadableNotes func() int, hasLostProtection func() bool) {
	m.Registry.MustRegister(
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "kraftgo_metadata_unreadable_notes", Help: "Metadata annotations (notes) that this broker cannot read. The work that needs them pauses.",
		}, func() float64 { return float64(countUnreadableNotes()) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "kraftgo_protection_lost", Help: "1 if this broker enforces no ACLs, although the cluster was created with --secure.",
		}, func() float64 { return oneIf(hasLostProtection != nil && hasLostProtection()) }))
}

// AddSetAsideMetric adds the number of brokers that are set aside. All brokers report it, since the
// scrape of a slow one may fail.
func (m *Metrics) AddSetAsideMetric(count func() int) {
	m.Registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "kraftgo_brokers_set_aside", Help: "Brokers that were demoted automatically, since they are far slower than the others.",
	}, func() float64 { return float64(count()) }))
}

func oneIf(isSet bool) float64 {
	if isSet {
		return 1
	}
	return 0
}
