package jsonschema

import (
	"fmt"
	"slices"

	"github.com/kraftgo/kraftgo/cluster/schemas/internal/jsontext"
	"github.com/kraftgo/kraftgo/cluster/schemas/internal/judge"
)

func (c *checker) holdsObject(r *node, t term, at *judge.Place) bool {
	all, count := tally{c: c, at: at}, c.propertyCount(t)
	if !all.add(c.holdsCount(r.propertyCount, count, "Properties", at)) {
		return false
	}
	for _, p := range r.properties {
		if !all.add(c.holdsPresence(p, t, at)) || count.reaches(1) && !all.add(c.holdsProperty(r, t, p.name, at)) {
			return false
		}
	}
	if !count.reaches(1) {
		return !all.failed
	}
	if r.patternProperties != nil || r.additionalProperties != nil {
		for _, w := range t.nodes {
			for _, p := range w.properties {
				if _, isDone := r.propertyIndexes[p.name]; !all.add(c.spendOn(p.name) && (isDone || c.holdsProperty(r, t, p.name, at))) {
					return false
				}
			}
		}
		all.add(c.holdsOtherProperties(r, t, at))
	}
	if r.propertyNames != nil && all.add(true) {
		all.add(c.holdsNames(r.propertyNames, t) || c.stricter(at, `"propertyNames"`))
	}
	return !all.failed
}

// holdsPresence checks what the reader says about a property being there.
func (c *checker) holdsPresence(p property, t term, at *judge.Place) bool {
	if p.isRequired && !c.requires(t, p.name) {
		return c.problems.Add(at.Field(p.name), "the reader requires this property, and the writer does not", `remove it from the reader's "required"`)
	}
	if p.dependent == nil || c.covers(never, c.property(t, p.name), nil) {
		return true
	}
	present := &node{requiredCount: 1}
	present.addProperty(p.name).isRequired = true
	for _, w := range t.nodes {
		if dependent := w.property(p.name).dependent; dependent != nil {
			present.allOf = append(present.allOf, dependent)
		}
	}
	return c.budget.Spend(claimSteps) && c.prove(p.dependent, c.and(t, present), nil) || c.problems.Add(at.Field(p.name),
		"the reader demands more than the writer of an object that has this property", "relax or remove this dependency in the reader")
}

// holdsProperty checks the value of a property that one of the schemas has by name.
func (c *checker) holdsProperty(r *node, t term, name string, at *judge.Place) bool {
	readers := c.member(r, name, maybe)
	if readers == nil {
		return true
	}
	writers := c.property(t, name)
	for _, n := range readers {
		switch {
		case c.covers(n, writers, nil):
			continue
		case at == nil:
		case n.isNever():
			c.problems.Add(at.Field(name), "the writer allows this property, and the reader does not", `keep it among the reader's "properties"`)
		case !slices.ContainsFunc(writers, func(w *node) bool { return !w.isAny }) && !c.declares(t, name):
			c.problems.Add(at.Field(name), "the reader restricts this property, and the writer's object is open, so it may have any value under this name",
				"a property can be added only to an object that has additionalProperties: false in the writer's schema; otherwise leave its value unrestricted, or, if no record has it yet, register this version at the level NONE")
		default:
			c.covers(n, writers, at.Field(name))
		}
		return false
	}
	return true
}

func (c *checker) declares(t term, name string) bool {
	return slices.ContainsFunc(t.nodes, func(w *node) bool { return c.spendOn(name) && w.property(name).node != nil })
}

// holdsOtherProperties checks the properties that neither schema has by name.
func (c *checker) holdsOtherProperties(r *node, t term, at *judge.Place) bool {
	for _, p := range r.patternProperties {
		// A name that matches the pattern gets the writer's schema for the same pattern. Without one,
		// it gets that of an overlapping pattern, or the one for additional properties.
		isCovered := c.coversOthers(p.node, t, nil, func(w *node) (options []*node) {
			for _, other := range w.patternProperties {
				if c.samePattern(other.pattern, p.pattern) {
					return []*node{other.node}
				}
				if !other.pattern.excludes(p.pattern) {
					options = append(options, other.node)
				}
			}
			return append(options, orAlways(w.additionalProperties))
		})
		if !isCovered {
			return at != nil && c.problems.Add(at.Field("*"),
				fmt.Sprintf("the reader restricts the properties that match %q, and the writer may allow other values for them", jsontext.Shorten(p.pattern.source)),
				`keep the pattern with the same or a wider schema; a new one needs additionalProperties: false in the writer's schema`)
		}
	}
	if r.additionalProperties == nil {
		return true
	}
	// An additional property matches none of the reader's patterns.
	options := func(w *node) (options []*node) {
		for _, other := range w.patternProperties {
			if c.budget.Err() == nil && !slices.ContainsFunc(r.patternProperties, func(p patternProperty) bool { return c.samePattern(p.pattern, other.pattern) }) {
				options = append(options, other.node)
			}
		}
		return append(options, orAlways(w.additionalProperties))
	}
	if !r.additionalProperties.isNever() {
		return c.coversOthers(r.additionalProperties, t, at.Field("*"), options)
	}
	return c.coversOthers(r.additionalProperties, t, nil, options) || c.problems.Add(at,
		"the reader's object is closed, and the writer's allows properties that the reader does not list",
		"leave the reader's object open, or have additionalProperties: false in the writer's schema too")
}

// coversOthers shows that r accepts the values of a group of properties. For each node of t, such a
// value matches at least one of the nodes that optionsOf returns.
func (c *checker) coversOthers(r *node, t term, at *judge.Place, optionsOf func(*node) []*node) bool {
	var certain []*node
	var choices [][]*node
	for _, w := range t.nodes {
		if !c.budget.Spend(termSteps + len(w.patternProperties)) {
			return false
		}
		if options := optionsOf(w); len(options) == 1 {
			certain = append(certain, options[0])
		} else {
			choices = append(choices, options)
		}
	}
	coversEach := func(options []*node, at *judge.Place) bool {
		return !slices.ContainsFunc(options, func(n *node) bool { return !c.covers(r, append(slices.Clip(certain), n), at) })
	}
	if c.covers(r, certain, nil) || slices.ContainsFunc(choices, func(options []*node) bool { return coversEach(options, nil) }) {
		return true
	}
	if len(choices) > 0 {
		return coversEach(choices[0], at)
	}
	return c.covers(r, certain, at)
}

// holdsNames shows that r accepts the name of each property that t may have.
func (c *checker) holdsNames(r *node, t term) bool {
	writers := []*node{anyString}
	for _, w := range t.nodes {
		if w.isClosed() && !slices.ContainsFunc(w.properties, func(p property) bool { return p.node != nil && c.checkName(r, p.name) != yes }) {
			return true
		}
		if w.propertyNames != nil {
			writers = append(writers, w.propertyNames)
		}
	}
	return c.covers(r, writers, nil)
}

var anyString = &node{excluded: typeAny &^ typeString}
