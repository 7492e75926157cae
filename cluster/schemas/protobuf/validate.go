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
func (s *Schema) Validate(path []int, data []byte) error {
	first := s.messages.find(path, true)
	var second *message
	if len(path) > 1 { // map entries are never at the top of a file
		second = s.messages.find(path, false)
		if first == nil || first == second || first.descriptor.IsMapEntry() {
			first, second = second, nil
		}
	}
	if first == nil {
		return fmt.Errorf("the schema has no message with the index %v", slices.Clone(path[:min(len(path), maxPathLength)]))
	}
	var v, other validator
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

// validator walks the wire format. Its fields describe the first fault.
type validator struct {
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
			if i := f.requiredIndex; i >= 0 && seen[i/64]&(1<<(i%64)) == 0 {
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
