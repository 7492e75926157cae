package metrics

import (
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// requestMetrics measures the requests of clients and followers, by API key. It implements
// [listen.Observer].
//
// The metrics have the names that Kafka's have when the JMX exporter passes them to Prometheus. As
// in Kafka, the fetches of consumers and of followers are also measured separately.
type requestMetrics struct {
	byKey []requestKind // by API key
	// These two have the fetches. For KeyFetch, byKey has only the errors.
	consumerFetches, followerFetches requestKind

	mu      sync.Mutex             // guards windows; held during a scrape
	windows map[string]*timeWindow // by the name of the request and of the measured time, such as "Producetotaltimems"
}

// requestKind is one kind of request. It points to the measurements of these requests. The pointer
// is nil until the broker gets the first such request.
type requestKind struct{ measured atomic.Pointer[requestStats] }

// requestStats has the measurements of one kind of request since the start of the broker.
type requestStats struct {
	total, local, remote, send durations
	count                      atomic.Int64
	versions                   [maxCountedVersion + 1]atomic.Int64
	errors                     [maxErrorCode + 2]atomic.Int64 // by error code + 1, since the lowest code is -1
	countError                 func(wire.ErrorCode)           // adds 1 to errors; made only once, since each new function value would be an allocation
}

const (
	maxErrorCode = wire.ErrControllerIDNotRegistered
	// maxCountedVersion is the highest version that requests are counted for.
	maxCountedVersion = 31
)

func newRequestMetrics(keys []wire.APIKey) *requestMetrics {
	m := &requestMetrics{windows: map[string]*timeWindow{}}
	for _, key := range keys {
		for int(key) >= len(m.byKey) {
			m.byKey = append(m.byKey, requestKind{})
		}
	}
	return m
}

// stats returns the measurements of the kind.
func (k *requestKind) stats() *requestStats {
	if s := k.measured.Load(); s != nil {
		return s
	}
	s := &requestStats{}
	s.countError = func(code wire.ErrorCode) { s.addErrors(code, 1) }
	if !k.measured.CompareAndSwap(nil, s) {
		return k.measured.Load()
	}
	return s
}

func (s *requestStats) addErrors(code wire.ErrorCode, n int) {
	if code < -1 || code > maxErrorCode {
		code = wire.ErrUnknownServerError
	}
	s.errors[code+1].Add(int64(n))
}

// ObserveResponse implements [listen.Observer].
func (m *requestMetrics) ObserveResponse(key wire.APIKey, response message.Response) {
	if int(key) < len(m.byKey) {
		s := m.byKey[key].stats()
		if successes := response.CountErrors(s.countError); successes > 0 {
			s.addErrors(wire.ErrNone, successes)
		}
	}
}

// ObserveRequest implements [listen.Observer].
func (m *requestMetrics) ObserveRequest(r *listen.Request, t listen.Times) {
	key := r.Header.Key
	if int(key) >= len(m.byKey) {
		return // a request that is not served
	}
	kind := &m.byKey[key]
	if key == message.KeyFetch {
		kind = &m.consumerFetches
		if _, isBroker := r.Transport().(interface{ PeerBroker() wire.BrokerID }); isBroker {
			kind = &m.followerFetches
		}
	}
	s := kind.stats()
	s.total.add(t.Total())
	s.local.add(t.Local)
	s.remote.add(t.Remote)
	s.send.add(t.Send)
	s.count.Add(1)
	if v := r.Header.Version; v >= 0 && v <= maxCountedVersion {
		s.versions[v].Add(1)
	}
}

// CountFetchCode counts how often the response to a fetch has an error code. That response is not
// encoded from a message, so [listen.Observer] does not get it.
func (m *Metrics) CountFetchCode(code wire.ErrorCode, n int) {
	m.observer.byKey[message.KeyFetch].stats().addErrors(code, n)
}

// CountShareFetchCode is CountFetchCode for a ShareFetch request.
func (m *Metrics) CountShareFetchCode(code wire.ErrorCode) {
	m.observer.byKey[message.KeyShareFetch].stats().addErrors(code, 1)
}

// windowPart is half of the five minutes that the quantiles cover at most, if there are enough
// scrapes.
const windowPart = 150 * time.Second

// timeWindow has the counts of two earlier scrapes, which were at least windowPart apart. The
// quantiles are of what was counted since the older of these scrapes. So they cover the last two
// and a half to five minutes. After a longer time without a scrape, they cover at least the time
// since the last scrape.
type timeWindow struct {
	older, newer durationCounts
	newerAt      time.Time
}

// recent returns what was added to counts within the window.
func (w *timeWindow) recent(counts *durationCounts, now time.Time) durationCounts {
	if now.Sub(w.newerAt) >= windowPart {
		w.older, w.newer, w.newerAt = w.newer, *counts, now
	}
	return counts.since(&w.older)
}

var (
	// Each text is the end of a sentence that begins with "Milliseconds": see describeTime.
	requestTimes = map[string]struct {
		quantiles, count *prometheus.Desc
	}{
		"totaltimems":        describeTime("totaltimems", "from the arrival of a request until its response was written, including all waits"),
		"localtimems":        describeTime("localtimems", "that a broker worked on a request before it was answered or began to wait"),
		"remotetimems":       describeTime("remotetimems", "that a request waited after local processing: for the disk, for other brokers, or for new records"),
		"responsesendtimems": describeTime("responsesendtimems", "from when a response was ready until it was written, including the wait for earlier responses on its connection"),
	}
	requestQuantiles = map[string]float64{"0.50": .5, "0.75": .75, "0.95": .95, "0.98": .98, "0.99": .99, "0.999": .999}
	requestVersions  = prometheus.NewDesc("kafka_network_requestmetrics_requests_total", "Requests answered, by API key and version.", []string{"request", "version"}, nil)
	requestErrors    = prometheus.NewDesc("kafka_network_requestmetrics_errors_total", "Error codes in responses, by API key. Each topic and partition in a response has a code of its own; NONE stands for success.", []string{"request", "error"}, nil)
)

func describeTime(name, help string) (d struct{ quantiles, count *prometheus.Desc }) {
	name = "kafka_network_requestmetrics_" + name
	d.quantiles = prometheus.NewDesc(name, "Milliseconds "+help+". The quantiles are of the last five minutes.", []string{"request", "quantile"}, nil)
	d.count = prometheus.NewDesc(name+"_count", "Requests whose time was measured.", []string{"request"}, nil)
	return d
}

// Describe implements [prometheus.Collector].
func (m *requestMetrics) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range requestTimes {
		ch <- d.quantiles
		ch <- d.count
	}
	ch <- requestVersions
	ch <- requestErrors
}

// Collect implements [prometheus.Collector]. It leaves out the kinds of requests that the broker
// has not received since its start.
func (m *requestMetrics) Collect(ch chan<- prometheus.Metric) {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	for key := range m.byKey {
		name := message.Name(wire.APIKey(key))
		s := m.byKey[key].measured.Load()
		if s == nil {
			continue
		}
		for i := range s.errors {
			if n := s.errors[i].Load(); n > 0 {
				ch <- prometheus.MustNewConstMetric(requestErrors, prometheus.CounterValue, float64(n), name, wire.ErrorCode(i-1).String())
			}
		}
		if key != int(message.KeyFetch) {
			m.collectKind(ch, now, name, s)
		}
	}
	consumers, followers := m.consumerFetches.measured.Load(), m.followerFetches.measured.Load()
	m.collectKind(ch, now, "FetchConsumer", consumers)
	m.collectKind(ch, now, "FetchFollower", followers)
	m.collectKind(ch, now, "Fetch", consumers, followers)
}

// collectKind collects the times and versions of a kind of request. The parameter parts has its
// measurements, which are added up. Elements of parts may be nil.
func (m *requestMetrics) collectKind(ch chan<- prometheus.Metric, now time.Time, name string, parts ...*requestStats) {
	var total, local, remote, send durationCounts
	var versions [maxCountedVersion + 1]int64
	count := int64(0)
	for _, s := range parts {
		if s == nil {
			continue
		}
		s.total.addTo(&total)
		s.local.addTo(&local)
		s.remote.addTo(&remote)
		s.send.addTo(&send)
		count += s.count.Load()
		for v := range versions {
			versions[v] += s.versions[v].Load()
		}
	}
	if count == 0 {
		return
	}
	for timeName, counts := range map[string]*durationCounts{"totaltimems": &total, "localtimems": &local, "remotetimems": &remote, "responsesendtimems": &send} {
		w := m.windows[name+timeName]
		if w == nil {
			w = &timeWindow{newerAt: now}
			m.windows[name+timeName] = w
		}
		recent := w.recent(counts, now)
		for label, q := range requestQuantiles {
			ch <- prometheus.MustNewConstMetric(requestTimes[timeName].quantiles, prometheus.GaugeValue, recent.quantile(q), name, label)
		}
		ch <- prometheus.MustNewConstMetric(requestTimes[timeName].count, prometheus.CounterValue, float64(count), name)
	}
	for v, n := range versions {
		if n > 0 {
			ch <- prometheus.MustNewConstMetric(requestVersions, prometheus.CounterValue, float64(n), name, strconv.Itoa(v))
		}
	}
}
