package streams

import (
	"encoding/binary"
	"hash/crc32"
	"math"
	"slices"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// For interactive queries, each member gets a table with the partitions of all members that have an
// endpoint. A member repeats the table's epoch in its heartbeats, and gets the table again if that differs.
// The epoch is a hash of the table, so it is right after a change of the coordinator without being stored.
//
// The Java client counts the active partitions in the table to find the partition of a key. If one were missing, it
// would look for keys in the wrong partitions. So a task without an owner is listed with its next owner.

type (
	endpointPartitions = message.StreamsGroupHeartbeatResponsePartitionsByUserEndpoint
	topicPartitions    = message.StreamsGroupHeartbeatResponseTopicPartition
)

// updateEndpoint must be called after the endpoint, the tasks or the target of a member have changed.
func (g *Group) updateEndpoint(m *member) {
	var hash uint32
	if e := m.description.UserEndpoint; e != nil {
		b := binary.BigEndian.AppendUint16([]byte(e.Host), e.Port)
		for _, h := range m.assigned {
			b = append(binary.BigEndian.AppendUint64(b, uint64(h.task)), byte(min(h.role, standby)))
		}
		for _, h := range m.awaited() {
			b = append(binary.BigEndian.AppendUint64(b, uint64(h.task)), math.MaxUint8)
		}
		// A checksum is linear. Without the product, two members that swap tasks could leave the sum as it was.
		sum := uint64(crc32.ChecksumIEEE(b)) * 0x9e3779b97f4a7c15
		hash = uint32(sum>>32) | 1
	}
	if hash != m.endpointHash {
		g.endpointsHash, m.endpointHash, g.endpoints = g.endpointsHash+hash-m.endpointHash, hash, nil
	}
}

// endpointsEpoch returns the epoch of the table. It is 0 if no member has an endpoint, and never negative.
func (g *Group) endpointsEpoch() int32 {
	if g.endpointsHash == 0 {
		return 0
	}
	return max(int32((g.endpointsHash+uint32(g.layout.hash))>>1), 1)
}

// allEndpoints returns the table. It must not be changed.
func (g *Group) allEndpoints() []endpointPartitions {
	if g.endpoints != nil {
		return g.endpoints
	}
	// The threads of an instance share one entry, since Streams before 4.4 keeps only the last entry of an endpoint.
	g.endpoints = []endpointPartitions{}
	served := map[message.StreamsGroupHeartbeatResponseEndpoint]holdings{}
	for _, m := range g.sortedMembers() {
		if m.description.UserEndpoint == nil {
			continue
		}
		endpoint := message.StreamsGroupHeartbeatResponseEndpoint(*m.description.UserEndpoint)
		tasks, isListed := served[endpoint]
		if !isListed {
			g.endpoints = append(g.endpoints, endpointPartitions{UserEndpoint: endpoint})
		}
		tasks = append(tasks, slices.DeleteFunc(m.awaited(), g.hasEndpoint)...)
		served[endpoint] = append(tasks, m.assigned...)
	}
	for i := range g.endpoints {
		entry := &g.endpoints[i]
		tasks := served[entry.UserEndpoint]
		tasks.sort()
		entry.ActivePartitions, entry.StandbyPartitions = g.partitionsOf(tasks, active), g.partitionsOf(tasks, standby, warmup)
	}
	return g.endpoints
}

// awaited returns the active tasks of a member's target that it has not got yet.
func (m *member) awaited() (out holdings) {
	for _, h := range m.target {
		if h.isActive() && !m.assigned.has(h) {
			out = append(out, h)
		}
	}
	return out
}

// hasEndpoint reports whether an active task is assigned to a member with an endpoint.
func (g *Group) hasEndpoint(h holding) bool {
	return slices.ContainsFunc(g.holders[h.task], func(o holder) bool { return o.member.description.UserEndpoint != nil && o.member.assigned.has(h) })
}

// partitionsOf returns the partitions that the tasks in some roles read. An input may have fewer partitions
// than its subtopology has tasks.
func (g *Group) partitionsOf(list holdings, wanted ...role) (out []topicPartitions) {
	for i, numbers := range list.bySubtopology(wanted...) {
		for _, name := range g.topology.inputs(i) {
			if n, _ := slices.BinarySearch(numbers, wire.Partition(g.layout.partitions[name])); n > 0 {
				out = append(out, topicPartitions{Topic: name, Partitions: numbers[:n]})
			}
		}
	}
	return out
}
