package jsonschema

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/schemas/internal/jsontext"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

// keywordDrafts has the first and the last draft of the keywords that not all drafts have. Other
// drafts ignore them.
var keywordDrafts = map[string][2]draft{
	"additionalItems": {draft4, draft2019}, "dependencies": {draft4, draft7},
	"const": {draft6, draft2020}, "contains": {draft6, draft2020}, "propertyNames": {draft6, draft2020},
	"if": {draft7, draft2020}, "then": {draft7, draft2020}, "else": {draft7, draft2020},
	"dependentRequired": {draft2019, draft2020}, "dependentSchemas": {draft2019, draft2020},
	"minContains": {draft2019, draft2020}, "maxContains": {draft2019, draft2020},
	"unevaluatedItems": {draft2019, draft2020}, "unevaluatedProperties": {draft2019, draft2020},
	"$recursiveRef": {draft2019, draft2019},
	"$dynamicRef":   {draft2020, draft2020}, "prefixItems": {draft2020, draft2020},
}

// keywords reads the keywords of one node, and keeps the first error.
type keywords struct {
	*parser
	n      *node
	at     jsontext.Value
	values map[string]jsontext.Value
	err    error
}

func (p *parser) readNode(n *node, v jsontext.Value) error {
	// A subschema with an $id is a resource of its own.
	n.resource = cmp.Or(p.resourceAt[v], n.resource)
	if v.Kind() == jsontext.Boolean {
		if !v.IsTrue() {
			n.excluded = typeAny
		}
		return nil
	}
	if v.Kind() != jsontext.Object {
		return v.Errorf("a schema must be an object, true or false, and this is %s", v.Brief())
	}
	k := keywords{parser: p, n: n, at: v, values: map[string]jsontext.Value{}}
	for key, value := range v.Pairs() {
		name := key.Text()
		if span, ok := keywordDrafts[name]; !ok || span[0] <= n.resource.draft && n.resource.draft <= span[1] {
			k.values[name] = value
		}
	}
	if ref, ok := k.values["$ref"]; ok {
		if err := p.readReference(n, ref, false); err != nil || n.resource.draft < draft2019 {
			return err // the older drafts ignore all beside a $ref
		}
	}
	if ref := cmp.Or(k.values["$recursiveRef"], k.values["$dynamicRef"]); ref.Exists() {
		k.fail(p.readReference(n, ref, true))
	}
	k.readType()
	k.readValues()
	k.readNumberKeywords()
	n.length = k.span("minLength", "maxLength")
	if source := k.get("pattern", jsontext.String); source.Exists() {
		n.pattern = k.pattern(source)
	}
	n.format = k.values["format"].Text()
	k.readArrayKeywords()
	k.readObjectKeywords()
	n.allOf, n.anyOf, n.oneOf = append(n.allOf, k.alternatives("allOf")...), k.alternatives("anyOf"), k.alternatives("oneOf")
	if n.not, n.condition = k.subschema("not"), k.subschema("if"); n.condition != nil {
		n.then, n.orElse = k.subschema("then"), k.subschema("else")
	}
	p.hasUnevaluated = p.hasUnevaluated || n.unevaluatedItems != nil || n.unevaluatedProperties != nil
	return k.err
}

func (k *keywords) fail(err error) { k.err = cmp.Or(k.err, err) }

// expect records that the value of a keyword is not what it must be. Finding the position of an
// error takes time, so only the first is made.
func (k *keywords) expect(name string, v jsontext.Value, wanted string) {
	if k.err == nil {
		k.err = v.Errorf("%q needs %s, and this is %s", name, wanted, v.Brief())
	}
}

// get returns the value of a keyword if it is there and has a kind.
func (k *keywords) get(name string, kind jsontext.Kind) jsontext.Value {
	v := k.values[name]
	if v.Exists() && v.Kind() != kind {
		k.expect(name, v, kind.String())
		return jsontext.Value{}
	}
	return v
}

func (k *keywords) child(v jsontext.Value) *node { return k.nodeAt(location{v, k.n.resource}) }

func (k *keywords) subschema(name string) *node {
	if v, ok := k.values[name]; ok {
		return k.child(v)
	}
	return nil
}

func (k *keywords) list(name string) (nodes []*node) {
	for _, item := range k.get(name, jsontext.Array).Items() {
		nodes = append(nodes, k.child(item))
	}
	return nodes
}

func (k *keywords) alternatives(name string) []*node {
	nodes := k.list(name)
	if v, ok := k.values[name]; ok && nodes == nil {
		k.expect(name, v, "an array with at least one schema")
	}
	return nodes
}

func (k *keywords) readType() {
	v, ok := k.values["type"]
	if !ok {
		return
	}
	k.n.excluded = typeAny
	add := func(name jsontext.Value) {
		text := name.Text()
		for _, t := range typeNames {
			if t.name == text {
				k.n.excluded &^= t.types
				return
			}
		}
		k.expect("type", name, `"null", "boolean", "integer", "number", "string", "array" or "object"`)
	}
	if v.Kind() != jsontext.Array || v.Len() == 0 {
		add(v)
	}
	for _, name := range v.Items() {
		add(name)
	}
}

func (k *keywords) readValues() {
	list, constant := k.get("enum", jsontext.Array), k.values["const"]
	if !list.Exists() && !constant.Exists() || !k.take(urlBytes+entryBytes*list.Len()) {
		return
	}
	set := &valueSet{digests: map[digest]struct{}{}}
	var only digest
	if constant.Exists() {
		if only = digestValue(constant, &k.buffer); !list.Exists() {
			set.list, set.digests[only] = append(set.list, constant), struct{}{}
		}
	}
	for _, v := range list.Items() {
		d := digestValue(v, &k.buffer)
		if !set.has(d) && (!constant.Exists() || d == only) {
			set.list, set.digests[d] = append(set.list, v), struct{}{}
		}
	}
	// Subschemas can lie inside these values, so the same bytes may be read many times.
	for _, v := range []jsontext.Value{list, constant} {
		if v.Exists() {
			k.budget.Spend(8 * len(v.Raw()))
		}
	}
	k.n.values = set
}

func (k *keywords) number(name string) *number {
	v := k.get(name, jsontext.Number)
	if !v.Exists() || !k.take(entryBytes) {
		return nil
	}
	return &number{Decimal: jsontext.ParseDecimal(v.Raw()), text: v.Brief()}
}

// The directions in which a bound excludes numbers.
const (
	lower = -1
	upper = 1
)

// isWithin reports whether the bound a allows no number that b excludes. nil allows all.
func isWithin(a, b *number, direction int) bool {
	if a == nil || b == nil {
		return b == nil
	}
	order := direction * a.Compare(&b.Decimal)
	return order < 0 || order == 0 && (a.isExclusive || !b.isExclusive)
}

func tighter(a, b *number, direction int) *number {
	if isWithin(a, b, direction) {
		return a
	}
	return b
}

func (k *keywords) bound(name, exclusiveName string, direction int) *number {
	bound, v := k.number(name), k.values[exclusiveName]
	if !v.Exists() {
		return bound
	}
	isFlag := v.Kind() == jsontext.Boolean
	if k.isStrict(v) {
		isFlag = k.n.resource.draft == draft4
	}
	if isFlag {
		if isExclusive := k.get(exclusiveName, jsontext.Boolean).IsTrue(); bound != nil {
			bound.isExclusive = isExclusive
		}
		return bound
	}
	exclusive := k.number(exclusiveName)
	if exclusive != nil {
		exclusive.isExclusive = true
	}
	return tighter(bound, exclusive, direction)
}

func (k *keywords) readNumberKeywords() {
	n := k.n
	n.minimum, n.maximum = k.bound("minimum", "exclusiveMinimum", lower), k.bound("maximum", "exclusiveMaximum", upper)
	if n.multipleOf = k.number("multipleOf"); n.multipleOf == nil {
		return
	}
	if v := k.values["multipleOf"]; n.multipleOf.Sign() <= 0 {
		k.expect("multipleOf", v, "a number above 0")
	} else if n.multipleOf.Len() > jsontext.MaxSmallDigits {
		k.fail(v.Errorf(`%w: "multipleOf" has more than %d significant digits`, schema.ErrTooLarge, jsontext.MaxSmallDigits))
	}
}

func (k *keywords) count(name string) (count int64, ok bool) {
	v := k.get(name, jsontext.Number)
	if !v.Exists() {
		return 0, false
	}
	d := jsontext.ParseDecimal(v.Raw())
	if d.IsNegative || !d.IsInteger() {
		k.expect(name, v, "an integer of 0 or more")
	}
	if count, ok = d.Truncate(); !ok {
		count = math.MaxInt64
	}
	return count, true
}

func (k *keywords) span(minName, maxName string) (s span) {
	s.min, _ = k.count(minName)
	s.max, s.hasMax = k.count(maxName)
	return s
}

func (k *keywords) pattern(source jsontext.Value) *pattern {
	if k.err != nil {
		return &pattern{}
	}
	p, err := k.compilePattern(source.Text())
	if err != nil {
		k.fail(source.Errorf("the pattern %s: %w", source.Brief(), err))
		return &pattern{}
	}
	return p
}

func (k *keywords) readArrayKeywords() {
	n := k.n
	n.itemCount, n.uniqueItems = k.span("minItems", "maxItems"), k.get("uniqueItems", jsontext.Boolean).IsTrue()
	if items := k.values["items"]; items.Kind() != jsontext.Array {
		n.prefixItems, n.items = k.list("prefixItems"), k.subschema("items")
	} else if n.resource.draft == draft2020 && (k.isStrict(items) || k.values["prefixItems"].Exists()) {
		k.expect("items", items, `one schema in draft 2020-12, which has "prefixItems" for a list`)
	} else {
		n.prefixItems, n.items = k.list("items"), k.subschema("additionalItems")
	}
	if n.contains = k.subschema("contains"); n.contains != nil {
		n.containsCount, n.containsMarks = k.span("minContains", "maxContains"), n.resource.draft == draft2020
		if !k.values["minContains"].Exists() {
			n.containsCount.min = 1
		}
	}
	n.unevaluatedItems = k.subschema("unevaluatedItems")
}

// addProperty returns the entry of a name, which is valid until the next one is added.
func (n *node) addProperty(name string) *property {
	i, ok := n.propertyIndexes[name]
	if !ok {
		if n.propertyIndexes == nil {
			n.propertyIndexes = map[string]int{}
		}
		i = len(n.properties)
		n.propertyIndexes[name], n.properties = i, append(n.properties, property{name: name})
	}
	return &n.properties[i]
}

// sortProperties is called after the last addProperty.
func (n *node) sortProperties() {
	slices.SortFunc(n.properties, func(a, b property) int { return strings.Compare(a.name, b.name) })
	for i, p := range n.properties {
		if n.propertyIndexes[p.name] = i; p.isRequired {
			n.requiredCount++
		}
	}
}

func (k *keywords) require(n *node, keyword string, names jsontext.Value) {
	if names.Exists() && names.Kind() != jsontext.Array {
		k.expect(keyword, names, "an array of the names of properties")
	}
	for _, name := range names.Items() {
		if name.Kind() != jsontext.String {
			k.expect(keyword, name, "the name of a property")
		}
		if k.parts++; k.take(2 * entryBytes) {
			n.addProperty(name.Text()).isRequired = true
		}
	}
}

// newNode returns a node that is not written in the text.
func (k *keywords) newNode() *node {
	n := &node{resource: k.n.resource}
	k.written = append(k.written, writtenNode{node: n, at: k.at, isImplied: true})
	return n
}

func (k *keywords) readDependencies(keyword string) {
	for _, m := range k.get(keyword, jsontext.Object).Members() {
		if !k.take(2 * nodeBytes) {
			return
		}
		var dependent *node
		if keyword == "dependentRequired" || keyword == "dependencies" && m.Value.Kind() == jsontext.Array {
			dependent = k.newNode()
			k.require(dependent, keyword, m.Value)
			dependent.sortProperties()
		} else {
			dependent = k.child(m.Value)
		}
		p := k.n.addProperty(m.Name)
		if p.dependent != nil {
			both := k.newNode()
			both.allOf, dependent = []*node{p.dependent, dependent}, both
		}
		p.dependent = dependent
	}
}

func (k *keywords) readObjectKeywords() {
	n := k.n
	n.propertyCount = k.span("minProperties", "maxProperties")
	for _, m := range k.get("properties", jsontext.Object).Members() {
		if k.take(2 * entryBytes) {
			n.addProperty(m.Name).node = k.child(m.Value)
		}
	}
	k.require(n, "required", k.values["required"])
	for _, keyword := range []string{"dependencies", "dependentRequired", "dependentSchemas"} {
		k.readDependencies(keyword)
	}
	n.sortProperties()
	patterns := k.get("patternProperties", jsontext.Object)
	keys := map[string]jsontext.Value{}
	for key := range patterns.Pairs() {
		keys[key.Text()] = key
	}
	for _, m := range sortedMembers(patterns) {
		n.patternProperties = append(n.patternProperties, patternProperty{k.pattern(keys[m.Name]), k.child(m.Value)})
	}
	n.additionalProperties, n.propertyNames = k.subschema("additionalProperties"), k.subschema("propertyNames")
	n.unevaluatedProperties = k.subschema("unevaluatedProperties")
}
