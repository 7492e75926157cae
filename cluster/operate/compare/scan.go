package compare

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/maphash"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate/fetch"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
)

// maxDifferenceExamples is how many differences a comparison lists for a partition.
const maxDifferenceExamples = 5

// replicaScan compares the replicas of one partition. It reads them side by side, in the order of
// offsets.
type replicaScan struct {
	readers []*fetch.ReplicaReader
	maxKeys int // how many keys may be held in memory
	seeds   [2]maphash.Seed

	end      int64 // records below this offset are compared
	count    int64 // of differences
	gapCount int64 // of those that compaction can explain: a record with a key is absent from a log with gaps
	examples []ReplicaDifference
	differs  map[[2]int]bool // pairs of indexes in readers, the lower one first
}

func newReplicaScan(readers []*fetch.ReplicaReader, maxKeys int) *replicaScan {
	return &replicaScan{readers: readers, maxKeys: maxKeys, seeds: [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()},
		examples: []ReplicaDifference{}, differs: map[[2]int]bool{}}
}

// recordVersion identifies the record that a replica has for a key or an offset.
type recordVersion struct {
	offset int64
	digest uint64
}

// noRecord is the version of a record that is absent, or of a key that is deleted.
var noRecord = recordVersion{offset: -1}

// versionOf returns the version of r, which may be nil. The digest covers what a consumer sees.
func (s *replicaScan) versionOf(r *kgo.Record) recordVersion {
	if r == nil {
		return noRecord
	}
	var h maphash.Hash
	h.SetSeed(s.seeds[0])
	var scratch [8]byte
	addNumber := func(n int64) { _, _ = h.Write(binary.BigEndian.AppendUint64(scratch[:0], uint64(n))) }
	addBytes := func(b []byte) {
		if b == nil {
			addNumber(-1)
			return
		}
		addNumber(int64(len(b)))
		_, _ = h.Write(b) // never fails
	}
	addNumber(r.Timestamp.UnixMilli())
	addBytes(r.Key)
	addBytes(r.Value)
	for _, header := range r.Headers {
		addBytes([]byte(header.Key))
		addBytes(header.Value)
	}
	return recordVersion{r.Offset, h.Sum64()}
}

func allEqual(versions []recordVersion) bool {
	return !slices.ContainsFunc(versions, func(v recordVersion) bool { return v != versions[0] })
}

// start returns the highest log start that a replica has reported. It rises during a scan if
// records are deleted.
func (s *replicaScan) start() int64 {
	start := int64(0)
	for _, r := range s.readers {
		start = max(start, r.Start)
	}
	return start
}

// errStableOffsetStuck is the reason of a ReplicaError for a replica that has all the markers with
// which another replica's last stable offset has advanced, and whose own has not.
var errStableOffsetStuck = errors.New("the last stable offset is stuck")

// awaitCommonEnd returns the highest last stable offset of the replicas, when all have reached it.
func (s *replicaScan) awaitCommonEnd(ctx context.Context) (int64, error) {
	var end, high int64
	for _, r := range s.readers {
		if err := r.Refresh(ctx); err != nil {
			return 0, err
		}
		if r.Stable > end {
			end, high = r.Stable, r.High
		}
	}
	for _, r := range s.readers {
		for deadline := time.Now().Add(r.Patience); r.Stable < end; {
			if time.Now().After(deadline) {
				if r.High >= high {
					return 0, &fetch.ReplicaError{Reader: r, Reason: errStableOffsetStuck}
				}
				return 0, &fetch.ReplicaError{Reader: r, Reason: fmt.Errorf("it is behind: its high watermark is %d, and that of another replica is %d", r.High, high)}
			}
			if !backoff.Sleep(ctx, fetch.ReplicaPollInterval) {
				return 0, ctx.Err()
			}
			if err := r.Refresh(ctx); err != nil {
				return 0, err
			}
		}
	}
	return end, nil
}

// eachOffset calls visit for each offset in [from, end) at which a replica has a record. The slice
// has an element for each reader, nil if that replica lacks the record. Offsets below the log start
// of any replica are skipped.
func (s *replicaScan) eachOffset(ctx context.Context, from, end int64, visit func([]*kgo.Record)) error {
	for _, r := range s.readers {
		r.Rewind(from)
	}
	records := make([]*kgo.Record, len(s.readers))
	for {
		lowest := end
		for i, r := range s.readers {
			var err error
			if records[i], err = r.Peek(ctx, from, end); err != nil {
				return err
			}
			if records[i] != nil {
				lowest = min(lowest, records[i].Offset)
			}
		}
		if lowest == end {
			return nil
		}
		if from = s.start(); lowest < from {
			continue
		}
		for i, record := range records {
			if record != nil && record.Offset != lowest {
				records[i] = nil
			}
		}
		visit(records)
		from = lowest + 1
	}
}

// addDifference counts a key or an offset for which the replicas have the given versions.
func (s *replicaScan) addDifference(key []byte, versions []recordVersion) {
	s.count++
	for j := range versions {
		for i := range j {
			if versions[i] != versions[j] {
				s.differs[[2]int{i, j}] = true
			}
		}
	}
	if len(s.examples) == maxDifferenceExamples {
		return
	}
	d := ReplicaDifference{Key: slices.Clone(key)}
	var seen []recordVersion
	for i, v := range versions {
		k := slices.Index(seen, v)
		if k < 0 {
			k, seen = len(seen), append(seen, v)
			d.Records = append(d.Records, ReplicaRecord{Offset: v.offset})
		}
		d.Records[k].Brokers = append(d.Records[k].Brokers, s.readers[i].Broker)
	}
	s.examples = append(s.examples, d)
}

// groups returns the brokers, grouped by replicas between which no difference was found.
func (s *replicaScan) groups() [][]int32 {
	out := [][]int32{}
	var firsts []int
	for j, r := range s.readers {
		k := slices.IndexFunc(firsts, func(i int) bool { return !s.differs[[2]int{i, j}] })
		if k < 0 {
			k, firsts, out = len(firsts), append(firsts, j), append(out, nil)
		}
		out[k] = append(out[k], r.Broker)
	}
	return out
}

// compareRecords compares the replicas record by record.
func (s *replicaScan) compareRecords(ctx context.Context) (err error) {
	if s.end, err = s.awaitCommonEnd(ctx); err != nil {
		return err
	}
	versions := make([]recordVersion, len(s.readers))
	return s.eachOffset(ctx, s.start(), s.end, func(records []*kgo.Record) {
		for i, r := range records {
			versions[i] = s.versionOf(r)
		}
		if allEqual(versions) {
			return
		}
		first := cmp.Or(records...)
		s.addDifference(first.Key, versions)
		version := s.versionOf(first)
		isExplained := first.Key != nil
		for i, v := range versions {
			isExplained = isExplained && (v == version || v == noRecord && s.readers[i].HasGaps)
		}
		if isExplained {
			s.gapCount++
		}
	})
}
