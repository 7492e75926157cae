package assignor

import (
	"cmp"
	"container/heap"
	"slices"

	"github.com/kraftgo/kraftgo/wire"
)

// Uniform spreads all partitions together: no member keeps a partition while another subscriber of
// its topic has at least two partitions fewer. Of the partitions that get a new member anyway, it
// gives as many as it can to a member in the rack of a replica.
func Uniform(topics []Topic, members []Member) [][]wire.TopicIDPartition {
	u := newUniform(topics, members)
	u.assignFree()
	for u.balance() {
	}
	u.swapForRacks()
	out := make([][]wire.TopicIDPartition, len(members))
	for i, h := range u.holders {
		for _, p := range h.partitions {
			out[i] = append(out[i], wire.TopicIDPartition{Topic: topics[p.topic].ID, Partition: p.number})
		}
		slices.SortFunc(out[i], Compare)
	}
	return out
}

// uniform is one run of Uniform.
type uniform struct {
	topics  []Topic
	holders []*holder // by the index of the member
	poolsOf [][]*pool // by topic: the pools that subscribe to it
	isKept  [][]bool  // by topic and number: the partition has its member from the last assignment
}

type partition struct {
	topic  int
	number wire.Partition
	had    *holder // in the last assignment; nil: none
}

// holder is a member with its partitions. It gives away the last ones first.
type holder struct {
	index, inPool int
	pool          *pool
	partitions    []partition
}

// pool has the members with the same subscription and rack, as a heap: the first has the fewest
// partitions.
type pool struct {
	rack    string
	topics  []int
	holders []*holder
}

func lessLoaded(a, b *holder) bool {
	return cmp.Or(len(a.partitions)-len(b.partitions), a.index-b.index) < 0
}

func (p *pool) Len() int           { return len(p.holders) }
func (p *pool) Less(i, j int) bool { return lessLoaded(p.holders[i], p.holders[j]) }
func (p *pool) Push(any)           { panic("assignor: the members of a pool are fixed") }
func (p *pool) Pop() any           { panic("assignor: the members of a pool are fixed") }
func (p *pool) Swap(i, j int) {
	p.holders[i], p.holders[j] = p.holders[j], p.holders[i]
	p.holders[i].inPool, p.holders[j].inPool = i, j
}

func (p *pool) subscribes(topic int) bool {
	_, ok := slices.BinarySearch(p.topics, topic)
	return ok
}

// newUniform lets each member keep those of its partitions to which it still subscribes.
func newUniform(topics []Topic, members []Member) *uniform {
	u := &uniform{topics: topics, poolsOf: make([][]*pool, len(topics)), isKept: make([][]bool, len(topics))}
	indexOf := make(map[wire.TopicID]int, len(topics))
	for t := range topics {
		indexOf[topics[t].ID], u.isKept[t] = t, make([]bool, topics[t].Partitions)
	}
	pools := map[string]*pool{}
	for i, m := range members {
		key := keyOf(m.Rack, m.Topics)
		if pools[key] == nil {
			pools[key] = &pool{rack: m.Rack, topics: m.Topics}
			for _, t := range m.Topics {
				u.poolsOf[t] = append(u.poolsOf[t], pools[key])
			}
		}
		h := &holder{index: i, pool: pools[key], inPool: len(pools[key].holders)}
		var far []partition
		for _, has := range m.Has {
			t, exists := indexOf[has.Topic]
			if !exists || int(has.Partition) >= topics[t].Partitions || !h.pool.subscribes(t) || u.isKept[t][has.Partition] {
				continue
			}
			u.isKept[t][has.Partition] = true
			if p := (partition{t, has.Partition, h}); u.isNear(p, h.pool) {
				h.partitions = append(h.partitions, p)
			} else {
				far = append(far, p)
			}
		}
		h.partitions = append(h.partitions, far...)
		h.pool.holders, u.holders = append(h.pool.holders, h), append(u.holders, h)
	}
	for _, p := range pools {
		heap.Init(p)
	}
	return u
}

// isNear reports whether a partition has a replica in the rack of a pool.
func (u *uniform) isNear(p partition, to *pool) bool {
	racks := u.topics[p.topic].Racks
	return to.rack != "" && racks != nil && slices.Contains(racks(p.number), to.rack)
}

// leastLoaded returns the subscriber of a topic with the fewest partitions.
func (u *uniform) leastLoaded(topic int) *holder {
	best := u.poolsOf[topic][0].holders[0]
	for _, p := range u.poolsOf[topic][1:] {
		if lessLoaded(p.holders[0], best) {
			best = p.holders[0]
		}
	}
	return best
}

func (h *holder) add(p partition) {
	h.partitions = append(h.partitions, p)
	heap.Fix(h.pool, h.inPool)
}

// assignFree assigns the partitions without a member. Topics with few subscribers come first, since
// they leave the least choice.
func (u *uniform) assignFree() {
	order, subscribers := make([]int, len(u.topics)), make([]int, len(u.topics))
	for t, pools := range u.poolsOf {
		order[t] = t
		for _, p := range pools {
			subscribers[t] += p.Len()
		}
	}
	slices.SortStableFunc(order, func(a, b int) int { return subscribers[a] - subscribers[b] })
	for _, t := range order {
		for number, isKept := range u.isKept[t] {
			if !isKept && subscribers[t] > 0 {
				u.leastLoaded(t).add(partition{topic: t, number: wire.Partition(number)})
			}
		}
	}
}

// balance moves partitions, always from a member with the most. It reports whether it has moved
// one: another member may be able to give one away then.
func (u *uniform) balance() (hasMoved bool) {
	waiting := slices.SortedStableFunc(slices.Values(u.holders), func(a, b *holder) int { return len(b.partitions) - len(a.partitions) })
	var giving []*holder // those at the present level
	for level := 0; len(waiting)+len(giving) > 0; level-- {
		if len(giving) == 0 {
			level = len(waiting[0].partitions)
		}
		for len(waiting) > 0 && len(waiting[0].partitions) >= level {
			giving, waiting = append(giving, waiting[0]), waiting[1:]
		}
		giving = slices.DeleteFunc(giving, func(h *holder) bool { return !u.giveOne(h) })
		hasMoved = hasMoved || len(giving) > 0
	}
	return hasMoved
}

// nearCandidates is among how many partitions giveOne looks for one in the rack of its receiver.
const nearCandidates = 32

// giveOne moves one partition of a member to a member with at least two fewer, if there is one.
func (u *uniform) giveOne(from *holder) bool {
	chosen, seen := -1, 0
	for i, p := range slices.Backward(from.partitions) {
		to := u.leastLoaded(p.topic)
		if len(to.partitions)+2 > len(from.partitions) {
			continue
		}
		isNear := u.isNear(p, to.pool)
		if chosen < 0 || isNear && (p.had == from) == (from.partitions[chosen].had == from) {
			chosen = i
		}
		if seen++; isNear || to.pool.rack == "" || seen == nearCandidates {
			break
		}
	}
	if chosen < 0 {
		return false
	}
	p := from.partitions[chosen]
	from.partitions = slices.Delete(from.partitions, chosen, chosen+1)
	heap.Fix(from.pool, from.inPool)
	u.leastLoaded(p.topic).add(p)
	return true
}

// swapForRacks exchanges partitions that have a new member anyway, and no replica in its rack. Each
// exchange brings at least one of the two near, and changes no member's number of partitions.
func (u *uniform) swapForRacks() {
	type place struct {
		holder *holder
		at     int
	}
	var all []place
	far := map[*pool][]place{}
	for _, h := range u.holders {
		for i, p := range h.partitions {
			if p.had != h && u.topics[p.topic].Racks != nil && !u.isNear(p, h.pool) {
				all, far[h.pool] = append(all, place{h, i}), append(far[h.pool], place{h, i})
			}
		}
	}
	for len(all) > 0 {
		a := all[0]
		all = all[1:]
		p := &a.holder.partitions[a.at]
		for _, other := range u.poolsOf[p.topic] {
			if u.isNear(*p, a.holder.pool) || !u.isNear(*p, other) {
				continue
			}
			for len(far[other]) > 0 && u.isNear(far[other][0].holder.partitions[far[other][0].at], other) {
				far[other] = far[other][1:] // it was exchanged already
			}
			if len(far[other]) == 0 {
				continue
			}
			if b := far[other][0]; a.holder.pool.subscribes(b.holder.partitions[b.at].topic) {
				*p, b.holder.partitions[b.at] = b.holder.partitions[b.at], *p
				all = append(all, a) // it has another partition now
				break
			}
		}
	}
}
