package metadata

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/kraftgo/kraftgo/wire"
)

// A voter that returns from a stale snapshot uses indexes and terms again, for other commands. So a
// higher index does not prove that an image descends from an earlier one. The lineage does. It
// divides the log into branches with random ids, and a new branch begins wherever the log may fork.
//
// The state machine derives the lineage from the commands, and keeps it as resources that are named
// after the branches.

// branchKey is the only setting of a branch: the index of the last command before it.
const branchKey = "after"

// levelOfLineage is the level with which the lineage begins. Logs of the levels below are still applied, and must lead to
// the same hashes as in the releases that wrote them.
const levelOfLineage = 6

// maxBranches is how many branches are kept. That is enough for about 1,000 restarts of brokers.
const maxBranches = 2048

// Position identifies an image, also among forks of the log. It is zero below levelOfLineage.
type Position struct {
	Branch wire.UUID
	Index  wire.Index
}

// Position returns the position of the image.
func (m *Image) Position() Position {
	branches := m.branches()
	if len(branches) == 0 {
		return Position{}
	}
	id, _ := wire.ParseUUID(branches[len(branches)-1].id) // only beginBranch writes it
	return Position{id, m.index}
}

// DescendsFrom reports whether the image is proven to include all commands up to a position.
func (m *Image) DescendsFrom(p Position) bool {
	id := p.Branch.String()
	end := m.index
	for _, b := range slices.Backward(m.branches()) {
		if b.id == id {
			return p.Index <= end
		}
		end = b.after
	}
	return false
}

type branch struct {
	id    string
	after wire.Index // the last command of the previous branch
}

// branches returns the lineage, oldest first.
func (m *Image) branches() (list []branch) {
	for _, id := range m.ConfigResources(ResourceLineage) {
		text := m.Config(Resource{ResourceLineage, id})[branchKey]
		after, _ := strconv.ParseInt(text, 10, 64) // only beginBranch writes it
		list = append(list, branch{id, wire.Index(after)})
	}
	slices.SortFunc(list, func(a, b branch) int { return cmp.Compare(a.after, b.after) })
	return list
}

// randomID returns an id that a command of another fork does not have. A controller always gives one.
func (c *Command) randomID() wire.UUID { return cmp.Or(c.Request, c.Part.Change) }

// extendLineage is called after each command, with the values from before it.
func (s *State) extendLineage(c *Command, lastIndex wire.Index, lastTerm wire.Term, lastLevel int16) {
	m := &s.image
	if m.Level() < levelOfLineage || c.randomID().IsZero() {
		return
	}
	// A controller whose snapshot includes its memory goes on in the same term. But a broker that
	// misses this fork is fenced in it, or was unfenced only in the other one.
	changesFencing := slices.ContainsFunc(s.appliedRecords, func(r Record) bool {
		state, ok := r.(*BrokerState)
		return ok && (state.Fenced || !state.ShuttingDown)
	})
	if lastLevel < levelOfLineage || m.term != lastTerm || changesFencing {
		s.beginBranch(c.randomID(), lastIndex)
	}
}

// beginBranch ends the present branch at lastIndex.
func (s *State) beginBranch(random wire.UUID, lastIndex wire.Index) {
	m := &s.image
	// The id depends on the state too, since a request can be repeated, also in another fork.
	s.hasher.b = AppendHash(wire.AppendUUID(s.hasher.b[:0], random), m.hash)
	id := wire.UUID(AppendHash(nil, s.hasher.sum()))
	if len(m.ConfigResources(ResourceLineage)) >= maxBranches {
		s.applyAndHash(m.index, &ConfigRecord{Resource: Resource{ResourceLineage, m.branches()[0].id}, Name: branchKey})
	}
	after := strconv.FormatInt(int64(lastIndex), 10)
	s.applyAndHash(m.index, &ConfigRecord{Resource: Resource{ResourceLineage, id.String()}, Name: branchKey, Value: &after})
}
