package control

import (
	"maps"
	"slices"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/condition"
	"github.com/kraftgo/kraftgo/wire"
)

// chooser chooses brokers for single replicas. It prefers racks with the fewest replicas of the
// partition, and there the broker with the fewest replicas. Each chosen broker counts as having the
// new replica from then on.
type chooser struct {
	live         []*metadata.BrokerInfo // the brokers that can copy a replica now, sorted by id
	rack         map[wire.BrokerID]string
	replicaCount map[wire.BrokerID]int // number of replicas, including those that are being added

	// The caller may set these two before each call of pickBroker.
	successor wire.BrokerID            // is chosen unless another broker has a better rack; NoBroker: there is none
	hasRoom   func(wire.BrokerID) bool // nil: all brokers have
}

func newChooser(m *metadata.Image) *chooser {
	c := &chooser{live: brokersFor(m, condition.NewReplicas, condition.Yes), rack: map[wire.BrokerID]string{}, replicaCount: map[wire.BrokerID]int{}, successor: wire.NoBroker}
	m.Brokers(func(b *metadata.BrokerInfo) bool { c.rack[b.Broker] = rackOf(b); return true })
	m.Topics(func(t *metadata.Topic) bool {
		for i := range t.Partitions {
			for _, id := range without(t.Partitions[i].Replicas, t.Partitions[i].Removing) {
				c.replicaCount[id]++
			}
		}
		return true
	})
	return c
}

// pickBroker returns a broker for one more replica of a partition; NoBroker if there is none. The
// parameter others has the brokers with the partition's other replicas. pickBroker chooses neither
// these brokers nor those in the parameter avoid. The parameter rack is the rack of the replica
// that is replaced. Of several racks with equally many replicas of the partition, this rack is
// preferred.
func (c *chooser) pickBroker(others, avoid []wire.BrokerID, rack string) wire.BrokerID {
	free := func(b *metadata.BrokerInfo) bool {
		return !slices.Contains(others, b.Broker) && !slices.Contains(avoid, b.Broker) && (c.hasRoom == nil || c.hasRoom(b.Broker))
	}
	if !slices.ContainsFunc(c.live, free) {
		return wire.NoBroker // for example if all brokers have the partition
	}
	perRack := map[string]int{}
	for _, id := range others {
		perRack[c.rack[id]]++
	}
	best := wire.NoBroker
	better := func(a, b wire.BrokerID) bool {
		ra, rb := c.rack[a], c.rack[b]
		switch {
		case perRack[ra] != perRack[rb]:
			return perRack[ra] < perRack[rb]
		case a == c.successor || b == c.successor:
			return a == c.successor
		case (ra == rack) != (rb == rack):
			return ra == rack
		}
		return c.replicaCount[a] < c.replicaCount[b]
	}
	for _, b := range c.live {
		if free(b) && (best == wire.NoBroker || better(b.Broker, best)) {
			best = b.Broker
		}
	}
	if best != wire.NoBroker {
		c.replicaCount[best]++
	}
	return best
}

// AddMissingReplicas plans further replicas for topics that have fewer than their target, for
// example since there were too few brokers when they were created. When a topic has reached its
// target, the target is removed, so that the topic gets no further replicas if an operator removes
// some. The order of the replicas is chosen so that all brokers are the preferred leaders of
// equally many partitions, as far as the changed partitions allow it.
func AddMissingReplicas(m *metadata.Image) []metadata.Record {
	var records []metadata.Record
	var brokers *chooser
	liveCount := -1 // number of live brokers; -1: not counted yet
	m.Topics(func(t *metadata.Topic) bool {
		if t.TargetReplicas == 0 {
			return true
		}
		if liveCount < 0 {
			liveCount = len(m.Live())
		}
		fewest, list := replicationFactor(t), []Reassignment(nil)
		if fewest >= int(t.TargetReplicas) {
			records = append(records, &metadata.TargetReplicas{Topic: t.ID})
			return true
		}
		if fewest >= liveCount { // the usual case while there are too few brokers
			return true
		}
		if brokers == nil {
			brokers = newChooser(m)
		}
		for i := range t.Partitions {
			p := &t.Partitions[i]
			if p.Reassigning() || p.Leader == wire.NoBroker || len(p.Replicas) >= int(t.TargetReplicas) {
				continue
			}
			replicas := slices.Clone(p.Replicas)
			for len(replicas) < int(t.TargetReplicas) {
				id := brokers.pickBroker(replicas, nil, "")
				if id == wire.NoBroker {
					break
				}
				replicas = append(replicas, id)
			}
			if len(replicas) > len(p.Replicas) {
				list = append(list, Reassignment{Topic: t.Name, Partition: wire.Partition(i), Replicas: replicas})
			}
		}
		brokers.evenLeaders(t, list)
		records = append(records, reassignUnchecked(m, list)...)
		return true
	})
	return records
}

// evenLeaders changes the order of replicas in the planned reassignments of a topic, so that its
// preferred leaders are spread more evenly over the brokers. A live replica becomes the first one
// of its partition if its broker is the preferred leader of at least two partitions fewer than the
// broker of the present first replica. This is repeated until there is no such replica. Without
// evenLeaders, the cluster's first broker would stay the preferred leader of all partitions, and
// would be the coordinator of all groups.
func (c *chooser) evenLeaders(t *metadata.Topic, list []Reassignment) {
	preferredCount := map[wire.BrokerID]int{}
	for i := range t.Partitions {
		// The partitions in the list still have the same first replica: new replicas were added at
		// the end.
		preferredCount[t.Partitions[i].Replicas[0]]++
	}
	for moved := true; moved; { // this loop ends, since each exchange reduces the difference between two brokers
		moved = false
		for _, q := range list {
			best := 0
			for k, id := range q.Replicas {
				isLive := slices.ContainsFunc(c.live, func(b *metadata.BrokerInfo) bool { return b.Broker == id })
				if isLive && preferredCount[id] < preferredCount[q.Replicas[best]] {
					best = k
				}
			}
			first, next := q.Replicas[0], q.Replicas[best]
			if preferredCount[first]-preferredCount[next] < 2 {
				continue
			}
			preferredCount[first]--
			preferredCount[next]++
			q.Replicas[0], q.Replicas[best] = next, first
			moved = true
		}
	}
}

// replicationFactor returns the number of replicas of a topic's partitions, without those that are
// being added or removed; the lowest number, if they differ.
func replicationFactor(t *metadata.Topic) int {
	fewest := -1
	for i := range t.Partitions {
		p := &t.Partitions[i]
		if n := len(without(p.Replicas, union(p.Adding, p.Removing))); fewest < 0 || n < fewest {
			fewest = n
		}
	}
	return fewest
}

// SecondReplicaSetting is the broker setting for the time after which a broker counts for [Rebuild.Away].
const SecondReplicaSetting = "cluster.replica.rebuild.second.ms"

// Rebuild says which replicas are replaced by new ones on other brokers. Those of a broker with a live
// successor always are.
type Rebuild struct {
	// Lost are the brokers that have been fenced or unregistered for so long that all their replicas
	// are to be replaced.
	Lost []wire.BrokerID
	// Away are the brokers that have been so for a shorter time. A partition of three or more replicas
	// that has all but one on them gets a second one.
	Away []wire.BrokerID
	// Limit is the maximum number of partitions that get new replicas at a time, so that the copying
	// leaves room for clients.
	Limit int
	Room  *Room
}

// ReplaceLostReplicas is [Rebuild.Plan] with only these two fields.
func ReplaceLostReplicas(m *metadata.Image, lost []wire.BrokerID, limit int) []metadata.Record {
	return Rebuild{Lost: lost, Limit: limit}.Plan(m)
}

// Plan plans that lost replicas are replaced, first those of the partitions that are down to one of
// three or more. A partition without a leader is left as it is, and so is a partition for which there is no
// other broker with room. If possible, the new replica is on the successor of the old one's broker, or
// else on its rack.
//
// A reassignment that a client requested is left as it is too, unless one of the requested replicas
// is on a lost broker. Such a reassignment might never end. So another broker gets this replica. If
// there is no other broker, one of the replicas that were to be removed stays instead.
func (r Rebuild) Plan(m *metadata.Image) []metadata.Record {
	successors := Takeovers(m)
	r.Lost = union(r.Lost, slices.Sorted(maps.Keys(successors)))
	if r.Away = union(r.Away, r.Lost); len(r.Away) == 0 {
		return nil
	}
	running := 0                                // number of partitions whose lost replicas are being replaced
	var urgent, waiting []wire.TopicIDPartition // partitions with a replica to replace
	m.Topics(func(t *metadata.Topic) bool {
		for i := range t.Partitions {
			switch p := &t.Partitions[i]; {
			case p.Leader == wire.NoBroker: // nothing is copied, so the partition does not count for the limit
			case len(r.toReplace(p)) > 0 && len(p.ISR) == 1 && len(p.Replicas)-len(p.Adding) > 2:
				urgent = append(urgent, wire.TopicIDPartition{Topic: t.ID, Partition: wire.Partition(i)})
			case len(r.toReplace(p)) > 0:
				waiting = append(waiting, wire.TopicIDPartition{Topic: t.ID, Partition: wire.Partition(i)})
			case len(p.Removing) > 0 && len(without(p.Removing, r.Away)) == 0: // most likely begun by this function
				running++
			}
		}
		return true
	})
	all := append(urgent, waiting...)
	if len(all) == 0 || running >= r.Limit {
		return nil
	}
	brokers := newChooser(m)
	var list []Reassignment
	for _, id := range all {
		if len(list) == r.Limit-running {
			break
		}
		t := m.TopicByID(id.Topic)
		p := &t.Partitions[id.Partition]
		if replicas := r.replace(brokers, successors, id, p); !slices.Equal(replicas, without(p.Replicas, p.Removing)) {
			list = append(list, Reassignment{Topic: t.Name, Partition: id.Partition, Replicas: replicas})
		}
	}
	return reassignUnchecked(m, list)
}

// toReplace returns the replicas of a partition that are to be replaced now.
func (r Rebuild) toReplace(p *metadata.PartitionInfo) []wire.BrokerID {
	if lost := intersect(without(p.Replicas, p.Removing), r.Lost); len(lost) > 0 {
		return lost
	}
	away := intersect(p.Replicas, r.Away)
	if p.Reassigning() || len(away) < 2 || len(away) < len(p.Replicas)-1 {
		return nil
	}
	// An eligible replica has all committed records, so it is the better one to wait for.
	return append(without(away, p.ELR), away...)[:1]
}

// replace returns the replicas that a partition is to have.
func (r Rebuild) replace(brokers *chooser, successors map[wire.BrokerID]wire.BrokerID, id wire.TopicIDPartition, p *metadata.PartitionInfo) []wire.BrokerID {
	replicas, lost := without(p.Replicas, p.Removing), r.toReplace(p)
	leaving := without(p.Removing, r.Lost)
	brokers.hasRoom = func(b wire.BrokerID) bool { return r.Room.fits(b, id) }
	for k, old := range replicas {
		if !slices.Contains(lost, old) {
			continue
		}
		next, hasSuccessor := successors[old]
		if brokers.successor = next; !hasSuccessor {
			brokers.successor = wire.NoBroker
		}
		if !slices.Contains(leaving, brokers.successor) {
			next = brokers.pickBroker(without(replicas, lost), union(lost, leaving), brokers.rack[old])
		}
		if next == wire.NoBroker && len(leaving) > 0 {
			next = leaving[0]
		}
		if slices.Contains(leaving, next) {
			replicas[k], leaving = next, without(leaving, []wire.BrokerID{next})
		} else if next != wire.NoBroker {
			replicas[k] = next
			r.Room.take(next, id)
		}
	}
	return replicas
}

// IsReplacingLost reports whether a partition is being reassigned off brokers that are all
// unregistered or fenced, as [ReplaceLostReplicas] plans it.
func IsReplacingLost(m *metadata.Image, p *metadata.PartitionInfo) bool {
	return len(p.Removing) > 0 && !slices.ContainsFunc(p.Removing, func(id wire.BrokerID) bool {
		b := m.Broker(id)
		return b != nil && !b.Fenced
	})
}

// reassignUnchecked plans reassignments that no client requested. They need no check: the callers
// put new replicas only on brokers that may have them, and leave the other replicas where they are.
func reassignUnchecked(m *metadata.Image, list []Reassignment) []metadata.Record {
	records, _ := reassign(m, list, func(string) bool { return false }, func(*metadata.PartitionInfo, Reassignment) *Refusal { return nil })
	return records
}

// UnregisteredReplicaHolders returns the brokers that have replicas but are not registered any
// more, sorted by id.
func UnregisteredReplicaHolders(m *metadata.Image) []wire.BrokerID {
	known := map[wire.BrokerID]bool{}
	m.Brokers(func(b *metadata.BrokerInfo) bool { known[b.Broker] = true; return true })
	var out []wire.BrokerID
	m.Topics(func(t *metadata.Topic) bool {
		for i := range t.Partitions {
			for _, id := range t.Partitions[i].Replicas {
				if !known[id] {
					known[id] = true // return each broker once
					out = append(out, id)
				}
			}
		}
		return true
	})
	slices.Sort(out)
	return out
}
