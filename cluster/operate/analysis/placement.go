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
	maxFormerCounts = 3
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
	partitionOf records.Partitioner
	misses      map[uint64]occurrence // by hash, which is at most maxHash
	maxHash     uint64
}

func newPlacementTally(partitions int) *placementTally {
	t := &placementTally{partitions: partitions}
	for _, name := range slices.Sorted(maps.Keys(records.Partitioners)) {
		if name == "platformatic" && bits.OnesCount(uint(partitions)) == 1 {
			continue // for a power of two, it is the same as murmur2
		}
		partitionOf, _ := records.ParsePartitioner(name) // the name is known
		t.candidates = append(t.candidates, candidate{name, partitionOf, map[uint64]occurrence{}, math.MaxUint64})
	}
	t.bySet = make([]int64, 1<<len(t.candidates))
	return t
}

func (t *placementTally) add(o occurrence) {
	if t.partitions == 1 {
		return
	}
	set := 0
	for i := range t.candidates {
		if c := &t.candidates[i]; c.explains(o, t.partitions) {
			set |= 1 << i
		} else {
			c.addMiss(o)
		}
	}
	t.bySet[set]++
}

func (c *candidate) explains(o occurrence, partitions int) bool {
	partition, isHashed := c.partitionOf(o.key, partitions)
	return !isHashed || partition == o.partition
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
		if counts := c.formerCounts(t.partitions); counts != nil {
			out.Kind, out.Partitioners, out.FormerCounts = Grown, []string{c.name}, counts
			return out
		}
	}
	// Several partitioners would explain a few keys by chance.
	hasEnoughKeys := slices.ContainsFunc(t.candidates, func(c candidate) bool { return len(c.misses) >= minMisses })
	for size := 2; hasEnoughKeys && size <= len(t.candidates); size++ {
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

// formerCounts returns lower numbers of partitions with which c explains all its misses; nil: there are none.
func (c *candidate) formerCounts(partitions int) (counts []int32) {
	rest := slices.Collect(maps.Values(c.misses))
	for len(rest) > 0 {
		if len(c.misses) < minMisses || len(counts) == maxFormerCounts {
			return nil
		}
		best, bestRest := 0, rest
		for count := 1; count < partitions; count++ {
			left := slices.DeleteFunc(slices.Clone(rest), func(o occurrence) bool { return c.explains(o, count) })
			if len(left) < len(bestRest) {
				best, bestRest = count, left
			}
		}
		if len(rest)-len(bestRest) < minMisses/2 {
			return nil
		}
		counts, rest = append(counts, int32(best)), bestRest
	}
	slices.Sort(counts)
	return counts
}
