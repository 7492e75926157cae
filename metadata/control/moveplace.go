package control

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/storage/base/plural"
)

// These steps of a plan must find a place for a replica, whatever that does to the balance.

// bestBroker returns the best broker for a replica that leaves the broker from, or for a further
// replica if from is nil. It returns nil if there is none. These rules decide, in this order:
//
//   - the broker's rack has the fewest other replicas of the partition;
//   - its disk has room;
//   - it is on the same rack as the present one;
//   - for a partition that is not small: it has the fewest bytes for the size of its disk;
//   - for the preferred leader: it is the preferred leader of the fewest partitions;
//   - it has the fewest replicas.
func (p *movePlanner) bestBroker(q *movingPartition, from *planBroker) (best *planBroker) {
	var bestRank [6]float64
	for _, b := range p.usable {
		rank := [6]float64{0: float64(q.onRack(b.rack, from)), 5: float64(b.count[asReplica])}
		if best != nil && rank[0] > bestRank[0] || slices.Contains(q.planned, b) {
			continue
		}
		if !b.disk.keeps(b.disk.minFree, q.Bytes) {
			rank[1] = 2
		} else if !b.disk.hasRoom(q.Bytes, nil) {
			rank[1] = 1
		}
		if from != nil && b.rack != from.rack {
			rank[2] = 1
		}
		if q.Bytes >= smallBytes {
			rank[3] = float64(b.bytes) / b.weight
		}
		if from == q.planned[0] {
			rank[4] = float64(b.count[asLeader])
		}
		if best == nil || slices.Compare(rank[:], bestRank[:]) < 0 {
			best, bestRank = b, rank
		}
	}
	return best
}

// changeCounts adds and drops replicas of the partitions that have a Count.
func (p *movePlanner) changeCounts() {
	var short []string // the topic of each partition that cannot get its replicas
	for _, q := range slices.Backward(p.bySize) {
		if q.Count == 0 || q.Fixed {
			continue
		}
		why := fmt.Sprintf("replicas: %d instead of %d", q.Count, len(q.planned))
		for len(q.planned) > q.Count {
			p.dropReplica(q, q.leastNeeded(), why)
		}
		for len(q.planned) < q.Count {
			to := p.bestBroker(q, nil)
			if to == nil {
				short = append(short, q.Topic)
				break
			}
			if !to.disk.keeps(to.disk.minFree/3, q.Bytes) {
				p.problems = append(p.problems, fmt.Sprintf("the disk of broker %d has no free space for a replica of %s:%d", to.Broker, q.Topic, q.Partition))
				return
			}
			q.tally(-1)
			q.planned = append(q.planned, to)
			q.tally(1)
			p.noteStep(q, why)
		}
		q.reasons = slices.Compact(q.reasons)
	}
	if slices.Sort(short); len(short) > 0 {
		p.problems = append(p.problems, fmt.Sprintf("%s of %s cannot get that many replicas: %s %s alive and not cordoned",
			plural.Count(len(short), "partition"), listTopics(slices.Compact(short)), plural.Count(len(p.usable), "broker"), plural.Pick(len(p.usable), "is", "are")))
	}
}

// leastNeeded returns the replica to drop: one that is behind, then one that shares its rack, then
// one on a broker that is not usable, then a follower, then the one on the fullest broker.
func (q *movingPartition) leastNeeded() *planBroker {
	rank := func(b *planBroker) []float64 {
		r := []float64{1: float64(q.onRack(b.rack, b)), 5: float64(b.count[asReplica])}
		if slices.Contains(q.Behind, b.Broker) {
			r[0] = 1
		}
		if !b.isUsable {
			r[2] = 1
		}
		if b != q.planned[0] {
			r[3] = 1
		}
		if q.Bytes >= smallBytes && b.isUsable {
			r[4] = float64(b.bytes) / b.weight
		}
		return r
	}
	return slices.MaxFunc(q.planned, func(a, b *planBroker) int { return slices.Compare(rank(a), rank(b)) })
}

// countStaying counts the replicas of a partition on brokers that are not to be drained.
func (q *movingPartition) countStaying() (n int) {
	for _, b := range q.planned {
		if !b.Drain {
			n++
		}
	}
	return n
}

// dropReplica removes a replica without a replacement. If it was the preferred leader, another
// replica becomes preferred: the one on the broker that is the preferred leader of the fewest
// partitions. Brokers that are to be drained come last.
func (p *movePlanner) dropReplica(q *movingPartition, from *planBroker, why string) {
	q.tally(-1)
	k := slices.Index(q.planned, from)
	q.planned = slices.Delete(q.planned, k, k+1)
	if k == 0 {
		first := 0
		for i, b := range q.planned {
			if q.planned[first].Drain || !b.Drain && b.count[asLeader] < q.planned[first].count[asLeader] {
				first = i
			}
		}
		q.planned[0], q.planned[first] = q.planned[first], q.planned[0]
	}
	q.tally(1)
	p.noteStep(q, why)
}

// drain moves all replicas off the brokers that are to be drained.
func (p *movePlanner) drain() {
	stuck := map[*planBroker][]string{} // the topic of each replica that must stay
	why := func(b *planBroker) string {
		if b.Removed {
			return fmt.Sprintf("replace: broker %d was removed", b.Broker)
		}
		return fmt.Sprintf("drain broker %d", b.Broker)
	}
	for _, q := range p.partitions {
		if q.Fixed || q.countStaying() == len(q.planned) {
			continue
		}
		for _, b := range slices.Clone(q.planned) {
			if !b.Drain {
				continue
			}
			switch to := p.bestBroker(q, b); {
			case to != nil:
				p.move(asReplica, q, b, to, why(b))
			case InternalTopic(q.Topic) && q.countStaying() >= max(1, min(2, p.remainingBrokers)):
				p.dropReplica(q, b, why(b)+": all other brokers that may get replicas have one already, so this one is dropped, and replaced when there is a broker for it")
			default:
				stuck[b] = append(stuck[b], q.Topic)
			}
		}
	}
	for _, b := range p.brokers {
		if topics := stuck[b]; len(topics) > 0 {
			p.problems = append(p.problems, fmt.Sprintf("%s of %s %s assigned to broker %d: all other brokers that may get replicas have %s already",
				plural.Count(len(topics), "replica"), listTopics(slices.Compact(topics)), plural.Pick(len(topics), "stays", "stay"), b.Broker, plural.Pick(len(topics), "this partition", "these partitions")))
		}
	}
}

// maxListedTopics is how many topics a problem names.
const maxListedTopics = 5

func listTopics(names []string) string {
	if len(names) > maxListedTopics {
		return fmt.Sprintf("%s and %s", strings.Join(names[:maxListedTopics], ", "), plural.Count(len(names)-maxListedTopics, "other topic"))
	}
	return strings.Join(names, ", ")
}

// restoreRacks moves replicas that share a rack to racks without a replica of their partition,
// followers first.
func (p *movePlanner) restoreRacks() {
	p.rackless = nil
	var racks []int // that have a usable broker
	for _, b := range p.usable {
		if !slices.Contains(racks, b.rack) {
			racks = append(racks, b.rack)
		}
	}
	for _, q := range p.partitions {
		for !q.Fixed && slices.ContainsFunc(racks, func(rack int) bool { return q.onRack(rack, nil) == 0 }) && p.moveToNewRack(q) {
		}
	}
}

// moveToNewRack moves one replica that shares a rack to a rack without a replica of the partition.
// The result is false if there is no such move. It may use the spare room of a disk, but makes none
// too full.
func (p *movePlanner) moveToNewRack(q *movingPartition) bool {
	var from *planBroker
	for _, b := range slices.Backward(q.planned) {
		if q.onRack(b.rack, b) > 0 {
			from = b
			break
		}
	}
	if from == nil {
		return false
	}
	to := p.bestBroker(q, from)
	if to == nil || q.onRack(to.rack, nil) > 0 {
		return false
	}
	if !to.disk.keeps(to.disk.minFree, q.Bytes) && !to.disk.hasRoom(q.Bytes, from.disk) {
		p.rackless = append(p.rackless, q.Topic)
		return false
	}
	q.mendsRacks = true
	p.move(asReplica, q, from, to, fmt.Sprintf("racks: %d replicas share %s, none is in %s", q.onRack(from.rack, nil), rackName(from.Rack), rackName(to.Rack)))
	return true
}

func rackName(r string) string {
	if r == "" {
		return "no rack"
	}
	return "rack " + r
}
