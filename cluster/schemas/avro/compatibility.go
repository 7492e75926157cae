package avro

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/schemas/internal/jsontext"
	"github.com/kraftgo/kraftgo/cluster/schemas/internal/judge"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

const (
	// maxCheckSteps limits a check. A step is about one look-up of a name.
	maxCheckSteps = 5_000_000
	// pairSteps is the price of a pair of types whose verdict is remembered.
	pairSteps = 10
)

// ProblemsReading implements [schema.Schema].
func (s *parsed) ProblemsReading(ctx context.Context, writer schema.Schema) ([]schema.Problem, error) {
	at := judge.Root(s.root.label())
	c := newChecker(ctx)
	if w, ok := writer.(*parsed); ok {
		c.canRead(s.root, w.root, at)
	} else {
		c.problems.Add(at, fmt.Sprintf("the reader is an Avro schema, and the writer has the format %s", writer.Format()), "keep the format, or use another subject")
	}
	if err := cmp.Or(c.budget.Err(), c.defaults.budget.Err()); err != nil {
		return nil, err
	}
	return c.problems, nil
}

type pair struct{ reader, writer *node }

// checker compares types. Its methods report problems at the place that they are given. If that is
// nil, they return at the first one.
type checker struct {
	budget   judge.Budget
	verdicts judge.Verdicts[pair]
	reported map[pair]bool
	branches map[*node]map[branchKey][]*node // the index of each union of the reader
	problems judge.Problems

	defaults    *encoder
	defaultFits map[*field]bool // for the fields that have needed their default
}

func newChecker(ctx context.Context) *checker {
	return &checker{
		budget:      judge.NewBudget(ctx, "comparing the schemas", maxCheckSteps, maxTypeDepth),
		reported:    map[pair]bool{},
		branches:    map[*node]map[branchKey][]*node{},
		defaults:    newDefaultEncoder(ctx),
		defaultFits: map[*field]bool{},
	}
}

// spendOn counts the look-up of a name.
func (c *checker) spendOn(name string) bool { return c.budget.Spend(1 + len(name)/64) }

func (c *checker) canRead(r, w *node, at *judge.Place) bool {
	if r.kind.isPrimitive() && w.kind.isPrimitive() {
		return c.budget.Spend(1) && c.compare(r, w, at)
	}
	if !c.budget.Enter(pairSteps) {
		return false
	}
	defer c.budget.Leave()
	p := pair{r, w}
	if c.verdicts.Decide(p, func() bool { return c.compare(r, w, nil) }) {
		return true
	}
	// The problems inside a named type are reported at its first use only.
	if at != nil && !c.reported[p] && !c.problems.IsFull() {
		c.reported[p] = r.kind.isNamed() && w.kind.isNamed()
		c.compare(r, w, at)
	}
	return false
}

// promotions has the kinds that can read each primitive kind.
var promotions = [kindFixed + 1][]kind{
	kindInt:    {kindLong, kindFloat, kindDouble},
	kindLong:   {kindFloat, kindDouble},
	kindFloat:  {kindDouble},
	kindBytes:  {kindString},
	kindString: {kindBytes},
}

func (c *checker) compare(r, w *node, at *judge.Place) bool {
	switch {
	case w.kind == kindUnion:
		return c.compareWriterUnion(r, w, at)
	case r.kind == kindUnion:
		return c.compareReaderUnion(r, w, at)
	case r.kind != w.kind:
		return slices.Contains(promotions[w.kind], r.kind) || at != nil && c.problems.Add(at,
			fmt.Sprintf("the reader has %s, which cannot read the writer's %s", r, w),
			"keep the type, make the reader's a union of both, or add a field with another name and a default")
	case r.kind == kindArray:
		return c.canRead(r.element, w.element, at.Inside("[]"))
	case r.kind == kindMap:
		return c.canRead(r.element, w.element, at.Inside("{}"))
	case r.kind.isPrimitive():
		return true
	}
	ok := c.compareNames(r, w, at)
	if !ok && at == nil {
		return false
	}
	switch r.kind {
	case kindRecord:
		return c.compareFields(r, w, at) && ok
	case kindEnum:
		return c.compareSymbols(r, w, at) && ok
	}
	return (r.size == w.size || at != nil && c.problems.Add(at,
		fmt.Sprintf("the size of %s is %d for the reader and %d for the writer", r, r.size, w.size),
		"keep the size, or add a field with another fixed type")) && ok
}

func (c *checker) compareNames(r, w *node, at *judge.Place) bool {
	c.spendOn(w.fullName)
	if r.name == w.name || slices.ContainsFunc(r.aliases, func(alias string) bool { return c.spendOn(alias) && alias == w.fullName }) {
		return true
	}
	return at != nil && c.problems.Add(at, fmt.Sprintf("the reader has %s, and the writer has %s", r, w),
		fmt.Sprintf("keep the name, or add %q to the aliases of the reader's type", jsontext.Shorten(w.fullName)))
}

func (c *checker) compareWriterUnion(r, w *node, at *judge.Place) bool {
	ok := true
	for _, branch := range w.branches {
		if c.canRead(r, branch, nil) {
			continue
		}
		if ok = false; at == nil || c.problems.IsFull() {
			break
		}
		if r.kind == kindUnion || r.kind == branch.kind && (!r.kind.isNamed() || c.compareNames(r, branch, nil)) {
			c.canRead(r, branch, at)
			continue
		}
		c.problems.Add(at, fmt.Sprintf("the writer's union has %s, which the reader's %s cannot read", branch, r),
			"make the reader's type a union with this branch")
	}
	return ok
}

// branchKey finds the branches of a union that may read a type.
type branchKey struct {
	kind    kind
	name    string // "" for a kind without names
	isAlias bool
}

// candidates returns the branches of r that have the kind and the name to read w.
func (c *checker) candidates(r, w *node) []*node {
	index := c.branches[r]
	if index == nil {
		index = map[branchKey][]*node{}
		add := func(key branchKey, b *node) {
			if c.spendOn(key.name) && c.budget.Spend(pairSteps) {
				index[key] = append(index[key], b)
			}
		}
		for _, b := range r.branches {
			if !b.kind.isNamed() {
				add(branchKey{kind: b.kind}, b)
				continue
			}
			add(branchKey{b.kind, b.name, false}, b)
			for i := 0; i < len(b.aliases) && c.budget.Err() == nil; i++ {
				add(branchKey{b.kind, b.aliases[i], true}, b)
			}
		}
		c.branches[r] = index
	}
	if w.kind.isNamed() {
		c.spendOn(w.fullName)
		return slices.Concat(index[branchKey{w.kind, w.name, false}], index[branchKey{w.kind, w.fullName, true}])
	}
	found := slices.Clip(index[branchKey{kind: w.kind}])
	for _, k := range promotions[w.kind] {
		found = append(found, index[branchKey{kind: k}]...)
	}
	return found
}

func (c *checker) compareReaderUnion(r, w *node, at *judge.Place) bool {
	candidates := c.candidates(r, w)
	c.budget.Spend(len(candidates) / 16)
	if slices.ContainsFunc(candidates, func(b *node) bool { return c.canRead(b, w, nil) }) {
		return true
	}
	if at == nil {
		return false
	}
	if len(candidates) == 0 {
		return c.problems.Add(at, fmt.Sprintf("the reader's union %s has no branch for the writer's %s", r, w), "add this type to the reader's union")
	}
	closest := max(slices.IndexFunc(candidates, func(b *node) bool { return b.label() == w.label() }), 0)
	return c.canRead(candidates[closest], w, at)
}

func (c *checker) compareFields(r, w *node, at *judge.Place) bool {
	ok := true
	for i := range r.fields {
		if ok = c.compareField(&r.fields[i], w, at.Field(r.fields[i].name)) && ok; !ok && (at == nil || c.budget.Err() != nil) {
			break
		}
	}
	return ok
}

func (c *checker) compareField(f *field, w *node, at *judge.Place) bool {
	c.spendOn(f.name)
	index, isFound := w.indexes[f.name]
	for _, alias := range f.aliases {
		c.spendOn(alias)
		other, ok := w.indexes[alias]
		if ok && isFound && other != index {
			return at != nil && c.problems.Add(at,
				fmt.Sprintf("the reader's field matches both %q and %q of the writer", jsontext.Shorten(w.fields[index].name), jsontext.Shorten(alias)),
				"remove the alias")
		}
		if ok {
			index, isFound = other, true
		}
	}
	if isFound {
		return c.canRead(f.node, w.fields[index].node, at)
	}
	return c.canFillIn(f, at)
}

// canFillIn reports whether a reader has a value for a field that the writer lacks.
func (c *checker) canFillIn(f *field, at *judge.Place) bool {
	if !f.defaultValue.Exists() {
		return c.problems.Add(at, "the reader has this field without a default, and the writer lacks it",
			"give the field a default, or an alias if it was renamed")
	}
	if _, isChecked := c.defaultFits[f]; !isChecked {
		c.defaultFits[f] = c.defaults.encodeDefault(f)
	}
	return c.defaultFits[f] || at != nil && c.problems.Add(at,
		fmt.Sprintf("the writer lacks this field, and the reader's default, %s, is not a value of %s", f.defaultValue.Brief(), f.node),
		`give the field a default of its type; null needs a union with "null"`)
}

func (c *checker) compareSymbols(r, w *node, at *judge.Place) bool {
	if r.defaultSymbol.Exists() {
		return true
	}
	var missing []string
	for _, symbol := range w.symbols {
		c.spendOn(symbol)
		if _, ok := r.indexes[symbol]; !ok {
			if missing = append(missing, jsontext.Shorten(symbol)); at == nil || len(missing) > 50 {
				break
			}
		}
	}
	return len(missing) == 0 || at != nil && c.problems.Add(at,
		fmt.Sprintf("the reader's %s lacks the writer's %s", r, jsontext.Shorten(strings.Join(missing, ", "))),
		"keep the symbols, or give the reader's enum a default")
}
