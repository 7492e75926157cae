package jsonschema

import (
	"slices"
	"strconv"

	"github.com/kraftgo/kraftgo/cluster/schemas/internal/jsontext"
)

// term describes a set of values: those that have one of some types and match all of some nodes. A
// proof may ignore any keyword of a term, since that only adds values to the set.
type term struct {
	// nodes has each node together with those of its allOf.
	nodes []*node
	types typeSet
	// ignoresNegations is set while a negation is used to show that the term is empty. Otherwise
	// that proof could lead back to itself.
	ignoresNegations bool
}

// and returns the values of t that also match some nodes.
func (c *checker) and(t term, nodes ...*node) term {
	known := len(t.nodes)
	t.nodes = c.flatten(slices.Clip(t.nodes), nodes)
	for _, n := range t.nodes[known:] {
		t.types &^= n.excluded
		t.nodes = append(t.nodes, c.derive(n).looseClosings...)
	}
	return t
}

// flatten appends nodes and those of their allOf to a list that does not have them yet.
func (c *checker) flatten(list, nodes []*node) []*node {
	for _, n := range nodes {
		if c.budget.Spend(termSteps+len(list)/2) && !slices.Contains(list, n) {
			list = c.flatten(append(list, n), n.allOf)
		}
	}
	return list
}

func (c *checker) termOf(nodes ...*node) term { return c.and(term{types: typeAny}, nodes...) }

// derived has nodes that say what some keywords of a node say, in simpler keywords.
type derived struct {
	// cases are the two ways to match if, then and else.
	cases []*node
	// unless matches the values that do not match the condition.
	unless *node
	// The closings stand for unevaluatedProperties and unevaluatedItems. Which parts of a value are
	// evaluated can depend on the alternatives that it matches. So the loose ones accept at least what
	// the keywords accept, and the strict ones at most that.
	looseClosings, strictClosings []*node
}

func (c *checker) derive(n *node) derived {
	if n.condition == nil && n.unevaluatedProperties == nil && n.unevaluatedItems == nil {
		return derived{}
	}
	d, ok := c.derived[n]
	if ok || !c.budget.Spend(newNodeSteps) {
		return d
	}
	if n.condition != nil {
		d.unless = &node{not: n.condition}
		d.cases = []*node{{allOf: []*node{n.condition, orAlways(n.then)}}, {allOf: []*node{d.unless, orAlways(n.orElse)}}}
	}
	if n.unevaluatedProperties != nil || n.unevaluatedItems != nil {
		d.strictClosings = c.closings(n, c.flatten(nil, []*node{n}), false)
		if all := c.mayApply(n); !slices.ContainsFunc(all, func(n *node) bool { return n.dynamic != nil }) {
			d.looseClosings = c.closings(n, all, true)
		}
	}
	c.derived[n] = d
	return d
}

// mayApply returns n and all nodes that may mark parts of its value as evaluated.
func (c *checker) mayApply(n *node) []*node {
	list := []*node{n}
	for i := 0; i < len(list); i++ {
		for slot, isInPlace := range list[i].subschemas() {
			if c.budget.Spend(1+len(list)/8) && isInPlace && slot != &list[i].not && !slices.Contains(list, *slot) {
				list = append(list, *slot)
			}
		}
	}
	return list
}

// closings returns nodes that apply the unevaluated keywords of n to all that none of the
// evaluators mentions.
func (c *checker) closings(n *node, evaluators []*node, isLoose bool) (closings []*node) {
	object, array := &node{additionalProperties: n.unevaluatedProperties}, &node{items: n.unevaluatedItems}
	for _, e := range evaluators {
		if !c.budget.Spend(claimSteps * (len(e.properties) + len(e.patternProperties) + len(e.prefixItems))) {
			return nil
		}
		if e.additionalProperties != nil || e != n && e.unevaluatedProperties != nil {
			object.additionalProperties = nil
		}
		if e.items != nil || e != n && e.unevaluatedItems != nil || isLoose && e.containsMarks {
			array.items = nil
		}
		for _, p := range e.properties {
			if p.node != nil && c.spendOn(p.name) {
				object.addProperty(p.name).node = always
			}
		}
		for _, p := range e.patternProperties {
			object.patternProperties = append(object.patternProperties, patternProperty{p.pattern, always})
		}
		for len(array.prefixItems) < len(e.prefixItems) {
			array.prefixItems = append(array.prefixItems, always)
		}
	}
	if object.additionalProperties != nil {
		closings = append(closings, object)
	}
	if array.items != nil {
		closings = append(closings, array)
	}
	return closings
}

// chosen returns the index of an alternative that all values of t match, or -1.
func (c *checker) chosen(t term, alternatives []*node) int {
	if !c.budget.Spend(len(alternatives) * len(t.nodes) / 8) {
		return -1
	}
	return slices.IndexFunc(alternatives, func(n *node) bool { return slices.Contains(t.nodes, n) })
}

// openChoice returns alternatives of which each value of t matches one, but not always the same.
func (c *checker) openChoice(t term) []*node {
	for _, n := range slices.Backward(t.nodes) {
		for _, alternatives := range [][]*node{n.anyOf, n.oneOf, c.derive(n).cases} {
			if alternatives != nil && c.chosen(t, alternatives) < 0 {
				return alternatives
			}
		}
	}
	return nil
}

// negations returns nodes that no value of t matches.
func (c *checker) negations(t term) (nodes []*node) {
	for _, n := range t.nodes {
		if n.not != nil {
			nodes = append(nodes, n.not)
		}
		if i := c.chosen(t, n.oneOf); i >= 0 && c.budget.Spend(len(n.oneOf)) {
			nodes = append(append(nodes, n.oneOf[:i]...), n.oneOf[i+1:]...)
		}
	}
	return nodes
}

// fewestValues returns the shortest enum of t, or nil.
func (t term) fewestValues() (set *valueSet) {
	for _, n := range t.nodes {
		if n.values != nil && (set == nil || len(n.values.list) < len(set.list)) {
			set = n.values
		}
	}
	return set
}

func integer(n int64) *number {
	text := strconv.FormatInt(n, 10)
	return &number{Decimal: jsontext.ParseDecimal([]byte(text)), text: text}
}

// bound returns the tightest bound of t. For integers it is the last integer within the bounds.
func (c *checker) bound(t term, direction int) (b *number) {
	for _, n := range t.nodes {
		other := n.minimum
		if direction == upper {
			other = n.maximum
		}
		if other != nil && c.budget.Spend(other.Len()) {
			b = tighter(b, other, direction)
		}
	}
	if b == nil || t.types != typeInteger || b.IsInteger() && !b.isExclusive {
		return b
	}
	whole, ok := b.Truncate()
	if !ok {
		return b
	}
	if !isWithin(integer(whole), b, direction) {
		whole -= int64(direction)
	}
	return integer(whole)
}

func (t term) length() (s span) {
	for _, n := range t.nodes {
		s = s.intersect(n.length)
	}
	return s
}

// item returns the nodes that the item at an index matches.
func (t term) item(index int) (nodes []*node) {
	for _, n := range t.nodes {
		if item := n.item(index); item != nil {
			nodes = append(nodes, item)
		}
	}
	return nodes
}

// prefixLength returns the first index from which all items match the same nodes.
func (t term) prefixLength() (length int) {
	for _, n := range t.nodes {
		length = max(length, len(n.prefixItems))
	}
	return length
}

func (n *node) isNever() bool { return n != nil && n.excluded == typeAny }

func (t term) itemCount() (s span) {
	for _, n := range t.nodes {
		if s = s.intersect(n.itemCount).intersect(span{min: n.containsCount.min}); n.items.isNever() {
			s = s.intersect(atMost(len(n.prefixItems)))
		}
	}
	return s
}

func (c *checker) requires(t term, name string) bool {
	return slices.ContainsFunc(t.nodes, func(n *node) bool { return c.spendOn(name) && n.property(name).isRequired })
}

// isClosed reports whether n allows only the properties that it has by name.
func (n *node) isClosed() bool { return n.additionalProperties.isNever() && n.patternProperties == nil }

func (c *checker) propertyCount(t term) (s span) {
	for _, n := range t.nodes {
		if s = s.intersect(n.propertyCount).intersect(span{min: int64(n.requiredCount)}); n.isClosed() && c.budget.Spend(len(n.properties)/4) {
			declared := 0
			for _, p := range n.properties {
				if p.node != nil && !p.node.isNever() {
					declared++
				}
			}
			s = s.intersect(atMost(declared))
		}
	}
	return s
}

// member returns the subschemas of n for a property. least is how sure it must be that one applies.
func (c *checker) member(n *node, name string, least verdict) (nodes []*node) {
	isDeclared := no
	if p := n.property(name); c.spendOn(name) && p.node != nil {
		isDeclared, nodes = yes, append(nodes, p.node)
	}
	for _, p := range n.patternProperties {
		if !c.budget.Spend(visitSteps + len(name)/16) {
			return nil
		}
		matches := c.validator.match(p.pattern, []byte(name))
		if isDeclared = max(isDeclared, matches); matches >= least {
			nodes = append(nodes, p.node)
		}
	}
	if n.additionalProperties != nil && isDeclared.negated() >= least {
		nodes = append(nodes, n.additionalProperties)
	}
	return nodes
}

// property returns the nodes that the value of a property matches.
func (c *checker) property(t term, name string) (nodes []*node) {
	for _, n := range t.nodes {
		if n.propertyNames != nil && c.checkName(n.propertyNames, name) == no {
			return []*node{never}
		}
		nodes = append(nodes, c.member(n, name, yes)...)
	}
	return nodes
}

// literal returns the value of a text that is known to be JSON.
func literal(text []byte) jsontext.Value {
	v, err := jsontext.Parse(text)
	if err != nil {
		panic(err)
	}
	return v
}

func (c *checker) checkName(n *node, name string) verdict {
	if !c.budget.Spend(termSteps + len(name)) {
		return maybe
	}
	return c.validator.check(n, literal(jsontext.AppendString(nil, name)), visit{})
}

// isEmpty reports whether t, which has one type, is known to have no values.
func (c *checker) isEmpty(t term) bool {
	if c.contradicts(t) {
		return true
	}
	if t.ignoresNegations {
		return false
	}
	negations := c.negations(t)
	t.ignoresNegations = true
	return slices.ContainsFunc(negations, func(n *node) bool { return c.hasSame(t, n) }) ||
		slices.ContainsFunc(negations, func(n *node) bool { return c.holds(n, t, nil) })
}

// contradicts reports whether the keywords for the one type of t exclude each other.
func (c *checker) contradicts(t term) bool {
	switch t.types {
	case typeInteger, typeFraction:
		if t.types == typeFraction && slices.ContainsFunc(t.nodes, func(n *node) bool { return n.multipleOf != nil && n.multipleOf.IsInteger() }) {
			return true
		}
		least, most := c.bound(t, lower), c.bound(t, upper)
		if least == nil || most == nil {
			return false
		}
		order := least.Compare(&most.Decimal)
		return order > 0 || order == 0 && (least.isExclusive || most.isExclusive || t.types == typeFraction && least.IsInteger())
	case typeString:
		return t.length().isEmpty()
	case typeArray:
		count := t.itemCount()
		for i := range int(min(count.min, int64(t.prefixLength()+1))) {
			if !c.budget.Spend(len(t.nodes)) || c.covers(never, t.item(i), nil) {
				return true
			}
		}
		return count.isEmpty()
	}
	return c.lacksRequired(t) || c.propertyCount(t).isEmpty()
}

// lacksRequired reports whether t has a required property that can have no value.
func (c *checker) lacksRequired(t term) bool {
	for _, n := range t.nodes {
		if n.requiredCount == 0 || !c.budget.Spend(len(n.properties)/4) {
			continue
		}
		for _, p := range n.properties {
			if p.isRequired && (c.covers(never, c.property(t, p.name), nil) || c.budget.Err() != nil) {
				return true
			}
		}
	}
	return false
}

// lacksTag reports whether t has only objects, which lack a constant that n requires. That is the usual
// way to tell alternatives apart. It must be cheap, since a oneOf compares each with each other.
func (c *checker) lacksTag(t term, n *node) bool {
	if t.types != typeObject {
		return false
	}
	for _, tag := range n.tags {
		for _, w := range t.nodes {
			if !c.spendOn(tag.name) {
				return false
			}
			if p := w.property(tag.name).node; p != nil && p.values != nil && !p.values.has(tag.value) {
				return true
			}
		}
	}
	return false
}
