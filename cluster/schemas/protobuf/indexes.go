package protobuf

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

// This file decides how the entries of maps count in the indexes of nested messages.

// mapLayout is a way to print the maps of a message that has nested messages behind them.
type mapLayout int

const (
	// mapsInPlace prints each map at the place of its entry.
	mapsInPlace mapLayout = iota
	// mapsWithPlaceholders prints a map behind the messages if it is known how its writers count,
	// and an empty message in its place if they count it.
	mapsWithPlaceholders
	// mapsFirst has the placeholders too, but prints maps like other fields.
	mapsFirst
)

const placeholderPrefix = "MapEntryPlaceholder"

func isPlaceholder(m protoreflect.MessageDescriptor) bool {
	return strings.HasPrefix(string(m.Name()), placeholderPrefix) && m.Fields().Len() == 0 && m.Messages().Len() == 0
}

// countingOf returns how the writers of the source count a map entry, or "" if they may disagree.
func (u *unit) countingOf(entry protoreflect.MessageDescriptor) schema.Counting {
	if u.writtenEntries[entry.FullName()] != nil {
		return schema.CountsEntries
	}
	return u.counting
}

// countingOfDescriptor is for a client that does not name itself. The one that skips entries is that
// for JavaScript, and its library gives each field a json_name. The code that protoc generates has none.
func countingOfDescriptor(file *descriptorpb.FileDescriptorProto) (counting schema.Counting) {
	walkElements(file, func(e element) {
		m, _ := e.proto.(*descriptorpb.DescriptorProto)
		if m.GetOptions().GetMapEntry() && len(m.Field) > 0 && m.Field[0].JsonName == nil {
			counting = schema.CountsEntries
		}
	})
	return counting
}

// slot is an index among the messages of a file or message.
type slot struct {
	message     protoreflect.MessageDescriptor
	placeholder string // its name, if message is nil
}

// slots returns the messages of c in the order in which they are printed. declaredBy has the queues
// of the fields that declare a message.
func (p *printer) slots(c container, declaredBy map[protoreflect.MessageDescriptor]*queue) []slot {
	messages := collect(c.Messages())
	lastStatement := len(messages) - 1
	for lastStatement >= 0 && declaredBy[messages[lastStatement]] != nil {
		lastStatement--
	}
	var slots, moved []slot
	for i, m := range messages {
		isEntry := m.IsMapEntry() && declaredBy[m] != nil
		switch {
		case isEntry && p.maps != mapsInPlace && i < lastStatement && p.unit.countingOf(m) != "":
			if p.unit.countingOf(m) == schema.CountsEntries {
				slots = append(slots, slot{placeholder: p.placeholderName(c, i)})
			}
			moved = append(moved, slot{message: m})
		case isEntry && p.maps == mapsFirst:
		default:
			slots = append(slots, slot{message: m})
		}
	}
	if p.maps == mapsFirst {
		return slots
	}
	// The normalized form has its own order of fields.
	if len(moved) > 0 && !p.isNormalized {
		declaredBy[moved[0].message].moveBehindGroups(moved)
	}
	return append(slots, moved...)
}

// moveBehindGroups moves the fields of some entries to the end if the queue has a group, whose
// index they would otherwise take.
func (q *queue) moveBehindGroups(entries []slot) {
	ranks := map[protoreflect.MessageDescriptor]int{}
	for _, e := range entries {
		ranks[e.message] = 1
	}
	hasGroup := slices.ContainsFunc(q.statements, func(s statement) bool { return isGroup(s.fields[0]) })
	sortIf(hasGroup, q.statements, func(s statement) int { return ranks[s.fields[0].Message()] })
}

// placeholderName returns a name that nothing else in c has.
func (p *printer) placeholderName(c container, index int) string {
	for name := placeholderPrefix + strconv.Itoa(index); ; name += "_" {
		if _, err := p.compiler.files.FindDescriptorByName(c.FullName().Append(protoreflect.Name(name))); err != nil {
			return name
		}
	}
}

// mapSurvey says how the maps of a file stand among its messages.
type mapSurvey struct {
	hasMapBesideMessage bool
	ambiguous           []string // see [Schema.AmbiguousMessages]
}

func (s *mapSurvey) add(u *unit, c container) {
	var hasMap, hasMessage, isBehindMap bool
	for _, m := range collect(c.Messages()) {
		if m.IsMapEntry() {
			hasMap = true
			isBehindMap = isBehindMap || u.countingOf(m) == ""
			continue
		}
		hasMessage = true
		if isBehindMap {
			s.ambiguous = append(s.ambiguous, string(m.FullName()))
		}
		s.add(u, m)
	}
	s.hasMapBesideMessage = s.hasMapBesideMessage || hasMap && hasMessage
}

// printedForms is a schema in one layout of its maps.
type printedForms struct{ plain, normalized string }

func (f printedForms) choose(isNormalized bool) string {
	if isNormalized {
		return f.normalized
	}
	return f.plain
}

// AmbiguousMessages returns the names of the nested messages behind a map<>. The clients for Java
// and JavaScript give them, and all in them, other indexes than those for Python and Go.
func (s *Schema) AmbiguousMessages() []string { return s.survey.ambiguous }

// IsDescriptor reports whether the source was a descriptor, and no .proto text.
func (s *Schema) IsDescriptor() bool { return s.isDescriptor }

// TextWithoutPlaceholders returns the first version of the printed or the normalized form, which is
// the same for all spellings of a map. Registries have stored its hashes, so it must never change.
func (s *Schema) TextWithoutPlaceholders(isNormalized bool) string {
	return s.forms[mapsInPlace].choose(isNormalized)
}

// Essence implements [schema.Schema]. It has the fields before the nested messages, so it keeps
// only the indexes of the clients that do not count a map<>.
func (s *Schema) Essence(_ context.Context, isNormalized bool) (string, error) {
	return s.forms[mapsFirst].choose(isNormalized), nil
}
