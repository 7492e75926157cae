package avro

import (
	"context"
	"errors"
	"slices"

	"github.com/kraftgo/kraftgo/cluster/schemas/internal/jsontext"
	"github.com/kraftgo/kraftgo/cluster/schemas/internal/judge"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

// CheckColumn implements [schema.Schema].
func (s *parsed) CheckColumn(_, field string, text []byte) error {
	v, err := jsontext.Parse(text)
	if err != nil {
		return err
	}
	for _, n := range alternativesOf(s.root) {
		i, hasField := n.indexes[field]
		switch {
		case n.kind == kindMap:
			err = checkCell(n.element, field, v)
		case n.kind == kindRecord && hasField:
			err = checkCell(n.fields[i].node, field, v)
		default:
			continue
		}
		if err == nil {
			break
		}
	}
	return err
}

// alternativesOf returns the branches of a union, or else the type itself.
func alternativesOf(n *node) []*node {
	if n.kind == kindUnion {
		return n.branches
	}
	return []*node{n}
}

func checkCell(n *node, field string, v jsontext.Value) error {
	// Tables often have dates like 20261220, which would be encoded as that many days since 1970.
	isDate := func(n *node) bool { return n.logical != nil && n.logical.name == "date" }
	if v.Kind() == jsontext.Number && slices.ContainsFunc(alternativesOf(n), isDate) {
		return errors.New("write a date as 2026-12-20; for days since 1970, name the column with --json-column")
	}
	steps := maxDefaultSteps + encodeStepsPerByte*int64(len(v.Raw()))
	e := encoder{budget: judge.NewBudget(context.Background(), "encoding the value", steps, schema.MaxDepth)}
	if fault := e.value(n, v); fault != nil && e.budget.Err() == nil {
		return fault.In(field)
	}
	return nil
}
