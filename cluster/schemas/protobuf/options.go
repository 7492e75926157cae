package protobuf

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

// option is the text of an option.
type option struct{ name, value string }

// firstCustomNumber is the lowest field number of a custom option.
const firstCustomNumber = 1000

// extensionTypes finds the extensions of a file and of its imports when options are decoded.
type extensionTypes struct {
	own, imported map[extensionKey]protoreflect.FieldDescriptor
	types         map[extensionKey]protoreflect.ExtensionType
}

func newExtensionTypes(imported map[extensionKey]protoreflect.FieldDescriptor, file protoreflect.FileDescriptor) extensionTypes {
	t := extensionTypes{map[extensionKey]protoreflect.FieldDescriptor{}, imported, map[extensionKey]protoreflect.ExtensionType{}}
	for _, x := range allExtensions(file) {
		t.own[extensionKey{x.ContainingMessage().FullName(), x.Number()}] = x
	}
	return t
}

// FindExtensionByName is not needed for the wire format.
func (extensionTypes) FindExtensionByName(protoreflect.FullName) (protoreflect.ExtensionType, error) {
	return nil, protoregistry.NotFound
}

// FindExtensionByNumber implements [protoregistry.ExtensionTypeResolver].
func (t extensionTypes) FindExtensionByNumber(message protoreflect.FullName, number protoreflect.FieldNumber) (protoreflect.ExtensionType, error) {
	key := extensionKey{message, number}
	if t.types[key] == nil {
		x := cmp.Or(t.own[key], t.imported[key])
		if x == nil {
			return nil, protoregistry.NotFound
		}
		t.types[key] = dynamicpb.NewExtensionType(x)
	}
	return t.types[key], nil
}

func (p *printer) optionStatements(options []option) {
	for _, o := range options {
		p.line("option ", o.name, " = ", o.value, ";")
	}
}

func inBrackets(options []option) string {
	if len(options) == 0 {
		return ""
	}
	texts := make([]string, len(options))
	for i, o := range options {
		texts[i] = o.name + " = " + o.value
	}
	return " [" + strings.Join(texts, ", ") + "]"
}

// optionsOf returns all options of an element.
func (p *printer) optionsOf(d protoreflect.Descriptor) []option {
	key := d.FullName()
	if d.Parent() == nil {
		key = ""
	}
	undefined := slices.Clone(p.unit.undefinedOptions[key])
	sortIf(p.isNormalized, undefined, func(o option) string { return o.name })
	return append(p.definedOptions(d.Options(), d.FullName()), undefined...)
}

// definedOptions returns the options in the options message of an element.
func (p *printer) definedOptions(message proto.Message, element protoreflect.FullName) (options []option) {
	if p.err != nil || !message.ProtoReflect().IsValid() {
		return nil
	}
	decoded := message.ProtoReflect().New()
	data, err := proto.MarshalOptions{AllowPartial: true}.Marshal(message)
	if err == nil {
		err = proto.UnmarshalOptions{Resolver: p.extensions, AllowPartial: true, RecursionLimit: schema.MaxDepth}.Unmarshal(data, decoded.Interface())
	}
	if err != nil {
		p.fail(fmt.Errorf("the options of %s are malformed: %w", cmp.Or(element, "the file"), err))
		return nil
	}
	// Standard options that Protobuf has dropped, such as php_generic_services, are left out.
	if numbers := fieldNumbers(decoded.GetUnknown()); len(numbers) > 0 && slices.Max(numbers) < firstCustomNumber && !p.compiler.isStrict {
		decoded.SetUnknown(nil)
	}
	if m, ok := decoded.Interface().(*descriptorpb.MessageOptions); ok {
		m.MapEntry = nil
	}
	return p.appendOptions(nil, "", decoded, element)
}

// appendOptions appends an option for each value in m. Their names start with prefix.
//
// The parser of KafkaJS reads neither an extension nor features between braces. For those, the
// name of the option leads into the message.
func (p *printer) appendOptions(options []option, prefix string, m protoreflect.Message, element protoreflect.FullName) []option {
	for _, f := range p.setFields(m, element) {
		name := prefix + string(f.Name())
		if f.IsExtension() {
			name = prefix + "(" + p.extensionName(f, element) + ")"
		}
		if f.Message() != nil && f.Cardinality() != protoreflect.Repeated {
			if inner := m.Get(f).Message(); f.Message().FullName() == "google.protobuf.FeatureSet" || hasExtension(inner) {
				before := len(options)
				if options = p.appendOptions(options, name+".", inner, element); len(options) > before || name == "features" {
					continue
				}
			}
		}
		p.eachValue(f, m.Get(f), element, func(write func(*strings.Builder)) {
			var value strings.Builder
			write(&value)
			options = append(options, option{name, value.String()})
			p.optionBytes += len(name) + value.Len()
			p.checkSize(p.optionBytes)
		})
	}
	return options
}

// hasExtension reports whether m has an extension that is printed, also in its singular messages.
func hasExtension(m protoreflect.Message) (found bool) {
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		found = isRetained(f) && (f.IsExtension() || f.Message() != nil && f.Cardinality() != protoreflect.Repeated && hasExtension(v.Message()))
		return !found
	})
	return found
}

// isRetained reports whether generated code has the values of an option.
func isRetained(f protoreflect.FieldDescriptor) bool {
	options, _ := f.Options().(*descriptorpb.FieldOptions)
	return options.GetRetention() != descriptorpb.FieldOptions_RETENTION_SOURCE
}

// setFields returns the fields of an option's message that are printed, in their order.
func (p *printer) setFields(m protoreflect.Message, element protoreflect.FullName) (fields []protoreflect.FieldDescriptor) {
	if numbers := fieldNumbers(m.GetUnknown()); len(numbers) > 0 && p.err == nil {
		p.fail(fmt.Errorf("an option of %s has the field %d of %s, which is not defined; add the file that defines it as a reference",
			cmp.Or(element, "the file"), numbers[0], m.Descriptor().FullName()))
	}
	if p.err != nil {
		return nil
	}
	m.Range(func(f protoreflect.FieldDescriptor, _ protoreflect.Value) bool {
		if isRetained(f) {
			fields = append(fields, f)
		}
		return true
	})
	sortIf(true, fields, protoreflect.FieldDescriptor.Number)
	sortIf(p.isNormalized, fields, func(f protoreflect.FieldDescriptor) string {
		if f.IsExtension() {
			return "~" + string(f.FullName()) // after the other fields
		}
		return string(f.Name())
	})
	return fields
}

// extensionName returns the name of an extension for use at an element. Clients look for names such
// as confluent.field_meta, so it has a leading dot only if a nearer name would hide it.
func (p *printer) extensionName(x protoreflect.FieldDescriptor, element protoreflect.FullName) string {
	first, _, _ := strings.Cut(string(x.FullName()), ".")
	found, _ := searchScopes(element, first, func(name protoreflect.FullName) bool {
		_, err := p.compiler.files.FindDescriptorByName(name)
		return err == nil || p.compiler.packages[name]
	})
	// The names in a descriptor are not known before its text is compiled.
	if string(found) != first || p.unit.linked == nil {
		return "." + string(x.FullName())
	}
	return string(x.FullName())
}

// eachValue calls visit for each value of a field, with a function that writes the value.
func (p *printer) eachValue(f protoreflect.FieldDescriptor, v protoreflect.Value, element protoreflect.FullName, visit func(write func(*strings.Builder))) {
	switch {
	case f.IsMap():
		keys := map[string]protoreflect.MapKey{}
		var texts []string
		v.Map().Range(func(key protoreflect.MapKey, _ protoreflect.Value) bool {
			text := scalarText(f.MapKey(), key.Value())
			keys[text], texts = key, append(texts, text)
			return true
		})
		slices.Sort(texts)
		for i := 0; i < len(texts) && p.err == nil; i++ {
			visit(func(out *strings.Builder) {
				out.WriteString("{ key: " + texts[i] + ", value: ")
				p.writeValue(out, f.MapValue(), v.Map().Get(keys[texts[i]]), element)
				out.WriteString(" }")
			})
		}
	case f.IsList():
		for i := 0; i < v.List().Len() && p.err == nil; i++ {
			visit(func(out *strings.Builder) { p.writeValue(out, f, v.List().Get(i), element) })
		}
	default:
		visit(func(out *strings.Builder) { p.writeValue(out, f, v, element) })
	}
}

// writeValue writes one value of a field. In a message, a repeated scalar is a list. A repeated
// message has its name before each value, since the parser of KafkaJS reads no list of messages.
func (p *printer) writeValue(out *strings.Builder, field protoreflect.FieldDescriptor, v protoreflect.Value, element protoreflect.FullName) {
	defer func() { p.checkSize(out.Len()) }()
	if field.Message() == nil {
		out.WriteString(scalarText(field, v))
		return
	}
	separator := "{ "
	for _, f := range p.setFields(v.Message(), element) {
		isList, isFirst := f.IsList() && f.Message() == nil, true
		p.eachValue(f, v.Message().Get(f), element, func(write func(*strings.Builder)) {
			out.WriteString(separator)
			if isFirst || !isList {
				out.WriteString(f.TextName() + ": ")
			}
			if isFirst && isList {
				out.WriteString("[")
			}
			write(out)
			separator, isFirst = ", ", false
		})
		if isList {
			out.WriteString("]")
		}
	}
	if separator == ", " {
		out.WriteString(" }")
	} else {
		out.WriteString("{}")
	}
}

// scalarText returns the text of a value that is no message.
func scalarText(f protoreflect.FieldDescriptor, v protoreflect.Value) string {
	switch f.Kind() {
	case protoreflect.StringKind:
		return quote(v.String(), true)
	case protoreflect.BytesKind:
		return quote(string(v.Bytes()), false)
	case protoreflect.EnumKind:
		if value := f.Enum().Values().ByNumber(v.Enum()); value != nil {
			return string(value.Name())
		}
	case protoreflect.FloatKind:
		return floatText(v.Float(), 32)
	case protoreflect.DoubleKind:
		return floatText(v.Float(), 64)
	}
	return v.String()
}

func floatText(value float64, bits int) string {
	switch {
	case math.IsNaN(value):
		return "nan"
	case math.IsInf(value, 1):
		return "inf"
	case math.IsInf(value, -1):
		return "-inf"
	case value == 0 && math.Signbit(value):
		return "-0.0" // -0 would be read as an integer, which has no such sign
	}
	text := strconv.FormatFloat(value, 'g', -1, bits)
	// Compilers read a float as a double first, and rounding twice can give its neighbor.
	if read, _ := strconv.ParseFloat(text, 64); bits == 32 && float64(float32(read)) != value {
		return strconv.FormatFloat(value, 'g', -1, 64)
	}
	return text
}

// quote returns a string literal. If isText is true, valid UTF-8 is not escaped. The result does not
// depend on the version of Unicode, as that of [strconv.Quote] does.
func quote(s string, isText bool) string {
	out := append(make([]byte, 0, len(s)+2), '"')
	for len(s) > 0 {
		char, size := utf8.DecodeRuneInString(s)
		switch i := strings.IndexRune("\"\\\n\r\t", char); {
		case i >= 0:
			out = append(out, '\\', `"\nrt`[i])
		case char >= ' ' && char <= '~' || isText && char >= 0xa0 && char != utf8.RuneError:
			out = append(out, s[:size]...)
		default:
			out, size = append(out, '\\', '0'+s[0]>>6, '0'+s[0]>>3&7, '0'+s[0]&7), 1
		}
		s = s[size:]
	}
	return string(append(out, '"'))
}
