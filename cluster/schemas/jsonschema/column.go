package jsonschema

import (
	"fmt"
	"slices"

	"github.com/kraftgo/kraftgo/cluster/schemas/internal/jsontext"
)

// maxColumnNodes limits the subschemas that CheckColumn visits. References can make them exponentially many.
const maxColumnNodes = 1000

var typesOfKinds = map[jsontext.Kind]typeSet{
	jsontext.Null: typeNull, jsontext.Boolean: typeBoolean, jsontext.Number: typeNumber,
	jsontext.String: typeString, jsontext.Array: typeArray, jsontext.Object: typeObject,
}

// CheckColumn implements [schema.Schema]. It checks only the type.
func (s *parsed) CheckColumn(_, field string, text []byte) error {
	v, err := jsontext.Parse(text)
	if err != nil {
		return err
	}
	c := columnCheck{field: field, kind: v.Kind()}
	if !c.mayMatch(s.root, c.allowsRow) {
		return fmt.Errorf("%s has another type than the property", v.Brief())
	}
	return nil
}

// columnCheck finds out whether an object may have a field of some kind.
type columnCheck struct {
	field   string
	kind    jsontext.Kind
	visited int
}

// mayMatch applies allows to a node and to its allOf, anyOf and oneOf. In doubt it returns true.
func (c *columnCheck) mayMatch(n *node, allows func(*node) bool) bool {
	c.visited++
	if n == nil || c.visited > maxColumnNodes {
		return true
	}
	matches := func(inner *node) bool { return c.mayMatch(inner, allows) }
	for _, part := range n.allOf {
		if !matches(part) {
			return false
		}
	}
	for _, alternatives := range [][]*node{n.anyOf, n.oneOf} {
		if len(alternatives) > 0 && !slices.ContainsFunc(alternatives, matches) {
			return false
		}
	}
	return allows(n)
}

func (c *columnCheck) allowsRow(n *node) bool {
	if n.excluded&typeObject != 0 {
		return false
	}
	for _, p := range n.properties {
		if p.name == c.field && p.node != nil {
			return c.mayMatch(p.node, c.allowsCell)
		}
	}
	if len(n.patternProperties) > 0 || n.additionalProperties == never { // Encode reports an unknown field
		return true
	}
	return c.mayMatch(n.additionalProperties, c.allowsCell)
}

func (c *columnCheck) allowsCell(n *node) bool {
	if n.values != nil && !slices.ContainsFunc(n.values.list, func(v jsontext.Value) bool { return v.Kind() == c.kind }) {
		return false
	}
	return typesOfKinds[c.kind]&^n.excluded != 0
}
