package control

import (
	"fmt"
	"math"
	"slices"

	"github.com/kraftgo/kraftgo/storage/base/plural"
)

// spreadReplicas is one round of the goal Spread for replicas. The first begins with the moves that
// serve both the topics and the bytes, so that a new broker gets its bytes from all topics,
// and little is copied.
func (p *movePlanner) spreadReplicas(isFirst bool) {
	p.setTargets(asReplica)
	for _, t := range p.topics {
		if isFirst {
			p.evenTopic(asReplica, t, true)
		}
	}
	p.evenBytes()
	p.evenNumbers(asReplica)
}

// spreadLeaders changes the order of replicas. No records are copied for that.
func (p *movePlanner) spreadLeaders() {
	p.setTargets(asLeader)
	for last := -1; last != p.steps; {
		last = p.steps
		p.evenNumbers(asLeader)
	}
}

// evenNumbers evens out each topic, then all topics together, then the write load.
func (p *movePlanner) evenNumbers(r role) {
	for _, t := range p.topics {
		p.evenTopic(r, t, false)
	}
	before := p.steps
	if p.evenOut(&evening{role: r, partitions: p.bySize, total: p.totals()[r]}); p.steps == before {
		p.evenRates(r) // otherwise another round follows
	}
}

func (p *movePlanner) evenTopic(r role, t *planTopic, forBytes bool) {
	if len(t.partitions) > 1 {
		p.evenOut(&evening{role: r, partitions: t.partitions, total: t.total[r], topic: t, forBytes: forBytes})
	}
}

// quota is the range of numbers that count as a broker's share. The cost of another number is the
// square of its distance from the range.
type quota struct{ low, high int64 }

func quotaOf(r role, b *planBroker, total int64) quota {
	const rounding = 1e-6
	exact := b.share[r] * float64(total)
	return quota{int64(exact + rounding), int64(exact + 1 - rounding)}
}

// toAdd returns how the cost rises from n to n+1.
func (q quota) toAdd(n int64) int64 {
	switch {
	case n < q.low:
		return 1 - 2*(q.low-n)
	case n >= q.high:
		return 2*(n-q.high) + 1
	}
	return 0
}

// toRemove returns how the cost falls from n to n-1.
func (q quota) toRemove(n int64) int64 { return q.toAdd(n - 1) }

// change returns how the topic's cost rises if one partition's role goes to another broker.
func (t *planTopic) change(r role, from, to *planBroker) int64 {
	if len(t.partitions) == 1 {
		return 0
	}
	return quotaOf(r, to, t.total[r]).toAdd(t.countOn(r, to)) - quotaOf(r, from, t.total[r]).toRemove(t.countOn(r, from))
}

// evening says what [movePlanner.evenOut] evens out.
type evening struct {
	role       role
	partitions []*movingPartition // the smallest first
	total      int64
	topic      *planTopic // nil: all topics together
	// forBytes allows only moves towards the targets for bytes, and does not prefer small replicas.
	forBytes bool
}

func (e *evening) count(b *planBroker) int64 {
	if e.topic == nil {
		return b.count[e.role]
	}
	return e.topic.countOn(e.role, b)
}

// standing is a broker in an evening: how the cost falls if it gives a partition away, how it rises if
// it gets one, and the partitions that it had at the beginning.
type standing struct {
	*planBroker
	number, gain, cost int64
	list               []*movingPartition
}

func (s *standing) setNumber(e *evening, n int64) {
	q := quotaOf(e.role, s.planBroker, e.total)
	s.number, s.gain, s.cost = n, q.toRemove(n), q.toAdd(n)
}

// evenOut moves roles between brokers while that lowers the cost of their numbers.
func (p *movePlanner) evenOut(e *evening) {
	if !p.mayBeUneven(e) {
		return
	}
	givers, takers := p.standings(e)
	// Level 1 is a move from above a quota to below one. At level 0, one of the two is within its quota.
	// Moves of level -1 come last, since they make further moves necessary.
	for level := int64(1); level >= -1; level-- {
		isDue := func(from, to *standing) bool {
			return from.gain > to.cost && from != to && max(-1, min(from.gain, -to.cost, 1)) == level
		}
		for _, from := range givers {
			if e.role == asLeader {
				p.evenLeader(e, from, isDue)
				continue
			}
			for _, to := range takers {
				if isDue(from, to) {
					p.evenPair(e, from, to, from.list, isDue)
				}
			}
		}
	}
}

// standings returns the brokers that may give and those that may take, the neediest first. Among equals,
// those with more in all give first, and take last.
func (p *movePlanner) standings(e *evening) (givers, takers []*standing) {
	for i := range p.scratch {
		p.scratch[i] = standing{planBroker: p.brokers[i], list: p.scratch[i].list[:0]}
	}
	partitions := e.partitions
	if e.forBytes {
		partitions = slices.SortedFunc(slices.Values(partitions), func(a, b *movingPartition) int { return a.order - b.order })
	}
	for _, q := range partitions {
		for _, b := range q.holders(e.role) {
			s := &p.scratch[b.index]
			if s.number++; !q.Fixed {
				s.list = append(s.list, q)
			}
		}
	}
	highest, lowest := int64(math.MinInt64), int64(math.MaxInt64)
	for i, b := range p.bySurplus {
		s := &p.scratch[b.index]
		s.setNumber(e, s.number)
		highest, lowest = max(highest, s.gain), min(lowest, s.cost)
		if b.surplus = float64(b.count[e.role]) / max(b.share[e.role], 1e-9); e.role == asReplica && b.byteTarget >= smallBytes {
			b.surplus = float64(b.bytes) / b.byteTarget
		}
		for ; i > 0 && p.bySurplus[i-1].surplus > b.surplus; i-- { // the list is nearly sorted
			p.bySurplus[i-1], p.bySurplus[i] = b, p.bySurplus[i-1]
		}
	}
	givers, takers = p.givers[:0], p.takers[:0]
	for i, b := range p.bySurplus {
		if s := &p.scratch[b.index]; s.cost < highest {
			takers = append(takers, s)
		}
		if s := &p.scratch[p.bySurplus[len(p.bySurplus)-1-i].index]; s.gain > lowest && len(s.list) > 0 {
			givers = append(givers, s)
		}
	}
	slices.SortStableFunc(givers, func(a, b *standing) int { return int(b.gain - a.gain) })
	slices.SortStableFunc(takers, func(a, b *standing) int { return int(a.cost - b.cost) })
	p.givers, p.takers = givers, takers
	return givers, takers
}

// evenLeader offers each partition of a leader to its followers, since no other broker can take it.
func (p *movePlanner) evenLeader(e *evening, from *standing, isDue func(from, to *standing) bool) {
	for i, q := range from.list {
		var best *standing
		for _, b := range q.planned[1:] {
			if to := &p.scratch[b.index]; b.isUsable && !b.IsDemoted && isDue(from, to) && (best == nil || to.cost < best.cost) && !slices.Contains(q.Led, b.Broker) &&
				(e.topic != nil || q.topic.change(asLeader, from.planBroker, b) <= 0) {
				best = to
			}
		}
		if best != nil {
			p.evenPair(e, from, best, from.list[i:i+1], isDue)
		}
	}
}

// evenPair moves roles in a list from one broker to another one for as long as that is due.
func (p *movePlanner) evenPair(e *evening, from, to *standing, list []*movingPartition, isDue func(from, to *standing) bool) {
	f, t := from.planBroker, to.planBroker
	for _, q := range list {
		switch room := min(float64(f.bytes)-f.byteTarget, t.byteTarget-float64(t.bytes)); {
		case e.forBytes && room < 0:
			return
		case e.forBytes && float64(q.Bytes) > room, !p.mayShift(e.role, q, f, t):
			continue
		case e.role == asReplica && p.byteChange(f, t, q.Bytes) > 0:
			return // larger ones would do more harm
		case e.topic == nil && q.topic.change(e.role, f, t) > 0:
			continue
		}
		format, noun, of := "spread: broker %d had %s %s, broker %d had %d", "replica", "of the topic"
		if e.role == asLeader {
			format, noun = "leaders: broker %d was preferred for %s %s, broker %d for %d", "partition"
		}
		if e.topic == nil {
			of = "in all"
		}
		p.move(e.role, q, f, t, fmt.Sprintf(format, f.Broker, plural.Count(from.number, noun), of, t.Broker, to.number))
		from.setNumber(e, from.number-1)
		if to.setNumber(e, to.number+1); !isDue(from, to) {
			return
		}
	}
}

// mayBeUneven is false if no move can lower the cost. For a small topic, it counts on few brokers.
func (p *movePlanner) mayBeUneven(e *evening) bool {
	gain := func(b *planBroker) int64 { return quotaOf(e.role, b, e.total).toRemove(e.count(b)) }
	cost := func(b *planBroker) int64 { return quotaOf(e.role, b, e.total).toAdd(e.count(b)) }
	highest, lowest := int64(math.MinInt64), int64(math.MaxInt64)
	if len(e.partitions) <= fewPartitions {
		for _, q := range e.partitions {
			for _, b := range q.holders(e.role) {
				if b.isUsable {
					highest = max(highest, gain(b))
				}
			}
		}
		return highest > 0 || slices.ContainsFunc(p.usable, func(b *planBroker) bool { return quotaOf(e.role, b, e.total).low > 0 && cost(b) < highest })
	}
	for _, b := range p.usable {
		highest, lowest = max(highest, gain(b)), min(lowest, cost(b))
	}
	return highest > lowest
}
