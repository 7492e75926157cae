package protobuf

import (
	"context"
	"fmt"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

// maxPlaceBytes limits the path to a message. A longer one is replaced by the name of the message.
const maxPlaceBytes = 200

// comparison compares the messages of a reader with those of a writer, each pair once.
type comparison struct {
	pairs    []messagePair // in the order in which they were found
	isListed map[[2]*message]bool
	enums    map[[2]protoreflect.EnumDescriptor]bool // the results of knowsAllValues
	problems []schema.Problem
}

type messagePair struct {
	reader, writer *message
	place          string
}

// ProblemsReading implements [schema.Schema]. Messages are matched by name and fields by number.
// Imported messages are compared if a field that both schemas have leads to them.
func (s *Schema) ProblemsReading(ctx context.Context, writer schema.Schema) ([]schema.Problem, error) {
	w, ok := writer.(*Schema)
	if !ok {
		return []schema.Problem{{Place: "schema", Reason: fmt.Sprintf("the reader is %s, and the writer %s", s.Format(), writer.Format()), Advice: "keep the format, or use another subject"}}, nil
	}
	if s.file.Package() != w.file.Package() {
		return []schema.Problem{{
			Place:  "package",
			Reason: fmt.Sprintf("the reader has the package %q, and the writer %q", s.file.Package(), w.file.Package()),
			Advice: "keep the package, and use options such as java_package to move generated code",
		}}, nil
	}
	c := comparison{isListed: map[[2]*message]bool{}, enums: map[[2]protoreflect.EnumDescriptor]bool{}}
	c.matchMessages(s.messages, w.messages, w.file)
	for i := 0; i < len(c.pairs) && len(c.problems) < schema.MaxProblems && ctx.Err() == nil; i++ {
		c.compareFields(c.pairs[i])
		c.compareOneofs(c.pairs[i])
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	return c.problems, nil
}

func (c *comparison) report(place, advice, format string, args ...any) {
	if len(c.problems) < schema.MaxProblems {
		c.problems = append(c.problems, schema.Problem{Place: place, Reason: fmt.Sprintf(format, args...), Advice: advice})
	}
}

func (c *comparison) add(reader, writer *message, place string) {
	if key := [2]*message{reader, writer}; !c.isListed[key] {
		if len(place) > maxPlaceBytes {
			place = string(reader.descriptor.FullName())
		}
		c.isListed[key], c.pairs = true, append(c.pairs, messagePair{reader, writer, place})
	}
}

// matchMessages pairs the messages that the writer declares in parent with those of the reader. Map
// entries, their placeholders and groups are parts of their fields, and come and go with them.
func (c *comparison) matchMessages(reader, writer nestedMessages, parent container) {
	if len(writer.declared) == 0 {
		return
	}
	byName := map[protoreflect.Name]*message{}
	for _, m := range reader.all {
		byName[m.descriptor.Name()] = m
	}
	fields := collect(parent.Extensions())
	if m, ok := parent.(protoreflect.MessageDescriptor); ok {
		fields = append(fields, collect(m.Fields())...)
	}
	groups := map[protoreflect.MessageDescriptor]bool{}
	for _, f := range fields {
		if isGroup(f) {
			groups[f.Message()] = true
		}
	}
	for _, w := range writer.declared {
		place := string(w.descriptor.FullName())
		switch r := byName[w.descriptor.Name()]; {
		case groups[w.descriptor], isPlaceholder(w.descriptor):
		case r == nil:
			c.report(place, "keep the message under this name in both schemas; the option deprecated marks one that is no longer used",
				"the writer has this message, and the reader lacks it")
		default:
			c.add(r, w, place)
			c.matchMessages(r.nested, w.nested, w.descriptor)
		}
	}
}

func (c *comparison) compareFields(p messagePair) {
	for i := range p.reader.fields {
		r := &p.reader.fields[i]
		w := p.writer.field(r.number)
		switch {
		case r.requiredIndex >= 0 && w == nil:
			c.report(p.placeOf(r), "have the field in both schemas, or make it optional", "the reader requires field %d, and the writer lacks it", r.number)
		case r.requiredIndex >= 0 && w.requiredIndex < 0 && !p.writer.descriptor.IsMapEntry():
			c.report(p.placeOf(r), "give the field the same label in both schemas", "the reader requires field %d, and the writer may leave it out", r.number)
		case w != nil:
			c.compareTypes(p, r, w)
		}
	}
	for i := range p.writer.fields {
		switch w := &p.writer.fields[i]; {
		case p.reader.field(w.number) != nil:
		case w.requiredIndex >= 0:
			c.report(p.placeOf(w), "have the field in both schemas, or make it optional", "the writer requires field %d, and the reader lacks it", w.number)
		case realOneof(w.descriptor) != nil:
			c.report(p.placeOf(w), "have the field in both schemas; the option deprecated marks one that is no longer used",
				"the writer has field %d in the oneof %s, and the reader lacks it, so the oneof would seem to be empty", w.number, realOneof(w.descriptor).Name())
		}
	}
}

func (p messagePair) placeOf(f *field) string { return p.place + "." + f.placeName() }

// compareTypes compares two fields with the same number.
func (c *comparison) compareTypes(p messagePair, r, w *field) {
	const advice = "keep the type, or add a field with a new number and reserve the old one"
	switch {
	case encodingOf(r.descriptor.Kind()) != encodingOf(w.descriptor.Kind()):
		c.report(p.placeOf(r), advice, "field %d is %s for the reader and %s for the writer, which are encoded differently", r.number, r.typeText(), w.typeText())
	case r.isNumeric() && r.descriptor.IsList() != w.descriptor.IsList():
		side := "reader"
		if w.descriptor.IsList() {
			side = "writer"
		}
		c.report(p.placeOf(r), "keep the label, or add a field with a new number and reserve the old one",
			"field %d is repeated only for the %s, and a list of numbers is encoded differently from one number", r.number, side)
	case r.requiredIndex >= 0 && r.descriptor.Enum() != nil && !c.knowsAllValues(r.descriptor.Enum(), w.descriptor):
		c.report(p.placeOf(r), "give both schemas the same values of the enum, or make the field optional",
			"the writer can write numbers that the reader's enum %s lacks, and the required field %d would then be missing", r.typeText(), r.number)
	case r.message == nil:
	case isSameType(r, w):
		c.add(r.message, w.message, p.placeOf(r))
	default:
		c.report(p.placeOf(r), advice, "field %d is %s for the reader and %s for the writer, which are different message types", r.number, r.typeText(), w.typeText())
	}
}

// encodingOf returns one kind for all kinds that can read each other's values.
func encodingOf(kind protoreflect.Kind) protoreflect.Kind {
	switch kind {
	case protoreflect.Int32Kind, protoreflect.Uint32Kind, protoreflect.Uint64Kind, protoreflect.BoolKind, protoreflect.EnumKind:
		return protoreflect.Int64Kind
	case protoreflect.Sint32Kind:
		return protoreflect.Sint64Kind
	case protoreflect.Sfixed32Kind:
		return protoreflect.Fixed32Kind
	case protoreflect.Sfixed64Kind:
		return protoreflect.Fixed64Kind
	case protoreflect.StringKind:
		return protoreflect.BytesKind
	}
	return kind
}

// knowsAllValues reports whether a field of an enum is set by each value of the writer's field. A
// closed enum, as in proto2, treats other numbers than its own as unknown fields.
func (c *comparison) knowsAllValues(reader protoreflect.EnumDescriptor, writer protoreflect.FieldDescriptor) bool {
	switch {
	case !reader.IsClosed():
		return true
	case writer.Kind() == protoreflect.BoolKind:
		return reader.Values().ByNumber(0) != nil && reader.Values().ByNumber(1) != nil
	case writer.Enum() == nil || !writer.Enum().IsClosed():
		return false
	}
	key := [2]protoreflect.EnumDescriptor{reader, writer.Enum()}
	knowsAll, ok := c.enums[key]
	if !ok {
		values := writer.Enum().Values()
		knowsAll = true
		for i := 0; i < values.Len() && knowsAll; i++ {
			knowsAll = reader.Values().ByNumber(values.Get(i).Number()) != nil
		}
		c.enums[key] = knowsAll
	}
	return knowsAll
}

// isSameType reports whether the messages of two fields are versions of one type. The types of maps
// and groups are named after their fields, which may be renamed.
func isSameType(r, w *field) bool {
	switch {
	case r.descriptor.IsMap() && w.descriptor.IsMap(), isGroup(r.descriptor) && isGroup(w.descriptor):
		return true
	case r.descriptor.IsMap() && (len(w.message.fields) != 2 || w.message.field(1) == nil || w.message.field(2) == nil):
		return false // a map cannot keep further fields of an entry
	}
	return r.message.descriptor.FullName() == w.message.descriptor.FullName()
}

// compareOneofs reports the fields that the writer can set together, of which the reader keeps one.
func (c *comparison) compareOneofs(p messagePair) {
	const advice = "leave the field where it was, and give the oneof a field with a new number"
	for _, oneof := range collect(p.reader.descriptor.Oneofs()) {
		if oneof.IsSynthetic() {
			continue
		}
		existing := p.writer.descriptor.Oneofs().ByName(oneof.Name())
		var shared []*field // of the writer
		var first *field    // preferably one that has not moved
		for _, r := range collect(oneof.Fields()) {
			if w := p.writer.field(r.Number()); w != nil {
				shared = append(shared, w)
				if first == nil || realOneof(first.descriptor) == nil && realOneof(w.descriptor) != nil {
					first = w
				}
			}
		}
		for _, w := range shared {
			switch from := realOneof(w.descriptor); {
			case from == nil && existing != nil && !existing.IsSynthetic():
				c.report(p.placeOf(p.reader.field(w.number)), advice, "both have the oneof %s, and only the reader has field %d in it", oneof.Name(), w.number)
			case w != first && (from == nil || from != realOneof(first.descriptor)):
				c.report(p.placeOf(p.reader.field(w.number)), advice, "the writer can set both field %d and field %d, and the reader's oneof %s keeps only one of them",
					first.number, w.number, oneof.Name())
			}
		}
	}
}
