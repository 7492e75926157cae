package avro

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/schemas/internal/schematest"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

func parseSource(t testing.TB, s schema.Source) schema.Schema {
	t.Helper()
	parsed, err := Parse(t.Context(), s)
	if err != nil {
		t.Fatalf("%.2000s: %v", s.Text, err)
	}
	return parsed
}

func parse(t testing.TB, text string) schema.Schema {
	t.Helper()
	return parseSource(t, schema.Source{Text: text})
}

// record returns the record R with some fields.
func record(fields ...string) string {
	return `{"type":"record","name":"R","fields":[` + strings.Join(fields, ",") + `]}`
}

const money = `{"type":"record","name":"Money","namespace":"shop","fields":[{"name":"unit","type":{"type":"enum","name":"Unit","symbols":["EUR"]}}]}`

// Registries store hashes of these texts. They must never change.
func TestPrintedFormsStay(t *testing.T) {
	references := []schema.Reference{{Name: "shop.Money", Text: money}, {Name: "shop.Unit", Text: money}}
	for _, c := range []struct{ text, plain, normalized, name string }{
		{` { "type" : "string" } `, `"string"`, `"string"`, ""},
		{`["null", "shop.Money"]`, `["null","shop.Money"]`, `["null","shop.Money"]`, ""},
		{
			`{"z":{"b":1,"a":1.50}, "aliases":["shop.Purchase","old.Order"], "a":"\u00e9\/\u001f\t", "doc":"An order", "name":"shop.Order", "type":"record",
			  "fields":[ // a comment
				{"y":1e7, "x":-0, "aliases":["n","m"], "order":"IGNORE", "default":"1e-4", "doc":"", "type":"double", "name":"id"},
				{"name":"price", "type":"shop.Money", "order":"ascending"}, /* another */
				{"name":"next", "type":["null",{"type":"Order"}], "default":null},
				{"name":"state", "type":{"default":"NEW","symbols":["NEW"],"type":"enum","name":"State","namespace":"shop"}},
				{"name":"key", "type":{"type":"fixed","name":"Key","namespace":"","size":16,"logicalType":"uuid"}},
				{"name":"tags", "type":{"values":{"items":{"scale":2,"precision":9,"logicalType":"decimal","type":"bytes"},"type":"array"},"type":"map"}}]}`,
			`{"type":"record","name":"Order","namespace":"shop","doc":"An order","fields":[` +
				`{"name":"id","type":"double","doc":"","default":1.0E-4,"order":"ignore","aliases":["n","m"],"y":1.0E7,"x":0},` +
				`{"name":"price","type":"Money"},{"name":"next","type":["null","Order"],"default":null},` +
				`{"name":"state","type":{"type":"enum","name":"State","symbols":["NEW"],"default":"NEW"}},` +
				`{"name":"key","type":{"type":"fixed","name":"Key","namespace":"","size":16,"logicalType":"uuid"}},` +
				`{"name":"tags","type":{"type":"map","values":{"type":"array","items":{"type":"bytes","scale":2,"precision":9,"logicalType":"decimal"}}}}],` +
				`"z":{"b":1,"a":1.5},"a":"` + "\u00e9" + `/\u001F\t","aliases":["Purchase","old.Order"]}`,
			`{"type":"record","name":"shop.Order","doc":"An order","fields":[` +
				`{"name":"id","type":"double","doc":"","default":1.0E-4,"order":"ignore","aliases":["m","n"],"x":0,"y":1.0E7},` +
				`{"name":"price","type":"shop.Money"},{"name":"next","type":["null","shop.Order"],"default":null},` +
				`{"name":"state","type":{"type":"enum","name":"shop.State","symbols":["NEW"],"default":"NEW"}},` +
				`{"name":"key","type":{"type":"fixed","name":"Key","namespace":"","size":16,"logicalType":"uuid"}},` +
				`{"name":"tags","type":{"type":"map","values":{"type":"array","items":{"type":"bytes","logicalType":"decimal","precision":9,"scale":2}}}}],` +
				`"a":"` + "\u00e9" + `/\u001F\t","z":{"a":1.5,"b":1},"aliases":["old.Order","shop.Purchase"]}`,
			"shop.Order",
		},
		{ // A definition moves to the first use.
			`[{"type":"array","items":"F"},{"type":"fixed","name":"F","size":1}]`,
			`[{"type":"array","items":{"type":"fixed","name":"F","size":1}},"F"]`,
			`[{"type":"array","items":{"type":"fixed","name":"F","size":1}},"F"]`, "",
		},
		{ // Java drops these dots, which changes the meaning.
			`[{"type":"fixed","name":"R","size":1},{"type":"record","name":"a.R","aliases":[".S"],"fields":[{"name":"f","type":".R"}]}]`,
			`[{"type":"fixed","name":"R","size":1},{"type":"record","name":"R","namespace":"a","fields":[{"name":"f","type":".R"}],"aliases":[".S"]}]`,
			`[{"type":"fixed","name":"R","size":1},{"type":"record","name":"a.R","fields":[{"name":"f","type":".R"}],"aliases":[".S"]}]`, "",
		},
	} {
		saved := "\xef\xbb\xbf" + strings.ReplaceAll(c.text, "\n", "\r\n") + "\r\n"
		for _, text := range []string{c.text, saved, c.plain} {
			s := parseSource(t, schema.Source{Text: text, References: references})
			if s.Text() != c.plain || s.NormalizedText() != c.normalized || s.Name() != c.name || s.Format() != schema.Avro {
				t.Errorf("%s: got\n%s\n%s\n%s\nwant\n%s\n%s\n%s", text, s.Text(), s.NormalizedText(), s.Name(), c.plain, c.normalized, c.name)
			}
		}
	}
}

func TestErrorsNamePlaceAndCause(t *testing.T) {
	for text, want := range map[string]string{
		"{\n  \"type\": \"record\",\n}":                           "line 3, column 1: not JSON",
		record("\n" + `{"name":"a","type":"Strin"}`):              `line 2, column 20: the type "Strin" is not defined`,
		record(`{"name":"a","type":"array","items":"int"}`):       `"array" is not a type by itself`,
		record(`{"name":"a","type":[null,"int"]}`):                `write "null" with quotes`,
		record(`{"name":"a"}`):                                    `the field has no "type"`,
		record(`{"name":"","type":"int"}`):                        "a name cannot be empty",
		record(`1`):                                               "a field must be an object",
		record(`{"name":"a","type":"int","order":"up"}`):          `"order" must be`,
		record(`{"name":"a","type":"int","aliases":"b"}`):         `"aliases" must be an array`,
		record(`{"name":"a","type":"int","aliases":[1]}`):         "an alias must be a string",
		record(`{"name":"a","type":"R"}`, `{"name":"a"}`):         `record R has the field "a" twice`,
		record(`{"name":"a","type":` + record() + `}`):            "record R is already defined in another way",
		`{"type":"record","name":"R"}`:                            `the record has no "fields"`,
		`{"type":"record","fields":[]}`:                           `the record has no "name"`,
		`{"type":{"type":"int"}}`:                                 `"type" of the schema must be a string, and is an object`,
		`{"type":"map"}`:                                          `the map has no "values"`,
		`{"type":"enum","name":"E","symbols":["A","A"]}`:          `has the symbol "A" twice`,
		`{"type":"enum","name":"E","symbols":[1]}`:                "a symbol must be a string",
		`{"type":"enum","name":"E","symbols":["A"],"default":""}`: `the default "" is not a symbol`,
		`{"type":"fixed","name":"F","size":-1}`:                   `"size" must be an integer`,
		`{"type":"fixed","name":"int","size":1}`:                  "the name of a primitive type",
		`["int",{"type":"int","logicalType":"date"}]`:             "column 8: the union has int twice",
		`["int",["long"]]`:                                        "a union cannot be a branch",
		`7`:                                                       "a type must be a name, an object or an array",
	} {
		_, err := Parse(t.Context(), schema.Source{Text: text})
		schematest.CheckError(t, text, err, want)
	}
	_, err := Parse(t.Context(), schema.Source{Text: `"int"`, References: []schema.Reference{{Name: "a.B", Text: `"C"`}}})
	schematest.CheckError(t, "a faulty reference", err, `reference "a.B": line 1, column 1: the type "C" is not defined`)
}

func TestStrictRefusesWhatIsOtherwiseTolerated(t *testing.T) {
	withDefault := func(fieldType, value string) string {
		return record(`{"name":"a","type":` + fieldType + `,"default":` + value + `}`)
	}
	for text, want := range map[string]string{
		record(`{"name":"order-id","type":"int"}`):                                        `the name "order-id" has '-'`,
		record(`{"name":"a","type":["null",{"type":"R"}]}`):                               "write its name without an object",
		`{"type":"fixed","name":"a.1b.F","size":1}`:                                       "in the namespace",
		`{"type":"enum","name":"E","symbols":["A"],"default":1}`:                          "is not a symbol",
		withDefault(`"string"`, `null`):                                                   "a: null is not a value of string",
		withDefault(`"int"`, `2147483648`):                                                "is not a value of int",
		withDefault(`"bytes"`, `"\u0100"`):                                                "is not a value of bytes",
		withDefault(money, `{"unit":"USD"}`):                                              `a.unit: "USD" is not a value of enum shop.Unit`,
		withDefault(`"R"`, `{}`):                                                          "too large",
		withDefault(money, `{"unit":"EUR"}`):                                              "",
		withDefault(`["null","int"]`, `1`):                                                "",
		withDefault(`"double"`, `"NaN"`):                                                  "",
		withDefault(`{"type":"bytes","logicalType":"decimal","precision":4}`, `"\u00ff"`): "",
	} {
		parse(t, text)
		_, err := Parse(t.Context(), schema.Source{Text: text, IsStrict: true})
		schematest.CheckError(t, text, err, want)
	}
}

func TestMemoryBytesIsClose(t *testing.T) {
	for _, text := range []string{order, record(schematest.List(1000, `{"name":"f<i>","type":["null","int"],"doc":"a field"}`))} {
		schematest.CheckMemoryBytes(t, func() schema.Schema { return parse(t, text) })
	}
}

func TestACanceledContextEndsTheWork(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := Parse(ctx, schema.Source{Text: `"int"`}); !errors.Is(err, context.Canceled) {
		t.Errorf("Parse returned %v; want the error of the context", err)
	}
	if _, err := parse(t, money).ProblemsReading(ctx, parse(t, money)); !errors.Is(err, context.Canceled) {
		t.Errorf("ProblemsReading returned %v; want the error of the context", err)
	}
}

// hostilePair is a reader and a writer that are within the limits of their texts.
type hostilePair struct{ name, reader, writer, want string }

func hostilePairs() []hostilePair {
	list := schematest.List
	doubling := func(leaf string) string {
		return `[` + list(60, `{"type":"record","name":"T<i>","fields":[{"name":"a","type":"T<j>","default":{}},{"name":"b","type":"T<j>","default":{}}]}`) +
			`,{"type":"record","name":"T60","fields":[{"name":"x","type":"` + leaf + `","default":1}]}]`
	}
	twins := func(field string) string {
		return `[` + list(8000, `{"type":"record","name":"n<i>.T","fields":[{"name":"`+field+`<i>","type":"int"}]}`) + `]`
	}
	ring := func(n int) string {
		return `[{"type":"record","name":"n0.T","fields":[{"name":"a","type":"n` + fmt.Sprint(n) + `.T"}]},` +
			list(n, `{"type":"record","name":"n<j>.T","fields":[{"name":"a","type":"n<i>.T"}]}`) + `]`
	}
	symbols := func(n int) string { return `{"type":"enum","name":"E","symbols":[` + list(n, `"S<i>"`) + `]}` }
	events := `[` + list(10_000, `{"type":"record","name":"T<i>","fields":[{"name":"a","type":"int"}]}`) + `]`
	fields := func(kind string) string { return record(list(30_000, `{"name":"f<i>","type":"`+kind+`"}`)) }
	longNamespace := `{"type":"record","name":"R","namespace":"` + strings.Repeat("n", 400_000) + `","fields":[` + list(15_000, `{"name":"f<i>","type":"R"}`) + `]}`
	return []hostilePair{
		{"deep", schematest.Nest(200, `{"type":"array","items":`, `"int"`, `}`), schematest.Nest(200, `{"type":"array","items":`, `"long"`, `}`), "cannot read"},
		{"doubling", doubling("long"), doubling("int"), "compatible"},
		{"doubling with a problem", doubling("int"), doubling("long"), "cannot read"},
		{"huge enum", symbols(100_000), symbols(100_001), "lacks the writer's S100000"},
		{"huge union", events, events, "compatible"},
		{"huge record", fields("int"), fields("long"), "R.f19:"},
		{"union of twins", twins("a"), twins("a"), "too large"},
		{"ring", ring(6000), ring(6001), "too large"},
		{"long namespace", longNamespace, `"int"`, "too large"},
		{"tiny numbers", `{"type":"int","x":[` + list(100_000, `1e-323`) + `]}`, `"int"`, "too large"},
		{"many unions", `[` + list(330_000, `[]`) + `]`, `"int"`, "a union cannot be a branch"},
	}
}

func (p hostilePair) judge(t testing.TB) string {
	var both [2]schema.Schema
	for i, text := range []string{p.reader, p.writer} {
		if len(text) > schema.MaxTextBytes {
			t.Fatalf("%s has %d bytes; want it within the limit", p.name, len(text))
		}
		var err error
		if both[i], err = Parse(t.Context(), schema.Source{Text: text}); err != nil {
			return err.Error()
		}
	}
	return schematest.Verdict(t, both[0], both[1])
}

func TestHostileSchemasAreJudgedOrRefused(t *testing.T) {
	for _, p := range hostilePairs() {
		var got string
		if bytes := schematest.Memory(func() { got = p.judge(t) }); !strings.Contains(got, p.want) || bytes > 200<<20 {
			t.Errorf("%s: got %.300q after allocating %d MiB; want %q, and at most 200 MiB", p.name, got, bytes>>20, p.want)
		}
	}
	_, err := Parse(t.Context(), schema.Source{Text: hostilePairs()[1].reader, IsStrict: true})
	schematest.CheckError(t, "defaults that double", err, "checking its defaults takes too many steps")
}

// Both printed forms parse again, print the same, and mean the same.
func FuzzParse(f *testing.F) {
	for seed := range uint64(100) {
		f.Add(randomPair(seed)[0].Text, seed%4 == 0)
	}
	f.Fuzz(func(t *testing.T, text string, isStrict bool) {
		references := []schema.Reference{{Name: "shop.Money", Text: money}}
		s, err := Parse(t.Context(), schema.Source{Text: text, References: references, IsStrict: isStrict})
		if err != nil {
			return
		}
		plain := parseSource(t, schema.Source{Text: s.Text(), References: references})
		normalized := parseSource(t, schema.Source{Text: s.NormalizedText(), References: references})
		if plain.Text() != s.Text() || plain.NormalizedText() != s.NormalizedText() || normalized.NormalizedText() != s.NormalizedText() {
			t.Errorf("%s is printed again as %s, and %s as %s; want no change", s.Text(), plain.Text(), s.NormalizedText(), normalized.NormalizedText())
		}
		if got, want := schematest.Verdict(t, normalized, s), schematest.Verdict(t, s, s); (got == "compatible") != (want == "compatible") {
			t.Errorf("the normalized form reads the schema: %s; want %s", got, want)
		}
	})
}
