// Package avro implements [schema.Schema] for Apache Avro. Most clients use Avro's Java library, so
// the package follows it in what a schema means, how it is printed, and what is compatible.
//
// # Faults that are tolerated
//
// Unless [schema.Source.IsStrict] is set, a schema may have names with any characters, defaults that
// do not fit their fields, and {"type": NAME} in place of NAME. A logical type that does not fit its
// type is always ignored, as the specification demands.
//
// # Compatibility
//
// The rules are those of schema resolution. They ignore namespaces and logical types: a change of a
// decimal's scale, or from milliseconds to microseconds, is compatible. A default that does not fit
// its field counts as none: Java's check accepts it, but its reader then fails.
//
// # Records
//
// Validate checks the binary encoding, and Scrutinize can check logical types too. If the whole schema is
// bytes, the data is the value itself without a length, as Confluent's serializers write it.
//
// Encode accepts the value of a union alone or as {"TYPE": value}. A value alone goes to the first
// branch that holds it without loss. A missing field gets its default. A string for bytes is read as
// base64 if it is the base64 of something other than text, since package schemas prints such bytes
// that way; otherwise it stands for its UTF-8. {"@text": "..."} and {"@base64": "..."} say which it is.
package avro

import (
	"strings"

	"github.com/kraftgo/kraftgo/cluster/schemas/internal/jsontext"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

type kind uint8

// The primitive kinds come first, and those with a name last.
const (
	kindNull kind = iota
	kindBoolean
	kindInt
	kindLong
	kindFloat
	kindDouble
	kindBytes
	kindString
	kindArray
	kindMap
	kindUnion
	kindRecord
	kindEnum
	kindFixed
)

var kindNames = []string{"null", "boolean", "int", "long", "float", "double", "bytes", "string", "array", "map", "union", "record", "enum", "fixed"}

func (k kind) String() string    { return kindNames[k] }
func (k kind) isPrimitive() bool { return k <= kindString }
func (k kind) isNamed() bool     { return k >= kindRecord }

// node is a type. All uses of a named type share one node.
type node struct {
	kind       kind
	isUUIDText bool         // a string with the logical type uuid
	logical    *logicalType // nil if there is none that fits
	properties []jsontext.Member
	element    *node   // of an array or map
	branches   []*node // of a union
	// emptyValues is 0 for a type whose values take bytes. For others, such as null or a record of
	// nulls, it counts the values in one value, up to maxEmptyValues.
	emptyValues int
	*definition // nil unless the kind is named
}

// definition is the part of a node that only named types have.
type definition struct {
	fullName, namespace, name string
	doc                       jsontext.Value
	// aliases are full names. One without a namespace begins with a dot if the type has a namespace.
	aliases     []string
	isError     bool // a record that is declared as an error
	isReference bool // it is defined in a referenced text
	fields      []field
	isMeasured  bool // emptyValues and storedFields are set
	// storedFields are the fields that take bytes.
	storedFields  []*field
	symbols       []string
	indexes       map[string]int // of fields or symbols, by name
	defaultSymbol jsontext.Value
	size          int // of a fixed
}

type field struct {
	name         string
	node         *node
	doc          jsontext.Value
	defaultValue jsontext.Value
	order        string // "" for ascending
	aliases      []string
	properties   []jsontext.Member
}

// label returns the name that tells a type from the other branches of a union.
func (n *node) label() string {
	if n.kind.isNamed() {
		return n.fullName
	}
	return n.kind.String()
}

// String describes a type for a message.
func (n *node) String() string {
	switch {
	case n.kind.isNamed():
		return n.kind.String() + " " + jsontext.Shorten(n.fullName)
	case n.kind == kindUnion:
		var labels []string
		for _, b := range n.branches[:min(len(n.branches), 50)] {
			labels = append(labels, jsontext.Shorten(b.label()))
		}
		return "[" + jsontext.Shorten(strings.Join(labels, ", ")) + "]"
	}
	return n.kind.String()
}

// parsed implements [schema.Schema].
type parsed struct {
	root                 *node
	text, normalizedText string
	memoryBytes          int
}

func (s *parsed) Format() schema.Format  { return schema.Avro }
func (s *parsed) Text() string           { return s.text }
func (s *parsed) NormalizedText() string { return s.normalizedText }
func (s *parsed) MemoryBytes() int       { return s.memoryBytes }

// Name returns "" for a type without a name.
func (s *parsed) Name() string {
	if s.root.kind.isNamed() {
		return s.root.fullName
	}
	return ""
}
