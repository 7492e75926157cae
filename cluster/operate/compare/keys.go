package compare

import (
	"cmp"
	"context"
	"hash/maphash"
	"maps"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
)

// keyHash stands for a key in memory.
type keyHash [2]uint64

func (s *replicaScan) hashKey(key []byte) keyHash {
	return keyHash{maphash.Bytes(s.seeds[0], key), maphash.Bytes(s.seeds[1], key)}
}

// keyVersions has the newest version of some keys on each replica, in the order of the readers.
type keyVersions map[keyHash][]recordVersion

// compareKeys compares the newest record of each key, while cleaners may run and producers write.
//
// Sound replicas can seem to differ, since each is read and compacted at its own times. Suppose that
// replica A returned the record R as the newest of its key, and B did not. If both are sound, a
// newer record N of the key exists or existed, below the last stable offsets after the scan. Either
// N is found when the replicas are read on to these offsets (dropOverwritten), or A has removed N.
// A cleaner removes the older records of a key first, so A has then lost R too (confirm).
//
// If more than maxKeys keys are suspect at a time, there are several passes, each for a range of
// hashes.
func (s *replicaScan) compareKeys(ctx context.Context) (err error) {
	if s.end, err = s.awaitCommonEnd(ctx); err != nil {
		return err
	}
	for low, high := uint64(0), uint64(math.MaxUint64); ; {
		var suspects keyVersions
		if suspects, high, err = s.findSuspects(ctx, low, high); err != nil {
			return err
		}
		for _, step := range []func(context.Context, keyVersions) error{s.readVersions, s.dropOverwritten, s.confirm} {
			if len(suspects) == 0 {
				break
			}
			if err := step(ctx, suspects); err != nil {
				return err
			}
		}
		if high == math.MaxUint64 {
			return nil
		}
		low, high = high+1, high+1+min(high-low, math.MaxUint64-high-1)
	}
}

// findSuspects returns the keys whose newest record is not on all replicas, without versions. It
// looks at the keys whose hashes are in [low, high]. It narrows this range if the suspects are too
// many, and returns its upper bound.
func (s *replicaScan) findSuspects(ctx context.Context, low, high uint64) (keyVersions, uint64, error) {
	suspects := keyVersions{}
	versions := make([]recordVersion, len(s.readers))
	err := s.eachOffset(ctx, s.start(), s.end, func(records []*kgo.Record) {
		for i, r := range records {
			versions[i] = s.versionOf(r)
		}
		isShared := allEqual(versions)
		for _, r := range records {
			if r == nil || r.Key == nil { // compaction removes records without a key
				continue
			}
			key := s.hashKey(r.Key)
			if isShared {
				delete(suspects, key)
				break
			}
			if low <= key[0] && key[0] <= high {
				suspects[key] = nil
			}
		}
		for len(suspects) > s.maxKeys && low < high {
			high = low + (high-low)/2
			maps.DeleteFunc(suspects, func(key keyHash, _ []recordVersion) bool { return key[0] > high })
		}
	})
	return suspects, high, err
}

// eachSuspectRecord calls visit for each record in [from, end) that has the key of a suspect.
func (s *replicaScan) eachSuspectRecord(ctx context.Context, suspects keyVersions, from, end int64, visit func(key keyHash, reader int, r *kgo.Record)) error {
	return s.eachOffset(ctx, from, end, func(records []*kgo.Record) {
		for i, r := range records {
			if r == nil || r.Key == nil {
				continue
			}
			key := s.hashKey(r.Key)
			if _, isSuspect := suspects[key]; isSuspect {
				visit(key, i, r)
			}
		}
	})
}

// readVersions reads the replicas again for the versions of the suspects, and drops those on which
// they agree. A deleted key is equal to an absent one.
func (s *replicaScan) readVersions(ctx context.Context, suspects keyVersions) error {
	for key := range suspects {
		suspects[key] = slices.Repeat([]recordVersion{noRecord}, len(s.readers))
	}
	err := s.eachSuspectRecord(ctx, suspects, s.start(), s.end, func(key keyHash, reader int, r *kgo.Record) {
		if r.Value == nil {
			r = nil
		}
		suspects[key][reader] = s.versionOf(r)
	})
	maps.DeleteFunc(suspects, func(_ keyHash, versions []recordVersion) bool { return allEqual(versions) })
	return err
}

// dropOverwritten drops the suspects that have a record above the compared range by now.
func (s *replicaScan) dropOverwritten(ctx context.Context, suspects keyVersions) error {
	end, err := s.awaitCommonEnd(ctx)
	if err != nil {
		return err
	}
	return s.eachSuspectRecord(ctx, suspects, s.end, max(end, s.end), func(key keyHash, _ int, _ *kgo.Record) { delete(suspects, key) })
}

// confirm fetches the records of the suspects once more. A suspect is a difference if each replica
// still has its version.
func (s *replicaScan) confirm(ctx context.Context, suspects keyVersions) error {
	type place struct {
		offset int64
		reader int
		key    keyHash
	}
	var places []place
	start := s.start()
	for key, versions := range suspects {
		for i, v := range versions {
			if v.offset < start { // another replica may have deleted it
				versions[i] = noRecord
			} else {
				places = append(places, place{v.offset, i, key})
			}
		}
	}
	slices.SortFunc(places, func(a, b place) int { return cmp.Or(cmp.Compare(a.offset, b.offset), cmp.Compare(a.reader, b.reader)) })
	last := map[keyHash]place{}
	for _, p := range places {
		last[p.key] = p
	}
	for _, r := range s.readers {
		r.Rewind(start)
	}
	for _, p := range places {
		versions := suspects[p.key]
		if versions == nil {
			continue
		}
		record, err := s.readers[p.reader].Peek(ctx, p.offset, s.end)
		switch {
		case err != nil:
			return err
		case s.versionOf(record) != versions[p.reader]:
			delete(suspects, p.key)
		case p == last[p.key] && !allEqual(versions):
			s.addDifference(record.Key, versions)
		}
	}
	return nil
}
