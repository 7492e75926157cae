package groups

import (
	"slices"
	"sync"

	"github.com/kraftgo/kraftgo/coordinator/shard"
	"github.com/kraftgo/kraftgo/wire"
)

// Assignment is what one member of a group of consumers is assigned.
type Assignment struct {
	Group string
	Data  []byte // in the encoding of the classic protocol; must not be changed
}

// Assignments returns the assignments of the members of all consumer groups that this broker
// coordinates. Groups that it still loads are left out.
func (c *Coordinator) Assignments() []Assignment {
	return collect(c, func(g group, found []Assignment) []Assignment {
		var list [][]byte
		switch g := g.(type) {
		case classicGroup:
			if g.ProtocolType() == consumerProtocol {
				list = slices.Collect(g.Assignments())
			}
		case *consumerGroup:
			list = g.Assignments(c.opts.Topics())
		case *streamsGroup:
			list = g.Assignments(c.opts.Topics())
		}
		for _, data := range list {
			found = append(found, Assignment{g.ID(), data})
		}
		return found
	})
}

// Summary is a group with members.
type Summary struct {
	Group, Type, State string
	Members            int
	HoldingUp          int // see [consumer.Group.HoldingUp]
}

// Summaries returns the groups with members that this broker coordinates.
func (c *Coordinator) Summaries() []Summary {
	return collect(c, func(g group, found []Summary) []Summary {
		if g.Size() == 0 {
			return found
		}
		l := g.listed()
		s := Summary{Group: l.GroupID, Type: l.GroupType, State: l.GroupState, Members: g.Size()}
		if g, ok := g.(batchedGroup); ok {
			s.HoldingUp = g.HoldingUp()
		}
		return append(found, s)
	})
}

// collect calls add for each group in memory, on the goroutine of its shard, and returns what add has
// appended.
func collect[T any](c *Coordinator, add func(g group, found []T) []T) []T {
	var running sync.WaitGroup
	partitions := c.driver.Partitions()
	found := make([][]T, len(partitions))
	for i, p := range partitions {
		running.Add(1)
		c.driver.Submit(p, func(m shard.Machine) {
			defer running.Done()
			for _, g := range m.(*groupShard).groups {
				found[i] = add(g, found[i])
			}
		}, func(wire.ErrorCode) { running.Done() })
	}
	running.Wait()
	return slices.Concat(found...)
}
