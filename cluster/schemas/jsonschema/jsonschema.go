// Package jsonschema implements [schema.Schema] for JSON Schema, drafts 4, 6, 7, 2019-09 and 2020-12.
// A text without $schema is of draft 7. Nothing is ever fetched: a $ref leads into the text itself
// or into one of its references, or to the meta-schema of a draft.
//
// # Meaning
//
// Numbers are exact, and 1.0 is an integer in every draft. The keywords format, contentEncoding and
// contentMediaType are annotations, which neither Validate nor compatibility looks at. A record
// with the same key twice in an object is refused, since its readers may disagree on the value.
//
// Patterns are matched without backtracking. Lookahead, lookbehind, backreferences and counts above
// 1000 cannot be matched that way. Validate checks the rest of such a pattern, and refuses a record
// only if it is invalid whatever those parts say. Scrutinize matches them by backtracking, for a
// limited time, and checks the keyword format on request.
//
// Unless [schema.Source.IsStrict] is set, an unknown $schema means draft 7, exclusiveMinimum,
// exclusiveMaximum and items may have the form of another draft, and definitions that nothing refers
// to are not checked.
//
// # Compatibility
//
// A reader is compatible if it accepts every document that the writer accepts. The check looks for a
// proof of that, and reports a problem if it finds none. It finds none for two different patterns,
// for values that only several alternatives of the reader cover together, and for a changed schema
// with a dynamic reference that has several possible targets.
//
// # What if
//
//   - a schema makes the validation of a record take exponential time: Validate stops after a number
//     of steps in proportion to the record, with an error that wraps [schema.ErrTooLarge];
//   - a schema refers to itself without descending into the value: Parse refuses it.
package jsonschema

import (
	"bytes"
	"encoding/json"
	"iter"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/schemas/internal/jsontext"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

// typeSet is a set of types. Each value has exactly one of them.
type typeSet uint8

const (
	typeNull typeSet = 1 << iota
	typeBoolean
	typeInteger
	typeFraction // a number that is not an integer
	typeString
	typeArray
	typeObject

	typeNumber = typeInteger | typeFraction
	typeAny    = typeObject<<1 - 1
)

// typeNames has "number" before the types that are a part of it.
var typeNames = []struct {
	name  string
	types typeSet
}{
	{"null", typeNull}, {"boolean", typeBoolean}, {"number", typeNumber}, {"integer", typeInteger},
	{"string", typeString}, {"array", typeArray}, {"object", typeObject},
}

func (t typeSet) String() string {
	var names []string
	for _, n := range typeNames {
		if t&n.types == n.types {
			names, t = append(names, n.name), t&^n.types
		}
	}
	if t == typeFraction {
		names = append(names, "number with a fraction")
	}
	return strings.Join(names, " or ")
}

// node is a schema or subschema in a form that is the same for all drafts. The zero value accepts
// everything.
type node struct {
	excluded typeSet   // the types that the keyword type leaves out
	values   *valueSet // enum and const

	minimum, maximum, multipleOf *number

	length  span
	pattern *pattern
	format  string // only for Scrutinize: isAny and shape leave it out

	itemCount        span
	prefixItems      []*node
	items            *node // those behind prefixItems
	uniqueItems      bool
	contains         *node
	containsCount    span
	containsMarks    bool // an item that matches contains counts as evaluated
	unevaluatedItems *node

	propertyCount         span
	properties            []property // sorted by name
	propertyIndexes       map[string]int
	requiredCount         int
	tags                  []tag
	patternProperties     []patternProperty // sorted by pattern
	additionalProperties  *node
	propertyNames         *node
	unevaluatedProperties *node

	allOf, anyOf, oneOf          []*node // allOf also has the target of $ref
	not, condition, then, orElse *node
	dynamic                      *dynamicReference

	resource *resource
	// isAny says that the node has no keyword that restricts values or marks them as evaluated.
	isAny bool
	// shape is a digest of the keywords without their subschemas. outline covers a few levels of
	// subschemas too.
	shape, outline digest
}

// never accepts nothing.
var never = &node{excluded: typeAny}

// always accepts everything.
var always = &node{isAny: true}

// property has all that a node says about one name.
type property struct {
	name       string
	node       *node // nil unless the keyword properties has the name
	isRequired bool
	dependent  *node // what the object must match if it has the property, or nil
}

// tag is a required property that can have only one value.
type tag struct {
	name  string
	value digest
}

type patternProperty struct {
	pattern *pattern
	node    *node
}

// property returns what the node says about a name, which may be nothing.
func (n *node) property(name string) property {
	if i, ok := n.propertyIndexes[name]; ok {
		return n.properties[i]
	}
	return property{}
}

// number is the value of a numeric keyword.
type number struct {
	jsontext.Decimal
	text        string
	isExclusive bool
}

// span is a range of counts. The zero value has all counts.
type span struct {
	min, max int64
	hasMax   bool
}

func (s span) has(count int) bool {
	return int64(count) >= s.min && (!s.hasMax || int64(count) <= s.max)
}
func (s span) isEmpty() bool { return s.hasMax && s.max < s.min }

// reaches reports whether the span allows the count or a larger one.
func (s span) reaches(count int) bool { return !s.hasMax || s.max >= int64(count) }

func atMost(count int) span { return span{max: int64(count), hasMax: true} }

func (s span) intersect(other span) span {
	if s.min = max(s.min, other.min); other.hasMax && (!s.hasMax || other.max < s.max) {
		s.max, s.hasMax = other.max, true
	}
	return s
}

// valueSet is a set of JSON values.
type valueSet struct {
	list    []jsontext.Value
	digests map[digest]struct{}
}

func (s *valueSet) has(value digest) bool {
	_, ok := s.digests[value]
	return ok
}

// dynamicReference is a $dynamicRef or $recursiveRef with several possible targets.
type dynamicReference struct {
	fallback *node
	targets  map[*resource]*node
}

// subschemas returns the places of the subschemas in a fixed order, and whether each applies to the
// value itself rather than to a part of it. Missing subschemas and dynamic references are left out.
func (n *node) subschemas() iter.Seq2[**node, bool] {
	return func(yield func(**node, bool) bool) {
		goOn := true
		visit := func(isInPlace bool, slots ...**node) {
			for _, slot := range slots {
				goOn = goOn && (*slot == nil || yield(slot, isInPlace))
			}
		}
		for i, list := range [][]*node{n.prefixItems, n.allOf, n.anyOf, n.oneOf} {
			for j := range list {
				visit(i > 0, &list[j])
			}
		}
		for i := range n.properties {
			visit(false, &n.properties[i].node)
			visit(true, &n.properties[i].dependent)
		}
		for i := range n.patternProperties {
			visit(false, &n.patternProperties[i].node)
		}
		visit(false, &n.items, &n.contains, &n.unevaluatedItems, &n.additionalProperties, &n.propertyNames, &n.unevaluatedProperties)
		visit(true, &n.not, &n.condition, &n.then, &n.orElse)
	}
}

// parsed implements [schema.Schema].
type parsed struct {
	root                        *node
	text, normalizedText, title string
	// identity is the same for schemas with the same normalized texts and references.
	identity    digest
	memoryBytes int

	// These determine the time and the memory of a validation.
	parts           int // nodes, properties and instructions of patterns
	inPlaceDepth    int // how many nodes can apply to one value inside each other
	maxInstructions int // of one pattern
	hasUnevaluated  bool
	hasDynamic      bool
	hasBacktracking bool
}

func (s *parsed) Format() schema.Format  { return schema.JSON }
func (s *parsed) Text() string           { return s.text }
func (s *parsed) NormalizedText() string { return s.normalizedText }
func (s *parsed) Name() string           { return s.title }
func (s *parsed) MemoryBytes() int       { return s.memoryBytes }

// Encode returns the text without white space, if it is valid.
func (s *parsed) Encode(_ string, text []byte) ([]int, []byte, error) {
	v, err := jsontext.Parse(text)
	if err != nil {
		return nil, nil, err
	}
	if err := s.Validate(nil, v.Raw()); err != nil {
		return nil, nil, err
	}
	data := jsontext.Style{}.Append(nil, v)
	if !bytes.Contains(data, []byte("\ufffd")) {
		return nil, data, nil
	}
	// Half of a surrogate pair, as in a string that JavaScript has cut, survives only as an escape.
	var escaped bytes.Buffer
	err = json.Compact(&escaped, v.Raw())
	return nil, escaped.Bytes(), err
}
