package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/kraftgo/kraftgo/replication/share"
	"github.com/kraftgo/kraftgo/storage/backlog"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// ShareStats has the records of a share group in a topic.
type ShareStats struct {
	Group, Topic                                        string
	Waiting, InFlight, Delayed, Dead, DeadPending, Lost int64
	OldestAge                                           backlog.Oldest
	IsWithheld                                          bool // its content, from dead letters
	Problems                                            int
	IsOrdered                                           bool
	Blocked                                             int64
	// IsComplete is false if a leader has not answered. Waiting, Blocked, Lost and OldestAge may be too low then, and
	// are left out.
	IsComplete bool
}

// lag returns the number of unfinished records, as 'kraftgo group describe' counts them.
func (s ShareStats) lag() int64 {
	return share.Counts{Waiting: s.Waiting, InFlight: s.InFlight, DeadPending: s.DeadPending}.Lag()
}

// AddShareMetrics adds the metrics of the share groups that this broker coordinates.
func (m *Metrics) AddShareMetrics(stats func() []ShareStats) {
	m.shares = stats
	m.Registry.MustRegister(m.shares)
}

type shareCollector func() []ShareStats

func shareDesc(name, help string) *prometheus.Desc {
	return prometheus.NewDesc("kraftgo_share_"+name, help, []string{"group", "topic"}, nil)
}

var (
	shareWaiting     = shareDesc("records_waiting", "Records that wait for their first delivery to a share group, or for redelivery.")
	shareInFlight    = shareDesc("records_in_flight", "Records that members of a share group have acquired and still hold.")
	shareDelayed     = shareDesc("records_delayed", "Records that wait for their retry delay to end before they are delivered again.")
	shareBlocked     = shareDesc("records_blocked", "Records of an ordered queue that wait for an earlier one with their key, as far as the broker has looked ahead.")
	shareDeadPending = shareDesc("dead_letters_pending", "Dead records that are not yet written to the dead letter topic.")
	shareOldest      = shareDesc("oldest_record_age_seconds", "Age of the oldest record that a share group has not finished; 0 if there is none. It is left out if the age is not known.")
	shareWithheld    = shareDesc("content_withheld", "1 if records in the dead letter topic lack the original content, since the user who enabled copying has no permission to read the source topic.")
	shareProblems    = shareDesc("partitions_with_problem", "Partitions whose dead letters cannot be written, that have too many ranges of unfinished records, or in which one key of an ordered queue keeps failing or stalls the others.")
	shareDead        = shareDesc("records_dead_total", "Records that were rejected, or whose last delivery has failed.")
	shareLost        = shareDesc("records_lost_total", "Offsets that were deleted before they were delivered, or written to the dead letter topic.")
)

// Describe implements [prometheus.Collector].
func (shareCollector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{shareWaiting, shareInFlight, shareDelayed, shareBlocked, shareDeadPending, shareOldest, shareProblems, shareWithheld, shareDead, shareLost} {
		ch <- d
	}
}

// Collect implements [prometheus.Collector].
func (c shareCollector) Collect(ch chan<- prometheus.Metric) {
	for _, s := range c() {
		group := escape.Name(s.Group)
		add := func(d *prometheus.Desc, kind prometheus.ValueType, value float64) {
			ch <- prometheus.MustNewConstMetric(d, kind, value, group, s.Topic)
		}
		add(shareInFlight, prometheus.GaugeValue, float64(s.InFlight))
		add(shareDelayed, prometheus.GaugeValue, float64(s.Delayed))
		add(shareDeadPending, prometheus.GaugeValue, float64(s.DeadPending))
		add(shareWithheld, prometheus.GaugeValue, oneIf(s.IsWithheld))
		add(shareProblems, prometheus.GaugeValue, float64(s.Problems))
		add(shareDead, prometheus.CounterValue, float64(s.Dead))
		if s.IsComplete {
			add(shareWaiting, prometheus.GaugeValue, float64(s.Waiting))
			if s.IsOrdered {
				add(shareBlocked, prometheus.GaugeValue, float64(s.Blocked))
			}
			if s.OldestAge.IsKnown() {
				add(shareOldest, prometheus.GaugeValue, s.OldestAge.Age.Seconds())
			}
			add(shareLost, prometheus.CounterValue, float64(s.Lost))
		}
	}
}
