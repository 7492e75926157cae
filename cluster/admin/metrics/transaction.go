package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kraftgo/kraftgo/coordinator/transactions"
	"github.com/kraftgo/kraftgo/replication/replica"
)

// AddTransactionMetrics adds metrics of the transaction coordinator. It also adds the number of
// partitions with a late transaction. An open transaction is late if nothing was written to it for
// the time that lateAfter returns. This time is longer than the longest transaction timeout that a
// producer may request.
func (m *Metrics) AddTransactionMetrics(stats func() transactions.Stats, partitions *replica.Manager, lateAfter func() time.Duration) {
	counter := func(name, help string, f func(transactions.Stats) int64) {
		m.Registry.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{Name: name, Help: help}, func() float64 { return float64(f(stats())) }))
	}
	gauge := func(name, help string, f func(transactions.Stats) int64) {
		m.Registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 { return float64(f(stats())) }))
	}
	counter("kraftgo_transactions_committed_total", "Transactions that this broker has completed with a commit.", func(s transactions.Stats) int64 { return s.Committed })
	counter("kraftgo_transactions_aborted_total", "Transactions that this broker has completed with an abort.", func(s transactions.Stats) int64 { return s.Aborted })
	counter("kraftgo_transactions_timed_out_total", "Transactions that this broker has aborted because they had lasted too long.", func(s transactions.Stats) int64 { return s.TimedOut })
	gauge("kraftgo_transactional_ids", "Transactional ids that this broker coordinates.", func(s transactions.Stats) int64 { return s.IDs })
	gauge("kraftgo_transactions_ongoing", "Transactions that this broker coordinates and that have not ended.", func(s transactions.Stats) int64 { return s.Ongoing })
	gauge("kraftgo_transactions_awaiting_markers", "Transactions that have ended, while partitions still wait for their markers.", func(s transactions.Stats) int64 { return s.AwaitMarkers })
	m.Registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "kafka_server_replicamanager_partitionswithlatetransactionscount",
		Help: "Partitions led by this broker with a transaction that should have ended long ago. 'kraftgo txn' finds and aborts it.",
	}, func() float64 {
		count, after := 0, lateAfter()
		for _, p := range partitions.All() {
			if _, leads := p.LeaderStatus(); leads && p.Log().HasLateTransaction(after) {
				count++
			}
		}
		return float64(count)
	}))
}
