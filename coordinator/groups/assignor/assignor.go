// Package assignor computes which member of a group should have which partition. It is pure. Both
// assignors are sticky: a partition changes its member only if that makes the result more even.
package assignor

import (
	"bytes"
	"cmp"
	"slices"
	"strconv"

	"github.com/kraftgo/kraftgo/wire"
)

// Topic is a topic to which a member subscribes.
type Topic struct {
	ID         wire.TopicID
	Partitions int
	// Racks returns the racks of a partition's replicas. nil: they are not known.
	Racks func(wire.Partition) []string
}

// Member is a member of the group.
type Member struct {
	Rack   string                  // "": not known
	Topics []int                   // indexes in the list of topics, ascending
	Has    []wire.TopicIDPartition // from the last assignment; no other member has one of them
}

// Func is an assignor. It returns the partitions of each member, sorted by [Compare]. Each partition
// of a topic with subscribers goes to exactly one of them.
type Func func(topics []Topic, members []Member) [][]wire.TopicIDPartition

// ByName returns the assignor with one of Kafka's names, or nil.
func ByName(name string) Func {
	switch name {
	case "uniform":
		return Uniform
	case "range":
		return Range
	}
	return nil
}

// Compare orders partitions by topic id and number.
func Compare(a, b wire.TopicIDPartition) int {
	return cmp.Or(bytes.Compare(a.Topic[:], b.Topic[:]), cmp.Compare(a.Partition, b.Partition))
}

// Range spreads each topic evenly by itself. If topics have the same subscribers and the same number
// of partitions, a member gets the same numbers of each, so that it can join their records by key.
func Range(topics []Topic, members []Member) [][]wire.TopicIDPartition {
	subscribers := make([][]int, len(topics))
	for i, m := range members {
		for _, t := range m.Topics {
			subscribers[t] = append(subscribers[t], i)
		}
	}
	var classes [][]int // of topics that are assigned alike
	classOf := map[string]int{}
	for t := range topics {
		key := keyOf(strconv.Itoa(topics[t].Partitions), subscribers[t])
		if _, ok := classOf[key]; !ok {
			classOf[key], classes = len(classes), append(classes, nil)
		}
		classes[classOf[key]] = append(classes[classOf[key]], t)
	}
	out := make([][]wire.TopicIDPartition, len(members))
	for _, class := range classes {
		first := Topic{ID: topics[class[0]].ID, Partitions: topics[class[0]].Partitions}
		// Among equals, Uniform prefers earlier members. So those with the least so far come first.
		order := slices.SortedStableFunc(slices.Values(subscribers[class[0]]), func(a, b int) int { return len(out[a]) - len(out[b]) })
		part := make([]Member, len(order))
		for k, i := range order {
			part[k] = Member{Topics: []int{0}, Has: members[i].Has}
		}
		for k, numbers := range Uniform([]Topic{first}, part) {
			for _, t := range class {
				for _, p := range numbers {
					out[order[k]] = append(out[order[k]], wire.TopicIDPartition{Topic: topics[t].ID, Partition: p.Partition})
				}
			}
		}
	}
	for _, list := range out {
		slices.SortFunc(list, Compare)
	}
	return out
}

// keyOf returns a key for a map that differs if the name or the numbers differ.
func keyOf(name string, numbers []int) string {
	b := append(make([]byte, 0, len(name)+4*len(numbers)+1), name...)
	for _, n := range numbers {
		b = strconv.AppendInt(append(b, 0), int64(n), 36)
	}
	return strconv.Itoa(len(name)) + ":" + string(b)
}
