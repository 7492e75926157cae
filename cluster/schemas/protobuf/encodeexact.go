package protobuf

import (
	"bytes"
	"encoding/json"
	"fmt"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// The members that the exact text of package schemas adds to Protobuf's JSON.
const (
	MessageMember = "@message"
	IndexesMember = "@indexes"
	ValueMember   = "@value"
	RawMember     = "@raw"
)

// IsWellKnown reports whether Protobuf's JSON may have a special form for a type.
func IsWellKnown(d protoreflect.MessageDescriptor) bool {
	return d.ParentFile().Package() == "google.protobuf"
}

func mentions(text []byte, member string) bool { return bytes.Contains(text, []byte(`"`+member+`"`)) }

// Encode implements [schema.Schema]. A text that names its message is encoded as that one.
func (s *Schema) Encode(messageName string, text []byte) (path []int, data []byte, err error) {
	members := s.membersIfNamed(messageName, text)
	if members == nil {
		return s.encodeAs(messageName, text)
	}
	if json.Unmarshal(members[MessageMember], &messageName) != nil {
		return nil, nil, fmt.Errorf("%s must be the name of a message, as a string", MessageMember)
	}
	var indexes []int
	if list, ok := members[IndexesMember]; ok && json.Unmarshal(list, &indexes) != nil {
		return nil, nil, fmt.Errorf("%s must be a list of numbers", IndexesMember)
	}
	d, err := s.findByName(messageName)
	if err != nil {
		return nil, nil, err
	}
	delete(members, MessageMember)
	delete(members, IndexesMember)
	if IsWellKnown(d) && len(members) == 1 {
		text = members[ValueMember]
	} else if text, err = json.Marshal(members); err != nil {
		return nil, nil, err
	}
	path, data, err = s.encodeAs(messageName, text)
	// Readers count as the first writer did. In another version of the schema, its indexes may name
	// another message, and then the name decides.
	if err == nil && len(indexes) > 0 && s.messages.find(indexes, false) == s.messages.find(pathOf(d), true) {
		path = indexes
	}
	return path, data, err
}

// membersIfNamed returns the members of a text that names its message, and otherwise nil.
func (s *Schema) membersIfNamed(defaultName string, text []byte) (members map[string]json.RawMessage) {
	if !mentions(text, MessageMember) || json.Unmarshal(text, &members) != nil || members[MessageMember] == nil {
		return nil
	}
	// The member may be data: a field with this json_name, or a key of a Struct.
	d, err := s.findByName(defaultName)
	if err != nil || d.Fields().ByJSONName(MessageMember) != nil || IsWellKnown(d) && members[ValueMember] == nil {
		return nil
	}
	return members
}

// addRawFields adds the encoded fields of a [RawMember] to m. Fields that m has already win.
func (s *Schema) addRawFields(m protoreflect.Message, text []byte) (err error) {
	// The library panics at some malformed entries of maps.
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("%v", cause)
		}
		if err != nil {
			err = fmt.Errorf("%s must have encoded fields in base64; leave it as it was printed, or remove it: %w", RawMember, err)
		}
	}()
	var data []byte
	if err := json.Unmarshal(text, &data); err != nil {
		return err
	}
	written := proto.Clone(m.Interface())
	if err := (proto.UnmarshalOptions{Resolver: s.types, AllowPartial: true}).Unmarshal(data, m.Interface()); err != nil {
		return err
	}
	proto.Merge(m.Interface(), written)
	return nil
}
