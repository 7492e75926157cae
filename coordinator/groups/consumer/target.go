package consumer

import (
	"cmp"
	"encoding/binary"
	"hash/fnv"
	"maps"
	"slices"

	"github.com/kraftgo/kraftgo/coordinator/groups/assignor"
	"github.com/kraftgo/kraftgo/wire"
)

// subscribedTopics returns the topics to which any member subscribes, sorted.
func (g *Group) subscribedTopics() []string {
	names := slices.Collect(maps.Keys(g.subscribers))
	for _, r := range g.resolved {
		names = append(names, r.Topics...)
	}
	return sortedOnce(names)
}

// topicsOf returns the topics to which a member subscribes. A topic may be there twice.
func (g *Group) topicsOf(m *member) []string {
	if r := g.resolved[m.regex()]; r != nil {
		return slices.Concat(m.description.SubscribedTopicNames, r.Topics)
	}
	return m.description.SubscribedTopicNames
}

// Subscribed reports whether a member subscribes to a topic, or may do so.
func (g *Group) Subscribed(topic string) bool {
	for regex := range g.regexUsers {
		if r := g.resolved[regex]; r == nil || slices.Contains(r.Topics, topic) {
			return true
		}
	}
	return g.subscribers[topic] > 0
}

// hashTopics returns a hash of all that assignors know of the subscribed topics; 0 if none exists.
func (g *Group) hashTopics(topics Topics) int64 {
	h, isEmpty := fnv.New64a(), true
	var b []byte
	for _, name := range g.subscribedTopics() {
		t, exists := topics.Topic(name)
		if !exists {
			continue
		}
		b = binary.BigEndian.AppendUint32(append(append(b[:0], name...), t.ID[:]...), uint32(t.Partitions))
		for p := 0; p < t.Partitions && t.Racks != nil; p++ {
			for _, rack := range t.Racks(wire.Partition(p)) {
				b = append(append(b, rack...), 0)
			}
			b = append(b, 1)
		}
		h.Write(b) //nolint:errcheck // a hash returns no error
		isEmpty = false
	}
	if isEmpty {
		return 0
	}
	return int64(h.Sum64())
}

// updateTarget raises the group's epoch if its topics have changed, and computes the target for the
// group's epoch if that is due.
func (g *Group) updateTarget(s *Step) {
	if version := s.Topics.Version(); version != g.hashedVersion {
		if hash := g.hashTopics(s.Topics); hash != g.metadataHash {
			if g.epoch == g.targetEpoch {
				g.raiseEpoch()
			}
			g.metadataHash = hash
			g.changed.mark(groupRecord, "")
		}
		g.hashedVersion = version
	}
	sinceLast := int64(s.Wall - g.targetAt)
	if g.epoch == g.targetEpoch || sinceLast >= 0 && sinceLast < s.AssignmentInterval.Milliseconds() {
		return
	}
	var topics []assignor.Topic
	indexOf := map[string]int{}
	for _, name := range g.subscribedTopics() {
		if t, exists := s.Topics.Topic(name); exists {
			indexOf[name], topics = len(topics), append(topics, t)
		}
	}
	members := g.sortedMembers()
	input := make([]assignor.Member, len(members))
	for i, m := range members {
		input[i] = assignor.Member{Rack: textOf(m.description.RackID), Has: m.target}
		for _, name := range g.topicsOf(m) {
			if t, exists := indexOf[name]; exists {
				input[i].Topics = append(input[i].Topics, t)
			}
		}
		slices.Sort(input[i].Topics)
		input[i].Topics = slices.Compact(input[i].Topics)
	}
	for i, target := range assignor.ByName(g.Assignor(s.Assignors))(topics, input) {
		if m := members[i]; !m.hasTarget || !slices.Equal(m.target, target) {
			m.target, m.hasTarget = target, true
			g.changed.mark(targetRecord, m.id)
		}
	}
	g.targetEpoch, g.targetAt = g.epoch, s.Wall
	g.changed.mark(targetEpochRecord, "")
}

// preferredAssignor returns the assignor for which most members ask, or "". In a tie it is the one
// whose name sorts last.
func (g *Group) preferredAssignor() (best string) {
	for name, votes := range g.assignorVotes {
		if cmp.Or(votes-g.assignorVotes[best], cmp.Compare(name, best)) > 0 {
			best = name
		}
	}
	return best
}

// Assignor returns the name of the group's assignor, which is one of those that the broker offers.
func (g *Group) Assignor(offered []string) string {
	if name := g.preferredAssignor(); slices.Contains(offered, name) {
		return name
	}
	return offered[0]
}
