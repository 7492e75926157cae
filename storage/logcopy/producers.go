package logcopy

import (
	"cmp"
	"math"
	"slices"
	"sort"

	"github.com/kraftgo/kraftgo/wire"
)

// maxProducerRanges bounds what is sent with each part of a log, at about 16 KB.
const maxProducerRanges = 4096

// LiveProducers has the ids of the producers that a log knew when it ended at some offset. Any
// other producer had expired by then, so a copy need not remember its batches below that offset.
// The batches themselves do not show this, since clients choose their timestamps.
//
// The set may have further ids, which only makes a copy remember more. It is never changed. nil
// stands for a set of which nothing is known.
type LiveProducers struct {
	below  wire.Offset
	ranges []producerRange // ascending and disjoint
}

type producerRange struct{ first, last wire.ProducerID }

// NewLiveProducers returns the set of a log that ends at an offset. It sorts ids.
func NewLiveProducers(end wire.Offset, ids []wire.ProducerID) *LiveProducers {
	slices.Sort(ids)
	p := &LiveProducers{below: end}
	for _, id := range ids {
		switch last := len(p.ranges) - 1; {
		case id < 0: // HasExpired is false for it anyway
		case last >= 0 && id-p.ranges[last].last <= 1:
			p.ranges[last].last = id
		default:
			p.ranges = append(p.ranges, producerRange{id, id})
		}
	}
	return p.Coarsened(maxProducerRanges)
}

// Below returns the offset from which on the set says nothing about a batch.
func (p *LiveProducers) Below() wire.Offset {
	if p == nil {
		return 0
	}
	return p.below
}

// HasExpired reports whether the log has forgotten the producer of a batch that begins at an offset.
func (p *LiveProducers) HasExpired(id wire.ProducerID, offset wire.Offset) bool {
	if offset >= p.Below() || id < 0 {
		return false
	}
	i := sort.Search(len(p.ranges), func(i int) bool { return p.ranges[i].last >= id })
	return i == len(p.ranges) || p.ranges[i].first > id
}

// UpTo returns the set for a copy that ends at an offset. Its later batches may come from another
// history, of which the set knows nothing.
func (p *LiveProducers) UpTo(end wire.Offset) *LiveProducers {
	if p.Below() <= end {
		return p
	}
	return &LiveProducers{end, p.ranges}
}

// Coarsened returns a set of at most n ranges of ids, with n above 0. It fills the narrowest gaps.
// Ids are given out in ascending order, so the wide gaps have most of the expired producers.
func (p *LiveProducers) Coarsened(n int) *LiveProducers {
	if p == nil || len(p.ranges) <= n {
		return p
	}
	gapBefore := func(i int) wire.ProducerID { return p.ranges[i].first - p.ranges[i-1].last }
	starts := make([]int, len(p.ranges)) // indexes of the ranges, the one after the widest gap first
	for i := range starts {
		starts[i] = i
	}
	slices.SortFunc(starts[1:], func(a, b int) int { return cmp.Or(cmp.Compare(gapBefore(b), gapBefore(a)), a-b) })
	slices.Sort(starts[:n])
	starts[n] = len(p.ranges)
	ranges := make([]producerRange, n)
	for i := range ranges {
		ranges[i] = producerRange{p.ranges[starts[i]].first, p.ranges[starts[i+1]-1].last}
	}
	return &LiveProducers{p.below, ranges}
}

// AppendTo appends the offset, the number of ranges, and for each range its distance from the end
// of the one before and from its own start to its end. All are varints. For nil it appends nothing.
func (p *LiveProducers) AppendTo(b []byte) []byte {
	if p == nil {
		return b
	}
	b = wire.AppendVarlong(b, int64(p.below))
	b = wire.AppendVarlong(b, int64(len(p.ranges)))
	var previous wire.ProducerID
	for _, r := range p.ranges {
		b = wire.AppendVarlong(b, int64(r.first-previous))
		b = wire.AppendVarlong(b, int64(r.last-r.first))
		previous = r.last
	}
	return b
}

// ReadLiveProducers reads what AppendTo has written at the end of a message. It returns nil if
// nothing is left, or if r fails.
func ReadLiveProducers(r *wire.Reader) *LiveProducers {
	if r.Remaining() == 0 {
		return nil
	}
	p := &LiveProducers{below: wire.Offset(r.Varlong())}
	var previous int64
	for n := r.Varlong(); n > 0 && r.Err() == nil; n-- {
		gap, length := r.Varlong(), r.Varlong()
		if gap < 0 || length < 0 || length > math.MaxInt64-previous-gap {
			r.Fail("the ranges of producer ids are out of order")
		}
		p.ranges = append(p.ranges, producerRange{wire.ProducerID(previous + gap), wire.ProducerID(previous + gap + length)})
		previous += gap + length
	}
	if r.Err() != nil {
		return nil
	}
	return p
}
