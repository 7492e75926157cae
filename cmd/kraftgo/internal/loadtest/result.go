package loadtest

import (
	"slices"
	"sync"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// Result is what a measurement has found.
type Result struct {
	Records    int64   `json:"records"`
	Bytes      int64   `json:"bytes"`   // of the values
	Seconds    float64 `json:"seconds"` // from the beginning of the measurement to the last record
	PerSecond  float64 `json:"recordsPerSecond"`
	MBPerSec   float64 `json:"megabytesPerSecond"`
	Latency    Latency `json:"latency"`    // all fields are 0 if no latency was measured
	Partitions []Part  `json:"partitions"` // in their order
}

// Latency has percentiles of latencies, in milliseconds.
type Latency struct {
	P50  float64 `json:"p50Millis"`
	P95  float64 `json:"p95Millis"`
	P99  float64 `json:"p99Millis"`
	P999 float64 `json:"p999Millis"`
	Max  float64 `json:"maxMillis"`
}

// Part is what was measured in one partition.
type Part struct {
	Partition int32   `json:"partition"`
	Records   int64   `json:"records"`
	Mean      float64 `json:"meanMillis"` // latency
	Max       float64 `json:"maxMillis"`
}

// maxLatency is the longest latency that is recorded. Longer ones are recorded as maxLatency.
const maxLatency = time.Hour

// recorder counts the records of a measurement, and collects their latencies. Any goroutine may use
// it.
type recorder struct {
	mu struct {
		sync.Mutex
		begun          time.Time // when begin was first called; zero: it was not called yet
		last           time.Time // when the last record was added
		records, bytes int64
		latencies      *hdrhistogram.Histogram // in microseconds
		partitions     map[int32]*partitionStats
	}
}

// partitionStats has what was measured in one partition so far. [Part] is what the caller gets of
// it.
type partitionStats struct {
	records  int64
	sum, max time.Duration
}

func newRecorder() *recorder {
	r := &recorder{}
	r.mu.latencies = hdrhistogram.New(1, maxLatency.Microseconds(), 3)
	r.mu.partitions = map[int32]*partitionStats{}
	return r
}

// begin is called for each client when its measurement begins. The first call counts.
func (r *recorder) begin() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mu.begun.IsZero() {
		r.mu.begun = time.Now()
	}
}

// add adds one record of the partition with the given number. The latency is 0 if none was
// measured.
func (r *recorder) add(partitionNumber int32, bytes int, latency time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.last = time.Now()
	r.mu.records++
	r.mu.bytes += int64(bytes)
	p := r.mu.partitions[partitionNumber]
	if p == nil {
		p = &partitionStats{}
		r.mu.partitions[partitionNumber] = p
	}
	p.records++
	if latency > 0 {
		p.sum, p.max = p.sum+latency, max(p.max, latency)
		// The value is within the limits, so there is no error.
		_ = r.mu.latencies.RecordValue(min(max(latency, time.Microsecond), maxLatency).Microseconds())
	}
}

// result returns what was measured so far.
func (r *recorder) result() Result {
	r.mu.Lock()
	defer r.mu.Unlock()
	out := Result{Records: r.mu.records, Bytes: r.mu.bytes, Partitions: []Part{}}
	if out.Records > 0 {
		out.Seconds = r.mu.last.Sub(r.mu.begun).Seconds()
		out.PerSecond, out.MBPerSec = float64(out.Records)/out.Seconds, float64(out.Bytes)/out.Seconds/1e6
	}
	if h := r.mu.latencies; h.TotalCount() > 0 {
		at := func(percentile float64) float64 { return float64(h.ValueAtQuantile(percentile)) / 1000 }
		out.Latency = Latency{P50: at(50), P95: at(95), P99: at(99), P999: at(99.9), Max: float64(h.Max()) / 1000}
	}
	for number, p := range r.mu.partitions {
		out.Partitions = append(out.Partitions, Part{number, p.records, float64(p.sum.Microseconds()) / 1000 / float64(p.records), float64(p.max.Microseconds()) / 1000})
	}
	slices.SortFunc(out.Partitions, func(a, b Part) int { return int(a.Partition - b.Partition) })
	return out
}
