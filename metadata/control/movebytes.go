package control

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"sort"
)

// Each goal has a cost, which is 0 within a band around a broker's target, and grows with the square
// of the distance from that band. A move lowers the cost of its goal, and raises that of no earlier one.

const (
	smallBytes = 1 << 20 // a partition with fewer is small; also the least width of a band of bytes
	smallRate  = 1 << 20 // bytes a second; the least width of a band of write load
)

// band is a target, and how far a value may be from it.
type band struct{ target, width float64 }

func (d band) cost(value int64) float64 {
	outside := max(0, math.Abs(float64(value)-d.target)-d.width)
	return outside * outside / d.width
}

// offset returns how far a value is above the target, in widths.
func (d band) offset(value int64) float64 { return (float64(value) - d.target) / d.width }

func (p *movePlanner) byteBand(b *planBroker) band {
	return band{b.byteTarget, max(smallBytes, b.byteTarget*float64(p.limits.TolerancePercent)/200)}
}

// Write rates vary, so their band is wider.
func (p *movePlanner) rateBand(r role, b *planBroker) band {
	return band{b.rateTarget[r], max(smallRate, b.rateTarget[r]*float64(p.limits.TolerancePercent)/50)}
}

// byteChange returns how the cost of bytes changes if some move between two brokers.
func (p *movePlanner) byteChange(from, to *planBroker, bytes int64) float64 {
	f, t := p.byteBand(from), p.byteBand(to)
	return f.cost(from.bytes-bytes) - f.cost(from.bytes) + (t.cost(to.bytes+bytes) - t.cost(to.bytes))
}

// needsShift reports whether two offsets are far enough apart for a move, and one is outside its band.
func needsShift(from, to float64) bool { return from-to > 1 && (from > 1 || to < -1) }

// byteSteps are the attempts to even out bytes, from the most careful one on. The function most
// returns the size of the largest replica that may move. Its parameters are how much the one broker
// has above its target and the other one below, and the widths of their bands.
var byteSteps = []struct {
	mayHarmTopics bool
	most          func(excess, lack, fromWidth, toWidth float64) float64
}{
	{false, func(excess, lack, _, _ float64) float64 { return min(excess, lack) }},
	{false, withinBands},
	{true, withinBands},
	{true, func(excess, lack, _, _ float64) float64 { return (excess + lack) * 2 / 3 }},
}

func withinBands(excess, lack, fromWidth, toWidth float64) float64 {
	return max(min(excess, lack+toWidth), min(excess+fromWidth, lack))
}

// evenBytes moves replicas from brokers with too many bytes to those with too few, large ones first.
func (p *movePlanner) evenBytes() {
	offset := func(b *planBroker) float64 { return p.byteBand(b).offset(b.bytes) }
	var lists [][]*movingPartition
	var bytes int64
	for _, b := range p.usable {
		bytes += b.bytes
	}
	useful := max(1, bytes/max(1, p.totals()[asReplica])/16) // smaller replicas are not worth a move
	for _, step := range byteSteps {
		order := slices.SortedStableFunc(slices.Values(p.usable), func(a, b *planBroker) int { return cmp.Compare(offset(a), offset(b)) })
		for _, from := range slices.Backward(order) {
			for _, to := range order {
				if !needsShift(offset(from), offset(to)) {
					continue
				}
				if lists == nil {
					lists = p.listsOf(asReplica, p.bySize)
				}
				most := func() float64 {
					return step.most(float64(from.bytes)-from.byteTarget, to.byteTarget-float64(to.bytes), p.byteBand(from).width, p.byteBand(to).width)
				}
				list, limit := lists[from.index], most()
				end := sort.Search(len(list), func(i int) bool { return float64(list[i].Bytes) > limit })
				for _, q := range slices.Backward(list[:end]) {
					if q.Bytes < useful || limit < float64(useful) {
						break
					}
					if float64(q.Bytes) > limit || !p.mayShift(asReplica, q, from, to) || p.byteChange(from, to, q.Bytes) >= 0 || !step.mayHarmTopics && q.topic.change(asReplica, from, to) > 0 {
						continue
					}
					p.move(asReplica, q, from, to, fmt.Sprintf("bytes: broker %d had %s of its share, broker %d had %s", from.Broker, percentOf(from.bytes, from.byteTarget), to.Broker, percentOf(to.bytes, to.byteTarget)))
					if limit = most(); !needsShift(offset(from), offset(to)) {
						break
					}
				}
			}
		}
	}
}

func percentOf(value int64, target float64) string {
	if float64(value) >= 10*max(target, 1) {
		return "over 1000%"
	}
	return fmt.Sprintf("%.0f%%", 100*float64(value)/max(target, 1))
}

// maxTries is how many brokers and partitions evenRates tries for one step, each.
const maxTries = 8

// evenRates moves busy partitions from brokers with too much write load to those with too little.
// Where that would harm an earlier goal, a quiet partition of about the same size moves back.
func (p *movePlanner) evenRates(r role) {
	offset := func(b *planBroker) float64 { return p.rateBand(r, b).offset(b.rate[r]) }
	order := slices.SortedStableFunc(slices.Values(p.usable), func(a, b *planBroker) int { return cmp.Compare(offset(a), offset(b)) })
	var lists [][]*movingPartition
	totals := p.totals()
	for _, from := range slices.Backward(order) {
		var busiest []*movingPartition
		for _, to := range order[:min(len(order), maxTries)] {
			if !needsShift(offset(from), offset(to)) {
				continue
			}
			if lists == nil {
				lists = p.listsOf(r, p.bySize)
			}
			if busiest == nil {
				busiest = slices.DeleteFunc(slices.Clone(lists[from.index]), func(q *movingPartition) bool { return q.Rate < smallRate/16 })
				slices.SortFunc(busiest, func(a, b *movingPartition) int { return cmp.Or(cmp.Compare(b.Rate, a.Rate), a.order-b.order) })
			}
			failures := 0
			for _, q := range busiest {
				if failures == maxTries || !needsShift(offset(from), offset(to)) {
					break
				}
				if p.mayShift(r, q, from, to) && !p.exchange(r, q, from, to, lists[to.index], totals[r]) {
					failures++
				}
			}
		}
	}
}

// exchange moves a partition for its write load, alone or against one of the other broker's. It
// returns false if it has changed nothing.
func (p *movePlanner) exchange(r role, q *movingPartition, from, to *planBroker, others []*movingPartition, total int64) bool {
	f, t := p.rateBand(r, from), p.rateBand(r, to)
	gap := float64(from.rate[r]) - f.target + t.target - float64(to.rate[r])
	helps := func(rate int64) bool {
		return float64(rate) <= gap*2/3 && rate >= q.Rate/2 && f.cost(from.rate[r]-rate)+t.cost(to.rate[r]+rate) < f.cost(from.rate[r])+t.cost(to.rate[r])
	}
	keepsBytes := func(bytes int64) bool { return r == asLeader || p.byteChange(from, to, bytes) <= 0 }
	why := func() string {
		return fmt.Sprintf("write load: broker %d had %s of its share, broker %d had %s", from.Broker, percentOf(from.rate[r], f.target), to.Broker, percentOf(to.rate[r], t.target))
	}
	if helps(q.Rate) && keepsBytes(q.Bytes) && q.topic.change(r, from, to) <= 0 && quotaOf(r, to, total).toAdd(to.count[r]) <= quotaOf(r, from, total).toRemove(from.count[r]) {
		p.move(r, q, from, to, why())
		return true
	}
	middle := sort.Search(len(others), func(i int) bool { return others[i].Bytes >= q.Bytes })
	for _, back := range others[max(0, middle-4*maxTries):min(len(others), middle+4*maxTries)] {
		if !helps(q.Rate-back.Rate) || !keepsBytes(q.Bytes-back.Bytes) || !p.mayShift(r, back, to, from) {
			continue
		}
		if back.topic == q.topic || q.topic.change(r, from, to) <= 0 && back.topic.change(r, to, from) <= 0 {
			text := why()
			p.move(r, q, from, to, text)
			p.move(r, back, to, from, text)
			return true
		}
	}
	return false
}
