package control

import (
	"maps"
	"math"
	"slices"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/condition"
	"github.com/kraftgo/kraftgo/wire"
)

// placeReplicas chooses brokers for the replicas of new partitions of one topic. The parameter
// count is the number of new partitions, and the parameter replicas is the number of replicas of
// each. There must be at least as many brokers as replicas. The parameter existing has the replicas
// of the topic's present partitions, which do not move.
//
//   - All brokers are in an order in which neighbours are on different racks, as far as possible.
//     The search for each leader begins one broker later in this order than the search before. The
//     parameter seed decides where the first search begins.
//   - Each leader goes to the broker that leads the fewest partitions of the topic. Of several such
//     brokers, it goes to one with the fewest replicas of the topic, and of these to the first one
//     that the search finds.
//   - Each follower goes to a rack without a replica of the partition, if there is one, and there
//     to the broker with the fewest replicas. If several brokers have equally few, the first one
//     after the leader in the order is chosen. After each n partitions, where n is the number of
//     brokers, the search begins one broker further from the leader. Otherwise the partitions that
//     one broker leads would tend to have their followers on the same few brokers.
//   - At the end, followers move from brokers with the most replicas to those with the fewest, as
//     far as the racks allow it.
//
// Brokers that are a last resort, such as those that are down, get replicas only if there are fewer
// better brokers than replicas. They come last in the lists of replicas.
func placeReplicas(m *metadata.Image, brokers []*metadata.BrokerInfo, seed uint64, existing [][]wire.BrokerID, count, replicas int) [][]wire.BrokerID {
	priority := map[wire.BrokerID]int{}
	for _, b := range brokers {
		priority[b.Broker] = ConditionsOf(m, b).Priority(condition.NewReplicas)
	}
	ascending := slices.Sorted(maps.Values(priority))
	highest, lowestNeeded := ascending[len(brokers)-1], ascending[len(brokers)-replicas]
	brokers = filter(brokers, func(b *metadata.BrokerInfo) bool { return priority[b.Broker] >= lowestNeeded })
	p := placement{order: interleaveRacks(brokers), indexByID: map[wire.BrokerID]int{}}
	n := len(p.order)
	p.leaderCount, p.replicaCount, p.rack = make([]int, n), make([]int, n), make([]int, n)
	racks := map[string]int{}
	for i, b := range p.order {
		p.indexByID[b.Broker] = i
		p.priority = append(p.priority, priority[b.Broker])
		if _, ok := racks[rackOf(b)]; !ok {
			racks[rackOf(b)] = len(racks)
		}
		p.rack[i] = racks[rackOf(b)]
	}
	p.rackCount = len(racks)
	for _, ids := range existing {
		for k, id := range ids {
			if i, here := p.indexByID[id]; here {
				p.replicaCount[i]++
				if k == 0 {
					p.leaderCount[i]++
				}
			}
		}
	}
	chosen := make([][]int, count) // for each new partition the indexes of its brokers in p.order, the leader first
	mayLead := func(i int) bool { return p.priority[i] == highest }
	// All leaders are chosen first, so that p.replicaCount includes them when the followers are
	// chosen.
	for i := range chosen {
		from := int((seed + uint64(len(existing)+i)) % uint64(n))
		fewest := p.leaderCount[p.leastLoaded(from, p.leaderCount, mayLead)]
		leader := p.leastLoaded(from, p.replicaCount, func(i int) bool { return mayLead(i) && p.leaderCount[i] == fewest })
		p.leaderCount[leader]++
		p.replicaCount[leader]++
		chosen[i] = []int{leader}
	}
	for i := range chosen {
		shift := (len(existing) + i) / n % max(n-1, 1)
		for len(chosen[i]) < replicas {
			next := p.chooseFollower(chosen[i], shift)
			p.replicaCount[next]++
			chosen[i] = append(chosen[i], next)
		}
	}
	// If the priorities differ, each of the better brokers has all partitions, and must keep them.
	if lowestNeeded == highest {
		p.evenOut(chosen)
	}
	out := make([][]wire.BrokerID, count)
	for i, places := range chosen {
		for _, k := range places {
			out[i] = append(out[i], p.order[k].Broker)
		}
	}
	return out
}

// placement is the state of placeReplicas. It identifies a broker by its index in the slice
// placement.order.
type placement struct {
	order                     []*metadata.BrokerInfo
	indexByID                 map[wire.BrokerID]int // the index of each broker
	rack                      []int                 // the rack of each broker, as a number below rackCount
	priority                  []int                 // of each broker, for new replicas
	rackCount                 int
	leaderCount, replicaCount []int // how many partitions each broker leads, and how many replicas it has
}

// leastLoaded returns the allowed broker with the lowest load; -1 if no broker is allowed. The
// search begins at the broker whose index is the parameter from. If several brokers have the lowest
// load, the first one found is returned.
func (p *placement) leastLoaded(from int, load []int, allowed func(int) bool) int {
	best := -1
	for k := range p.order {
		i := (from + k) % len(p.order)
		if allowed(i) && (best < 0 || load[i] < load[best]) {
			best = i
		}
	}
	return best
}

// chooseFollower returns the broker for the next replica of a partition. A last resort is
// chosen only if all better brokers have the partition. The broker is on the rack with the fewest
// replicas of the partition. The search begins with the first broker after the leader, or as many
// brokers further on as the parameter shift says.
func (p *placement) chooseFollower(chosen []int, shift int) int {
	on := p.replicasPerRack(chosen, -1)
	from := chosen[0] + 1 + shift
	highest := math.MinInt
	for i, priority := range p.priority {
		if !slices.Contains(chosen, i) {
			highest = max(highest, priority)
		}
	}
	free := func(i int) bool { return p.priority[i] == highest && !slices.Contains(chosen, i) }
	if i := p.leastLoaded(from, p.replicaCount, func(i int) bool { return free(i) && on[p.rack[i]] == 0 }); i >= 0 {
		return i
	}
	fewest := len(chosen)
	for i := range p.order {
		if free(i) {
			fewest = min(fewest, on[p.rack[i]])
		}
	}
	return p.leastLoaded(from, p.replicaCount, func(i int) bool { return free(i) && on[p.rack[i]] == fewest })
}

// replicasPerRack counts the replicas of a partition on each rack. The parameter except is the
// index of a broker whose replica is not counted; -1: all are counted.
func (p *placement) replicasPerRack(chosen []int, except int) []int {
	on := make([]int, p.rackCount)
	for _, i := range chosen {
		if i != except {
			on[p.rack[i]]++
		}
	}
	return on
}

// evenOut moves followers until the numbers of replicas on the brokers differ by at most one, or
// until no chain of moves can reduce the difference.
func (p *placement) evenOut(chosen [][]int) {
	for {
		highest, lowest := 0, 0
		for i := range p.order {
			if p.replicaCount[i] > p.replicaCount[highest] {
				highest = i
			}
			if p.replicaCount[i] < p.replicaCount[lowest] {
				lowest = i
			}
		}
		if p.replicaCount[highest]-p.replicaCount[lowest] < 2 || !p.shiftReplica(chosen) {
			return
		}
	}
}

// followerMove is a possible move of a follower.
type followerMove struct{ partition, from, to int }

// shiftReplica looks for the shortest chain of moves that begins at a broker with the most replicas
// and ends at one with at least two fewer. It makes these moves, and returns false if there is no
// such chain.
func (p *placement) shiftReplica(chosen [][]int) bool {
	top := slices.Max(p.replicaCount)
	lastMove := make([]*followerMove, len(p.order)) // for each broker that was reached, the last move of its chain
	reached := make([]bool, len(p.order))
	var queue []int
	for i, h := range p.replicaCount {
		if h == top {
			reached[i] = true
			queue = append(queue, i)
		}
	}
	for len(queue) > 0 {
		current := queue[0]
		queue = queue[1:]
		if p.replicaCount[current] <= top-2 {
			for m := lastMove[current]; m != nil; m = lastMove[m.from] {
				k := slices.Index(chosen[m.partition], m.from)
				chosen[m.partition][k] = m.to
				p.replicaCount[m.from]--
				p.replicaCount[m.to]++
			}
			return true
		}
		for i, places := range chosen {
			k := slices.Index(places, current)
			if k <= 0 { // the broker has no replica of it, or leads it
				continue
			}
			on := p.replicasPerRack(places, current)
			for to := range p.order {
				if reached[to] || slices.Contains(places, to) || on[p.rack[to]] > on[p.rack[current]] {
					continue
				}
				// The comparison of the racks above is right only if the partition's other replicas
				// stay where they are. So a chain may move only one replica of a partition.
				if moved := slices.ContainsFunc(p.chain(lastMove, current), func(m *followerMove) bool { return m.partition == i }); moved {
					continue
				}
				reached[to] = true
				lastMove[to] = &followerMove{i, current, to}
				queue = append(queue, to)
			}
		}
	}
	return false
}

// chain returns the moves by which the search has reached a broker, the last one first.
func (p *placement) chain(lastMove []*followerMove, to int) []*followerMove {
	var out []*followerMove
	for m := lastMove[to]; m != nil; m = lastMove[m.from] {
		out = append(out, m)
	}
	return out
}

// rackOf returns the broker's rack; "" for brokers without one, which count as one rack.
func rackOf(b *metadata.BrokerInfo) string {
	if b.Rack == nil {
		return ""
	}
	return *b.Rack
}

// interleaveRacks orders brokers so that neighbours are on different racks, as far as possible. The
// given list is ordered by id.
func interleaveRacks(brokers []*metadata.BrokerInfo) []*metadata.BrokerInfo {
	var names []string
	byRack := map[string][]*metadata.BrokerInfo{}
	for _, b := range brokers {
		r := rackOf(b)
		if byRack[r] == nil {
			names = append(names, r) // in the order of the racks' first brokers, since the order of a map is random
		}
		byRack[r] = append(byRack[r], b)
	}
	var out []*metadata.BrokerInfo
	for round := 0; len(out) < len(brokers); round++ {
		for _, r := range names {
			if round < len(byRack[r]) {
				out = append(out, byRack[r][round])
			}
		}
	}
	return out
}
