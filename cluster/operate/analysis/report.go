// Package analysis reads a range of a topic, and reports what is in it: records, keys, skew, sizes and
// batches. It works with any Kafka cluster, needs only Read on the topic, and commits nothing.
//
// It reads as a read_committed consumer does. Its memory does not grow with the number of records or
// keys, so figures about keys become estimates when there are many: see [Count].
//
// [KeyPlacer] and [DoubtSearch] judge by a small sample instead, for commands that write or search keys.
//
// # What if
//
//   - a leader changes: the analysis continues at the new leader, from the same offset;
//   - a partition stays unreadable, or has a batch that is too large to decompress: the report covers the
//     rest, and [Partition.Problem] says what is missing;
//   - retention deletes a part of the range meanwhile: its offsets count as [Report.Removed].
package analysis

import "time"

// Report is the result of an analysis. 'kraftgo topic analyze --format json' prints it, so its JSON
// names never change.
type Report struct {
	Topic   string     `json:"topic"`
	TopicID [16]byte   `json:"-"`
	Offsets int64      `json:"offsets"`   // in the range
	InTopic int64      `json:"inTopic"`   // offsets of the whole topic
	First   *time.Time `json:"firstTime"` // the earliest timestamp of a record; nil: none has one
	Last    *time.Time `json:"lastTime"`

	// Each offset that was read counts in one of these five.
	Records int64 `json:"records"` // that a read_committed consumer gets
	Aborted int64 `json:"aborted"` // records of aborted transactions
	Markers int64 `json:"markers"` // that end transactions
	Removed int64 `json:"removed"` // offsets without a record, as after compaction
	// OtherTimes counts the records whose timestamps are outside a range that ends at a time.
	OtherTimes int64 `json:"otherTimes"`

	Tombstones int64 `json:"tombstones"` // records with a key and a null value
	WithoutKey int64 `json:"withoutKey"` // records with a null key
	Unstable   int64 `json:"unstable"`   // offsets from the first open transaction on, which are in no range
	Bytes      int64 `json:"bytes"`      // of the keys, values and headers of the records

	Partitions []Partition `json:"partitions"`
	// Skew is the number of records in the fullest partition, divided by the mean. It is 0 if there
	// are no records, or if a partition has a Problem.
	Skew      float64   `json:"skew"`
	Keys      Keys      `json:"keys"`
	Placement Placement `json:"placement"`
	Sizes     Sizes     `json:"sizes"`
	Batches   Batches   `json:"batches"`
	Advice    []Advice  `json:"advice"`
}

// Partition is the part of a report about one partition.
type Partition struct {
	Partition int32  `json:"partition"`
	Start     int64  `json:"start"` // of the range
	End       int64  `json:"end"`   // the offset after the range
	Records   int64  `json:"records"`
	Bytes     int64  `json:"bytes"`
	Problem   string `json:"problem,omitempty"` // why some of its records are not counted
}

// Count is a number that may be an estimate. It is exact if Low equals High.
type Count struct {
	Value int64 `json:"value"`
	Low   int64 `json:"low"`
	High  int64 `json:"high"`
}

// IsExact reports whether c is no estimate.
func (c Count) IsExact() bool { return c.Low == c.High }

// Keys is the part of a report about the keys that are not null.
type Keys struct {
	// The bounds of these counts are three standard deviations: they hold in 99.7 % of all cases.
	Distinct Count `json:"distinct"`
	Live     Count `json:"live"`  // keys whose last record in some partition is no tombstone
	Split    Count `json:"split"` // keys that are in more than one partition
	// Heaviest has the keys with the most records. The bounds of their counts always hold. A key
	// with one record, or whose count is within the error of the sketch, is left out.
	Heaviest      []HeavyKey `json:"heaviest"`
	SplitExamples []Key      `json:"splitExamples"`
}

// Key is a key, and where it was found.
type Key struct {
	Bytes      []byte  // the first maxKeyBytes
	Length     int     // of the whole key
	Partitions []int32 // at most maxKeyPartitions
	IsInMore   bool    // it is in further partitions
}

// HeavyKey is a key with many records.
type HeavyKey struct {
	Key     Key     `json:"key"`
	Records Count   `json:"records"`
	Share   float64 `json:"share"` // of all records, from 0 to 1

	spread []partitionCount // nil: the key is in one partition
}

// Placement says which partitioners explain the partitions of the records with a key. It is empty for
// a topic with one partition.
type Placement struct {
	// Explained has the share of these records that are where a partitioner would put them. By
	// chance, that is 1/n in a topic with n partitions.
	Explained map[string]float64 `json:"explained"`
	// Partitioners has those that explain all records; none if Kind is Unknown.
	Partitioners []string      `json:"partitioners"`
	Kind         PlacementKind `json:"kind,omitempty"`
	FormerCounts []int32       `json:"formerCounts,omitempty"` // of partitions, if Kind is Grown
}

// PlacementKind says how the partitioners of a [Placement] explain the records.
type PlacementKind string

// The kinds of placement.
const (
	Consistent PlacementKind = "consistent" // each of them explains all records
	Grown      PlacementKind = "grown"      // it does so with former numbers of partitions for some records
	Mixed      PlacementKind = "mixed"      // they do so only together
	Unknown    PlacementKind = "unknown"
)

// Sizes is the part of a report about the sizes of records: key, value and headers, uncompressed. The
// percentiles are at most 0.1 % too high.
type Sizes struct {
	P50       int64       `json:"p50"`
	P90       int64       `json:"p90"`
	P99       int64       `json:"p99"`
	P999      int64       `json:"p999"`
	Largest   *Largest    `json:"largest"`   // nil: there are no records
	Histogram []SizeClass `json:"histogram"` // from 16 bytes to 1 MiB, or to the largest record
}

// Largest is the largest record.
type Largest struct {
	Bytes     int64 `json:"bytes"`
	Partition int32 `json:"partition"`
	Offset    int64 `json:"offset"`
}

// SizeClass counts the records that have at most UpTo bytes, and are in no smaller class.
type SizeClass struct {
	UpTo    int64 `json:"upTo"`
	Records int64 `json:"records"`
}

// Batches is the part of a report about the batches with the records. A batch at the edge of the
// range counts as a whole. Messages in the formats before Kafka 0.11 do not count.
type Batches struct {
	Count            int64            `json:"count"`
	RecordsPerBatch  float64          `json:"recordsPerBatch"`
	StoredBytes      int64            `json:"storedBytes"`
	CompressionRatio float64          `json:"compressionRatio"` // their size without compression, divided by StoredBytes
	Codecs           map[string]int64 `json:"codecs"`           // the number of batches with each
	// ZstdRatio is what zstd makes of a sample of the uncompressed batches; 0: there are none.
	ZstdRatio float64 `json:"zstdRatio"`
}

// Advice is a problem of the topic, and what to do about it.
type Advice struct {
	Kind string `json:"kind"`
	Text string `json:"text"`
	Next string `json:"next"`
}
