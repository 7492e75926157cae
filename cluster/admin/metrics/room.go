package metrics

import (
	"math"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kraftgo/kraftgo/cluster/measure"
)

// AddRoomMetrics adds the metrics of the reserves, and the forecasts.
func (m *Metrics) AddRoomMetrics(read func() []measure.Room) {
	labels := []string{"directory"}
	full := prometheus.NewDesc("kraftgo_log_directory_full", "1 if the disk has only its reserve left, and takes no records of producers.", labels, nil)
	held := prometheus.NewDesc("kraftgo_log_directory_reserve_bytes", "The part of the disk's reserve that is allocated.", labels, nil)
	left := prometheus.NewDesc("kraftgo_log_directory_full_in_seconds", "When the disk will be full at its present growth; +Inf: not within a day, or it is full.", labels, nil)
	m.Registry.MustRegister(prometheus.CollectorFunc(func(out chan<- prometheus.Metric) {
		for _, r := range read() {
			values := map[*prometheus.Desc]float64{full: 0, held: float64(r.HeldBytes), left: math.Inf(1)}
			if r.IsFull {
				values[full] = 1
			}
			if r.SecondsLeft > 0 {
				values[left] = float64(r.SecondsLeft)
			}
			for desc, value := range values {
				out <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, value, strings.ToValidUTF8(r.Dir, "?"))
			}
		}
	}))
}
