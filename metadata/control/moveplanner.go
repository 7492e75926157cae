package control

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/kraftgo/kraftgo/wire"
)

// role is what a broker holds of a partition: a replica, or the place of the preferred leader.
type role int

const (
	asReplica role = iota
	asLeader
	roles
)

// movePlanner is the state of a plan while it is being made.
type movePlanner struct {
	limits           BalanceLimits
	brokers          []*planBroker // sorted by id
	usable           []*planBroker // those that may get replicas
	remainingBrokers int           // number of brokers that are neither drained nor removed, usable or not
	racks            int
	partitions       []*movingPartition // sorted by topic and number
	bySize           []*movingPartition // the same, the smallest first
	topics           []*planTopic       // the largest first

	// These are reused by the method standings.
	scratch        []standing // by the index of the broker
	givers, takers []*standing
	bySurplus      []*planBroker // the usable ones

	problems []string
	rackless []string // the topic of each partition whose racks cannot be mended for lack of room
	steps    int      // number of moves so far
	examined int      // number of checks whether a move is allowed; a test checks that it is not too high
}

// planBroker is a broker with what it holds after all moves that were planned so far.
type planBroker struct {
	BrokerInPlan
	index    int // in movePlanner.brokers
	rack     int
	isUsable bool
	disk     *planDisk
	weight   float64 // its part of its disk
	before   Load
	surplus  float64 // orders movePlanner.bySurplus

	bytes       int64
	count, rate [roles]int64

	// The targets are set by setTargets. The field share is its part of all replicas, and of all leaders.
	byteTarget        float64
	rateTarget, share [roles]float64
}

func (b *planBroker) load() Load {
	return Load{Bytes: b.bytes, Rate: b.rate[asReplica], Replicas: b.count[asReplica], Leaders: b.count[asLeader]}
}

// planTopic is a topic in a plan.
type planTopic struct {
	partitions []*movingPartition // the smallest first
	bytes      int64
	total      [roles]int64 // on usable brokers; set by setTargets
	// counts has a number for each broker. It is nil for a topic with few partitions, where counting
	// is cheaper than the memory.
	counts [][roles]int32
}

// fewPartitions is the most partitions of a topic without planTopic.counts.
const fewPartitions = 8

// countOn returns how many partitions of the topic a broker holds in a role.
func (t *planTopic) countOn(r role, b *planBroker) (n int64) {
	if t.counts != nil {
		return int64(t.counts[b.index][r])
	}
	for _, q := range t.partitions {
		if slices.Contains(q.holders(r), b) {
			n++
		}
	}
	return n
}

// movingPartition is a partition whose replicas the plan may change.
type movingPartition struct {
	*PartitionInPlan
	topic                 *planTopic
	order                 int           // its index in movePlanner.partitions
	planned               []*planBroker // the replicas after all moves that were planned so far
	reasons               []string      // a reason for each of these moves
	mendsRacks, makesRoom bool
}

func (q *movingPartition) holders(r role) []*planBroker {
	if r == asLeader {
		return q.planned[:1]
	}
	return q.planned
}

// onRack counts the replicas on a rack, without that on the broker except, which may be nil.
func (q *movingPartition) onRack(rack int, except *planBroker) (n int) {
	for _, b := range q.planned {
		if b.rack == rack && b != except {
			n++
		}
	}
	return n
}

// tally adds the partition to the figures of its brokers (sign 1), or takes it out (-1).
func (q *movingPartition) tally(sign int64) {
	for r := range roles {
		for _, b := range q.holders(r) {
			b.count[r] += sign
			b.rate[r] += sign * q.Rate
			if q.topic.counts != nil {
				q.topic.counts[b.index][r] += int32(sign)
			}
			if r == asReplica {
				b.bytes += sign * q.Bytes
				b.disk.free -= sign * q.Bytes
			}
		}
	}
}

// shift gives the role of one broker to another one. With the two exchanged, it undoes that.
func (q *movingPartition) shift(r role, from, to *planBroker) {
	q.tally(-1)
	k := slices.Index(q.planned, from)
	if r == asLeader {
		q.planned[slices.Index(q.planned, to)] = from
	}
	q.planned[k] = to
	q.tally(1)
}

// move is shift, as a step of the plan.
func (p *movePlanner) move(r role, q *movingPartition, from, to *planBroker, why string) {
	q.shift(r, from, to)
	p.noteStep(q, why)
}

func (p *movePlanner) noteStep(q *movingPartition, why string) {
	q.reasons = append(q.reasons, why)
	p.steps++
}

// mayTake reports whether a replica can move between two brokers without harm to racks and disks.
func (p *movePlanner) mayTake(q *movingPartition, from, to *planBroker) bool {
	p.examined++
	return !q.Fixed && !slices.Contains(q.planned, to) && slices.Contains(q.planned, from) && (!to.IsDemoted || q.planned[0] != from) &&
		(from.IsFull || q.keepsRacks(from, to)) && to.disk.hasRoom(q.Bytes, from.disk)
}

// keepsRacks reports whether the replicas are spread over the racks no worse after a move.
func (q *movingPartition) keepsRacks(from, to *planBroker) bool {
	return from.rack == to.rack || q.onRack(to.rack, from) <= q.onRack(from.rack, from)
}

// mayShift reports whether a role may go to another broker for the sake of balance.
func (p *movePlanner) mayShift(r role, q *movingPartition, from, to *planBroker) bool {
	if r == asLeader {
		return !q.Fixed && q.planned[0] == from && slices.Contains(q.planned, to) && !to.IsDemoted && !slices.Contains(q.Led, to.Broker)
	}
	return p.mayTake(q, from, to) && !slices.Contains(q.Left, to.Broker)
}

func newMovePlanner(brokers []BrokerInPlan, partitions []PartitionInPlan, limits BalanceLimits) *movePlanner {
	p := &movePlanner{limits: BalanceLimits{cmp.Or(limits.TolerancePercent, 10), cmp.Or(limits.DiskPercent, defaultDiskPercent)}}
	p.addPartitions(partitions, p.addBrokers(brokers, partitions))
	for _, b := range p.brokers {
		b.before = b.load()
	}
	p.measureDisks()
	p.scratch, p.bySurplus = make([]standing, len(p.brokers)), slices.Clone(p.usable)
	return p
}

// addBrokers also adds the brokers that only the partitions name, as not usable.
func (p *movePlanner) addBrokers(brokers []BrokerInPlan, partitions []PartitionInPlan) map[wire.BrokerID]*planBroker {
	byID := map[wire.BrokerID]*planBroker{}
	for _, b := range brokers {
		byID[b.Broker] = &planBroker{BrokerInPlan: b, isUsable: b.Usable && !b.Drain}
		if !b.Drain && !b.Removed {
			p.remainingBrokers++
		}
	}
	for i := range partitions {
		for _, id := range partitions[i].Replicas {
			if byID[id] == nil {
				byID[id] = &planBroker{BrokerInPlan: BrokerInPlan{Broker: id}}
			}
		}
	}
	p.brokers = slices.SortedFunc(maps.Values(byID), func(a, b *planBroker) int { return cmp.Compare(a.Broker, b.Broker) })
	racks, disks := map[string]int{}, map[string]*planDisk{}
	for i, b := range p.brokers {
		if _, ok := racks[b.Rack]; !ok {
			racks[b.Rack] = len(racks)
		}
		if b.Disk.ID == "" || disks[b.Disk.ID] == nil {
			disks[b.Disk.ID] = &planDisk{}
		}
		b.index, b.rack, b.disk = i, racks[b.Rack], disks[b.Disk.ID]
		if b.isUsable {
			p.usable, b.disk.usable = append(p.usable, b), append(b.disk.usable, b)
		}
	}
	p.racks = len(racks)
	return byID
}

func (p *movePlanner) addPartitions(partitions []PartitionInPlan, byID map[wire.BrokerID]*planBroker) {
	all := make([]movingPartition, len(partitions))
	for i := range partitions {
		q := &all[i]
		q.PartitionInPlan, q.planned = &partitions[i], make([]*planBroker, len(partitions[i].Replicas))
		for k, id := range q.Replicas {
			q.planned[k] = byID[id]
		}
		if len(q.planned) > 0 {
			p.partitions = append(p.partitions, q)
		}
	}
	slices.SortFunc(p.partitions, func(a, b *movingPartition) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	for i, q := range p.partitions {
		if i == 0 || q.Topic != p.partitions[i-1].Topic {
			p.topics = append(p.topics, &planTopic{})
		}
		q.topic, q.order = p.topics[len(p.topics)-1], i
	}
	p.bySize = slices.Clone(p.partitions)
	slices.SortFunc(p.bySize, func(a, b *movingPartition) int { return cmp.Or(cmp.Compare(a.Bytes, b.Bytes), a.order-b.order) })
	for _, q := range p.bySize {
		q.topic.partitions, q.topic.bytes = append(q.topic.partitions, q), q.topic.bytes+q.Bytes
	}
	for _, t := range p.topics {
		if len(t.partitions) > fewPartitions {
			t.counts = make([][roles]int32, len(p.brokers))
		}
	}
	for _, q := range p.partitions {
		q.tally(1)
	}
	slices.SortStableFunc(p.topics, func(a, b *planTopic) int { return cmp.Compare(b.bytes, a.bytes) })
}

// listsOf returns, by the index of each broker, the movable partitions that it holds in a role. They
// keep their order. Later moves do not update the lists, so a step repeats until nothing moves.
func (p *movePlanner) listsOf(r role, partitions []*movingPartition) [][]*movingPartition {
	lists := make([][]*movingPartition, len(p.brokers))
	for _, q := range partitions {
		for _, b := range q.holders(r) {
			if !q.Fixed {
				lists[b.index] = append(lists[b.index], q)
			}
		}
	}
	return lists
}

// result returns the partitions whose replicas have changed.
func (p *movePlanner) result() MovePlan {
	out := MovePlan{Problems: p.problems}
	for _, q := range p.partitions {
		if len(q.reasons) == 0 {
			continue
		}
		to := make([]wire.BrokerID, len(q.planned))
		for k, b := range q.planned {
			to[k] = b.Broker
		}
		added := len(without(to, q.Replicas))
		if added == 0 && len(to) == len(q.Replicas) && to[0] == q.Replicas[0] {
			continue // later steps have undone the first
		}
		out.Moves = append(out.Moves, Move{PartitionInPlan: *q.PartitionInPlan, To: to, Why: q.reasons, BytesToCopy: q.Bytes * int64(added), MendsRacks: q.mendsRacks, MakesRoom: q.makesRoom})
	}
	totals := p.totals()
	for _, b := range p.brokers {
		part := func(r role) int64 { return int64(math.Round(b.share[r] * float64(totals[r]))) }
		target := Load{Bytes: int64(b.byteTarget), Rate: int64(b.rateTarget[asReplica]), Replicas: part(asReplica), Leaders: part(asLeader)}
		out.Brokers = append(out.Brokers, BrokerLoad{Broker: b.Broker, Before: b.before, After: b.load(), Target: target})
	}
	return out
}

// totals counts the replicas and the leaders on usable brokers.
func (p *movePlanner) totals() (n [roles]int64) {
	for _, b := range p.usable {
		n[asReplica] += b.count[asReplica]
		n[asLeader] += b.count[asLeader]
	}
	return n
}

func abs(n int64) int64 { return max(n, -n) }
