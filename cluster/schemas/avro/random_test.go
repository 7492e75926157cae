package avro

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

// model is a type or a field of a random schema. The uses of a named type share one model.
type model struct {
	kind            string // a type of Avro, "union" or "field"
	name, namespace string
	parts           []*model // fields, branches, or the one type inside
	symbols         []string
	aliases         []string
	size            int
	defaultValue    string
	extras          []string // members as JSON
}

func (m *model) fullName() string { return strings.TrimPrefix(m.namespace+"."+m.name, ".") }

func (m *model) label() string {
	if m.name == "" {
		return m.kind
	}
	return m.fullName()
}

type generator struct {
	*rand.Rand
	all, named []*model
	names      int
	// isAmbiguous adds values that only the exact text keeps apart, and maps that are not sorted.
	isAmbiguous bool
}

func pick[T any](g *generator, items ...T) T { return items[g.IntN(len(items))] }

func (g *generator) oneIn(n int) bool { return g.IntN(n) == 0 }

func (g *generator) newName(prefix string) string {
	g.names++
	return prefix + strconv.Itoa(g.names)
}

func (g *generator) newModel(kind string) *model {
	m := &model{kind: kind}
	if g.oneIn(5) {
		m.extras = append(m.extras, pick(g, `"doc":"a \"b\"\n\u00e9\/\u001f\ud83d\ude00 <&>"`, `"doc":""`, `"doc":null`))
	}
	if g.oneIn(6) {
		m.extras = append(m.extras, `"z":`+g.literal(), `"avro.java.string":"String"`)
	}
	g.all = append(g.all, m)
	return m
}

func (g *generator) literal() string {
	return pick(g, `null`, `0`, `-0`, `-7`, `1.50`, `1e3`, `12345678.5`, `0.0001`, `-0.0`, `1E-3`, `9223372036854775807`, `true`,
		`"12"`, `"NaN"`, `[]`, `{ }`, `{"b": [1.0, "x"], "a": {"d":1, "c":2, "d":3}}`)
}

func (g *generator) primitive() *model {
	m := g.newModel(pick(g, "null", "boolean", "int", "int", "long", "long", "float", "double", "bytes", "string", "string"))
	logical := map[string][]string{
		"int":    {`"date"`, `"time-millis"`},
		"long":   {`"time-micros"`, `"timestamp-millis"`, `"timestamp-micros"`, `"timestamp-nanos"`, `"local-timestamp-millis"`},
		"bytes":  {`"decimal","precision":30,"scale":2`, `"decimal","precision":25`, `"big-decimal"`},
		"string": {`"uuid"`, `"date"`},
	}[m.kind]
	if logical != nil && g.oneIn(3) {
		m.extras = append(m.extras, `"logicalType":`+pick(g, logical...))
	}
	return m
}

func (g *generator) newNamed(kind string) *model {
	m := g.newModel(kind)
	m.name, m.namespace = g.newName("T"), pick(g, "a", "a", "a", "a.b", "c", "")
	if len(g.named) > 0 && g.oneIn(5) {
		if twin := pick(g, g.named...); twin.namespace != "" {
			m.name, m.namespace = twin.name, g.newName("n")
		}
	}
	if g.oneIn(8) {
		m.aliases = []string{pick(g, "Old", "a.Old", "x.T1")}
	}
	g.named = append(g.named, m)
	return m
}

func (g *generator) field(depth int) *model {
	f := g.newModel("field")
	f.name, f.parts = g.newName("f"), []*model{g.anyType(depth)}
	if g.oneIn(2) {
		f.defaultValue = g.literal()
	}
	if g.oneIn(10) {
		f.extras = append(f.extras, `"order":`+pick(g, `"ascending"`, `"DESCENDING"`, `"ignore"`))
	}
	return f
}

func (g *generator) record(depth int) *model {
	m := g.newNamed(pick(g, "record", "record", "record", "record", "error"))
	for range 1 + g.IntN(4) {
		m.parts = append(m.parts, g.field(depth-1))
	}
	return m
}

func (g *generator) anyType(depth int) *model {
	switch n := g.IntN(14); {
	case n < 4 || depth <= 0 && n < 10:
		return g.primitive()
	case n < 6:
		return g.record(depth)
	case n < 9:
		m := g.newModel("union")
		for range 1 + g.IntN(4) {
			m.parts = append(m.parts, g.anyType(depth-1))
		}
		return m
	case n < 10:
		m := g.newModel(pick(g, "array", "map"))
		m.parts = []*model{g.anyType(depth - 1)}
		return m
	case n < 11:
		m := g.newNamed("enum")
		if m.symbols = []string{"A", "B", "C", "D"}[:1+g.IntN(4)]; g.oneIn(3) {
			m.defaultValue = `"A"`
		}
		return m
	case n < 12 || len(g.named) == 0:
		m := g.newNamed("fixed")
		if m.size = pick(g, 0, 4, 12, 16); g.oneIn(2) {
			m.extras = append(m.extras, `"logicalType":`+pick(g, `"uuid"`, `"duration"`, `"decimal","precision":28,"scale":3`))
		}
		return m
	}
	// Java 1.12 does not find a record without a namespace from a namespace inside that record.
	if m := pick(g, g.named...); m.namespace != "" || m.kind == "enum" || m.kind == "fixed" {
		return m
	}
	return g.primitive()
}

// mutate changes one type or field.
func (g *generator) mutate() {
	m := pick(g, g.all...)
	switch isNamed := m.name != ""; {
	case isNamed && g.oneIn(4):
		if g.oneIn(2) {
			m.aliases = append(m.aliases, pick(g, m.name, m.fullName()))
		}
		m.name = g.newName("r")
	case isNamed && m.kind != "field" && g.oneIn(5):
		m.namespace = g.newName("n")
	case m.kind == "field" && g.oneIn(3):
		m.defaultValue = pick(g, "", g.literal())
	case m.kind == "field" || m.kind == "array" || m.kind == "map":
		m.parts[0] = pick(g, g.anyType(1), &model{kind: "union", parts: []*model{{kind: "null"}, m.parts[0]}})
	case m.kind == "enum":
		m.symbols, m.defaultValue = pick(g, []string{"A"}, []string{"C", "B", "A"}, []string{"A", "B", "C", "D", "E"}), pick(g, "", `"A"`)
	case m.kind == "fixed":
		m.size++
	case !isNamed && m.kind != "union":
		*m = *g.primitive()
	case len(m.parts) > 1 && g.oneIn(2):
		g.Shuffle(len(m.parts), func(i, j int) { m.parts[i], m.parts[j] = m.parts[j], m.parts[i] })
		m.parts = m.parts[:len(m.parts)-g.IntN(2)]
	case m.kind == "union":
		m.parts = append(m.parts, g.anyType(1))
	case len(m.parts) > 1 && g.oneIn(6):
		m.parts[0].aliases = append(m.parts[0].aliases, m.parts[1].name)
	default:
		m.parts = append(m.parts, g.field(1))
	}
}

// branches returns the types of a union without inner unions and repetitions.
func (m *model) branches() (out []*model) {
	if m.kind != "union" {
		return []*model{m}
	}
	for _, part := range m.parts {
		for _, b := range part.branches() {
			if !slices.ContainsFunc(out, func(other *model) bool { return other.label() == b.label() }) {
				out = append(out, b)
			}
		}
	}
	return out
}

// write prints a model in one of the many ways that mean the same.
func (g *generator) write(m *model, namespace string, defined map[*model]bool) string {
	list := func(parts []*model) string {
		var texts []string
		for _, part := range parts {
			texts = append(texts, g.write(part, namespace, defined))
		}
		return "[" + strings.Join(texts, ", ") + "]"
	}
	quoted := func(names []string) string { return `["` + strings.Join(names, `","`) + `"]` }
	members := slices.Clone(m.extras)
	add := func(key, value string) { members = append(members, fmt.Sprintf("%q : %s", key, value)) }
	switch {
	case m.kind == "union":
		return list(m.branches())
	case defined[m] && m.namespace == namespace && g.oneIn(2):
		return strconv.Quote(m.name)
	case defined[m]:
		return strconv.Quote(m.fullName())
	case m.kind == "field":
		add("name", strconv.Quote(m.name))
		add("type", g.write(m.parts[0], namespace, defined))
	case m.name == "" && m.parts == nil && m.extras == nil && !g.oneIn(5):
		return strconv.Quote(m.kind)
	default:
		add("type", strconv.Quote(m.kind))
	}
	if m.name != "" && m.kind != "field" {
		defined[m] = true
		if m.namespace != "" && g.oneIn(3) {
			add("name", strconv.Quote(m.fullName()))
		} else if add("name", strconv.Quote(m.name)); m.namespace != namespace || g.oneIn(3) {
			add("namespace", strconv.Quote(m.namespace))
		}
		namespace = m.namespace
	}
	switch m.kind {
	case "record", "error":
		add("fields", list(m.parts))
	case "array":
		add("items", g.write(m.parts[0], namespace, defined))
	case "map":
		add("values", g.write(m.parts[0], namespace, defined))
	case "enum":
		add("symbols", quoted(m.symbols))
	case "fixed":
		add("size", strconv.Itoa(m.size))
	}
	if m.aliases != nil {
		add("aliases", quoted(m.aliases))
	}
	if m.defaultValue != "" {
		add("default", m.defaultValue)
	}
	g.Shuffle(len(members), func(i, j int) { members[i], members[j] = members[j], members[i] })
	return "{" + strings.Join(members, ",\n") + "}"
}

// randomPair returns a schema, and the same after a few changes. Some have a reference.
func randomPair(seed uint64) (pair [2]schema.Source) {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 0))}
	var referenced *model
	if g.oneIn(5) {
		referenced = g.record(1)
	}
	root := pick(g, g.record, g.record, g.record, g.anyType)(3)
	for i := range pair {
		defined := map[*model]bool{}
		if referenced != nil {
			pair[i].References = []schema.Reference{{Name: referenced.fullName(), Text: g.write(referenced, "", defined)}}
		}
		pair[i].Text = g.write(root, "", defined)
		for range 1 + g.IntN(3) {
			g.mutate()
		}
	}
	return pair
}
