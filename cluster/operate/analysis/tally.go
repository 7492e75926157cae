package analysis

import (
	"cmp"
	"fmt"
	"math"
	"math/bits"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/kraftgo/kraftgo/cluster/operate/scan"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/compress"
)

const (
	// Each zstdSampleStep-th of the uncompressed batches is compressed on trial, up to zstdSampleBytes.
	zstdSampleStep  = 16
	zstdSampleBytes = 8 << 20

	// A histogram reaches at least to the default limit of a batch, which puts the sizes in proportion.
	firstSizeClass, lastUsualSizeClass = 4, 20
)

// tally counts batches and records into a report.
type tally struct {
	report    *Report
	keys      *keyTally
	placement *placementTally

	fromMillis, untilMillis int64 // records from other times are not counted

	sizes        *hdrhistogram.Histogram
	sizeClasses  [32]int64 // class i has the records of up to 2^i bytes
	first, last  int64     // timestamps; last is -1 while there is none
	leftOut      int64     // offsets that were not read
	readBytes    int64     // of all batches, as stored
	batchRecords int64
	plainBytes   int64
	trial        struct {
		plainBytes, packedBytes int64
		buffer                  []byte
	}
}

// newTally returns a tally for a report that has its partitions.
func newTally(r *Report) (*tally, error) {
	keys, err := newKeyTally()
	r.Batches.Codecs = map[string]int64{}
	return &tally{report: r, keys: keys, placement: newPlacementTally(len(r.Partitions)),
		sizes: hdrhistogram.New(1, math.MaxInt32, 3), first: math.MaxInt64, last: -1, fromMillis: math.MinInt64, untilMillis: math.MaxInt64}, err
}

// addBatch counts the part of a batch from floor to the end of the partition's range.
func (t *tally) addBatch(p *Partition, h batch.Header, floor int64, isAborted bool) {
	t.readBytes += int64(h.Size())
	inRange := min(int64(h.NextOffset()), p.End) - max(int64(h.BaseOffset()), floor)
	count := min(int64(h.Count()), inRange)
	switch {
	case count <= 0:
	case h.Control():
		t.report.Markers += count
	case isAborted:
		t.report.Aborted += count
	default:
		before := p.Records + t.report.OtherTimes
		if err := t.addRecords(p, h, floor); err != nil {
			t.leaveOut(p, inRange-(p.Records+t.report.OtherTimes-before), fmt.Sprintf("the batch at offset %d is not counted: %v", h.BaseOffset(), err))
		}
	}
}

func (t *tally) addRecords(p *Partition, h batch.Header, floor int64) error {
	expanded, err := h.Expand(scan.MaxPlainBytes)
	if err != nil {
		return err
	}
	defer expanded.Release()
	var r batch.Record
	records := h.Iterate(expanded.Records)
	for records.Next(&r) {
		if int64(r.Offset) < floor || int64(r.Offset) >= p.End {
			continue
		}
		headerBytes := 0
		for header := range r.AllHeaders() {
			headerBytes += len(header.Key) + len(header.Value)
		}
		t.addRecord(p, int64(r.Offset), int64(r.Timestamp), r.Key, r.Value, headerBytes)
	}
	b := &t.report.Batches
	codec := h.Codec().String()
	if h.Codec() == compress.None && b.Codecs[codec]%zstdSampleStep == 0 {
		t.tryZstd(h)
	}
	b.Count++
	b.Codecs[codec]++
	b.StoredBytes += int64(h.Size())
	t.batchRecords += int64(h.Count())
	t.plainBytes += int64(h.Size() - len(h.Records()) + len(expanded.Records))
	return records.Err()
}

// tryZstd finds out how large an uncompressed batch would be with zstd. Advice to compress would be
// wrong for images or encrypted values.
func (t *tally) tryZstd(h batch.Header) {
	if t.trial.plainBytes >= zstdSampleBytes {
		return
	}
	sample := h.Records()[:min(len(h.Records()), zstdSampleBytes/8)]
	packed, err := compress.Compress(t.trial.buffer[:0], sample, compress.Zstd, compress.DefaultLevel)
	if err != nil {
		return
	}
	headerBytes := h.Size() - len(h.Records())
	t.trial.buffer = packed
	t.trial.plainBytes += int64(headerBytes + len(sample))
	t.trial.packedBytes += int64(headerBytes + len(packed))
}

func (t *tally) addRecord(p *Partition, offset, millis int64, key, value []byte, headerBytes int) {
	r := t.report
	if millis < t.fromMillis || millis >= t.untilMillis && t.untilMillis != math.MaxInt64 {
		r.OtherTimes++
		return
	}
	size := int64(len(key) + len(value) + headerBytes)
	p.Records++
	p.Bytes += size
	_ = t.sizes.RecordValue(size) // no batch is larger than the histogram's range
	t.sizeClasses[bits.Len64(uint64(max(size, 1<<firstSizeClass)-1))]++
	if r.Sizes.Largest == nil || size > r.Sizes.Largest.Bytes {
		r.Sizes.Largest = &Largest{Bytes: size, Partition: p.Partition, Offset: offset}
	}
	if millis >= 0 && millis <= maxMillis {
		t.first = min(t.first, millis)
		t.last = max(t.last, millis)
	}
	if key == nil {
		r.WithoutKey++
		return
	}
	if value == nil {
		r.Tombstones++
	}
	o := occurrence{hash: hashKey(key), key: key, partition: p.Partition, isTombstone: value == nil}
	t.keys.add(o)
	t.placement.add(o)
}

// maxMillis is in the year 9999. JSON has no form for later times, such as those of a producer that
// writes microseconds.
const maxMillis = 253_402_128_000_000

// leaveOut notes that some offsets of a partition were not read.
func (t *tally) leaveOut(p *Partition, offsets int64, reason string) {
	t.leftOut += offsets
	p.Problem = cmp.Or(p.Problem, reason)
}

// finish completes the report, except for its advice.
func (t *tally) finish(topKeys int) (err error) {
	r := t.report
	for _, p := range r.Partitions {
		r.Records += p.Records
		r.Bytes += p.Bytes
	}
	r.Removed = r.Offsets - t.leftOut - r.Records - r.Aborted - r.Markers - r.OtherTimes
	if t.last >= 0 {
		r.First = new(time.UnixMilli(t.first).UTC())
		r.Last = new(time.UnixMilli(t.last).UTC())
	}
	if len(r.Problems()) == 0 {
		r.Skew = ratio(r.Fullest().Records*int64(len(r.Partitions)), r.Records)
	}
	t.finishSizes()
	r.Batches.RecordsPerBatch = ratio(t.batchRecords, r.Batches.Count)
	r.Batches.CompressionRatio = ratio(t.plainBytes, r.Batches.StoredBytes)
	r.Batches.ZstdRatio = ratio(t.trial.plainBytes, t.trial.packedBytes)
	r.Placement = t.placement.result()
	r.Keys, err = t.keys.result(topKeys, r.Records, r.Records-r.WithoutKey)
	// The sample may miss a few split keys, but a hash that explains all records proves that there are none.
	// Only the empty key can be split then.
	if r.Placement.Kind == Consistent || len(r.Partitions) == 1 {
		n := int64(len(r.Keys.SplitExamples))
		r.Keys.Split = Count{n, n, n}
	}
	return err
}

func (t *tally) finishSizes() {
	s := &t.report.Sizes
	s.Histogram = []SizeClass{}
	if s.Largest == nil {
		return
	}
	percentile := func(p float64) int64 { return min(t.sizes.ValueAtPercentile(p), s.Largest.Bytes) }
	s.P50, s.P90, s.P99, s.P999 = percentile(50), percentile(90), percentile(99), percentile(99.9)
	for i := firstSizeClass; i <= lastUsualSizeClass || 1<<(i-1) < s.Largest.Bytes; i++ {
		s.Histogram = append(s.Histogram, SizeClass{UpTo: 1 << i, Records: t.sizeClasses[i]})
	}
}

// ratio returns 0 if whole is 0.
func ratio(part, whole int64) float64 {
	if whole == 0 {
		return 0
	}
	return float64(part) / float64(whole)
}
