package sharegroup

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"hash/fnv"
	"maps"
	"slices"

	"github.com/kraftgo/kraftgo/coordinator/groups/assignor"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/record"
)

func compareIDs(a, b wire.TopicID) int { return bytes.Compare(a[:], b[:]) }

func isSame(a, b assignment) bool {
	return slices.EqualFunc(a, b, func(a, b record.ShareMemberValueAssigned) bool {
		return a.TopicID == b.TopicID && slices.Equal(a.Partitions, b.Partitions)
	})
}

// NoteTopics raises the group's epoch if its topics have changed, and no assignment is due anyway. It
// reports whether the topics or the subscriptions may have changed since the last call.
func (g *Group) NoteTopics(s *Step) bool {
	version := s.Topics.Version()
	if version == g.topicsVersion {
		return false
	}
	h := fnv.New64a()
	for _, name := range g.Topics() {
		if t, exists := s.Topics.Topic(name); exists {
			h.Write(binary.BigEndian.AppendUint32(t.ID[:], uint32(t.Partitions))) //nolint:errcheck // a hash returns no error
		}
	}
	if hash := int64(h.Sum64()); hash != g.MetadataHash {
		if g.Epoch == g.AssignmentEpoch {
			g.RaiseEpoch()
		}
		g.MetadataHash, g.isChanged = hash, true
	}
	g.topicsVersion = version
	return true
}

// updateTargets computes what each member should have, if that is due.
func (g *Group) updateTargets(s *Step) {
	isWide := s.MaxPairs > 0
	if g.hasTargets && (g.Epoch == g.AssignmentEpoch && isWide == g.isWide || s.Now < g.assignedAt+s.AssignmentInterval) {
		return
	}
	var all []*taker
	for _, id := range slices.Sorted(maps.Keys(g.members)) {
		all = append(all, &taker{member: g.members[id]})
	}
	classes, partitions := g.classes(s, all), 0
	for _, c := range classes {
		for _, t := range c.topics {
			partitions += t.Partitions
		}
	}
	for _, c := range classes {
		c.assign(s.MaxPairs / partitions)
	}
	g.isWide, g.pairs = isWide, 0
	for _, k := range all {
		g.pairs += k.load
		slices.SortFunc(k.next, func(a, b record.ShareMemberValueAssigned) int { return compareIDs(a.TopicID, b.TopicID) })
		if g.Epoch == g.AssignmentEpoch && !isSame(k.next, k.target) { // the last coordinator had others, or MaxPairs has changed
			g.RaiseEpoch()
		}
		k.target = k.next
	}
	g.isChanged = g.isChanged || g.AssignmentEpoch != g.Epoch
	g.AssignmentEpoch, g.assignedAt, g.hasTargets = g.Epoch, s.Now, true
}

// class has topics with the same subscribers. They are spread together, as if they were one topic, so that many
// small topics do not all go to every member.
type class struct {
	topics []assignor.Topic
	takers []*taker
}

func (g *Group) classes(s *Step, all []*taker) (classes []*class) {
	bySubscribers := map[string]*class{}
	for _, name := range g.Topics() {
		t, exists := s.Topics.Topic(name)
		if !exists {
			continue
		}
		var key []byte
		var takers []*taker
		for i, k := range all {
			if _, ok := slices.BinarySearch(k.SubscribedTopicNames, name); ok {
				key, takers = binary.AppendUvarint(key, uint64(i)), append(takers, k)
			}
		}
		c := bySubscribers[string(key)]
		if c == nil {
			c = &class{takers: takers}
			bySubscribers[string(key)], classes = c, append(classes, c)
		}
		c.topics = append(c.topics, t)
	}
	return classes
}

// assign numbers the partitions of all topics in a row, and spreads these numbers.
func (c *class) assign(wantedSharing int) {
	for _, k := range c.takers {
		k.had, k.has = nil, nil
	}
	first := wire.Partition(0)
	for _, t := range c.topics {
		for _, k := range c.takers {
			for _, p := range partitionsOf(k.target, t.ID) {
				if int(p) < t.Partitions { // a recovery of the metadata may have lost partitions
					k.had = append(k.had, first+p)
				}
			}
		}
		first += wire.Partition(t.Partitions)
	}
	spread(int(first), wantedSharing, c.takers)
	first = 0
	for _, t := range c.topics {
		for _, k := range c.takers {
			var own []wire.Partition
			for ; len(k.has) > 0 && int(k.has[0]-first) < t.Partitions; k.has = k.has[1:] {
				own = append(own, k.has[0]-first)
			}
			if own != nil {
				k.next = append(k.next, record.ShareMemberValueAssigned{TopicID: t.ID, Partitions: own})
			}
		}
		first += wire.Partition(t.Partitions)
	}
}

// taker is a member while the targets are computed.
type taker struct {
	*member
	next     assignment
	had, has []wire.Partition // of the class that is being spread
	load     int              // the partitions that it has of all topics so far
}

// spread gives each of some partitions to the same number of members: the wanted one, but at least so many that each
// member has a partition. Members keep what they had, as far as the result stays even.
func spread(partitions, wantedSharing int, takers []*taker) {
	sharing := max((len(takers)+partitions-1)/partitions, min(wantedSharing, len(takers)))
	each, extra := partitions*sharing/len(takers), partitions*sharing%len(takers)
	holders := make([]int, partitions)
	give := func(k *taker, p wire.Partition) {
		k.has, k.load = append(k.has, p), k.load+1
		holders[p]++
	}
	for _, k := range takers {
		for _, p := range k.had {
			if holders[p] < sharing && (len(k.has) < each || len(k.has) == each && extra > 0) {
				if give(k, p); len(k.has) > each {
					extra--
				}
			}
		}
	}
	for p := range wire.Partition(partitions) {
		for holders[p] < sharing {
			var best *taker
			for _, k := range takers {
				// The lists are long only if no partition is shared.
				if (best == nil || cmp.Or(len(k.has)-len(best.has), k.load-best.load) < 0) && (sharing == 1 || !slices.Contains(k.has, p)) {
					best = k
				}
			}
			give(best, p)
		}
	}
	for _, k := range takers {
		slices.Sort(k.has)
	}
}
