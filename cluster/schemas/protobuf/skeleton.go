package protobuf

import (
	"bytes"
	"encoding/json"
	"slices"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

// Skeleton implements [schema.Schema]. Of a oneof it has the first field.
func (s *Schema) Skeleton(messageName string) []byte {
	d, err := s.findByName(messageName)
	if err != nil {
		return nil
	}
	if text := appendSkeleton(nil, d, nil); len(text) <= schema.MaxSkeletonBytes {
		return text
	}
	return nil
}

// appendSkeleton appends a message, which is inside of those in outer.
func appendSkeleton(out []byte, d protoreflect.MessageDescriptor, outer []protoreflect.FullName) []byte {
	if _, isStandard := StandardFile(d.ParentFile().Path()); isStandard {
		text, err := protojson.MarshalOptions{AllowPartial: true}.Marshal(dynamicpb.NewMessage(d))
		if err != nil { // an empty Value has no text
			return append(out, "null"...)
		}
		return append(out, text...)
	}
	out, outer = append(out, '{'), append(outer, d.FullName())
	for i := 0; i < d.Fields().Len() && len(out) <= schema.MaxSkeletonBytes; i++ {
		f := d.Fields().Get(i)
		if oneof := f.ContainingOneof(); oneof != nil && oneof.Fields().Get(0) != f ||
			f.Message() != nil && (len(outer) > schema.MaxSkeletonDepth || slices.Contains(outer, f.Message().FullName())) {
			continue
		}
		switch out = append(appendString(out, f.JSONName()), ':'); {
		case f.IsMap():
			out = append(out, "{}"...)
		case f.IsList():
			out = append(appendValueSkeleton(append(out, '['), f, outer), ']')
		default:
			out = appendValueSkeleton(out, f, outer)
		}
		out = append(out, ',')
	}
	return append(bytes.TrimSuffix(out, []byte(",")), '}')
}

func appendValueSkeleton(out []byte, f protoreflect.FieldDescriptor, outer []protoreflect.FullName) []byte {
	switch f.Kind() {
	case protoreflect.MessageKind, protoreflect.GroupKind:
		return appendSkeleton(out, f.Message(), outer)
	case protoreflect.EnumKind:
		return appendString(out, string(f.Enum().Values().Get(0).Name()))
	case protoreflect.BoolKind:
		return append(out, "false"...)
	case protoreflect.StringKind, protoreflect.BytesKind:
		return append(out, `""`...)
	}
	return append(out, '0')
}

func appendString(out []byte, s string) []byte {
	text, _ := json.Marshal(s) // a string always has a JSON text
	return append(out, text...)
}

// MessageName returns the name of the message at a path that counts map entries, or "" if there is none.
func (s *Schema) MessageName(path []int) (name string) {
	messages := s.file.Messages()
	for _, i := range path {
		if i < 0 || i >= messages.Len() || messages.Get(i).IsMapEntry() {
			return ""
		}
		name, messages = string(messages.Get(i).FullName()), messages.Get(i).Messages()
	}
	return name
}
