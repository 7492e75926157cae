package streams

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/kraftgo/kraftgo/wire/message"
	"github.com/kraftgo/kraftgo/wire/record"
)

type (
	subtopology = record.StreamsGroupTopologyValueSubtopology
	topicInfo   = record.StreamsGroupTopologyValueTopicInfo
)

// topology is a group's topology, with its subtopologies sorted by id. It does not change.
type topology struct {
	record.StreamsGroupTopologyValue
	indexOf map[string]int   // of a subtopology, by its id
	readers map[string][]int // the subtopologies that read a topic
	read    [][]string       // see inputs
}

func newTopology(v record.StreamsGroupTopologyValue) *topology {
	v.Subtopologies = slices.Clone(v.Subtopologies)
	slices.SortStableFunc(v.Subtopologies, func(a, b subtopology) int { return cmp.Compare(a.SubtopologyID, b.SubtopologyID) })
	t := &topology{StreamsGroupTopologyValue: v, indexOf: map[string]int{}, readers: map[string][]int{}}
	for i := range t.Subtopologies {
		t.indexOf[t.Subtopologies[i].SubtopologyID] = i
		var read []string
		add := func(name string) { // a topology may name a topic many times
			if readers := t.readers[name]; readers == nil || readers[len(readers)-1] != i {
				t.readers[name], read = append(readers, i), append(read, name)
			}
		}
		for _, name := range t.Subtopologies[i].SourceTopics {
			add(name)
		}
		for _, topic := range t.Subtopologies[i].RepartitionSourceTopics {
			add(topic.Name)
		}
		t.read = append(t.read, read)
	}
	return t
}

// topologyOf converts the topology of a heartbeat.
func topologyOf(q *message.StreamsGroupHeartbeatRequestTopology) *topology {
	convert := func(list []message.StreamsGroupHeartbeatRequestTopicInfo) (out []topicInfo) {
		for _, t := range list {
			info := topicInfo{Name: t.Name, Partitions: t.Partitions, ReplicationFactor: t.ReplicationFactor}
			for _, c := range t.TopicConfigs {
				info.TopicConfigs = append(info.TopicConfigs, record.StreamsGroupTopologyValueTopicConfig(c))
			}
			// The order of a client's settings is that of a hash map, and may differ between its processes.
			slices.SortStableFunc(info.TopicConfigs, func(a, b record.StreamsGroupTopologyValueTopicConfig) int { return cmp.Compare(a.Key, b.Key) })
			out = append(out, info)
		}
		return out
	}
	v := record.StreamsGroupTopologyValue{Epoch: q.Epoch}
	for _, s := range q.Subtopologies {
		out := subtopology{
			SubtopologyID: s.SubtopologyID, SourceTopics: s.SourceTopics, RepartitionSinkTopics: s.RepartitionSinkTopics,
			StateChangelogTopics: convert(s.StateChangelogTopics), RepartitionSourceTopics: convert(s.RepartitionSourceTopics),
		}
		for _, c := range s.CopartitionGroups {
			out.CopartitionGroups = append(out.CopartitionGroups, record.StreamsGroupTopologyValueCopartitionGroup(c))
		}
		v.Subtopologies = append(v.Subtopologies, out)
	}
	return newTopology(v)
}

func (t *topology) equal(other *topology) bool {
	return bytes.Equal(t.AppendTo(nil, 0), other.AppendTo(nil, 0))
}

// inputs returns the topics that a subtopology reads, each once: its sources, and then its repartition topics.
// The result must not be changed.
func (t *topology) inputs(i int) []string { return t.read[i] }

func (t *topology) isStateful(i int) bool { return len(t.Subtopologies[i].StateChangelogTopics) > 0 }

func (t *topology) hasState() bool {
	return slices.ContainsFunc(t.Subtopologies, func(s subtopology) bool { return len(s.StateChangelogTopics) > 0 })
}

// TopicsOf returns the names of all topics in the topology of a heartbeat, each once, in their order.
func TopicsOf(q *message.StreamsGroupHeartbeatRequestTopology) (names []string) {
	seen := map[string]bool{}
	add := func(name string) {
		if !seen[name] {
			seen[name], names = true, append(names, name)
		}
	}
	for _, s := range q.Subtopologies {
		for _, name := range slices.Concat(s.SourceTopics, s.RepartitionSinkTopics) {
			add(name)
		}
		for _, topic := range slices.Concat(s.RepartitionSourceTopics, s.StateChangelogTopics) {
			add(topic.Name)
		}
	}
	return names
}
