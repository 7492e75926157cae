package groups

import (
	"slices"
	"sync"

	"github.com/kraftgo/kraftgo/coordinator/shard"
	"github.com/kraftgo/kraftgo/wire"
)

// Assignment is what the leader of a consumer group has assigned to one member.
type Assignment struct {
	Group string
	Data  []byte // as the client has encoded it; must not be changed
}

// Assignments returns the assignments of the members of all consumer groups that this broker
// coordinates. Groups that it still loads are left out.
func (c *Coordinator) Assignments() []Assignment {
	var running sync.WaitGroup
	partitions := c.driver.Partitions()
	found := make([][]Assignment, len(partitions))
	for i, p := range partitions {
		running.Add(1)
		c.driver.Submit(p, func(m shard.Machine) {
			defer running.Done()
			for id, g := range m.(*groupShard).groups {
				if g.ProtocolType() == consumerProtocol {
					for data := range g.Assignments() {
						found[i] = append(found[i], Assignment{id, data})
					}
				}
			}
		}, func(wire.ErrorCode) { running.Done() })
	}
	running.Wait()
	return slices.Concat(found...)
}
