package jsonschema

import (
	"encoding/json"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
)

type object = map[string]any

// generator makes schemas and values from few names, numbers and strings, so that they often meet.
type generator struct {
	*rand.Rand
	draft       draft
	definitions object
	all         []site
}

// site is a subschema that a mutation may change.
type site struct {
	schema   object
	mayRefer bool // a $ref here makes no cycle that stays at one value
}

var (
	names    = []string{"a", "b", "c", "x1", "xy", "y"}
	numbers  = []any{-2, -0.5, 0, 0.25, 1, 1.5, 2, 3, 4, 6, 10}
	texts    = []any{"", "a", "b", "ab", "x1", "xyz", "12", "\u00e9\U0001F600"}
	patterns = []string{"^x", "^y", "^[a-c]+$", "[0-9]", "^xy"}
	types    = []string{"null", "boolean", "integer", "number", "string", "array", "object"}
)

func pick[T any](g *generator, items ...T) T { return items[g.IntN(len(items))] }

func some[T any](g *generator, most int, items []T) []T {
	items = slices.Clone(items)
	g.Shuffle(len(items), func(i, j int) { items[i], items[j] = items[j], items[i] })
	return items[:1+g.IntN(most)]
}

func (g *generator) oneIn(n int) bool { return g.IntN(n) == 0 }

var keywordsByType = map[string][]string{
	"integer": {"minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "multipleOf"},
	"number":  {"minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "multipleOf"},
	"string":  {"minLength", "maxLength", "pattern"},
	"array":   {"items", "items", "prefixItems", "additionalItems", "minItems", "maxItems", "uniqueItems", "contains", "minContains", "maxContains", "unevaluatedItems"},
	"object": {"properties", "properties", "properties", "required", "required", "additionalProperties", "additionalProperties", "patternProperties",
		"propertyNames", "minProperties", "maxProperties", "dependencies", "dependentRequired", "dependentSchemas", "unevaluatedProperties"},
	"": {"type", "type", "enum", "const", "allOf", "anyOf", "anyOf", "oneOf", "oneOf", "not", "if", "$ref"},
}

func (g *generator) schema(depth int, mayRefer bool) object {
	s := site{object{}, mayRefer}
	g.all = append(g.all, s)
	kind := pick(g, "", "", "null", "boolean", "integer", "number", "string", "array", "object", "object", "object")
	if depth <= 0 {
		kind = pick(g, types...)
	}
	if kind != "" && !g.oneIn(6) {
		s.schema["type"] = kind
	}
	for range g.IntN(4) {
		if depth > 0 || kind != "array" && kind != "object" {
			g.addKeyword(s, kind, depth-1)
		}
	}
	return s.schema
}

func (g *generator) addKeyword(s site, kind string, depth int) {
	if keywordsByType[kind] == nil || g.oneIn(6) {
		kind = ""
	}
	inner := func() any { return g.schema(depth, true) }
	inPlace := func() any { return g.schema(depth, s.mayRefer) }
	mapOf := func(keys []string, value func() any) object {
		out := object{}
		for _, key := range some(g, 3, keys) {
			out[key] = value()
		}
		return out
	}
	someNames := func() any { return some(g, 2, names) }
	var value any
	name := pick(g, keywordsByType[kind]...)
	if name == "dependencies" && g.draft >= draft2019 {
		return // validators disagree on whether it still counts
	}
	if name == "unevaluatedItems" && g.draft == draft2019 {
		return // Python lets contains evaluate items in this draft, which only 2020-12 does
	}
	switch name {
	case "type":
		value = some(g, 3, types)
	case "enum":
		value = some(g, 4, slices.Concat(numbers[2:7], texts[:4], []any{nil, true, object{"a": 1}, []any{1}}))
	case "const":
		value = pick[any](g, "a", "b", 1, nil)
	case "minimum", "maximum":
		value = pick(g, numbers...)
	case "exclusiveMinimum", "exclusiveMaximum":
		if value = pick(g, numbers...); g.draft == draft4 {
			s.schema["m"+name[len("exclusiveM"):]], value = value, true
		}
	case "multipleOf":
		value = pick(g, 0.25, 0.5, 1, 2, 3, 6)
	case "pattern":
		value = pick(g, patterns...)
	case "uniqueItems":
		value = true
	case "required":
		value = someNames()
	case "properties":
		value = mapOf(names, inner)
		if old, ok := s.schema[name].(object); ok {
			maps.Copy(value.(object), old)
		}
	case "patternProperties":
		value = mapOf(patterns, inner)
	case "dependentRequired":
		value = mapOf(names, someNames)
	case "dependencies", "dependentSchemas":
		if value = mapOf(names, inPlace); name == "dependencies" && g.oneIn(2) {
			value = mapOf(names, someNames)
		}
	case "additionalProperties", "additionalItems", "unevaluatedProperties", "unevaluatedItems":
		value = pick[any](g, false, false, inner())
	case "items", "contains":
		value = inner()
	case "propertyNames":
		value = pick(g, object{"maxLength": 1}, object{"pattern": "^x"}, object{"enum": names[:3]})
	case "prefixItems":
		if value = []any{inner(), inner()}[:1+g.IntN(2)]; g.draft != draft2020 {
			name = "items"
		}
	case "allOf", "anyOf", "oneOf":
		value = []any{inPlace(), inPlace(), inPlace()}[:1+g.IntN(3)]
	case "not":
		value = inPlace()
	case "if":
		value, s.schema[pick(g, "then", "else")], s.schema["then"] = inPlace(), inPlace(), inPlace()
	case "$ref":
		if !s.mayRefer {
			return
		}
		if value = "#/definitions/" + pick(g, "p", "q"); g.draft < draft2019 && !g.oneIn(4) {
			clear(s.schema)
		}
	default:
		value = g.IntN(4)
	}
	s.schema[name] = value
}

func (g *generator) mutate() {
	s := pick(g, g.all...)
	kind, _ := s.schema["type"].(string)
	keys := slices.Sorted(maps.Keys(s.schema))
	switch n := g.IntN(8); {
	case n < 2 && len(keys) > 0:
		key := pick(g, keys...)
		if delete(s.schema, key); g.draft == draft4 && strings.HasSuffix(key, "imum") {
			delete(s.schema, "exclusiveM"+key[1:])
		}
	case n < 4 && len(keys) > 0:
		key := pick(g, keys...)
		if members, ok := s.schema[key].(object); ok && key == "properties" {
			delete(members, pick(g, names...))
		} else if list, ok := s.schema[key].([]any); ok && strings.HasSuffix(key, "Of") {
			s.schema[key] = append(slices.Clone(list[g.IntN(2):]), g.schema(1, s.mayRefer))
		}
	case n < 5:
		moved := maps.Clone(s.schema)
		clear(s.schema)
		s.schema[pick(g, "anyOf", "oneOf", "allOf")] = []any{g.schema(0, s.mayRefer), moved}
	default:
		g.addKeyword(s, kind, 1)
	}
}

// value returns a value that the schema is likely to accept.
func (g *generator) value(schema any, depth int) any {
	s, _ := schema.(object)
	s = maps.Clone(s)
	for range 3 {
		var parts []any
		if ref, ok := s["$ref"].(string); ok {
			parts = append(parts, g.definitions[strings.TrimPrefix(ref, "#/definitions/")])
		}
		for _, key := range []string{"allOf", "anyOf", "oneOf"} {
			if list, ok := s[key].([]any); ok {
				parts = append(parts, pick(g, list...))
			}
			delete(s, key)
		}
		delete(s, "$ref")
		for _, part := range parts {
			maps.Copy(s, part.(object))
		}
	}
	if list, ok := s["enum"].([]any); ok && !g.oneIn(8) {
		return pick(g, list...)
	}
	if constant, ok := s["const"]; ok && !g.oneIn(8) {
		return constant
	}
	kind, _ := s["type"].(string)
	if list, ok := s["type"].([]string); ok {
		kind = pick(g, list...)
	}
	if kind == "" || g.oneIn(12) {
		kind = pick(g, pick(g, types...), pick(g, types...), "object")
	}
	switch {
	case kind == "boolean":
		return g.oneIn(2)
	case kind == "integer" || kind == "number":
		return pick(g, pick(g, numbers...), pick(g, numbers...), pick[any](g, -6, -2.5, -1, 0.125, 5, 10.5, 12))
	case kind == "string":
		return pick(g, pick(g, texts...), pick(g, texts...), pick[any](g, "x", "y", "xy", "y1b", "abca", "xy12"))
	case kind == "array":
		items := []any{}
		for i := range g.IntN(4) * min(depth, 1) {
			item := s[pick(g, "items", "items", "prefixItems", "contains")]
			if list, ok := item.([]any); ok {
				item = list[i%len(list)]
			}
			items = append(items, g.value(item, depth-1))
		}
		return items
	case kind == "object":
		members := object{}
		properties, _ := s["properties"].(object)
		required, _ := s["required"].([]string)
		for _, name := range append(slices.Clone(names), "z") {
			if property, ok := properties[name]; depth > 0 && (slices.Contains(required, name) || ok && g.oneIn(2) || g.oneIn(7)) {
				members[name] = g.value(property, depth-1)
			}
		}
		return members
	}
	return nil
}

func marshal(v any) string {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return string(text)
}

// trial is a schema, the same after a few changes, and values that are made for one or the other.
type trial struct {
	Schemas [2]string
	Values  []string
}

func metaSchema(d draft) string {
	for name, known := range drafts {
		if known == d && d < draft2019 {
			return "http://" + name + "#"
		} else if known == d {
			return "https://" + name
		}
	}
	return ""
}

func randomTrial(seed uint64, valuesPerSchema int) (t trial) {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 0))}
	g.draft = pick(g, draft4, draft6, draft7, draft7, draft2019, draft2020, draft2020)
	g.definitions = object{"p": g.schema(1, false), "q": g.schema(2, false)}
	inDefinitions := g.all
	g.all = nil
	root := g.schema(3, true)
	if strings.Contains(marshal(root), "$ref") {
		g.all = append(g.all, inDefinitions...)
	}
	for i := range t.Schemas {
		whole := maps.Clone(root)
		whole["$schema"], whole["definitions"] = metaSchema(g.draft), g.definitions
		t.Schemas[i] = marshal(whole)
		// The values have their own source, so that their number does not change the schemas.
		values := &generator{Rand: rand.New(rand.NewPCG(seed, uint64(i+1))), definitions: g.definitions}
		for range valuesPerSchema {
			t.Values = append(t.Values, marshal(values.value(root, 3)))
		}
		for range 1 + g.IntN(2) {
			g.mutate()
		}
	}
	slices.Sort(t.Values)
	t.Values = slices.Compact(t.Values)
	return t
}
