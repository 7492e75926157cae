package protobuf

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

// Validate implements [schema.Schema]. It allocates nothing for a valid record.
//
// It is stricter than the runtimes in two ways. A known field with another wire type is refused,
// where they would keep it as an unknown field. And if a nested message comes in several pieces,
// each piece must have the required fields.
func (s *Schema) Validate(path []int, data []byte) error { return s.Scrutinize(nil, path, data) }

// readings returns the message that a path names, or nil. If writers count in two ways, second is the other one.
func (s *Schema) readings(path []int) (first, second *message) {
	first = s.messages.find(path, true)
	if len(path) > 1 { // map entries are never at the top of a file
		second = s.messages.find(path, false)
		if first == nil || first == second || first.descriptor.IsMapEntry() {
			first, second = second, nil
		}
	}
	return first, second
}

// MessageNames returns the full name of the message at a path, or "". If the path has two readings, other is the second one.
func (s *Schema) MessageNames(path []int) (name, other string) {
	first, second := s.readings(path)
	if first != nil {
		name = string(first.descriptor.FullName())
	}
	if second != nil {
		other = string(second.descriptor.FullName())
	}
	return name, other
}

// Scrutinize implements [schema.Schema].
func (s *Schema) Scrutinize(how *schema.Scrutiny, path []int, data []byte) error {
	first, second := s.readings(path)
	if first == nil {
		return fmt.Errorf("the schema has no message with the index %v", slices.Clone(path[:min(len(path), maxPathLength)]))
	}
	v := validator{checksEnums: how != nil}
	other := v
	if v.message(first, data, 0, 1) >= 0 || second != nil && other.message(second, data, 0, 1) >= 0 {
		return nil
	}
	return v.error(first)
}

// ValidationBytes implements [schema.Schema]. The memory is the stack for nested messages, each of
// which takes at least a byte of data, and the text of an error.
func (*Schema) ValidationBytes(size int) int {
	const errorBytes, levelBytes = 64 << 10, 2 << 10
	return errorBytes + min(size, schema.MaxDepth)*levelBytes
}

// fault is a reason why data is not valid.
type fault uint8

const (
	faultTruncated fault = iota
	faultTag
	faultWireType
	faultUTF8
	faultPacked
	faultRequired
	faultDepth
	faultGroupEnd
)

// validator walks the wire format.
type validator struct {
	checksEnums bool
	// The other fields describe the first fault.
	fault    fault
	wireType protowire.Type // for faultWireType
	// trail has the innermost fields around the fault, from the inside out. trailLength counts all.
	trail       [8]*field
	trailLength int
}

// unknownGroup stands for the type of a group that the schema does not have.
var unknownGroup = &message{}

// fail records a fault in a field, which is nil if it is unknown, and returns -1.
func (v *validator) fail(cause fault, f *field) int {
	v.fault = cause
	return v.leave(f)
}

// leave records a field around the fault, and returns -1.
func (v *validator) leave(f *field) int {
	if f != nil {
		if v.trailLength < len(v.trail) {
			v.trail[v.trailLength] = f
		}
		v.trailLength++
	}
	return -1
}

// message checks the fields of m, and returns their size, or -1. They reach to the end of data, or,
// if group is not 0, to the end tag with that number.
func (v *validator) message(m *message, data []byte, group protowire.Number, depth int) int {
	if depth > schema.MaxDepth {
		return v.fail(faultDepth, nil)
	}
	var seen [maxRequiredFields / 64]uint64
	missing, at := m.requiredCount, 0
	for at < len(data) {
		tag, size := uint64(data[at]), 1
		if tag >= 0x80 {
			tag, size = protowire.ConsumeVarint(data[at:])
		}
		if size < 0 || tag>>3 == 0 || tag>>3 > uint64(protowire.MaxValidNumber) {
			return v.fail(faultTag, nil)
		}
		at += size
		number, wireType := protowire.Number(tag>>3), protowire.Type(tag&7)
		if wireType == protowire.EndGroupType {
			if number != group {
				return v.fail(faultGroupEnd, nil)
			}
			group = 0
			break
		}
		f := m.field(number)
		if f != nil {
			if wireType != f.wireType && (wireType != protowire.BytesType || !f.isPackable) {
				v.wireType = wireType
				return v.fail(faultWireType, f)
			}
			if i := f.requiredIndex; i >= 0 && seen[i/64]&(1<<(i%64)) == 0 && !(v.checksEnums && f.drops(data[at:])) {
				seen[i/64] |= 1 << (i % 64)
				missing--
			}
		}
		switch wireType {
		case protowire.VarintType:
			if size = 1; at == len(data) || data[at] >= 0x80 {
				_, size = protowire.ConsumeVarint(data[at:])
			}
		case protowire.Fixed32Type:
			size = 4
		case protowire.Fixed64Type:
			size = 8
		case protowire.BytesType:
			var value []byte
			if value, size = protowire.ConsumeBytes(data[at:]); size >= 0 && f != nil && !v.delimited(f, value, depth) {
				return v.leave(f)
			}
		case protowire.StartGroupType:
			inner := unknownGroup
			if f != nil {
				inner = f.message
			}
			if size = v.message(inner, data[at:], number, depth+1); size < 0 {
				return v.leave(f)
			}
		default:
			return v.fail(faultTag, nil)
		}
		if size < 0 || size > len(data)-at {
			return v.fail(faultTruncated, f)
		}
		at += size
	}
	if group != 0 {
		return v.fail(faultTruncated, nil)
	}
	for i := 0; missing > 0; i++ {
		if index := m.fields[i].requiredIndex; index >= 0 && seen[index/64]&(1<<(index%64)) == 0 {
			return v.fail(faultRequired, &m.fields[i])
		}
	}
	return at
}

// drops reports whether data begins with a number that the field's closed enum lacks. Parsers keep
// such a number among the unknown fields, so the field stays unset.
func (f *field) drops(data []byte) bool {
	if f.wireType != protowire.VarintType || !f.hasClosedEnum() {
		return false
	}
	number, _ := protowire.ConsumeVarint(data) // the caller finds a malformed one
	return f.descriptor.Enum().Values().ByNumber(protoreflect.EnumNumber(number)) == nil
}

func (f *field) hasClosedEnum() bool {
	enum := f.descriptor.Enum()
	return enum != nil && enum.IsClosed()
}

// delimited reports whether a value that has a length is valid for a field.
func (v *validator) delimited(f *field, value []byte, depth int) bool {
	switch {
	case f.needsUTF8:
		v.fault = faultUTF8
		return utf8.Valid(value)
	case f.message != nil:
		return v.message(f.message, value, 0, depth+1) >= 0
	}
	v.fault = faultPacked
	switch f.wireType {
	case protowire.Fixed32Type:
		return len(value)%4 == 0
	case protowire.Fixed64Type:
		return len(value)%8 == 0
	case protowire.VarintType:
		for len(value) > 0 {
			_, size := protowire.ConsumeVarint(value)
			if size < 0 {
				return false
			}
			value = value[size:]
		}
	}
	return true
}

var wireTypeNames = [8]string{"a varint", "64 bits", "a value with a length", "a group", "the end of a group", "32 bits", "wire type 6", "wire type 7"}

// error describes the fault in a value of root.
func (v *validator) error(root *message) error {
	var place strings.Builder
	place.WriteString(string(root.descriptor.FullName()))
	if v.trailLength > len(v.trail) {
		place.WriteString("..")
	}
	for _, f := range slices.Backward(v.trail[:min(v.trailLength, len(v.trail))]) {
		place.WriteString("." + f.placeName())
	}
	var reason string
	switch v.fault {
	case faultTruncated:
		reason = "a value is cut off, or a number has more than 64 bits"
	case faultTag:
		reason = "a field has no valid number or wire type"
	case faultWireType:
		reason = fmt.Sprintf("the record has %s for field %d, whose type is %s", wireTypeNames[v.wireType], v.trail[0].number, v.trail[0].typeText())
	case faultUTF8:
		reason = "the string is not valid UTF-8"
	case faultPacked:
		reason = "the packed list has a malformed number"
	case faultRequired:
		reason = "the field is required, and the record lacks it"
		if v.checksEnums && v.trail[0].hasClosedEnum() {
			reason += ", or has a number that is not in " + v.trail[0].typeText()
		}
	case faultDepth:
		reason = fmt.Sprintf("messages are nested more than %d deep", schema.MaxDepth)
	case faultGroupEnd:
		reason = "a group ends that has not begun"
	}
	return errors.New(place.String() + ": " + reason)
}

// placeName returns the name of the field in the path to a fault or problem.
func (f *field) placeName() string {
	name := string(f.descriptor.Name())
	if f.descriptor.Cardinality() == protoreflect.Repeated {
		name += "[]"
	}
	return name
}

// typeText returns the type of the field for an error or a problem.
func (f *field) typeText() string {
	d := f.descriptor
	switch {
	case d.IsMap():
		return "map<" + typeName(d.MapKey()) + ", " + strings.TrimPrefix(typeName(d.MapValue()), ".") + ">"
	case f.wireType == protowire.StartGroupType:
		return "group " + typeName(d)[1:]
	}
	return strings.TrimPrefix(typeName(d), ".")
}
