package schemas

import (
	"cmp"
	"encoding/base64"
	"slices"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/kraftgo/kraftgo/cluster/schemas/internal/jsontext"
	"github.com/kraftgo/kraftgo/cluster/schemas/protobuf"
)

// This file prints Protobuf for [Options.Exact]. It has no list of what Protobuf's JSON loses. It
// reads each text back, and looks closer at a message that has changed.

func (r *avroRecord) add(name string, value any) {
	if r.values == nil {
		r.values = map[string]any{}
	}
	r.fields, r.values[name] = append(r.fields, name), value
}

// exactText returns the text of a whole key or value, which has named its message by path.
func (d *protobufDecoder) exactText(m protoreflect.Message, path []int) ([]byte, error) {
	var out avroRecord
	descriptor := m.Descriptor()
	// Even the only message is named, since a later version may have another one before it.
	isOnly := len(path) <= 1 && d.file.Messages().Len() == 1
	if !isOnly || descriptor.Fields().ByJSONName(protobuf.MessageMember) == nil {
		out.add(protobuf.MessageMember, string(descriptor.FullName()))
	}
	if d.find(path, nil) != descriptor {
		var indexes []any
		for _, index := range path {
			indexes = append(indexes, int64(index))
		}
		out.add(protobuf.IndexesMember, indexes)
	}
	value, ok := d.exactMessage(m, 0)
	if !ok {
		var err error
		if value, err = d.messageValue(m, 0); err != nil {
			return nil, err
		}
		d.output.warn(AlteredValue, "Protobuf's JSON has no text for all of it")
	}
	if protobuf.IsWellKnown(descriptor) { // its text need not be an object
		out.add(protobuf.ValueMember, value)
	} else if err := out.addMembers(value); err != nil {
		return nil, err
	}
	text, err := d.output.appendAvro(nil, out)
	if err != nil {
		return nil, err
	}
	return decodeJSON(text) // the library puts blanks into the text at random
}

// addMembers adds those of another record, or of the text of an object.
func (r *avroRecord) addMembers(object any) error {
	switch object := object.(type) {
	case avroRecord:
		for _, name := range object.fields {
			r.add(name, object.values[name])
		}
	case rawJSON:
		parsed, err := jsontext.Parse(object)
		if err != nil {
			return err
		}
		for name, value := range parsed.Pairs() {
			r.add(name.Text(), rawJSON(value.Raw()))
		}
	}
	return nil
}

// standardText returns Protobuf's JSON for m, and whether that is read as the same message.
func (d *protobufDecoder) standardText(m protoreflect.Message, withDefaults bool) (_ rawJSON, isExact bool) {
	text, err := protojson.MarshalOptions{Resolver: d.types, AllowPartial: true, EmitDefaultValues: withDefaults}.Marshal(m.Interface())
	again := m.New().Interface()
	if err == nil {
		err = protojson.UnmarshalOptions{Resolver: d.types, AllowPartial: true}.Unmarshal(text, again)
	}
	return text, err == nil && proto.Equal(m.Interface(), again)
}

// exactMessage returns m as a value for [output.appendAvro]. If ok is false, the message around it
// must keep the field as raw bytes.
func (d *protobufDecoder) exactMessage(m protoreflect.Message, depth int) (_ any, ok bool) {
	if text, ok := d.standardText(m, true); ok {
		return text, true
	}
	switch name := m.Descriptor().FullName(); {
	case depth == maxIrregularDepth:
	case !protobuf.IsWellKnown(m.Descriptor()):
		return d.exactFields(m, depth+1)
	case len(m.GetUnknown()) > 0:
	case name == "google.protobuf.Any":
		return d.exactAny(m, depth+1)
	case name == "google.protobuf.Timestamp" || name == "google.protobuf.Duration": // out of range
		value, err := d.messageValue(m, depth)
		return value, err == nil
	}
	return nil, false
}

func (d *protobufDecoder) exactAny(m protoreflect.Message, depth int) (_ any, ok bool) {
	url, content, err := d.openAny(m)
	if err != nil || content == nil {
		value, err := d.anyValue(m, depth)
		return value, err == nil
	}
	var out avroRecord
	value, ok := d.exactMessage(content, depth)
	out.add("@type", url)
	out.add(protobuf.ValueMember, value)
	return out, ok
}

// exactFields prints the fields that are set, one by one.
func (d *protobufDecoder) exactFields(m protoreflect.Message, depth int) (out avroRecord, ok bool) {
	var fields []protoreflect.FieldDescriptor
	for f := range m.Range {
		fields = append(fields, f)
	}
	slices.SortFunc(fields, func(a, b protoreflect.FieldDescriptor) int { return cmp.Compare(a.Number(), b.Number()) })
	raw := m.New()
	raw.SetUnknown(m.GetUnknown())
	for _, f := range fields {
		alone := m.New()
		alone.Set(f, m.Get(f))
		if text, ok := d.standardText(alone, false); ok && out.addMembers(text) == nil {
			continue
		}
		// In proto2, two fields can have the same name in JSON.
		ownsName := f.IsExtension() || m.Descriptor().Fields().ByJSONName(f.JSONName()) == f
		if value, ok := d.exactMessages(f, m.Get(f), depth); ok && ownsName {
			out.add(f.JSONName(), value)
		} else {
			raw.Set(f, m.Get(f))
		}
	}
	data, err := proto.MarshalOptions{Deterministic: true, AllowPartial: true}.Marshal(raw.Interface())
	if len(data) > 0 {
		out.add(protobuf.RawMember, base64.StdEncoding.EncodeToString(data))
	}
	return out, err == nil
}

// exactMessages is exactMessage for a field. ok is false for one that has no messages.
func (d *protobufDecoder) exactMessages(f protoreflect.FieldDescriptor, v protoreflect.Value, depth int) (_ any, ok bool) {
	switch {
	case f.Message() == nil || f.IsMap() && f.MapValue().Message() == nil:
		return nil, false
	case f.IsMap():
		entries := map[string]any{}
		for key, item := range v.Map().Range {
			if entries[key.String()], ok = d.exactMessage(item.Message(), depth); !ok {
				return nil, false
			}
		}
		return entries, true
	case f.IsList():
		items := make([]any, v.List().Len())
		for i := range items {
			if items[i], ok = d.exactMessage(v.List().Get(i).Message(), depth); !ok {
				return nil, false
			}
		}
		return items, true
	}
	return d.exactMessage(v.Message(), depth)
}
