package jsonschema

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/schemas/internal/schematest"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

func parse(t testing.TB, text string, references ...schema.Reference) schema.Schema {
	t.Helper()
	s, err := Parse(t.Context(), schema.Source{Text: text, References: references})
	if err != nil {
		t.Fatalf("%.2000s: %v", text, err)
	}
	return s
}

// in adds $schema to an object that is not empty.
func in(d draft, text string) string { return `{"$schema":"` + metaSchema(d) + `",` + text[1:] }

// Registries store hashes of these texts. They must never change.
func TestPrintedFormsStay(t *testing.T) {
	const (
		text = `{ "type": "object", "title": "Order", "x": 1,
			"properties": { "b": {"maximum": 1.50, "default": 1E3}, "a": {"enum": [ {"z": -0, "y": null}, "\u00e9\/\u001f\t<&>" ]} },
			"required": ["b", "a"], "x": true }`
		plain      = `{"type":"object","title":"Order","x":true,"properties":{"b":{"maximum":1.50,"default":1E3},"a":{"enum":[{"z":-0,"y":null},"` + "\u00e9" + `/\u001F\t<&>"]}},"required":["b","a"]}`
		normalized = `{"properties":{"a":{"enum":[{"y":null,"z":-0},"` + "\u00e9" + `/\u001F\t<&>"]},"b":{"default":1E3,"maximum":1.50}},"required":["b","a"],"title":"Order","type":"object","x":true}`
	)
	for _, text := range []string{text, plain, "\xef\xbb\xbf" + strings.ReplaceAll(text, "\n", "\r\n") + "\r\n"} {
		if s := parse(t, text); s.Text() != plain || s.NormalizedText() != normalized || s.Name() != "Order" || s.Format() != schema.JSON {
			t.Errorf("got\n%s\n%s\n%s\nwant\n%s\n%s\nOrder", s.Text(), s.NormalizedText(), s.Name(), plain, normalized)
		}
	}
}

func TestErrorsNamePlaceAndCause(t *testing.T) {
	for text, want := range map[string]string{
		"{\n \"type\": \"text\"}":              `line 2, column 10: "type" needs "null", "boolean"`,
		"{} // no":                             "line 1, column 4: not JSON",
		`"string"`:                             "a schema must be an object, true or false",
		`{"type":[]}`:                          `"type" needs`,
		`{"properties":{"a":"string"}}`:        "column 20: a schema must be an object",
		`{"properties":[]}`:                    `"properties" needs an object, and this is an array`,
		`{"required":true}`:                    `"required" needs an array of the names of properties`,
		`{"required":[1]}`:                     "the name of a property",
		`{"enum":1}`:                           `"enum" needs an array`,
		`{"minimum":"1"}`:                      `"minimum" needs a number`,
		`{"minLength":-1}`:                     "an integer of 0 or more",
		`{"maxItems":1.5}`:                     "an integer of 0 or more",
		`{"multipleOf":0}`:                     "a number above 0",
		`{"multipleOf":1.0000000000000000001}`: "too large",
		`{"anyOf":[]}`:                         "at least one schema",
		`{"pattern":"(a"}`:                     `column 12: the pattern "(a": missing closing )`,
		`{"pattern":"(?=[a)"}`:                 "missing closing ]",
		`{"pattern":"a{2,1}"}`:                 "invalid repeat count",
		`{"patternProperties":{"*":{}}}`:       "column 23: the pattern",
		`{"$ref":1}`:                           "a reference must be a string",
		`{"$ref":"#/definitions/a"}`:           `the reference "#/definitions/a" leads to nothing`,
		`{"$ref":"#a"}`:                        "leads to nothing",
		`{"anyOf":[{"not":{"$ref":"#"}}]}`:     "a cycle of $ref",
	} {
		_, err := Parse(t.Context(), schema.Source{Text: text})
		schematest.CheckError(t, text, err, want)
	}
	_, err := Parse(t.Context(), schema.Source{Text: `{"$ref":"a.json"}`, References: []schema.Reference{{Name: "a.json", Text: `{"type":1}`}}})
	schematest.CheckError(t, "a faulty reference", err, `reference "a.json": line 1, column 9`)
}

func TestStrictRefusesWhatIsOtherwiseTolerated(t *testing.T) {
	for text, want := range map[string]string{
		`{"$schema":"http://example.com/mine"}`:                 "use that of draft 4",
		`{"$id":"http://[","type":"null"}`:                      "is not a URL",
		`{"minimum":1,"exclusiveMinimum":true}`:                 `"exclusiveMinimum" needs a number`,
		in(draft4, `{"exclusiveMinimum":1}`):                    `"exclusiveMinimum" needs a boolean`,
		in(draft2020, `{"items":[{}]}`):                         "prefixItems",
		`{"definitions":{"a":{"type":"text"}}}`:                 `"type" needs`,
		in(draft4, `{"minimum":1,"exclusiveMinimum":true}`):     "",
		`{"definitions":{"a":{"pattern":"^(?!x)"}},"items":[]}`: "",
	} {
		parse(t, text)
		_, err := Parse(t.Context(), schema.Source{Text: text, IsStrict: true})
		schematest.CheckError(t, text, err, want)
	}
}

func TestNothingIsFetched(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("got a request; want none") }))
	defer server.Close()
	file := filepath.Join(t.TempDir(), "a.json")
	if err := os.WriteFile(file, []byte("{}"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, address := range []string{server.URL, "file://" + filepath.ToSlash(file), file} {
		_, err := Parse(t.Context(), schema.Source{Text: `{"$ref":` + marshal(address) + `}`})
		schematest.CheckError(t, address, err, "is not among the references, and nothing is fetched")
		parse(t, `{"$schema":`+marshal(address)+`}`)
	}
}

func TestReferencesAreFound(t *testing.T) {
	references := []schema.Reference{
		{Name: "types/int.json", Text: `{"type":"integer"}`},
		{Name: "types/all.json", Text: `{"definitions":{"a/b c":{"$ref":"int.json"},"x":{"$id":"#anchor","type":"integer"}}}`},
		{Name: "by-id", Text: `{"$id":"https://example.com/s/id.json","type":"integer"}`},
		{Name: "urn:example:int", Text: `{"type":"integer"}`},
	}
	for _, ref := range []string{"types/int.json", "./types/int.json#", "types/all.json#/definitions/a~1b%20c", "types/all.json#anchor", "by-id", "https://example.com/s/id.json", "urn:example:int"} {
		for _, id := range []string{"", "https://example.com/s/main.json", "urn:example:main"} {
			s := parse(t, `{"$id":"`+id+`","items":{"$ref":"`+ref+`"}}`, references...)
			schematest.CheckError(t, ref, s.Validate(nil, []byte(`[1,"a"]`)), "$[1]: the value is a string, and must be of type integer")
		}
	}
}

func TestTheNormalizedTextMeansTheSame(t *testing.T) {
	s := parse(t, `{"items":{"$ref":"#x"},"definitions":{"b":{"$id":"#x","type":"null"},"a":{"$id":"#x","type":"integer"}}}`)
	for _, s := range []schema.Schema{s, parse(t, s.NormalizedText())} {
		schematest.CheckError(t, s.Text(), s.Validate(nil, []byte(`[1]`)), "")
	}
}

func TestMemoryBytesIsClose(t *testing.T) {
	for _, text := range []string{order, events(100, "integer"), `{"enum":[` + schematest.List(1000, `"v<i>"`) + `]}`, `{"pattern":"^\\p{L}{1,255}$"}`} {
		schematest.CheckMemoryBytes(t, func() schema.Schema { return parse(t, text) })
	}
}

func TestACanceledContextEndsTheWork(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := Parse(ctx, schema.Source{Text: `{}`}); !errors.Is(err, context.Canceled) {
		t.Errorf("Parse returned %v; want the error of the context", err)
	}
	if _, err := parse(t, `{}`).ProblemsReading(ctx, parse(t, `true`)); !errors.Is(err, context.Canceled) {
		t.Errorf("ProblemsReading returned %v; want the error of the context", err)
	}
}

// chain returns a schema with definitions that each refer to the next one, as NEXT.
func chain(length int, link, last string) string {
	link = strings.ReplaceAll(link, "NEXT", `{"$ref":"#/definitions/d<j>"}`)
	return `{"$ref":"#/definitions/d0","definitions":{` + schematest.List(length, `"d<i>":`+link) + `,"d` + marshal(length) + `":` + last + `}}`
}

// events returns a oneOf of objects that a constant tells apart.
func events(count int, kind string) string {
	return `{"oneOf":[` + schematest.List(count, `{"type":"object","properties":{"kind":{"const":"e<i>"},"id":{"type":"string"},"n":{"type":"`+kind+`"}},"required":["id","kind"]}`) + `]}`
}

// hostilePair is a reader and a writer that are within the limits of their texts.
type hostilePair struct{ name, reader, writer, want string }

func hostilePairs() []hostilePair {
	const integer, number = `{"type":"integer"}`, `{"type":"number"}`
	list := schematest.List
	enum := func(n int) string { return `{"enum":[` + list(n, `"v<i>"`) + `]}` }
	properties := func(inner string) string { return `{"properties":{` + list(28_000, `"p<i>":`+inner) + `}}` }
	choices := func(rest string) string {
		return `{"type":"object","allOf":[` + list(40, `{"anyOf":[{"required":["a<i>"]},{"required":["b<i>"]}]}`) + `]` + rest + `}`
	}
	ring := func(n int, rest string) string {
		return chain(n, `{"items":NEXT`+rest+`}`, `{"$ref":"#/definitions/d0"}`)
	}
	patterns := func(n int, pattern string) string {
		return `{"allOf":[` + list(n, `{"pattern":"`+pattern+`<i>"}`) + `]}`
	}
	closings := func(rest string) string {
		return in(draft2020, `{"allOf":[`+list(3000, `{"$ref":"#/$defs/a","unevaluatedProperties":`+rest+`}`)+`],"$defs":{"a":{"properties":{`+list(2000, `"p<i>":{}`)+`}}}}`)
	}
	return []hostilePair{
		{"deep", schematest.Nest(199, `{"items":`, integer, `}`), schematest.Nest(199, `{"items":`, number, `}`), "number with a fraction"},
		{"doubling properties", chain(1000, `{"properties":{"a":NEXT,"b":NEXT}}`, integer), chain(1000, `{"properties":{"a":NEXT,"b":NEXT}}`, number), "number with a fraction"},
		{"doubling allOf", chain(90, `{"allOf":[NEXT,NEXT]}`, number), chain(90, `{"allOf":[NEXT,NEXT]}`, integer), "compatible"},
		{"doubling anyOf", chain(90, `{"anyOf":[NEXT,NEXT]}`, integer), chain(90, `{"anyOf":[NEXT,NEXT]}`, number), "too large"},
		{"independent choices", choices(`,"anyOf":[{"required":["a0"]},{"required":["b0"]},false]`), choices(""), "too large"},
		{"long chain", chain(20_000, `NEXT`, integer), integer, "too large"},
		{"rings", ring(3000, ""), ring(3001, `,"type":"array"`), "too large"},
		{"huge enum", enum(100_000), enum(100_001), `the value "v100000"`},
		{"huge object", properties(number), properties(integer), "compatible"},
		{"1000 events", events(1001, "number"), events(1000, "integer"), "compatible"},
		{"many closings", closings("false"), closings("true"), "too large"},
		{"7000 events", events(7001, "number"), events(7000, "integer"), "too large"},
		{"many subschemas", `{"allOf":[` + list(340_000, `{}`) + `]}`, integer, "too large"},
		{"wide allOf", `{"allOf":[` + list(40_000, `{"minimum":<i>}`) + `]}`, `{"allOf":[` + list(40_000, `{"minimum":<j>}`) + `]}`, "too large"},
		{"huge exponents", `{"maximum":1e999999999999,"multipleOf":1e-999999999}`, `{"type":"integer","maximum":1e999999999998}`, "compatible"},
		{"long id", `{"$id":"http://a/` + strings.Repeat("b/", 200_000) + `","allOf":[` + list(20_000, `{"$id":"c<i>"}`) + `]}`, integer, "too large"},
		{"large patterns", patterns(10_000, `(ab|cd){1000}`), integer, "too large"},
		{"unicode classes", patterns(1000, strings.Repeat(`\\p{L}`, 100)), integer, "too large"},
		{"folded ranges", patterns(1000, `(?i)[B-\\u{1e942}]`), integer, "too large"},
		{"many patterns", `{"patternProperties":{` + list(10_000, `"a<i>":`+integer) + `}}`, properties(integer), "too large"},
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
}

// Both printed forms parse again and print the same.
func FuzzParse(f *testing.F) {
	for seed := range uint64(50) {
		f.Add(randomTrial(seed, 0).Schemas[0], seed%4 == 0)
	}
	for _, c := range validationCases {
		f.Add(c.schema, false)
	}
	f.Fuzz(func(t *testing.T, text string, isStrict bool) {
		references := []schema.Reference{{Name: "a.json", Text: `{"definitions":{"b":{"type":"string"}}}`}}
		s, err := Parse(t.Context(), schema.Source{Text: text, References: references, IsStrict: isStrict})
		if err != nil {
			return
		}
		plain, normalized := parse(t, s.Text(), references...), parse(t, s.NormalizedText(), references...)
		if plain.Text() != s.Text() || plain.NormalizedText() != s.NormalizedText() || normalized.Text() != s.NormalizedText() {
			t.Errorf("%s is printed again as %s, and %s as %s; want no change", s.Text(), plain.Text(), s.NormalizedText(), normalized.Text())
		}
	})
}
