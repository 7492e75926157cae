package schemas

import (
	"errors"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

// maxNestedAny is how deep messages of the type google.protobuf.Any may be nested. When one is
// decoded, all that is in it is copied. So the innermost data is copied once for each level.
const maxNestedAny = 8

// measure adds the approximate size of a message's JSON text to size. It counts the names of fields
// and enum values. It does not count the values of other fields, whose text is at most a few times
// as large as the data. It returns an error if the text would be too large. This is necessary
// because the library has no limit, and a message of two bytes may have many fields with long
// names. The parameter depth is the number of Any messages around this one.
func (d *protobufDecoder) measure(m protoreflect.Message, size, depth int) (int, error) {
	size += d.emptySize(m.Descriptor())
	d.hasUnknown = d.hasUnknown || len(m.GetUnknown()) > 0
	if size > d.output.textLimit() {
		return size, errTooLarge
	}
	if m.Descriptor().FullName() == "google.protobuf.Any" {
		return d.measureAny(m, size, depth)
	}
	var err error
	measureValue := func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch f.Kind() {
		case protoreflect.MessageKind, protoreflect.GroupKind:
			size, err = d.measure(v.Message(), size, depth)
		case protoreflect.EnumKind:
			if name := f.Enum().Values().ByNumber(v.Enum()); name != nil {
				size += len(name.Name())
			}
		}
		if err == nil && size > d.output.textLimit() {
			err = errTooLarge
		}
		return err == nil
	}
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case f.IsExtension():
			size += len(f.FullName())
		case f.HasPresence():
			size += len(f.JSONName())
		}
		switch {
		case f.IsMap():
			v.Map().Range(func(_ protoreflect.MapKey, item protoreflect.Value) bool { return measureValue(f.MapValue(), item) })
		case f.IsList():
			for i := 0; i < v.List().Len() && measureValue(f, v.List().Get(i)); i++ {
			}
		default:
			return measureValue(f, v)
		}
		return err == nil
	})
	return size, err
}

// measureAny measures the message in a google.protobuf.Any.
func (d *protobufDecoder) measureAny(m protoreflect.Message, size, depth int) (int, error) {
	if depth == maxNestedAny {
		return size, errors.New("too many google.protobuf.Any messages are nested")
	}
	_, content, err := d.openAny(m)
	if content == nil {
		return size, err
	}
	return d.measure(content, size, depth+1)
}

// openAny returns the message in a google.protobuf.Any, or nil if its type is not known.
func (d *protobufDecoder) openAny(m protoreflect.Message) (url string, _ protoreflect.Message, _ error) {
	fields := m.Descriptor().Fields()
	url = m.Get(fields.ByName("type_url")).String()
	inner, err := d.types.FindMessageByURL(url)
	if err != nil {
		return url, nil, nil
	}
	content := dynamicpb.NewMessage(inner.Descriptor())
	if err := d.fill(content, m.Get(fields.ByName("value")).Bytes()); err != nil {
		return url, nil, err
	}
	return url, content, nil
}

// emptySize returns the size of the text of a message whose fields have no values. That text does
// not have the fields with presence, which distinguish a missing value from the default.
func (d *protobufDecoder) emptySize(m protoreflect.MessageDescriptor) int {
	size, ok := d.sizes[m]
	if !ok {
		size = len("{},")
		for i := range m.Fields().Len() {
			f := m.Fields().Get(i)
			if f.HasPresence() {
				continue
			}
			size += len(f.JSONName()) + len(`"":false,`)
			if f.Kind() == protoreflect.EnumKind && !f.IsList() {
				size += len(f.Enum().Values().Get(0).Name())
			}
		}
		d.sizes[m] = size
	}
	return size
}
