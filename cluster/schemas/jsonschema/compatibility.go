package jsonschema

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"

	"github.com/kraftgo/kraftgo/cluster/schemas/internal/jsontext"
	"github.com/kraftgo/kraftgo/cluster/schemas/internal/judge"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

// The steps of a check are those of a validation, with these prices for its own work.
const (
	maxCheckSteps = 30_000_000
	maxCheckDepth = 10_000
	termSteps     = 8   // a node that is added to a term, or an attempt to prove something
	claimSteps    = 64  // a verdict that is remembered
	newNodeSteps  = 512 // the nodes that are derived from one
)

// ProblemsReading implements [schema.Schema].
func (s *parsed) ProblemsReading(ctx context.Context, writer schema.Schema) ([]schema.Problem, error) {
	c, at := newChecker(ctx), judge.Root("$")
	switch w, ok := writer.(*parsed); {
	case !ok:
		c.problems.Add(at, fmt.Sprintf("the reader is a JSON Schema, and the writer has the format %s", writer.Format()), "keep the format, or use another subject")
	case s.identity == w.identity:
	case !c.covers(s.root, []*node{w.root}, at):
		for i := 0; i < len(c.failures) && !c.problems.IsFull(); i++ {
			f := c.failures[i]
			c.prove(f.reader, c.termOf(f.writers...), f.at)
		}
		if c.problems == nil {
			c.undecided(at, "subschemas")
		}
	}
	if c.budget.Spend(0); c.budget.Err() != nil {
		return nil, c.budget.Err()
	}
	return c.problems, nil
}

// checker proves that a reader's node accepts all values of a term. The result false means that it
// found no proof. Its methods report problems at the place that they are given. If that is nil, they
// return at the first one.
type checker struct {
	validator validator
	budget    *judge.Budget // that of the validator
	problems  judge.Problems

	claims   judge.Verdicts[claim]
	reported map[claim]bool
	failures []failure // to be reported in this order, so that outer places come first
	sameness judge.Verdicts[[2]*node]
	ids      map[*node]uint32
	derived  map[*node]derived
}

// claim says that a reader accepts each value that matches all of some writers.
type claim struct {
	reader  *node
	writers string // their ids
}

// failure is a claim without a proof, at the first place where it was needed.
type failure struct {
	reader  *node
	writers []*node
	at      *judge.Place
}

func newChecker(ctx context.Context) *checker {
	c := &checker{reported: map[claim]bool{}, ids: map[*node]uint32{}, derived: map[*node]derived{}}
	c.budget = &c.validator.budget
	*c.budget = judge.NewBudget(ctx, "comparing the schemas", maxCheckSteps, maxCheckDepth)
	return c
}

// spendOn counts the look-up of a name.
func (c *checker) spendOn(name string) bool { return c.budget.Spend(2 + len(name)/16) }

// tally combines the verdicts on the parts of a proof.
type tally struct {
	c      *checker
	at     *judge.Place
	failed bool
}

// add counts a verdict, and reports whether the other parts need to be looked at.
func (t *tally) add(ok bool) bool {
	t.failed = t.failed || !ok || t.c.budget.Err() != nil
	return !t.failed || t.at != nil && !t.c.problems.IsFull() && t.c.budget.Err() == nil
}

// covers decides a claim about a property, an item or the whole document. A claim is assumed to
// hold while it is being proved. That is an induction over the size of values, and is valid only
// because each call is about a smaller value than the call around it.
func (c *checker) covers(r *node, writers []*node, at *judge.Place) bool {
	if r.isAny {
		return c.budget.Spend(1)
	}
	if !c.budget.Spend(termSteps + 2*len(writers)) {
		return false
	}
	ids := make([]byte, 0, 32)
	for _, w := range writers {
		if c.ids[w] == 0 {
			c.ids[w] = uint32(len(c.ids) + 1)
		}
		ids = binary.LittleEndian.AppendUint32(ids, c.ids[w])
	}
	key := claim{r, string(ids)}
	if c.claims.Decide(key, func() bool { return c.budget.Spend(claimSteps) && c.prove(r, c.termOf(writers...), nil) }) {
		return true
	}
	// The problems inside a definition are reported at its first use only.
	if at != nil && !c.reported[key] && c.budget.Spend(claimSteps) {
		c.reported[key], c.failures = true, append(c.failures, failure{r, writers, at})
	}
	return false
}

// same reports whether two nodes have the same keywords at every depth. Derived nodes have no shape.
func (c *checker) same(a, b *node) bool {
	if a.dynamic != nil || a.outline != b.outline || a.shape != b.shape || a.shape == (digest{}) || !c.budget.Enter(termSteps) {
		return false
	}
	defer c.budget.Leave()
	return c.sameness.Decide([2]*node{a, b}, func() bool {
		var others []*node
		for slot := range b.subschemas() {
			others = append(others, *slot)
		}
		c.budget.Spend(claimSteps + len(others) + len(a.properties))
		for slot := range a.subschemas() {
			if !c.same(*slot, others[0]) {
				return false
			}
			others = others[1:]
		}
		return true
	})
}

func (c *checker) hasSame(t term, r *node) bool {
	return c.budget.Spend(1+len(t.nodes)/2) && slices.ContainsFunc(t.nodes, func(w *node) bool { return c.same(r, w) })
}

// prove shows that r accepts all values of t. If that fails for t as a whole, it takes the writer's
// alternatives one by one.
func (c *checker) prove(r *node, t term, at *judge.Place) bool {
	if !c.budget.Enter(termSteps) {
		return false
	}
	defer c.budget.Leave()
	if t.types == 0 || r.isAny || c.hasSame(t, r) {
		return true
	}
	if set := t.fewestValues(); set != nil {
		return c.proveValues(r, t, set.list, at)
	}
	alternatives := c.openChoice(t)
	if alternatives == nil {
		return c.proveTypes(r, t, at)
	}
	if c.proveTypes(r, t, nil) {
		return true
	}
	all := tally{c: c, at: at}
	for _, n := range alternatives {
		// An alternative without a new problem ends the report, or independent choices would multiply.
		known := len(c.problems) + len(c.failures)
		if ok := c.prove(r, c.and(t, n), at); !all.add(ok) || !ok && len(c.problems)+len(c.failures) == known {
			break
		}
	}
	return !all.failed
}

// excludes shows that no value of t matches n.
func (c *checker) excludes(t term, n *node) bool {
	return t.types&^n.excluded == 0 || c.lacksTag(t, n) || c.prove(never, c.and(t, n), nil)
}

// proveValues shows that r accepts those of some values that belong to t.
func (c *checker) proveValues(r *node, t term, values []jsontext.Value, at *judge.Place) bool {
	for _, x := range values {
		accepted := c.validator.check(r, x, visit{})
		if c.budget.Err() != nil {
			return false
		}
		if accepted == yes || typeOf(x)&t.types == 0 {
			continue
		}
		isExcluded := false
		for i := len(t.nodes) - 1; i >= 0 && !isExcluded; i-- {
			isExcluded = c.validator.check(t.nodes[i], x, visit{}) == no
		}
		if isExcluded {
			continue
		}
		if accepted == maybe {
			return c.undecided(at, "patterns or dynamic references")
		}
		if at != nil {
			text := jsontext.Shorten(string(jsontext.Style{}.Append(nil, x)))
			c.budget.Spend(len(x.Raw()))
			c.problems.Add(at, "the writer allows the value "+text+", and the reader does not", "let the reader allow this value")
		}
		return false
	}
	return true
}

func (c *checker) undecided(at *judge.Place, what string) bool {
	return at != nil && c.problems.Add(at, "it cannot be decided whether the reader's "+what+" accept all that the writer allows",
		"keep this part the same in both schemas, or remove it from the reader")
}

// smallTypes has all values of the types that have few.
var smallTypes = map[typeSet][]jsontext.Value{
	typeNull:    {literal([]byte("null"))},
	typeBoolean: {literal([]byte("true")), literal([]byte("false"))},
}

// proveTypes takes the types of t one by one.
func (c *checker) proveTypes(r *node, t term, at *judge.Place) bool {
	all, lacking := tally{c: c, at: at}, typeSet(0)
	for one := typeNull; one <= typeObject; one <<= 1 {
		if t.types&one == 0 {
			continue
		}
		u, where := t, at
		if u.types = one; r.excluded&one != 0 {
			where = nil // these types are reported together
		}
		var ok bool
		if one <= typeBoolean {
			ok = c.proveValues(r, u, smallTypes[one], where)
		} else {
			ok = c.holds(r, u, nil) || c.isEmpty(u) || where != nil && c.holds(r, u, where)
		}
		if !ok {
			lacking |= r.excluded & one
		}
		if !all.add(ok) {
			break
		}
	}
	if lacking != 0 {
		c.lacksType(lacking, at)
	}
	return !all.failed
}

func (c *checker) lacksType(types typeSet, at *judge.Place) bool {
	return at != nil && c.problems.Add(at, fmt.Sprintf("the writer allows the type %s, and the reader does not", types), "let the reader allow the type too")
}

// holds shows that r accepts all values of t, which has one type, by the keywords of both.
func (c *checker) holds(r *node, t term, at *judge.Place) bool {
	if r.excluded&t.types != 0 {
		return c.budget.Spend(1) && c.lacksType(t.types, at)
	}
	if !c.budget.Enter(termSteps) {
		return false
	}
	defer c.budget.Leave()
	all := tally{c: c, at: at}
	for _, n := range c.flatten(nil, []*node{r}) {
		if !all.add(n.isAny || c.hasSame(t, n) || c.holdsKeywords(n, t, at) && c.holdsCombinations(n, t, at)) {
			break
		}
	}
	return !all.failed
}

func (c *checker) holdsKeywords(r *node, t term, at *judge.Place) bool {
	switch {
	case r.excluded&t.types != 0:
		return c.lacksType(t.types, at)
	case r.values != nil:
		return c.holdsEnum(r, t, at)
	case t.types == typeString:
		return c.holdsString(r, t, at)
	case t.types == typeArray:
		return c.holdsArray(r, t, at)
	case t.types == typeObject:
		return c.holdsObject(r, t, at)
	}
	return c.holdsNumber(r, t, at)
}

// holdsEnum is for a writer without an enum, which has few values only as a range of integers.
func (c *checker) holdsEnum(r *node, t term, at *judge.Place) bool {
	if least, most := c.bound(t, lower), c.bound(t, upper); t.types == typeInteger && least != nil && most != nil {
		first, isSmall := least.Truncate()
		last, isSmallToo := most.Truncate()
		if isSmall && isSmallToo && last-first < 2*int64(len(r.values.list)) {
			var values []jsontext.Value
			for i := first; i <= last && c.budget.Spend(claimSteps); i++ {
				values = append(values, literal(strconv.AppendInt(nil, i, 10)))
			}
			return c.proveValues(r, t, values, at)
		}
	}
	return c.problems.Add(at, `the reader allows only the values of its "enum" or "const", and the writer allows others`, `remove "enum" or "const" from the reader`)
}

// stricter reports a keyword of the reader that the writer's keywords do not imply.
func (c *checker) stricter(at *judge.Place, keyword string) bool {
	return c.problems.Add(at, "the reader has "+keyword+", and the writer allows values that break it", "relax or remove this keyword in the reader")
}

func (c *checker) holdsNumber(r *node, t term, at *judge.Place) bool {
	if r.minimum != nil && !isWithin(c.bound(t, lower), r.minimum, lower) {
		return at != nil && c.stricter(at, r.minimum.keyword(lower))
	}
	if r.maximum != nil && !isWithin(c.bound(t, upper), r.maximum, upper) {
		return at != nil && c.stricter(at, r.maximum.keyword(upper))
	}
	isMultiple := func(x *number) bool { return x != nil && c.budget.Spend(32) && x.IsMultipleOf(&r.multipleOf.Decimal) }
	return r.multipleOf == nil || t.types == typeInteger && isMultiple(integer(1)) ||
		slices.ContainsFunc(t.nodes, func(w *node) bool { return isMultiple(w.multipleOf) }) ||
		at != nil && c.stricter(at, "multipleOf: "+r.multipleOf.text)
}

// holdsCount compares the counts of a pair of keywords, such as minLength and maxLength.
func (c *checker) holdsCount(r, w span, noun string, at *judge.Place) bool {
	if w.min < r.min {
		return at != nil && c.stricter(at, fmt.Sprintf("min%s: %d", noun, r.min))
	}
	return !r.hasMax || w.hasMax && w.max <= r.max || at != nil && c.stricter(at, fmt.Sprintf("max%s: %d", noun, r.max))
}

func (c *checker) samePattern(a, b *pattern) bool {
	return a != nil && c.spendOn(a.source) && a.source == b.source
}

func (c *checker) holdsString(r *node, t term, at *judge.Place) bool {
	ok := c.holdsCount(r.length, t.length(), "Length", at)
	if r.pattern == nil || slices.ContainsFunc(t.nodes, func(w *node) bool { return c.samePattern(w.pattern, r.pattern) }) {
		return ok
	}
	return at != nil && c.problems.Add(at, fmt.Sprintf("the reader has the pattern %q, and the writer does not have the same one", jsontext.Shorten(r.pattern.source)),
		`keep the pattern, remove it, or put the writer's and the new one into an "anyOf"`)
}

func (c *checker) holdsArray(r *node, t term, at *judge.Place) bool {
	all, count := tally{c: c, at: at}, t.itemCount()
	goOn := all.add(c.holdsCount(r.itemCount, count, "Items", at))
	if goOn && r.uniqueItems && count.reaches(2) && !slices.ContainsFunc(t.nodes, func(w *node) bool { return w.uniqueItems }) {
		goOn = all.add(c.stricter(at, "uniqueItems: true"))
	}
	if goOn && (r.items != nil || r.prefixItems != nil) {
		last := max(len(r.prefixItems), t.prefixLength())
		for i := 0; goOn && i <= last && count.reaches(i+1); i++ {
			where := at.Inside("[]")
			if at != nil && i < last {
				where = at.Inside("[" + strconv.Itoa(i) + "]")
			}
			goOn = all.add(c.budget.Spend(len(t.nodes)) && c.covers(orAlways(r.item(i)), t.item(i), where))
		}
	}
	if goOn && r.contains != nil {
		all.add(c.holdsContains(r, t, count) || c.stricter(at, `"contains"`))
	}
	return !all.failed
}

func (c *checker) holdsContains(r *node, t term, count span) bool {
	wanted := r.containsCount
	hasEnough, hasNoMore := wanted.min == 0, !wanted.hasMax || count.hasMax && count.max <= wanted.max
	for _, w := range t.nodes {
		if w.contains == nil {
			continue
		}
		hasEnough = hasEnough || w.containsCount.min >= wanted.min && c.covers(r.contains, []*node{w.contains}, nil)
		hasNoMore = hasNoMore || w.containsCount.hasMax && w.containsCount.max <= wanted.max && c.covers(w.contains, []*node{r.contains}, nil)
	}
	hasEnough = hasEnough || count.min >= wanted.min && t.prefixLength() == 0 && c.covers(r.contains, t.item(0), nil)
	return hasEnough && hasNoMore
}

// holdsCombinations checks the keywords other than allOf that apply subschemas to the value itself.
func (c *checker) holdsCombinations(r *node, t term, at *judge.Place) bool {
	if r.dynamic != nil {
		return c.undecided(at, "patterns or dynamic references")
	}
	if r.anyOf != nil && !c.holdsAlternatives(r.anyOf, false, t, at) || r.oneOf != nil && !c.holdsAlternatives(r.oneOf, true, t, at) {
		return false
	}
	if r.not != nil && !c.excludes(t, r.not) {
		return c.problems.Add(at, `the writer may allow values that the reader's "not" excludes`, `keep "not" the same in both schemas, or remove it from the reader`)
	}
	d := c.derive(r)
	if r.then != nil && !c.prove(r.then, c.and(t, r.condition), at) || r.orElse != nil && (d.unless == nil || !c.prove(r.orElse, c.and(t, d.unless), at)) {
		return false
	}
	return !slices.ContainsFunc(d.strictClosings, func(n *node) bool { return !c.holdsKeywords(n, t, at) })
}

func (c *checker) holdsAlternatives(alternatives []*node, isOneOf bool, t term, at *judge.Place) bool {
	match := slices.IndexFunc(alternatives, func(n *node) bool { return c.hasSame(t, n) })
	if match < 0 {
		match = slices.IndexFunc(alternatives, func(n *node) bool { return !c.lacksTag(t, n) && c.holds(n, t, nil) })
	}
	if match < 0 {
		return at != nil && c.reportAlternatives(alternatives, t, at)
	}
	for i, n := range alternatives {
		if isOneOf && i != match && !c.excludes(t, n) {
			return at != nil && c.problems.Add(at,
				fmt.Sprintf(`a value of the writer may match both alternatives %d and %d of the reader's "oneOf"`, min(i, match)+1, max(i, match)+1),
				`use "anyOf", or tell the alternatives apart by their types or by a required property with a "const"`)
		}
	}
	return true
}

// reportAlternatives reports the problems of the alternative that is meant for t, if that is clear.
func (c *checker) reportAlternatives(alternatives []*node, t term, at *judge.Place) bool {
	forType := slices.DeleteFunc(slices.Clone(alternatives), func(n *node) bool { return c.termOf(n).types&t.types == 0 })
	if len(forType) == 0 {
		return c.lacksType(t.types, at)
	}
	if len(forType) > 1 {
		forType = slices.DeleteFunc(forType, func(n *node) bool { return c.excludes(t, n) })
	}
	if len(forType) == 1 {
		return c.holds(forType[0], t, at)
	}
	return c.problems.Add(at, fmt.Sprintf("no single alternative of the reader accepts all values of the type %s that the writer allows", t.types),
		"keep each alternative of the writer in the reader, or a wider one")
}
