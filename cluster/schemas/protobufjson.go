package schemas

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// Protobuf's JSON has no text for some valid messages: a Timestamp after the year 9999, an Any of an
// unknown type, a Value that is NaN. The functions here print such a message as its plain fields, and
// all around it as usual.

// maxIrregularDepth limits how deep such a message may be. Each level around it is marshalled in vain.
const maxIrregularDepth = 32

func (d *protobufDecoder) marshal(m protoreflect.Message) ([]byte, error) {
	return protojson.MarshalOptions{Resolver: d.types, AllowPartial: true, EmitDefaultValues: true}.Marshal(m.Interface())
}

// messageValue returns a message as a value for [output.appendAvro].
func (d *protobufDecoder) messageValue(m protoreflect.Message, depth int) (any, error) {
	if text, err := d.marshal(m); err == nil {
		return rawJSON(text), nil
	}
	if depth == maxIrregularDepth {
		return nil, errors.New("a deeply nested value has no text in Protobuf's JSON")
	}
	if m.Descriptor().FullName() == "google.protobuf.Any" {
		return d.anyValue(m, depth)
	}
	out := avroRecord{values: map[string]any{}}
	isWellKnown := m.Descriptor().ParentFile().Package() == "google.protobuf"
	rest := m.New() // the fields for which the library has a text
	var err error
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		if isWellKnown || f.Message() != nil && (!f.IsMap() || f.MapValue().Message() != nil) {
			out.values[f.JSONName()], err = d.fieldValue(f, v, depth+1)
		} else {
			rest.Set(f, v)
		}
		return err == nil
	})
	if err == nil && !isWellKnown {
		err = d.addRegularFields(out.values, rest)
	}
	out.fields = slices.Sorted(maps.Keys(out.values))
	position := func(name string) int {
		if f := m.Descriptor().Fields().ByJSONName(name); f != nil {
			return f.Index()
		}
		return m.Descriptor().Fields().Len() // an extension
	}
	slices.SortStableFunc(out.fields, func(a, b string) int { return position(a) - position(b) })
	return out, err
}

// addRegularFields adds the fields of m that values does not have yet.
func (d *protobufDecoder) addRegularFields(values map[string]any, m protoreflect.Message) error {
	text, err := d.marshal(m)
	if err != nil {
		return err
	}
	var fields map[string]json.RawMessage
	err = json.Unmarshal(text, &fields)
	for name, value := range fields {
		if _, ok := values[name]; !ok {
			values[name] = rawJSON(value)
		}
	}
	return err
}

func (d *protobufDecoder) fieldValue(f protoreflect.FieldDescriptor, v protoreflect.Value, depth int) (_ any, err error) {
	switch {
	case f.IsMap():
		entries := map[string]any{}
		v.Map().Range(func(key protoreflect.MapKey, item protoreflect.Value) bool {
			entries[key.String()], err = d.singleValue(item, depth)
			return err == nil
		})
		return entries, err
	case f.IsList():
		list := make([]any, v.List().Len())
		for i := 0; i < len(list) && err == nil; i++ {
			list[i], err = d.singleValue(v.List().Get(i), depth)
		}
		return list, err
	}
	return d.singleValue(v, depth)
}

func (d *protobufDecoder) singleValue(v protoreflect.Value, depth int) (any, error) {
	switch v := v.Interface().(type) {
	case protoreflect.Message:
		return d.messageValue(v, depth)
	case int64, uint64: // strings in Protobuf's JSON
		return fmt.Sprint(v), nil
	case uint32, protoreflect.EnumNumber:
		return numberText(fmt.Sprint(v)), nil
	case []byte:
		return base64.StdEncoding.EncodeToString(v), nil
	default:
		return v, nil
	}
}

// anyValue returns the type of a google.protobuf.Any with its content, which is in base64 if the type
// is not known.
func (d *protobufDecoder) anyValue(m protoreflect.Message, depth int) (any, error) {
	url, content, err := d.openAny(m)
	var value any
	switch {
	case err != nil:
	case content == nil:
		value, err = d.singleValue(m.Get(m.Descriptor().Fields().ByName("value")), depth)
	default:
		value, err = d.messageValue(content, depth+1)
	}
	return avroRecord{[]string{"@type", "value"}, map[string]any{"@type": url, "value": value}}, err
}
