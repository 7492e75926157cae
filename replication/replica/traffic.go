package replica

import (
	"sync/atomic"

	"github.com/kraftgo/kraftgo/wire"
)

// Traffic counts what clients have written to the replicas of a topic on this broker and read from
// them, since the start of the broker. All replicas of the topic on this broker share one Traffic,
// so that no count falls when a replica is moved to another directory or another broker.
type Traffic struct {
	// BytesIn and RecordsIn count what was appended to the partitions that this broker leads.
	BytesIn, RecordsIn atomic.Int64
	// BytesOut and RecordsOut are what consumers got. What followers got is in ReplicationOut.
	// RecordsOut also counts offsets whose records were removed by compaction.
	BytesOut, RecordsOut atomic.Int64
	// ReplicationIn and ReplicationOut are bytes that this broker got from leaders, and sent to
	// followers.
	ReplicationIn, ReplicationOut atomic.Int64
	// Produces and Fetches count each partition of a request separately: a Produce request for
	// three partitions of the topic adds 3 to Produces. If the log of a partition returns an error,
	// the partition is counted in FailedProduces or FailedFetches too.
	Produces, Fetches, FailedProduces, FailedFetches atomic.Int64
}

// counters returns pointers to all counters.
func (t *Traffic) counters() []*atomic.Int64 {
	return []*atomic.Int64{
		&t.BytesIn, &t.RecordsIn, &t.BytesOut, &t.RecordsOut, &t.ReplicationIn, &t.ReplicationOut,
		&t.Produces, &t.Fetches, &t.FailedProduces, &t.FailedFetches,
	}
}

// Add adds the counts of o.
func (t *Traffic) Add(o *Traffic) {
	from := o.counters()
	for i, to := range t.counters() {
		to.Add(from[i].Load())
	}
}

// Traffic returns the counters of the partition's topic.
func (p *Partition) Traffic() *Traffic { return p.traffic }

// trafficOfLocked returns the counters of a topic. If the topic has none yet, trafficOfLocked
// creates them.
func (m *Manager) trafficOfLocked(topic wire.TopicID) *Traffic {
	t := m.traffic[topic]
	if t == nil {
		t = &Traffic{}
		m.traffic[topic] = t
	}
	return t
}

// endTrafficLocked removes the counters of a topic that was deleted. Their counts stay in the total
// of all topics.
func (m *Manager) endTrafficLocked(topic wire.TopicID) {
	if t := m.traffic[topic]; t != nil {
		m.trafficOfDeleted.Add(t)
		delete(m.traffic, topic)
	}
}

// Traffic returns the counters of all topics that have or had replicas on this broker, and the
// total of these topics and of those that were deleted.
//
// The function topicExists reports whether the metadata still has a topic. With this function,
// Traffic finds deleted topics for which [Manager.Delete] was not called. There may be such topics,
// since this broker may learn of a deletion only from a whole image of the metadata. Delete is then
// called only for topics that still have replicas on this broker.
func (m *Manager) Traffic(topicExists func(wire.TopicID) bool) (topics map[wire.TopicID]*Traffic, total *Traffic) {
	for _, p := range m.All() {
		p.mu.Lock()
		p.countAllSkipsLocked(p.mu.parkedFollowers)
		p.countAllSkipsLocked(p.mu.parkedConsumers)
		p.mu.Unlock()
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	topics, total = make(map[wire.TopicID]*Traffic, len(m.traffic)), &Traffic{}
	for id, t := range m.traffic {
		if m.byTopic[id] == nil && !topicExists(id) {
			m.endTrafficLocked(id)
			continue
		}
		topics[id] = t
		total.Add(t)
	}
	total.Add(&m.trafficOfDeleted)
	return topics, total
}
