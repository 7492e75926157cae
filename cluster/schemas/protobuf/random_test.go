package protobuf

import (
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

// draft is a random schema of two files. Message 0 is in the imported one.
type draft struct {
	Syntax   string
	Values   int // of the enum
	Messages [4][]draftField
}

type draftField struct {
	Name, Label, Type, Key, Oneof, Option string
	Number                                int
}

// draftTypes has the names of the messages of a draft. The last is nested in the one before it.
var draftTypes = []string{"lib.L", "A", "B", "B.N"}

func pick[T any](r *rand.Rand, items ...T) T { return items[r.IntN(len(items))] }

func newDraft(r *rand.Rand) draft {
	d := draft{Syntax: pick(r, "proto2", "proto3", "proto3", "2023"), Values: 1 + r.IntN(3)}
	for i := range d.Messages {
		for range 1 + r.IntN(5) {
			d.addField(r, i)
		}
	}
	return d
}

func (d *draft) addField(r *rand.Rand, message int) {
	f := draftField{Number: pick(r, 1, 1, 1, 2000) + r.IntN(8)}
	if !slices.ContainsFunc(d.Messages[message], func(other draftField) bool { return other.Number == f.Number }) {
		for part := range 5 {
			f.change(r, part)
		}
		d.Messages[message] = append(d.Messages[message], f)
	}
}

func (f *draftField) change(r *rand.Rand, part int) {
	switch part {
	case 0:
		f.Name = fmt.Sprint(pick(r, "a", "b_c", "d"), f.Number)
	case 1:
		f.Type = pick(r, slices.Concat(slices.Concat(encodingGroups[:7]...), draftTypes, []string{"group", "string"})...)
	case 2:
		f.Label = pick(r, "", "", "", "optional", "repeated", "repeated", "map", "required")
		f.Key = pick(r, "string", "int32", "uint64", "bool", "sint32")
	case 3:
		f.Oneof = pick(r, "", "", "", "x", "y")
	case 4:
		f.Option = pick(r, "", "", "", "packing", "deprecated = true", fmt.Sprintf(`json_name = "j%d"`, f.Number))
	default:
		for _, group := range encodingGroups {
			if slices.Contains(group, f.Type) {
				f.Type = pick(r, group...)
			}
		}
	}
}

// changed returns a copy with a few changes, which may or may not be compatible.
func (d draft) changed(r *rand.Rand) draft {
	for i := range d.Messages {
		d.Messages[i] = slices.Clone(d.Messages[i])
	}
	for range 1 + r.IntN(4) {
		message := r.IntN(len(d.Messages))
		fields := d.Messages[message]
		switch kind := r.IntN(14); {
		case kind == 0:
			d.Syntax = pick(r, "proto2", "proto3", "2023")
		case kind == 1:
			d.Values = 1 + r.IntN(3)
		case kind < 4 || len(fields) == 0:
			d.addField(r, message)
		case kind == 4:
			d.Messages[message] = fields[1:]
		default:
			fields[r.IntN(len(fields))].change(r, r.IntN(8))
		}
	}
	return d
}

// text returns the declaration of a field, and whether it is in its oneof.
func (f draftField) text(syntax string, message int) (_ string, isInOneof bool) {
	label, kind, name, end := f.Label, f.Type, f.Name, ";"
	var options []string
	if message == 0 && slices.Contains(draftTypes, kind) || kind == "group" && (syntax == "proto3" || label == "map") {
		kind = "lib.L"
	}
	isMessage := kind == "group" || slices.Contains(draftTypes, kind)
	if label == "required" && (syntax == "proto3" || isMessage && (message == 0 || kind != "lib.L")) { // a value must be finite
		label = ""
	}
	switch {
	case f.Option != "packing" && f.Option != "":
		options = append(options, f.Option)
	case f.Option == "packing" && label == "repeated" && !isMessage && kind != "string" && kind != "bytes":
		options = append(options, map[string]string{"proto2": "packed = true", "proto3": "packed = false", "2023": "features.repeated_field_encoding = EXPANDED"}[syntax])
	}
	switch {
	case kind == "E" || kind == "F":
		kind = "lib." + kind
	case kind == "group" && syntax == "proto2":
		name, end = strings.ToUpper(name[:1])+name[1:], " { optional string s = 1; }"
	case kind == "group":
		kind, options = "lib.L", append(options, "features.message_encoding = DELIMITED")
	}
	switch {
	case label == "map":
		label, kind = "", "map<"+f.Key+", "+kind+">"
	case label == "" && f.Oneof != "":
		isInOneof = true
	case label == "" && syntax == "proto2":
		label = "optional"
	case label == "required" && syntax == "2023":
		label, options = "", append(options, "features.field_presence = LEGACY_REQUIRED")
	case label == "optional" && syntax == "2023":
		label = ""
	}
	if len(options) > 0 {
		end = " [" + strings.Join(options, ", ") + "]" + end
	}
	return fmt.Sprintf("%s %s %s = %d%s\n", label, kind, name, f.Number, end), isInOneof
}

// body returns the fields of a message, with nested in their middle.
func (d draft) body(message int, nested string) string {
	var statements []string
	oneofs := map[string]int{}
	for _, f := range d.Messages[message] {
		text, isInOneof := f.text(d.Syntax, message)
		if i, ok := oneofs[f.Oneof]; isInOneof && ok {
			statements[i] = strings.TrimSuffix(statements[i], "}") + text + "}"
		} else if isInOneof {
			oneofs[f.Oneof], statements = len(statements), append(statements, "oneof "+f.Oneof+" {"+text+"}")
		} else {
			statements = append(statements, text)
		}
	}
	return strings.Join(slices.Insert(statements, len(statements)/2, nested), "")
}

func (d draft) source() schema.Source {
	head := `syntax = "` + d.Syntax + `"; `
	if d.Syntax == "2023" {
		head = `edition = "2023"; `
	}
	return schema.Source{
		Text: head + `package p; import "lib.proto"; message A {` + d.body(1, "") + "} message B {" + d.body(2, "message N {"+d.body(3, "")+"}") + "}",
		References: []schema.Reference{reference("lib.proto",
			head+"package lib; enum E { E0 = 0; "+repeat(d.Values, "E# = #;")+"} enum F { F0 = 0; F9 = -9; } message L {"+d.body(0, "")+"}")},
	}
}

// pair is two random schemas, of which the reader is said to read the writer.
type pair struct {
	reader, writer             *Schema
	readerSource, writerSource schema.Source
	values                     []value
}

// value is a random message of the writer.
type value struct {
	Message string
	Data    []byte
	path    []int
}

// compatiblePairs calls visit with count pairs, and returns how many pairs were not compatible.
func compatiblePairs(t *testing.T, count int, visit func(pair)) (incompatible int) {
	for seed := uint64(0); count > 0; seed++ {
		r := rand.New(rand.NewPCG(seed, 0))
		d := newDraft(r)
		p := pair{readerSource: d.source(), writerSource: d.changed(r).source()}
		if seed%2 == 0 {
			p.readerSource, p.writerSource = p.writerSource, p.readerSource
		}
		if p.readerSource.Text == p.writerSource.Text && slices.Equal(p.readerSource.References, p.writerSource.References) {
			continue
		}
		p.reader, p.writer = parse(t, p.readerSource.Text, p.readerSource.References...), parse(t, p.writerSource.Text, p.writerSource.References...)
		if problems(t, p.reader, p.writer) != nil {
			incompatible++
			continue
		}
		for i := range 12 {
			name := "p." + draftTypes[1+i%3]
			d, err := p.writer.findByName(name)
			if err != nil {
				t.Fatal(err)
			}
			m := dynamicpb.NewMessage(d)
			fillRandomly(r, m, 3)
			text, err := protojson.Marshal(m)
			if err != nil {
				t.Fatal(err)
			}
			path, data, err := p.writer.Encode(name, text)
			if err != nil {
				t.Fatalf("%s: got %v, want a value of\n%s", text, err, p.writer.Text())
			}
			p.values = append(p.values, value{name, data, path})
		}
		visit(p)
		count--
	}
	return incompatible
}

func fillRandomly(r *rand.Rand, m protoreflect.Message, depth int) {
	for _, f := range collect(m.Descriptor().Fields()) {
		if depth < -3 || f.Cardinality() != protoreflect.Required && (depth <= 0 || r.IntN(3) == 0) {
			continue
		}
		for range 1 + r.IntN(2) {
			switch {
			case f.IsMap():
				entries := m.Mutable(f).Map()
				entries.Set(randomValue(r, f.MapKey(), nil, 0).MapKey(), randomValue(r, f.MapValue(), entries.NewValue, depth))
			case f.IsList():
				items := m.Mutable(f).List()
				items.Append(randomValue(r, f, items.NewElement, depth))
			default:
				m.Set(f, randomValue(r, f, func() protoreflect.Value { return m.NewField(f) }, depth))
			}
		}
	}
}

func randomValue(r *rand.Rand, f protoreflect.FieldDescriptor, newMessage func() protoreflect.Value, depth int) protoreflect.Value {
	bits := pick(r, 0, 1, math.MaxUint64, r.Uint64(), r.Uint64N(300))
	text := pick(r, "", "text", "\u00e4\U0001f600\x00") // bytes may become a string only if they are UTF-8
	switch f.Kind() {
	case protoreflect.MessageKind, protoreflect.GroupKind:
		v := newMessage()
		fillRandomly(r, v.Message(), depth-1)
		return v
	case protoreflect.EnumKind:
		return protoreflect.ValueOfEnum(pick(r, collect(f.Enum().Values())...).Number())
	case protoreflect.BoolKind:
		return protoreflect.ValueOf(bits%2 == 1)
	case protoreflect.StringKind:
		return protoreflect.ValueOf(text)
	case protoreflect.BytesKind:
		return protoreflect.ValueOf([]byte(text))
	case protoreflect.FloatKind:
		return protoreflect.ValueOf(math.Float32frombits(uint32(bits)))
	case protoreflect.DoubleKind:
		return protoreflect.ValueOf(math.Float64frombits(bits))
	case protoreflect.Int32Kind, protoreflect.Sint32Kind, protoreflect.Sfixed32Kind:
		return protoreflect.ValueOf(int32(bits))
	case protoreflect.Uint32Kind, protoreflect.Fixed32Kind:
		return protoreflect.ValueOf(uint32(bits))
	case protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		return protoreflect.ValueOf(bits)
	}
	return protoreflect.ValueOf(int64(bits))
}

// eachMessage visits m and all messages in it.
func eachMessage(m protoreflect.Message, visit func(protoreflect.Message)) {
	visit(m)
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case f.IsMap() && f.MapValue().Message() != nil:
			v.Map().Range(func(_ protoreflect.MapKey, item protoreflect.Value) bool {
				eachMessage(item.Message(), visit)
				return true
			})
		case f.IsMap() || f.Message() == nil:
		case f.IsList():
			for i := range v.List().Len() {
				eachMessage(v.List().Get(i).Message(), visit)
			}
		default:
			eachMessage(v.Message(), visit)
		}
		return true
	})
}

// readWithRuntime decodes data as a message of s.
func readWithRuntime(t testing.TB, s *Schema, name string, data []byte) (m protoreflect.Message, err error) {
	d, err := s.findByName(name)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { // the runtime panics at some malformed entries of maps
		if cause := recover(); cause != nil {
			err = fmt.Errorf("panic: %v", cause)
		}
	}()
	m = dynamicpb.NewMessage(d)
	return m, proto.UnmarshalOptions{Resolver: s.types}.Unmarshal(data, m.Interface())
}

func TestCompatibleReadersReadRandomValues(t *testing.T) {
	const pairs = 300
	incompatible := compatiblePairs(t, pairs, func(p pair) {
		checkForms(t, p.writer, p.writerSource.References...)
		for _, v := range p.values {
			m, err := readWithRuntime(t, p.reader, v.Message, v.Data)
			eachMessage(m, func(m protoreflect.Message) {
				for _, number := range fieldNumbers(m.GetUnknown()) {
					if f := m.Descriptor().Fields().ByNumber(number); f != nil {
						err = fmt.Errorf("%s is an unknown field", f.FullName())
					}
				}
			})
			if err == nil {
				err = p.writer.Validate(v.path, v.Data)
			}
			if err == nil {
				err = p.reader.Validate(pathOf(m.Descriptor()), v.Data)
			}
			if err != nil {
				sources, _ := json.Marshal([]schema.Source{p.readerSource, p.writerSource})
				t.Fatalf("%s %q: got %v, want that it is read; reader and writer: %s", v.Message, v.Data, err, sources)
			}
		}
	})
	if incompatible < pairs/10 {
		t.Errorf("got %d incompatible pairs, want changes that try the rules", incompatible)
	}
}
