package analysis

import (
	"maps"
	"math"
	"math/bits"
	"slices"

	"github.com/kraftgo/kraftgo/cluster/operate/records"
)

const (
	// maxMisses is how many of the keys that a partitioner does not explain are kept.
	maxMisses = 64
	// minMisses must all fit a former number of partitions. Fewer could do so by chance.
	minMisses       = 8
	maxMissKeyBytes = 4 << 10
)

// placementTally finds out which partitioners explain the partitions of records.
type placementTally struct {
	partitions int
	candidates []candidate
	// bySet counts the records by the set of candidates that explain them. Bit i is for candidates[i].
	bySet []int64
}

// candidate is a partitioner, with a uniform sample of the keys that it does not explain.
type candidate struct {
	name        string
	partitionOf func(key []byte, partitions int) int32
	misses      map[uint64]occurrence // by hash, which is at most maxHash
	maxHash     uint64
}

func newPlacementTally(partitions int) *placementTally {
	t := &placementTally{partitions: partitions, bySet: make([]int64, 1<<len(records.Partitioners))}
	for _, name := range slices.Sorted(maps.Keys(records.Partitioners)) {
		t.candidates = append(t.candidates, candidate{name, records.Partitioners[name], map[uint64]occurrence{}, math.MaxUint64})
	}
	return t
}

func (t *placementTally) add(hash uint64, key []byte, partition int32) {
	if t.partitions == 1 {
		return
	}
	set := 0
	for i := range t.candidates {
		if c := &t.candidates[i]; c.partitionOf(key, t.partitions) == partition {
			set |= 1 << i
		} else {
			c.addMiss(occurrence{hash, key, partition})
		}
	}
	t.bySet[set]++
}

func (c *candidate) addMiss(o occurrence) {
	if o.hash > c.maxHash || len(o.key) > maxMissKeyBytes || c.misses[o.hash].key != nil {
		return
	}
	o.key = slices.Clone(o.key)
	c.misses[o.hash] = o
	if len(c.misses) > maxMisses {
		c.maxHash /= 2
		maps.DeleteFunc(c.misses, func(hash uint64, _ occurrence) bool { return hash > c.maxHash })
	}
}

// explainedBy returns how many records at least one of a set of candidates explains.
func (t *placementTally) explainedBy(set int) (sum int64) {
	for own, count := range t.bySet {
		if own&set != 0 {
			sum += count
		}
	}
	return sum
}

// result prefers the simplest explanation.
func (t *placementTally) result() Placement {
	out := Placement{Explained: map[string]float64{}, Partitioners: []string{}}
	all := t.bySet[0] + t.explainedBy(len(t.bySet)-1)
	if all == 0 {
		return out
	}
	for i, c := range t.candidates {
		explained := t.explainedBy(1 << i)
		out.Explained[c.name] = ratio(explained, all)
		if explained == all {
			out.Kind = Consistent
			out.Partitioners = append(out.Partitioners, c.name)
		}
	}
	if out.Kind == Consistent {
		return out
	}
	for _, c := range t.candidates {
		if count := c.formerCount(t.partitions); count > 0 {
			out.Kind, out.Partitioners, out.FormerCount = Grown, []string{c.name}, count
			return out
		}
	}
	for size := 2; size <= len(t.candidates); size++ {
		for set := range t.bySet {
			if bits.OnesCount(uint(set)) == size && t.explainedBy(set) == all {
				out.Kind, out.Partitioners = Mixed, t.names(set)
				return out
			}
		}
	}
	out.Kind = Unknown
	return out
}

func (t *placementTally) names(set int) (names []string) {
	for i, c := range t.candidates {
		if set&(1<<i) != 0 {
			names = append(names, c.name)
		}
	}
	return names
}

// formerCount returns a lower number of partitions with which c explains all its misses; 0: there is none.
func (c *candidate) formerCount(partitions int) int {
	if len(c.misses) < minMisses {
		return 0
	}
	misses := slices.Collect(maps.Values(c.misses))
	for count := 1; count < partitions; count++ {
		if !slices.ContainsFunc(misses, func(o occurrence) bool { return c.partitionOf(o.key, count) != o.partition }) {
			return count
		}
	}
	return 0
}
