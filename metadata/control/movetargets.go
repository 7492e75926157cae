package control

import (
	"math"
	"slices"
)

// A broker's share is in proportion to its weight, as far as that can be reached. It holds each
// partition at most once, its rack holds only some of the replicas, and fixed partitions stay.
// Without these bounds, a plan would go on moving replicas towards a share that it cannot reach.

// bounds is the range of what a broker or rack can hold, and its weight.
type bounds struct{ weight, low, high float64 }

// divide divides a total in proportion to the weights, within the bounds.
func divide(total float64, parts []bounds) []float64 {
	out := make([]float64, len(parts))
	sumAt := func(level float64) (sum float64) {
		for i, b := range parts {
			out[i] = max(b.low, min(level*b.weight, b.high))
			sum += out[i]
		}
		return sum
	}
	low, high := 0.0, 0.0
	for _, b := range parts {
		if b.weight > 0 {
			high = max(high, total/b.weight)
		}
	}
	for range 100 {
		if middle := (low + high) / 2; sumAt(middle) < total {
			low = middle
		} else {
			high = middle
		}
	}
	sumAt(high)
	return out
}

// sharesOf divides a quantity of the replicas on usable brokers among these brokers. The result is in
// their order. If most is not nil, it returns a further upper bound.
func (p *movePlanner) sharesOf(size func(*movingPartition) int64, most func(*planBroker) float64) []float64 {
	var total, movable int64
	fixed, byCount := make([]int64, len(p.brokers)), map[int]int64{} // byCount: by the number of a partition's replicas
	for _, q := range p.partitions {
		n, each := 0, size(q)
		for _, b := range q.planned {
			if b.isUsable {
				n++
				if total += each; q.Fixed {
					fixed[b.index] += each
				}
			}
		}
		if n > 0 && !q.Fixed {
			movable, byCount[n] = movable+each, byCount[n]+each
		}
	}
	each, room := make([]bounds, len(p.usable)), 0.0
	for i, b := range p.usable {
		each[i] = bounds{b.weight, float64(fixed[b.index]), float64(fixed[b.index] + movable)}
		if most != nil {
			room += max(each[i].low, min(each[i].high, most(b)))
		}
	}
	for i, b := range p.usable {
		if most != nil && room >= float64(total) {
			each[i].high = max(each[i].low, min(each[i].high, most(b)))
		}
	}
	return p.divideByRack(float64(total), each, byCount)
}

// divideByRack divides a total among the racks, and then among the usable brokers of each rack.
func (p *movePlanner) divideByRack(total float64, each []bounds, byCount map[int]int64) []float64 {
	members := make([][]int, p.racks) // indexes into each
	for i, b := range p.usable {
		members[b.rack] = append(members[b.rack], i)
	}
	members = slices.DeleteFunc(members, func(m []int) bool { return m == nil })
	racks, inRack := make([]bounds, len(members)), make([][]bounds, len(members))
	for k, m := range members {
		var least, most int64 // of the movable replicas
		for n, size := range byCount {
			most += size * int64(min(len(m), max(1, n-len(members)+1)))
			if n >= len(members) {
				least += size
			}
		}
		r := &racks[k]
		for _, i := range m {
			inRack[k] = append(inRack[k], each[i])
			r.weight, r.low, r.high = r.weight+each[i].weight, r.low+each[i].low, r.high+each[i].high
		}
		r.low, r.high = r.low+float64(least), min(r.high, r.low+float64(most))
	}
	out := make([]float64, len(each))
	for k, ofRack := range divide(total, racks) {
		for at, share := range divide(ofRack, inRack[k]) {
			out[members[k][at]] = share
		}
	}
	return out
}

// setTargets sets the targets of the usable brokers for a role. They do not change with moves between
// these brokers.
func (p *movePlanner) setTargets(r role) {
	for _, t := range p.topics {
		t.total[r] = 0
		for _, q := range t.partitions {
			for _, b := range q.holders(r) {
				if b.isUsable {
					t.total[r]++
				}
			}
		}
	}
	total := float64(max(1, p.totals()[r]))
	if r == asLeader {
		parts, rate := make([]bounds, len(p.usable)), int64(0)
		for i, b := range p.usable {
			parts[i], rate = bounds{1, 0, float64(b.count[asReplica])}, rate+b.rate[r]
			if b.IsDemoted {
				parts[i].low, parts[i].high = float64(b.count[r]), float64(b.count[r])
			}
		}
		for i, n := range divide(total, parts) {
			p.usable[i].share[r], p.usable[i].rateTarget[r] = n/total, n/total*float64(rate)
		}
		return
	}
	counts := p.sharesOf(func(*movingPartition) int64 { return 1 }, nil)
	rates := p.sharesOf(func(q *movingPartition) int64 { return q.Rate }, nil)
	bytes := p.sharesOf(func(q *movingPartition) int64 { return q.Bytes }, (*planBroker).mostBytes)
	for i, b := range p.usable {
		b.share[r], b.rateTarget[r], b.byteTarget = counts[i]/total, rates[i], bytes[i]
	}
}

// mostBytes returns how many bytes of replicas leave spare room on a broker's disk.
func (b *planBroker) mostBytes() float64 {
	d := b.disk
	if d.total <= 0 {
		return math.MaxInt64
	}
	sum := d.free - d.spareFree
	for _, other := range d.usable {
		sum += other.bytes
	}
	return float64(sum) / float64(len(d.usable))
}
