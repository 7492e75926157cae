package analysis

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"maps"
	"math"
	"slices"
	"unicode/utf8"

	"github.com/apache/datasketches-go/frequencies"
	"github.com/apache/datasketches-go/tuple"
	"github.com/cespare/xxhash/v2"
)

const (
	// maxKeyBytes is how much of a key a report has.
	maxKeyBytes      = 128
	maxKeyPartitions = 8
	maxSplitExamples = 5

	// The sample has all keys up to 61,440, and then at least 2^15. Its standard error is at most 0.56 %.
	sampleSizeLog = 15
	// The counters are exact up to 49,152 keys. Beyond that, the error is below 0.006 % of the records.
	counterSlots = 1 << 16
	// standardDeviations is the width of the bounds of an estimate from the sample.
	standardDeviations = 3
)

// hashKey stands for a key in the sketches. It has no seed, so that two runs sample the same keys.
func hashKey(key []byte) uint64 { return xxhash.Sum64(key) }

// keyTally counts keys in bounded memory.
type keyTally struct {
	// sample is a uniform sample of the distinct keys. It knows all partitions of each, since a key is
	// in it either from its first record on, or never.
	sample *tuple.UpdateSketch[*sampledKey, occurrence]
	// counters finds the heaviest keys. counted has the keys that have a counter, by their hashes.
	counters *frequencies.LongsSketch
	counted  map[uint64]*countedKey
	err      error // the first one of a sketch
}

// countedKey is a key with a counter.
type countedKey struct {
	Key
	records int64            // since it has the counter, until it is split
	spread  []partitionCount // from then on; at most maxKeyPartitions
}

// partitionCount is a lower bound for the records of a key in a partition.
type partitionCount struct {
	partition int32
	records   int64
}

func (k *countedKey) count(partition int32) {
	k.addPartition(partition)
	if !k.isSplit() {
		k.records++
		return
	}
	if k.spread == nil {
		k.spread = []partitionCount{{k.Partitions[0], k.records}}
	}
	least := 0
	for i := range k.spread {
		if k.spread[i].partition == partition {
			k.spread[i].records++
			return
		}
		if k.spread[i].records < k.spread[least].records {
			least = i
		}
	}
	if len(k.spread) < maxKeyPartitions {
		k.spread = append(k.spread, partitionCount{partition, 1})
	} else {
		k.spread[least] = partitionCount{partition, 1}
	}
}

// recordsIn returns how many records a key has in a partition.
func (k HeavyKey) recordsIn(partition int32) int64 {
	if !k.Key.isSplit() && k.Key.Partitions[0] == partition {
		return k.Records.Value
	}
	for _, c := range k.spread {
		if c.partition == partition {
			return c.records
		}
	}
	return 0
}

// occurrence is a record's key and partition. The key is valid only during a call.
type occurrence struct {
	hash        uint64
	key         []byte
	partition   int32
	isTombstone bool
}

// sampledKey is a [tuple.UpdatableSummary]. It gets the bytes of its key only when that is split.
type sampledKey struct {
	Key
	hash uint64
	// liveIn has bit i set if the last record in Partitions[i] is no tombstone. All further partitions share a bit.
	liveIn uint16
}

func (s *sampledKey) Reset()               { *s = sampledKey{} }
func (s *sampledKey) Clone() tuple.Summary { return new(*s) }

func (s *sampledKey) Update(o occurrence) {
	bit := uint16(1) << s.addPartition(o.partition)
	s.liveIn |= bit
	if o.isTombstone {
		s.liveIn &^= bit
	}
	if s.isSplit() && s.Bytes == nil {
		s.hash = o.hash
		s.setBytes(o.key)
	}
}

func newKeyTally() (*keyTally, error) {
	sample, sampleErr := tuple.NewUpdateSketch[*sampledKey, occurrence](func() *sampledKey { return &sampledKey{} }, tuple.WithUpdateSketchLgK(sampleSizeLog))
	counters, countersErr := frequencies.NewLongsSketchWithMaxMapSize(counterSlots)
	return &keyTally{sample: sample, counters: counters, counted: map[uint64]*countedKey{}}, cmp.Or(sampleErr, countersErr)
}

func (t *keyTally) add(o occurrence) {
	if err := t.sample.UpdateUint64(o.hash, o); !errors.Is(err, tuple.ErrHashExceedsTheta) {
		t.err = cmp.Or(t.err, err)
	}
	k := t.counted[o.hash]
	if k == nil {
		k = &countedKey{}
		k.setBytes(o.key)
		t.counted[o.hash] = k
	}
	k.count(o.partition)
	t.err = cmp.Or(t.err, t.counters.Update(int64(o.hash)))
	// A full sketch drops at least half of its counters at once.
	if len(t.counted) > t.counters.GetNumActiveItems() {
		maps.DeleteFunc(t.counted, func(hash uint64, _ *countedKey) bool { return t.leastRecords(hash) == 0 })
	}
}

// leastRecords returns a lower bound for the records of a key. It is 0 for a key without a counter.
func (t *keyTally) leastRecords(hash uint64) int64 {
	n, err := t.counters.GetLowerBound(int64(hash))
	t.err = cmp.Or(t.err, err)
	return n
}

// result takes the number of all records, and of those with a key.
func (t *keyTally) result(topKeys int, records, withKey int64) (Keys, error) {
	out := Keys{Heaviest: []HeavyKey{}, SplitExamples: []Key{}}
	split := map[uint64]Key{}
	margin := t.counters.GetMaximumError()
	for hash, k := range t.counted {
		slices.Sort(k.Partitions)
		if k.isSplit() {
			split[hash] = k.Key
		}
		if low := t.leastRecords(hash); low > max(margin, 1) {
			count := Count{Value: low + margin/2, Low: low, High: low + margin}
			out.Heaviest = append(out.Heaviest, HeavyKey{Key: k.Key, Records: count, Share: ratio(count.Value, records), spread: k.spread})
		}
	}
	slices.SortFunc(out.Heaviest, func(a, b HeavyKey) int {
		return cmp.Or(cmp.Compare(b.Records.Low, a.Records.Low), bytes.Compare(a.Key.Bytes, b.Key.Bytes))
	})
	out.Heaviest = slices.Clone(out.Heaviest[:min(len(out.Heaviest), topKeys)])

	var splitInSample, liveInSample uint32
	for _, s := range t.sample.All() {
		if s.liveIn != 0 {
			liveInSample++
		}
		if s.isSplit() {
			splitInSample++
			slices.Sort(s.Partitions)
			split[s.hash] = s.Key
		}
	}
	out.Distinct = t.estimate(t.sample.NumRetained(), 0, withKey)
	out.Live = t.estimate(liveInSample, 0, withKey)
	out.Split = t.estimate(splitInSample, int64(len(split)), withKey/2)
	examples := slices.SortedFunc(maps.Values(split), func(a, b Key) int { return bytes.Compare(a.Bytes, b.Bytes) })
	out.SplitExamples = append(out.SplitExamples, examples[:min(len(examples), maxSplitExamples)]...)
	return out, t.err
}

// estimate returns how many keys have a property that inSample keys of the sample have. The result is
// known to be from least to most.
func (t *keyTally) estimate(inSample uint32, least, most int64) Count {
	low, lowErr := t.sample.LowerBoundFromSubset(standardDeviations, inSample)
	high, highErr := t.sample.UpperBoundFromSubset(standardDeviations, inSample)
	t.err = cmp.Or(t.err, lowErr, highErr)
	fit := func(x float64) int64 { return min(max(int64(x), least), most) }
	return Count{Value: fit(math.Round(float64(inSample) / t.sample.Theta())), Low: fit(math.Floor(low)), High: fit(math.Ceil(high))}
}

// setBytes keeps the beginning of a key. It does not cut within a character, so that text stays text.
func (k *Key) setBytes(key []byte) {
	end := min(len(key), maxKeyBytes)
	for end < len(key) && end > maxKeyBytes-utf8.UTFMax && !utf8.RuneStart(key[end]) {
		end--
	}
	k.Bytes = append([]byte{}, key[:end]...)
	k.Length = len(key)
}

// addPartition returns the partition's index in Partitions, or maxKeyPartitions if that list is full.
func (k *Key) addPartition(partition int32) int {
	if i := slices.Index(k.Partitions, partition); i >= 0 {
		return i
	}
	if len(k.Partitions) == maxKeyPartitions {
		k.IsInMore = true
		return maxKeyPartitions
	}
	k.Partitions = append(k.Partitions, partition)
	return len(k.Partitions) - 1
}

func (k *Key) isSplit() bool { return len(k.Partitions) > 1 }

// MarshalJSON implements [json.Marshaler]. As in the JSON of a record, only a key that is not UTF-8 is in base64.
func (k Key) MarshalJSON() ([]byte, error) {
	out := struct {
		Text       *string `json:"text,omitempty"`
		Base64     []byte  `json:"base64,omitempty"`
		Length     int     `json:"length"`
		Partitions []int32 `json:"partitions"`
		IsInMore   bool    `json:"inMorePartitions,omitempty"`
	}{Length: k.Length, Partitions: k.Partitions, IsInMore: k.IsInMore}
	if utf8.Valid(k.Bytes) {
		out.Text = new(string(k.Bytes))
	} else {
		out.Base64 = k.Bytes
	}
	return json.Marshal(out)
}
