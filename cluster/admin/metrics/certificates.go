package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/kraftgo/kraftgo/cluster/measure"
)

// AddCertificateMetrics adds the metrics of a listener with TLS. The function read returns its
// present certificate.
func (m *Metrics) AddCertificateMetrics(read func() measure.Certificate) {
	labels := prometheus.Labels{"listener": read().Listener}
	m.Registry.MustRegister(
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "kraftgo_certificate_expiry_timestamp_seconds", ConstLabels: labels,
			Help: "When the first certificate in the chain of a listener expires, in seconds since 1970.",
		}, func() float64 { return float64(read().Expires.Unix()) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "kraftgo_certificate_replacement_refused", ConstLabels: labels,
			Help: "1 while the changed key files of a listener cannot be used, and it shows its former certificate.",
		}, func() float64 {
			if read().Refusal != "" {
				return 1
			}
			return 0
		}))
}
