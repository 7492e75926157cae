package metrics

import (
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// scrapeGauges returns the values of all series of a gauge.
func scrapeGauges(t *testing.T, m *Metrics, name string) (values []float64) {
	t.Helper()
	families, err := m.Registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() == name {
			for _, series := range f.GetMetric() {
				values = append(values, series.GetGauge().GetValue())
			}
		}
	}
	return values
}

func TestQuantilesAgeWithoutScrapes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := New([]wire.APIKey{message.KeyProduce})
		go m.AgeQuantiles(t.Context())
		produces := &requestStats{}
		produces.total.add(time.Second)
		produces.count.Add(1)
		m.observer.byKey[message.KeyProduce].measured.Store(produces)
		<-time.After(6 * time.Minute)
		if got := scrapeGauges(t, m, "kafka_network_requestmetrics_totaltimems"); len(got) == 0 || !math.IsNaN(got[0]) {
			t.Errorf("six minutes after the last request the quantiles are %v, want NaN", got)
		}
	})
}
