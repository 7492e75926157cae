package protobuf

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

// maxIrregularDepth limits how deep a value without a standard text may be. Each level around it is
// parsed in vain.
const maxIrregularDepth = 32

// encodeAs encodes a text as a message. The name of the message may lack the package. The path counts
// map entries, as the deserializers do that work with descriptors.
func (s *Schema) encodeAs(messageName string, text []byte) (path []int, data []byte, err error) {
	d, err := s.findByName(messageName)
	if err != nil {
		return nil, nil, err
	}
	path = pathOf(d)
	m := dynamicpb.NewMessage(d)
	if err := s.readJSON(m, text, 0); err != nil {
		return nil, nil, fmt.Errorf("the text is no %s: %w", d.FullName(), err)
	}
	if data, err = (proto.MarshalOptions{Deterministic: true, AllowPartial: true}).Marshal(m); err != nil {
		return nil, nil, err
	}
	var v validator
	if root := s.messages.find(path, true); v.message(root, data, 0, 1) < 0 {
		return nil, nil, v.error(root)
	}
	if data == nil {
		data = []byte{} // nil would be a tombstone
	}
	return path, data, nil
}

// CheckMessage returns an error if [Schema.Encode] does not know the name of a message.
func (s *Schema) CheckMessage(name string) error {
	_, err := s.findByName(name)
	return err
}

func pathOf(message protoreflect.Descriptor) (path []int) {
	for ; message.Parent() != nil; message = message.Parent() {
		path = slices.Insert(path, 0, message.Index())
	}
	return path
}

func (s *Schema) findByName(name string) (protoreflect.MessageDescriptor, error) {
	if s.Name() == "" {
		return nil, errors.New("the schema has no message")
	}
	if name == "" {
		return s.file.Messages().Get(0), nil
	}
	for _, full := range []string{strings.TrimPrefix(name, "."), string(s.file.Package()) + "." + name} {
		if t, err := s.types.FindMessageByName(protoreflect.FullName(full)); err == nil && t.Descriptor().ParentFile() == s.file && !t.Descriptor().IsMapEntry() {
			return t.Descriptor(), nil
		}
	}
	return nil, fmt.Errorf("the schema has no message %s; its first one is %s", name, s.Name())
}

func (s *Schema) readStandardJSON(m protoreflect.Message, text []byte) error {
	return protojson.UnmarshalOptions{Resolver: s.types, AllowPartial: true, RecursionLimit: schema.MaxDepth}.Unmarshal(text, m.Interface())
}

// readJSON fills a message from Protobuf's JSON. That has no text for some values, such as a
// Timestamp out of range or an Any of an unknown type. Package schemas prints those as their plain
// fields, and readJSON accepts that too. The error is that of the standard form, unless the text is
// an exact one: that error would blame the added members.
func (s *Schema) readJSON(m protoreflect.Message, text []byte, depth int) error {
	err := s.readStandardJSON(m, text)
	var members map[string]json.RawMessage
	if err == nil || depth == maxIrregularDepth || json.Unmarshal(text, &members) != nil || members == nil {
		return err
	}
	proto.Reset(m.Interface())
	read := s.readMembers
	if m.Descriptor().FullName() == "google.protobuf.Any" {
		read = s.readAny
	}
	if ownErr := read(m, members, depth+1); ownErr == nil || mentions(text, RawMember) || mentions(text, ValueMember) {
		return ownErr
	}
	return err
}

// readMembers fills a message field by field.
func (s *Schema) readMembers(m protoreflect.Message, members map[string]json.RawMessage, depth int) error {
	fields := m.Descriptor().Fields()
	raw := members[RawMember]
	if fields.ByJSONName(RawMember) == nil {
		delete(members, RawMember)
	} else {
		raw = nil
	}
	nested := map[protoreflect.FieldDescriptor]json.RawMessage{}
	for _, name := range slices.Sorted(maps.Keys(members)) {
		f := fields.ByJSONName(name)
		if extension, err := s.types.FindExtensionByName(protoreflect.FullName(strings.Trim(name, "[]"))); f == nil && err == nil &&
			extension.TypeDescriptor().ContainingMessage() == m.Descriptor() {
			f = extension.TypeDescriptor()
		}
		if f != nil && f.Message() != nil && (!f.IsMap() || f.MapValue().Message() != nil) && string(members[name]) != "null" {
			nested[f] = members[name]
			delete(members, name)
		}
	}
	rest, err := json.Marshal(members)
	if err != nil {
		return err
	}
	if raw == nil && len(nested) == 0 && !IsWellKnown(m.Descriptor()) {
		// Only the standard form is left, and members hides one of its faults.
		return cmp.Or(s.readStandardJSON(m, rest), errors.New("a field is there twice"))
	}
	read := s.readStandardJSON
	if IsWellKnown(m.Descriptor()) {
		read = readPlainFields
	}
	if err := read(m, rest); err != nil {
		return err
	}
	for f, text := range nested {
		if oneof := f.ContainingOneof(); oneof != nil && m.WhichOneof(oneof) != nil {
			return fmt.Errorf("several fields of the oneof %s are set", oneof.Name())
		}
		if err := s.readMessages(m.Mutable(f), f, text, depth); err != nil {
			return fmt.Errorf("%s: %w", f.JSONName(), err)
		}
	}
	if raw == nil {
		return nil
	}
	return s.addRawFields(m, raw)
}

// renamedMessage hides the name of a well-known type, for which protojson expects a special form.
type renamedMessage struct{ protoreflect.MessageDescriptor }

func (renamedMessage) FullName() protoreflect.FullName { return "Plain" }

// plainMessage is a message with the descriptor of a renamedMessage.
type plainMessage struct{ protoreflect.Message }

func (m plainMessage) Descriptor() protoreflect.MessageDescriptor {
	return renamedMessage{m.Message.Descriptor()}
}

func (m plainMessage) ProtoReflect() protoreflect.Message { return m }

// readPlainFields fills a message of a well-known type from an object with its fields.
func readPlainFields(m protoreflect.Message, text []byte) error {
	return protojson.UnmarshalOptions{AllowPartial: true}.Unmarshal(text, plainMessage{m})
}

// readMessages fills the value of a field that has a message, or a list or map of messages.
func (s *Schema) readMessages(value protoreflect.Value, f protoreflect.FieldDescriptor, text []byte, depth int) error {
	switch {
	case f.IsMap():
		var items map[string]json.RawMessage
		if json.Unmarshal(text, &items) != nil {
			return errors.New("a map must be an object")
		}
		for key, item := range items {
			// In JSON every key is a string, which protojson reads for numbers, but not for a bool.
			var keyValue any = key
			if f.MapKey().Kind() == protoreflect.BoolKind {
				keyValue = json.RawMessage(key)
			}
			entry := dynamicpb.NewMessage(f.Message())
			entryText, err := json.Marshal(map[string]any{"key": keyValue})
			if err != nil || s.readStandardJSON(entry, entryText) != nil {
				return fmt.Errorf("%.40q is no key of this map", key)
			}
			if err := s.readJSON(value.Map().Mutable(entry.Get(f.MapKey()).MapKey()).Message(), item, depth); err != nil {
				return err
			}
		}
		return nil
	case f.IsList():
		var items []json.RawMessage
		if json.Unmarshal(text, &items) != nil {
			return errors.New("a repeated field must be an array")
		}
		for _, item := range items {
			if err := s.readJSON(value.List().AppendMutable().Message(), item, depth); err != nil {
				return err
			}
		}
		return nil
	}
	return s.readJSON(value.Message(), text, depth)
}

// readAny fills an Any from its "@type" and its "value", which is in base64 if the type is unknown.
func (s *Schema) readAny(m protoreflect.Message, members map[string]json.RawMessage, depth int) error {
	var url string
	var data []byte
	urlField, valueField := m.Descriptor().Fields().ByName("type_url"), m.Descriptor().Fields().ByName("value")
	if len(members) != 2 || json.Unmarshal(members["@type"], &url) != nil ||
		urlField == nil || urlField.Kind() != protoreflect.StringKind || valueField == nil || valueField.Kind() != protoreflect.BytesKind {
		return errors.New("an Any must have its @type and its value")
	}
	t, err := s.types.FindMessageByURL(url)
	if err != nil {
		err = json.Unmarshal(members["value"], &data)
	} else {
		text, ok := members[ValueMember]
		if !ok {
			text = members["value"]
		}
		content := t.New()
		if err = s.readJSON(content, text, depth); err == nil {
			data, err = proto.MarshalOptions{Deterministic: true, AllowPartial: true}.Marshal(content.Interface())
		}
	}
	m.Set(urlField, protoreflect.ValueOfString(url))
	m.Set(valueField, protoreflect.ValueOfBytes(data))
	return err
}
