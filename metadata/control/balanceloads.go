package control

import (
	"fmt"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/condition"
	"github.com/kraftgo/kraftgo/wire"
)

// LoadReport is what a broker tells the balancer: its disks, and the partitions that it leads.
type LoadReport struct {
	Disk   DiskInPlan  `json:"Disk"`
	Topics []TopicLoad `json:"Topics"`
	// Yielding is the size of the tiered files that the broker gives up when its disks need room.
	Yielding int64 `json:"Yielding,omitempty"`
}

// TopicLoad has four numbers for each partition: its index, bytes, start offset and end offset.
type TopicLoad struct {
	Topic      wire.TopicID `json:"Topic"`
	Partitions [][4]int64   `json:"Partitions"`
}

// partitionLoad is what the reports so far say of a partition.
type partitionLoad struct {
	bytes, end int64
	rate       float64 // bytes a second, averaged over some reports
}

// loads has what the brokers have reported.
type loads struct {
	at         time.Time
	disks      map[wire.BrokerID]DiskInPlan
	partitions map[wire.TopicID][]partitionLoad // bytes is -1 if no broker has reported the partition
}

// update takes the reports of all brokers. A partition that changes its leader may be in none.
func (l *loads) update(now time.Time, m *metadata.Image, reports map[wire.BrokerID]LoadReport) {
	seconds, last := now.Sub(l.at).Seconds(), l.partitions
	*l = loads{now, map[wire.BrokerID]DiskInPlan{}, make(map[wire.TopicID][]partitionLoad, m.TopicCount())}
	m.Topics(func(t *metadata.Topic) bool {
		list := last[t.ID]
		for len(list) < len(t.Partitions) {
			list = append(list, partitionLoad{bytes: -1})
		}
		l.partitions[t.ID] = list
		return true
	})
	for id, r := range reports {
		l.disks[id] = r.Disk
		for _, reported := range r.Topics {
			t := m.TopicByID(reported.Topic)
			for _, numbers := range reported.Partitions {
				i, bytes, start, end := numbers[0], numbers[1], numbers[2], numbers[3]
				if t == nil || i < 0 || i >= int64(len(t.Partitions)) || t.Partitions[i].Leader != id {
					continue
				}
				p := &l.partitions[t.ID][i]
				if p.bytes >= 0 && seconds > 0 {
					written := float64(max(0, end-p.end)) * float64(bytes) / float64(max(1, end-start))
					p.rate += (written/seconds - p.rate) / 4
				}
				p.bytes, p.end = bytes, end
			}
		}
	}
}

// of returns the load of a partition; bytes is -1 if it is not known.
func (l *loads) of(topic wire.TopicID, p wire.Partition) partitionLoad {
	if list := l.partitions[topic]; int(p) < len(list) {
		return list[p]
	}
	return partitionLoad{bytes: -1}
}

// forPlan describes the cluster to [PlanMoves]. Moves that are under way count as complete.
func (l *loads) forPlan(m *metadata.Image) (brokers []BrokerInPlan, partitions []PartitionInPlan) {
	notes := map[wire.TopicIDPartition]moveNote{}
	eachNoted(m, func(r metadata.Resource, t *metadata.Topic, p wire.Partition) {
		if t != nil && p >= 0 {
			notes[wire.TopicIDPartition{Topic: t.ID, Partition: p}], _ = moveNotes.Read(m, r.Name) // no move begins while one is unreadable
		}
	})
	arriving, leaving := map[wire.BrokerID]int64{}, map[wire.BrokerID]int64{} // bytes
	partitions = make([]PartitionInPlan, 0, m.PartitionCount())
	m.Topics(func(t *metadata.Topic) bool {
		isLeftAlone := IsLeftAlone(m, t)
		for i := range wire.Partition(len(t.Partitions)) {
			p, load := &t.Partitions[i], l.of(t.ID, i)
			q := PartitionInPlan{Topic: t.Name, Partition: i, Replicas: p.Replicas, Bytes: max(0, load.bytes), Rate: int64(load.rate), Fixed: isLeftAlone || load.bytes < 0}
			if p.Reassigning() {
				q.Replicas, q.Fixed = without(p.Replicas, p.Removing), true
				for _, id := range p.Adding {
					arriving[id] += q.Bytes
				}
				for _, id := range p.Removing {
					leaving[id] += q.Bytes
				}
			}
			if n, ok := notes[wire.TopicIDPartition{Topic: t.ID, Partition: i}]; ok {
				q.Left, q.Led = without(n.Seen, q.Replicas), n.Led
			}
			partitions = append(partitions, q)
		}
		return true
	})
	m.Brokers(func(b *metadata.BrokerInfo) bool {
		disk, isReported := l.disks[b.Broker]
		disk.Arriving, disk.Freeing = arriving[b.Broker], disk.Freeing+leaving[b.Broker]
		conditions := ConditionsOf(m, b)
		verdict := conditions.For(condition.NewReplicas)
		if verdict == condition.LastResort {
			// It gives replicas away, and gets none: a lack of inodes or a quota does not show in Free.
			disk.Arriving = disk.Total
		}
		note := sparing(m, b.Broker)
		brokers = append(brokers, BrokerInPlan{
			Broker: b.Broker, Rack: rackOf(b), Usable: isReported && b.Live() && verdict != condition.No && note != emptied, IsDemoted: note == demoted, Disk: disk,
			IsFull: conditions.Has(condition.OutOfSpace),
		})
		return true
	})
	return brokers, partitions
}

// diskKey is the same for brokers on one disk.
func (l *loads) diskKey(id wire.BrokerID) string {
	if d := l.disks[id]; d.ID != "" {
		return d.ID
	}
	return fmt.Sprint("of broker ", id)
}

// drift returns why a plan is worth its moves, or "". It is if it brings a broker nearer to its share
// that is further from it than the tolerance, and than a least amount.
func drift(plan MovePlan, s BalancerSettings) string {
	if i := slices.IndexFunc(plan.Moves, func(m Move) bool { return m.MendsRacks }); i >= 0 {
		return fmt.Sprintf("replicas of %s:%d share a rack", plan.Moves[i].Topic, plan.Moves[i].Partition)
	}
	for _, measure := range s.measures() {
		worst, why := int64(0), ""
		for _, b := range plan.Brokers {
			target := measure.of(b.Target)
			if distance := abs(measure.of(b.Before) - target); distance > worst && measure.isOff(b.Before, target) && measure.improves(b.Before, b.After, target) {
				worst, why = distance, fmt.Sprintf("broker %d has %s of its share of %s", b.Broker, percentOf(measure.of(b.Before), float64(target)), measure.name)
			}
		}
		if why != "" {
			return why
		}
	}
	return ""
}

// measure is a quantity of which each broker has a share, with its tolerance in percent and as a least amount.
type measure struct {
	name    string
	of      func(Load) int64
	percent int
	least   int64
}

func (s BalancerSettings) measures() []measure {
	return []measure{
		{"bytes", func(l Load) int64 { return l.Bytes }, s.TolerancePercent, s.ToleranceBytes},
		{"replicas", func(l Load) int64 { return l.Replicas }, s.TolerancePercent, 2},
		{"leaders", func(l Load) int64 { return l.Leaders }, s.TolerancePercent, 2},
		{"write load", func(l Load) int64 { return l.Rate }, 4 * s.TolerancePercent, 4 * smallRate},
	}
}

func (m measure) isOff(l Load, target int64) bool {
	return abs(m.of(l)-target) > max(m.least, target*int64(m.percent)/100)
}

func (m measure) improves(before, after Load, target int64) bool {
	return abs(m.of(before)-target)-abs(m.of(after)-target) > m.least/2
}
