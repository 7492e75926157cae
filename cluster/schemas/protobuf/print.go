package protobuf

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// printer writes the printed form of a file. Registries store hashes of its output, so the output
// for a schema that is accepted must never change.
type printer struct {
	compiler     *compiler
	unit         *unit
	isNormalized bool
	maps         mapLayout
	maxBytes     int

	extensions  extensionTypes
	out         strings.Builder
	depth       int
	optionBytes int   // of all options so far, which are built before they are written
	err         error // the first one; nothing is written after it
}

func (p *printer) print() (string, error) {
	file := p.unit.file
	p.extensions = newExtensionTypes(p.compiler.extensions, file)
	if file.Syntax() == protoreflect.Editions {
		edition := descriptorpb.Edition(file.(interface{ Edition() int32 }).Edition())
		p.line(`edition = "`, strings.TrimPrefix(edition.String(), "EDITION_"), `";`)
	} else {
		p.line(`syntax = "`, file.Syntax().String(), `";`)
	}
	if file.Package() != "" {
		p.line("package ", string(file.Package()), ";")
	}
	imports := slices.Clone(p.unit.imports)
	sortIf(p.isNormalized, imports, func(i fileImport) string { return i.path })
	p.separate(len(imports) > 0)
	for _, i := range imports {
		p.line("import ", i.modifier, quote(i.path, true), ";")
	}
	options := p.optionsOf(file)
	p.separate(len(options) > 0)
	p.optionStatements(options)
	p.members(file, nil, nil)
	for _, s := range collect(file.Services()) {
		p.service(s)
	}
	return strings.Clone(p.out.String()), p.err
}

func sortIf[T any, K cmp.Ordered](shouldSort bool, items []T, key func(T) K) {
	if shouldSort {
		slices.SortStableFunc(items, func(a, b T) int { return cmp.Compare(key(a), key(b)) })
	}
}

func (p *printer) fail(err error) {
	if p.err == nil {
		p.err = err
	}
}

// checkSize fails if the output would have too many bytes.
func (p *printer) checkSize(size int) {
	if size > p.maxBytes && p.err == nil {
		p.err = tooLarge("its printed form, in which all names are qualified, has more than %d bytes", p.maxBytes)
	}
}

func (p *printer) line(parts ...string) {
	if p.err != nil {
		return
	}
	for range p.depth {
		p.out.WriteString("  ")
	}
	for _, part := range parts {
		p.out.WriteString(part)
	}
	p.out.WriteByte('\n')
	p.checkSize(p.out.Len())
}

// separate writes an empty line between the parts at the top of the file.
func (p *printer) separate(isNeeded bool) {
	if isNeeded && p.depth == 0 {
		p.line()
	}
}

func (p *printer) block(head string, body func()) {
	p.separate(true)
	p.line(head, " {")
	p.depth++
	if p.err == nil {
		body()
	}
	p.depth--
	p.line("}")
}

// statement is a field, a oneof or an extension.
type statement struct {
	fields []protoreflect.FieldDescriptor
	oneof  protoreflect.OneofDescriptor
}

// declaresType reports whether a field also declares a nested message.
func declaresType(f protoreflect.FieldDescriptor) bool { return f.IsMap() || isGroup(f) }

// queue has the statements of one kind that are not yet written.
type queue struct {
	statements []statement
	typesAhead int // messages that written statements have declared, and whose turn has not come
}

// queues returns the fields, the oneofs and the extensions of a file or message.
func (p *printer) queues(c container, fields []protoreflect.FieldDescriptor, oneofs []protoreflect.OneofDescriptor) [3]*queue {
	plain, grouped, extending := &queue{}, &queue{}, &queue{}
	sortIf(p.isNormalized, fields, protoreflect.FieldDescriptor.Number)
	for i, f := range fields {
		if realOneof(f) == nil {
			plain.statements = append(plain.statements, statement{fields: fields[i : i+1]})
		}
	}
	hasGroup := false
	for _, o := range oneofs {
		if !o.IsSynthetic() {
			members := collect(o.Fields())
			sortIf(p.isNormalized, members, protoreflect.FieldDescriptor.Number)
			grouped.statements = append(grouped.statements, statement{members, o})
			hasGroup = hasGroup || slices.ContainsFunc(members, isGroup)
		}
	}
	// Moving a oneof with several groups could change the index of a message between them.
	sortIf(p.isNormalized && !hasGroup, grouped.statements, func(s statement) protoreflect.FieldNumber { return s.fields[0].Number() })
	extensions := collect(c.Extensions())
	sortIf(p.isNormalized, extensions, protoreflect.FieldDescriptor.Number)
	sortIf(p.isNormalized, extensions, func(f protoreflect.FieldDescriptor) protoreflect.FullName { return f.ContainingMessage().FullName() })
	for i := range extensions {
		extending.statements = append(extending.statements, statement{fields: extensions[i : i+1]})
	}
	return [3]*queue{plain, grouped, extending}
}

// members writes the fields and types of a file or message. A nested message is written as late as
// is possible without changing its index, which counts map entries and groups too.
func (p *printer) members(c container, fields []protoreflect.FieldDescriptor, oneofs []protoreflect.OneofDescriptor) {
	queues := p.queues(c, fields, oneofs)
	declaredBy := map[protoreflect.MessageDescriptor]*queue{}
	for _, q := range queues {
		for _, s := range q.statements {
			for _, f := range s.fields {
				if declaresType(f) {
					declaredBy[f.Message()] = q
				}
			}
		}
	}
	var waiting []slot
	writeWaiting := func() {
		for _, s := range waiting {
			if s.message == nil {
				p.block("message "+s.placeholder, func() {})
			} else {
				p.block("message "+string(s.message.Name()), func() { p.messageBody(s.message) })
			}
		}
		waiting = nil
	}
	for _, s := range p.slots(c, declaredBy) {
		q := declaredBy[s.message]
		if q == nil {
			waiting = append(waiting, s)
			continue
		}
		writeWaiting()
		for q.typesAhead == 0 {
			p.next(q)
		}
		q.typesAhead--
	}
	p.drain(queues[0])
	p.drain(queues[1])
	writeWaiting()
	for _, e := range collect(c.Enums()) {
		p.enum(e)
	}
	p.drain(queues[2])
}

func (p *printer) drain(q *queue) {
	for len(q.statements) > 0 {
		p.next(q)
	}
}

// next writes the first statement of a queue.
func (p *printer) next(q *queue) {
	s := q.statements[0]
	q.statements = q.statements[1:]
	for _, f := range s.fields {
		if isGroup(f) || f.IsMap() && p.maps != mapsFirst {
			q.typesAhead++
		}
	}
	switch first := s.fields[0]; {
	case s.oneof != nil:
		p.block("oneof "+string(s.oneof.Name()), func() {
			p.optionStatements(p.optionsOf(s.oneof))
			for _, f := range s.fields {
				p.field(f)
			}
		})
	case first.IsExtension():
		p.block("extend ."+string(first.ContainingMessage().FullName()), func() { p.field(first) })
	default:
		p.field(first)
	}
}

func (p *printer) messageBody(m protoreflect.MessageDescriptor) {
	p.optionStatements(p.optionsOf(m))
	var reserved [][2]int64
	for _, r := range collect(m.ReservedRanges()) {
		reserved = append(reserved, [2]int64{int64(r[0]), int64(r[1]) - 1})
	}
	p.reserved(reserved, int64(protowire.MaxValidNumber), m.ReservedNames())
	p.members(m, collect(m.Fields()), collect(m.Oneofs()))
	ranges := m.ExtensionRanges()
	order := make([]int, ranges.Len())
	for i := range order {
		order[i] = i
	}
	sortIf(p.isNormalized, order, func(i int) protoreflect.FieldNumber { return ranges.Get(i)[0] })
	for _, i := range order {
		numbers := [2]int64{int64(ranges.Get(i)[0]), int64(ranges.Get(i)[1]) - 1}
		options := p.definedOptions(m.ExtensionRangeOptions(i), m.FullName())
		p.line("extensions ", rangeText(numbers, int64(protowire.MaxValidNumber)), inBrackets(options), ";")
	}
}

// reserved writes reserved names and numbers. Both ends belong to a range.
func (p *printer) reserved(ranges [][2]int64, maxNumber int64, reservedNames protoreflect.Names) {
	sortIf(p.isNormalized, ranges, func(r [2]int64) int64 { return r[0] })
	for i := 0; i < len(ranges); i++ {
		r := ranges[i]
		for ; p.isNormalized && i+1 < len(ranges) && ranges[i+1][0] == r[1]+1; i++ {
			r[1] = ranges[i+1][1]
		}
		p.line("reserved ", rangeText(r, maxNumber), ";")
	}
	names := collect(reservedNames)
	sortIf(p.isNormalized, names, func(n protoreflect.Name) protoreflect.Name { return n })
	for _, name := range names {
		if p.unit.file.Syntax() == protoreflect.Editions && name.IsValid() {
			p.line("reserved ", string(name), ";")
		} else {
			p.line("reserved ", quote(string(name), true), ";")
		}
	}
}

func rangeText(r [2]int64, maxNumber int64) string {
	first := strconv.FormatInt(r[0], 10)
	switch r[1] {
	case r[0]:
		return first
	case maxNumber:
		return first + " to max"
	}
	return first + " to " + strconv.FormatInt(r[1], 10)
}

func (p *printer) field(f protoreflect.FieldDescriptor) {
	if p.err != nil {
		return
	}
	var options []option
	if f.HasDefault() {
		value := scalarText(f, f.Default())
		if f.Enum() != nil { // of several names for the number, the one that is written
			value = string(f.DefaultEnumValue().Name())
		}
		options = append(options, option{"default", value})
	}
	if !f.IsExtension() && f.JSONName() != JSONName(string(f.Name())) {
		options = append(options, option{"json_name", quote(f.JSONName(), true)})
	}
	rest := " = " + strconv.Itoa(int(f.Number())) + inBrackets(append(options, p.optionsOf(f)...))
	switch {
	case f.IsMap():
		p.line("map<", typeName(f.MapKey()), ", ", typeName(f.MapValue()), "> ", string(f.Name()), rest, ";")
	case isGroup(f):
		p.block(label(f)+"group "+string(f.Message().Name())+rest, func() { p.messageBody(f.Message()) })
	default:
		p.line(label(f), typeName(f), " ", string(f.Name()), rest, ";")
	}
}

func label(f protoreflect.FieldDescriptor) string {
	switch {
	case f.Cardinality() == protoreflect.Repeated:
		return "repeated "
	case f.Syntax() == protoreflect.Editions || realOneof(f) != nil:
		return ""
	case f.Cardinality() == protoreflect.Required:
		return "required "
	case f.Syntax() == protoreflect.Proto2 || f.ContainingOneof() != nil:
		return "optional "
	}
	return ""
}

func typeName(f protoreflect.FieldDescriptor) string {
	switch {
	case f.Message() != nil:
		return "." + string(f.Message().FullName())
	case f.Enum() != nil:
		return "." + string(f.Enum().FullName())
	}
	return f.Kind().String()
}

func (p *printer) enum(e protoreflect.EnumDescriptor) {
	p.block("enum "+string(e.Name()), func() {
		p.optionStatements(p.optionsOf(e))
		var reserved [][2]int64
		for _, r := range collect(e.ReservedRanges()) {
			reserved = append(reserved, [2]int64{int64(r[0]), int64(r[1])})
		}
		p.reserved(reserved, math.MaxInt32, e.ReservedNames())
		// The first value is the default, and the first name of a number is the one in JSON.
		values := collect(e.Values())
		sortIf(p.isNormalized, values[1:], protoreflect.EnumValueDescriptor.Number)
		for _, v := range values {
			p.line(string(v.Name()), " = ", strconv.Itoa(int(v.Number())), inBrackets(p.optionsOf(v)), ";")
		}
	})
}

func (p *printer) service(s protoreflect.ServiceDescriptor) {
	argument := func(m protoreflect.MessageDescriptor, isStream bool) string {
		if isStream {
			return "(stream ." + string(m.FullName()) + ")"
		}
		return "(." + string(m.FullName()) + ")"
	}
	p.block("service "+string(s.Name()), func() {
		p.optionStatements(p.optionsOf(s))
		for _, m := range collect(s.Methods()) {
			head := "rpc " + string(m.Name()) + argument(m.Input(), m.IsStreamingClient()) + " returns " + argument(m.Output(), m.IsStreamingServer())
			if options := p.optionsOf(m); len(options) > 0 {
				p.block(head, func() { p.optionStatements(options) })
			} else {
				p.line(head, ";")
			}
		}
	})
}
