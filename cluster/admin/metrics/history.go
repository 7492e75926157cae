package metrics

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/cluster/admin/lag"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

const (
	sampleInterval = 10 * time.Second
	keptSamples    = int(time.Hour / sampleInterval)
	samplesPerLag  = 3 // lags cost requests to other brokers, so several samples share them
	keptLags       = 4 // of each sample, so that a client without the right to see the largest gets the next
)

// history has a few figures of the last hour, for the console.
type history struct {
	mu      sync.Mutex
	samples []sample // the oldest first

	// The totals at the last sample. Only RecordHistory uses them.
	at       time.Time
	traffic  [3]int64 // records in, bytes in, bytes out
	produces durationCounts
}

type sample struct {
	at        time.Time
	perSecond [3]float64 // of history.traffic
	p99Millis float64    // of produce requests; NaN: there were none
	lags      []lag.Lag  // the largest first
}

// RecordHistory takes samples for [Metrics.History] until ctx ends. All nodes take theirs at the same
// times of their clocks, so that a client can add them up.
func (m *Metrics) RecordHistory(ctx context.Context) {
	var lags []lag.Lag
	for i := 0; ; i++ {
		m.history.add(time.Now(), m.clientTraffic(), m.observer.byKey[message.KeyProduce].measured.Load(), lags)
		// Not at the start, when groups are still loading: scrapes would get that result too.
		if i%samplesPerLag == samplesPerLag-1 {
			lags = largestLags(m.allLags())
		}
		if !backoff.Sleep(ctx, time.Until(time.Now().Truncate(sampleInterval).Add(sampleInterval))) {
			return
		}
	}
}

// clientTraffic returns the totals of this broker without those of internal topics.
func (m *Metrics) clientTraffic() (sum [3]int64) {
	add := func(sign int64, t *replica.Traffic) {
		for i, n := range []int64{t.RecordsIn.Load(), t.BytesIn.Load(), t.BytesOut.Load()} {
			sum[i] += sign * n
		}
	}
	image := m.traffic.image()
	topics, total := m.traffic.partitions.Traffic(func(id wire.TopicID) bool { return image.TopicByID(id) != nil })
	add(1, total)
	for id, traffic := range topics {
		if t := image.TopicByID(id); t != nil && control.InternalTopic(t.Name) {
			add(-1, traffic)
		}
	}
	return sum
}

// allLags returns the lags of the groups that this broker coordinates. Share groups commit no
// offsets, so the monitor of lags does not have them.
func (m *Metrics) allLags() (all []lag.Lag) {
	for _, s := range m.shares() {
		all = append(all, lag.Lag{Group: s.Group, Topic: s.Topic, Records: s.lag()})
	}
	committed, _ := m.lags()
	return append(all, committed...)
}

func largestLags(all []lag.Lag) (out []lag.Lag) {
	for _, l := range all {
		i := 0
		for i < len(out) && out[i].Records >= l.Records {
			i++
		}
		if i < keptLags && l.Records > 0 {
			out = slices.Insert(out[:min(len(out), keptLags-1)], i, l)
		}
	}
	return out
}

// add takes the totals at a time. The parameter produces is nil before the first produce request.
func (h *history) add(now time.Time, traffic [3]int64, produces *requestStats, lags []lag.Lag) {
	var counts durationCounts
	if produces != nil {
		produces.total.addTo(&counts)
	}
	recent := counts.since(&h.produces)
	s := sample{at: now, p99Millis: recent.quantile(.99), lags: lags}
	for i := range traffic {
		s.perSecond[i] = float64(max(0, traffic[i]-h.traffic[i])) / now.Sub(h.at).Seconds()
	}
	if !h.at.IsZero() && now.After(h.at) {
		h.mu.Lock()
		h.samples = append(h.samples[max(0, len(h.samples)+1-keptSamples):], s)
		h.mu.Unlock()
	}
	h.at, h.traffic, h.produces = now, traffic, counts
}

// History returns a row for every ten seconds of the last hour: the end of the interval in seconds since
// 1970; records written, bytes written and bytes read, each per second; the p99 of produce requests in
// milliseconds, or -1; and the largest lag of a group in a topic for which mayDescribe returns true.
func (m *Metrics) History(mayDescribe func(group, topic string) bool) [][6]float64 {
	m.history.mu.Lock()
	samples := m.history.samples // add does not change its elements
	m.history.mu.Unlock()
	round := func(x float64) float64 { return math.Round(x*100) / 100 }
	out := make([][6]float64, len(samples))
	for i, s := range samples {
		out[i] = [6]float64{float64(s.at.Round(sampleInterval).Unix()), round(s.perSecond[0]), round(s.perSecond[1]), round(s.perSecond[2]), -1, 0}
		if !math.IsNaN(s.p99Millis) {
			out[i][4] = round(s.p99Millis)
		}
		if k := slices.IndexFunc(s.lags, func(l lag.Lag) bool { return mayDescribe(l.Group, l.Topic) }); k >= 0 {
			out[i][5] = float64(s.lags[k].Records)
		}
	}
	return out
}

// LargestLag returns the lag in the last row of History; false: there is none.
func (m *Metrics) LargestLag(mayDescribe func(group, topic string) bool) (lag.Lag, bool) {
	m.history.mu.Lock()
	samples := m.history.samples
	m.history.mu.Unlock()
	if len(samples) > 0 {
		for _, l := range samples[len(samples)-1].lags {
			if mayDescribe(l.Group, l.Topic) {
				return l, true
			}
		}
	}
	return lag.Lag{}, false
}
