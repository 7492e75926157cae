package protobuf

import (
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// maxRequiredFields limits the required fields of a message. Validate has a bit for each on its stack.
const maxRequiredFields = 1024

// message is a message type in the form that validation and comparison need.
type message struct {
	descriptor protoreflect.MessageDescriptor
	fields     []field // with the known extensions, sorted by number
	// byNumber has the fields with low numbers, and nil for unused numbers. sparse has the others.
	byNumber      []*field
	sparse        map[protowire.Number]*field
	requiredCount int
	nested        nestedMessages // only for messages of the schema's own file
}

// nestedMessages has the messages in a file or message, by their index in a message path.
type nestedMessages struct {
	all      []*message
	declared []*message // without map entries
}

type field struct {
	wireType      protowire.Type
	isPackable    bool
	needsUTF8     bool
	requiredIndex int16 // among the required fields of the message, or -1
	number        protowire.Number
	message       *message // or nil
	descriptor    protoreflect.FieldDescriptor
}

// field returns the field with a number, or nil.
func (m *message) field(number protowire.Number) *field {
	if int(number) < len(m.byNumber) {
		return m.byNumber[number]
	}
	return m.sparse[number]
}

// messageBuilder builds messages from a list, since a chain of types may be too long for recursion.
type messageBuilder struct {
	extensions map[protoreflect.FullName][]protoreflect.FieldDescriptor // by the extended message
	known      map[protoreflect.FullName]*message
	unfilled   []*message
}

// buildMessages returns the messages of a file, linked to all types that their fields use.
func buildMessages(file protoreflect.FileDescriptor, extensions map[extensionKey]protoreflect.FieldDescriptor) (nestedMessages, error) {
	b := messageBuilder{extensions: map[protoreflect.FullName][]protoreflect.FieldDescriptor{}, known: map[protoreflect.FullName]*message{}}
	for key, x := range extensions {
		b.extensions[key.message] = append(b.extensions[key.message], x)
	}
	top := b.nested(file)
	for i := 0; i < len(b.unfilled); i++ {
		m := b.unfilled[i]
		if b.fill(m); m.requiredCount > maxRequiredFields {
			return top, tooLarge("%s has more than %d required fields", m.descriptor.FullName(), maxRequiredFields)
		}
	}
	return top, nil
}

func (b *messageBuilder) nested(c container) (out nestedMessages) {
	for _, d := range collect(c.Messages()) {
		m := b.message(d)
		m.nested = b.nested(d)
		out.all = append(out.all, m)
		if !d.IsMapEntry() {
			out.declared = append(out.declared, m)
		}
	}
	return out
}

func (b *messageBuilder) message(d protoreflect.MessageDescriptor) *message {
	m := b.known[d.FullName()]
	if m == nil {
		m = &message{descriptor: d}
		b.known[d.FullName()], b.unfilled = m, append(b.unfilled, m)
	}
	return m
}

func (b *messageBuilder) fill(m *message) {
	descriptors := append(collect(m.descriptor.Fields()), b.extensions[m.descriptor.FullName()]...)
	if len(descriptors) == 0 {
		return
	}
	sortIf(true, descriptors, protoreflect.FieldDescriptor.Number)
	m.fields = make([]field, len(descriptors))
	m.byNumber = make([]*field, min(int(descriptors[len(descriptors)-1].Number())+1, 4*len(descriptors)+16))
	for i, d := range descriptors {
		f := &m.fields[i]
		*f = field{wireType: wireTypeOf(d.Kind()), needsUTF8: needsUTF8(d), requiredIndex: -1, number: d.Number(), descriptor: d}
		f.isPackable = d.IsList() && f.isNumeric()
		if d.Message() != nil {
			f.message = b.message(d.Message())
		}
		// A map entry without a value stands for an empty message, which lacks its required fields.
		if d.Cardinality() == protoreflect.Required || m.descriptor.IsMapEntry() && d.Message() != nil && d.Message().RequiredNumbers().Len() > 0 {
			f.requiredIndex = int16(m.requiredCount)
			m.requiredCount++
		}
		if int(f.number) < len(m.byNumber) {
			m.byNumber[f.number] = f
			continue
		}
		if m.sparse == nil {
			m.sparse = map[protowire.Number]*field{}
		}
		m.sparse[f.number] = f
	}
}

// isNumeric reports whether the field is a number, a bool or an enum.
func (f *field) isNumeric() bool {
	return f.wireType != protowire.BytesType && f.wireType != protowire.StartGroupType
}

func wireTypeOf(kind protoreflect.Kind) protowire.Type {
	switch kind {
	case protoreflect.StringKind, protoreflect.BytesKind, protoreflect.MessageKind:
		return protowire.BytesType
	case protoreflect.GroupKind:
		return protowire.StartGroupType
	case protoreflect.Fixed32Kind, protoreflect.Sfixed32Kind, protoreflect.FloatKind:
		return protowire.Fixed32Type
	case protoreflect.Fixed64Kind, protoreflect.Sfixed64Kind, protoreflect.DoubleKind:
		return protowire.Fixed64Type
	}
	return protowire.VarintType
}

// needsUTF8 reports whether the runtime refuses other bytes than UTF-8 in a field.
func needsUTF8(f protoreflect.FieldDescriptor) bool {
	if f.Kind() != protoreflect.StringKind {
		return false
	}
	if resolved, ok := f.(interface{ EnforceUTF8() bool }); ok && f.Syntax() == protoreflect.Editions {
		return resolved.EnforceUTF8()
	}
	return f.Syntax() == protoreflect.Proto3
}

// find returns the message at a path, or nil. An empty path stands for the first message.
func (n *nestedMessages) find(path []int, countsEntries bool) (found *message) {
	if len(path) == 0 {
		path = sharedPaths[0][0][:1]
	}
	for _, index := range path {
		messages := n.declared
		if countsEntries {
			messages = n.all
		}
		if index < 0 || index >= len(messages) {
			return nil
		}
		found = messages[index]
		n = &found.nested
	}
	return found
}
