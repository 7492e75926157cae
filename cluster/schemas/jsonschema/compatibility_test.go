package jsonschema

import (
	"errors"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/schemas/internal/schematest"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

// rule has a writer, a reader that accepts all its documents, and a reader with a problem.
type rule struct{ name, writer, good, bad, problem string }

func rules() []rule {
	const (
		a, b    = `"a":{"type":"integer"}`, `"b":{"type":"string"}`
		wideA   = `"a":{"type":"number"}`
		closed  = `,"additionalProperties":false`
		null    = `{"type":"null"}`
		integer = `{"type":"integer"}`
	)
	obj := func(properties, rest string) string {
		return `{"type":"object","properties":{` + properties + `}` + rest + `}`
	}
	tree := func(kind string) string {
		return obj(`"children":{"type":"array","items":{"$ref":"#"}},"v":{"type":"`+kind+`"}`, "")
	}
	list := func(kind string) string {
		return `{"$ref":"#/definitions/n","definitions":{"n":` + obj(`"next":{"oneOf":[`+null+`,{"$ref":"#/definitions/n"}]},"v":{"type":"`+kind+`"}`, "") + `}}`
	}
	extended := func(properties string) string {
		return in(draft2020, `{"allOf":[`+obj(a, "")+`],"properties":{`+properties+`},"unevaluatedProperties":false}`)
	}
	conditional := func(properties, then string) string {
		return obj(properties, `,"if":{"properties":{"k":{"const":1}}},"then":{"required":[`+then+`]},"else":{"required":["b"]}`)
	}
	dynamic := func(rest string) string {
		return in(draft2020, `{"$id":"http://a/1","$dynamicAnchor":"n","$ref":"2"`+rest+`,"$defs":{"x":{"$id":"2","$dynamicAnchor":"n","items":{"$dynamicRef":"#n"}}}}`)
	}
	overlapping := func(more string) string { return `{"oneOf":[` + obj(a, "") + `,` + obj(b, "") + more + `]}` }
	return []rule{
		{"annotations do not count", `{"type":"string","title":"a"}`, `{"type":"string","description":"b","format":"email","default":1}`, `false`, "$: the writer allows the type string, and the reader does not; let the reader allow the type too"},
		{"types", integer, `{"type":["number","null"]}`, `{"type":"string"}`, "the type integer"},
		{"a number is not an integer", `{"type":"number"}`, `true`, integer, "the type number with a fraction"},
		{"a whole multiple is an integer", `{"type":"number","multipleOf":2}`, integer, `{"multipleOf":4}`, "multipleOf: 4"},
		{"an optional property in a closed object", obj(a, closed), obj(a+","+b, closed), obj(a+","+b, `,"required":["b"]`), "$.b: the reader requires this property"},
		{"a property in an open object", obj(a, ""), obj(a+`,"b":{"title":"any"}`, ""), obj(a+","+b, ""), "$.b: the reader restricts this property, and the writer's object is open, so it may have any value under this name; a property can be added only to an object that has additionalProperties: false"},
		{"a removed property", obj(a+","+b, closed), obj(a, ""), obj(a, closed), "$.b: the writer allows this property, and the reader does not"},
		{"closing an object", obj(a, ""), obj(wideA, `,"additionalProperties":true`), obj(a, closed), "the reader's object is closed"},
		{"required", obj(a, `,"required":["a","b"]`), obj(a, `,"required":["b"]`), obj(a, `,"required":["c"]`), `$.c: the reader requires this property, and the writer does not; remove it from the reader's "required"`},
		{"a map", obj("", `,"additionalProperties":`+integer), obj(wideA, `,"additionalProperties":{"type":"number"}`), obj("", `,"additionalProperties":`+null), "$.*: the writer allows the type integer"},
		{"patterns of properties", obj("", `,"patternProperties":{"^a_":`+integer+`}`+closed), obj("", `,"patternProperties":{"^a_":{"type":"number"},"^b_":`+null+`}`+closed), obj("", `,"patternProperties":{"_":`+null+`}`), `the properties that match "_"`},
		{"names of properties", obj(a, closed), `{"propertyNames":{"maxLength":1}}`, `{"propertyNames":{"minLength":2}}`, "propertyNames"},
		{"the number of properties", obj(a+","+b, closed+`,"required":["a"]`), `{"minProperties":1,"maxProperties":2}`, `{"maxProperties":1}`, "maxProperties: 1"},
		{"dependencies", obj("", `,"dependencies":{"a":["b","c"]}`), in(draft2019, `{"dependentRequired":{"a":["b"]}}`), `{"dependencies":{"b":["a"]}}`, "$.b: the reader demands more"},
		{"unevaluated properties", extended(b), extended(b + `,"c":` + null), extended(""), "$.b: the writer allows this property"},
		{"an alternative evaluates a property", in(draft2020, `{"type":"object","anyOf":[`+obj(a, "")+`],"unevaluatedProperties":false}`), obj(a, closed), obj("", closed), "$.a: the writer allows this property"},
		{"minimum", `{"type":"number","minimum":1}`, `{"exclusiveMinimum":0.5}`, `{"exclusiveMinimum":1}`, "the reader has exclusiveMinimum: 1, and the writer allows values that break it; relax"},
		{"maximum of integers", `{"type":"integer","exclusiveMaximum":10}`, `{"maximum":9}`, `{"maximum":8.5}`, "maximum: 8.5"},
		{"bounds of draft 4", in(draft4, `{"type":"number","maximum":1,"exclusiveMaximum":true}`), `{"exclusiveMaximum":1}`, `{"maximum":0.99}`, "maximum: 0.99"},
		{"multiples", `{"type":"number","multipleOf":0.1}`, `{"multipleOf":0.01}`, `{"multipleOf":0.03}`, "multipleOf: 0.03"},
		{"lengths", `{"type":"string","minLength":2,"maxLength":5}`, `{"minLength":1,"maxLength":9}`, `{"minLength":3}`, "minLength: 3"},
		{"patterns", `{"type":"string","pattern":"^(?!a)"}`, `{"anyOf":[{"pattern":"^(?!a)"},{"pattern":"b"}]}`, `{"pattern":"^(?!b)"}`, "does not have the same one"},
		{"enums", `{"enum":["a",1.0,{"x":1,"y":2}]}`, `{"enum":[{"y":2,"x":1},1,"b","a"]}`, `{"enum":["a",1]}`, `the writer allows the value {"x":1,"y":2}`},
		{"an enum becomes a type", `{"type":"string","enum":["ab",1]}`, `{"type":"string","pattern":"^a"}`, `{"pattern":"^(?!b)"}`, "cannot be decided"},
		{"a range becomes an enum", `{"type":"integer","minimum":1,"maximum":3}`, `{"enum":[1,2,3]}`, `{"enum":[1,2]}`, "the value 3"},
		{"a type does not become an enum", `{"type":["string","boolean"]}`, `{"anyOf":[{"enum":[true,false]},{"type":"string"}]}`, `{"enum":[true,false,"a"]}`, `only the values of its "enum"`},
		{"items", `{"type":"array","items":` + integer + `}`, `{"items":{"type":"number"}}`, `{"items":` + null + `}`, "$[]: the writer allows the type integer"},
		{"tuples", `{"type":"array","items":[` + integer + `],"additionalItems":false}`, in(draft2020, `{"prefixItems":[`+integer+`,`+null+`],"items":false}`), `{"items":[` + null + `]}`, "$[0]:"},
		{"the number of items", `{"type":"array","minItems":2,"maxItems":3}`, `{"minItems":1,"maxItems":3}`, `{"maxItems":2}`, "maxItems: 2"},
		{"unique items", `{"type":"array"}`, `{"uniqueItems":false}`, `{"uniqueItems":true}`, "uniqueItems"},
		{"contains", `{"type":"array","contains":` + integer + `}`, `{"contains":{"type":"number"}}`, `{"contains":{"const":1}}`, `"contains"`},
		{"nullable by oneOf", obj(a, ""), `{"oneOf":[` + null + `,` + obj(wideA, "") + `]}`, `{"oneOf":[` + null + `,` + obj(`"a":`+null, "") + `]}`, "$.a: the writer allows the type integer"},
		{"nullable by anyOf", `{"type":["null","integer"]}`, `{"anyOf":[` + null + `,` + integer + `]}`, `{"anyOf":[` + null + `,{"type":"string"}]}`, "the type integer"},
		{"nullable by type", `{"oneOf":[` + null + `,` + integer + `]}`, `{"type":["integer","null"]}`, integer, "the type null"},
		{"alternatives with a constant", events(2, "integer"), events(3, "number"), events(1, "integer"), `$.kind: the writer allows the value "e1"`},
		{"a constant must be required", obj(`"k":{"const":1}`, ""), `{"not":` + obj(`"k":{"const":2}`, `,"required":["k"]`) + `}`, `{"not":` + obj(`"k":{"const":2}`, "") + `}`, `the reader's "not"`},
		{"a constant excludes only objects", `{"type":["object","string"],"properties":{"k":{"const":1}}}`, `{"not":` + obj(`"k":{"const":2}`, `,"required":["k"]`) + `}`, `{"not":{"properties":{"k":{"const":2}},"required":["k"]}}`, `the reader's "not"`},
		{"alternatives that overlap", overlapping(""), overlapping("," + null), overlapping("," + obj(a+`,"b":`+null, `,"required":["b"]`)), `may match both alternatives 1 and 3 of the reader's "oneOf"; use "anyOf"`},
		{"allOf", `{"allOf":[` + obj(a, "") + `,` + obj(b, "") + `]}`, obj(wideA+","+b, ""), `{"allOf":[` + obj(a, "") + `,{"required":["a"]}]}`, "$.a: the reader requires"},
		{"not", `{"type":"string","not":{"enum":["a","b"]}}`, `{"not":{"const":"a"}}`, `{"not":{"const":"c"}}`, `the reader's "not"`},
		{"conditions", conditional(a, `"a","c"`), conditional(wideA, `"a"`), conditional(a, `"d"`), "$.d: the reader requires"},
		{"a local reference", obj(a, ""), obj(`"a":{"$ref":"#/$defs/n"}`, `,"$defs":{"n":`+integer+`}`), obj(`"a":{"$ref":"#/$defs/n"}`, `,"$defs":{"n":`+null+`}`), "$.a:"},
		{"recursion", tree("integer"), tree("number"), tree("string"), "$.v: the writer allows the type integer"},
		{"recursion through oneOf", list("integer"), list("number"), list("string"), "$.v: the writer allows the type integer"},
		{"dynamic references", dynamic(""), dynamic(""), dynamic(`,"title":"a"`), "dynamic references"},
	}
}

func TestRulesOfCompatibility(t *testing.T) {
	for _, r := range rules() {
		writer := parse(t, r.writer)
		if got := schematest.Verdict(t, parse(t, r.good), writer); got != "compatible" {
			t.Errorf("%s: got %s; want compatible", r.name, got)
		}
		if got := schematest.Verdict(t, parse(t, r.bad), writer); !strings.Contains(got, r.problem) || strings.Contains(got, "\n") {
			t.Errorf("%s: got %s; want one problem with %q", r.name, got, r.problem)
		}
	}
}

func TestAChangeInAReferenceIsFound(t *testing.T) {
	with := func(kind string) schema.Schema {
		return parse(t, `{"properties":{"price":{"$ref":"money.json"}}}`, schema.Reference{Name: "money.json", Text: `{"properties":{"amount":{"type":"` + kind + `"}}}`})
	}
	if got := schematest.Verdict(t, with("number"), with("integer")); got != "compatible" {
		t.Errorf("got %s; want compatible", got)
	}
	if got := schematest.Verdict(t, with("integer"), with("number")); !strings.HasPrefix(got, "$.price.amount: ") {
		t.Errorf("got %s; want a problem at $.price.amount", got)
	}
}

// Whatever a schema says, it stays compatible when it is described, and when it is offered beside
// another alternative.
func TestAnUnchangedSubschemaIsCompatible(t *testing.T) {
	for seed := range uint64(300) {
		text := randomTrial(seed, 0).Schemas[0]
		writer := parse(t, text)
		for _, reader := range []schema.Schema{
			parse(t, `{"description":"new",`+text[1:]),
			parse(t, `{"anyOf":[{"type":"null"},{"$ref":"old"}]}`, schema.Reference{Name: "old", Text: text}),
		} {
			if got := schematest.Verdict(t, reader, writer); got != "compatible" {
				t.Errorf("%s reads %s: got %s; want compatible", reader.Text(), text, got)
			}
		}
	}
}

type otherFormat struct{ schema.Schema }

func (otherFormat) Format() schema.Format { return schema.Avro }

func TestAnotherFormatIsAProblem(t *testing.T) {
	if got := schematest.Verdict(t, parse(t, `true`), otherFormat{}); !strings.Contains(got, "the format AVRO") {
		t.Errorf("got %s; want a problem with the format", got)
	}
}

// A reader that is called compatible accepts what the writer accepts.
func FuzzProblemsReading(f *testing.F) {
	for seed := range uint64(100) {
		trial := randomTrial(seed, 1)
		f.Add(trial.Schemas[0], trial.Schemas[1], trial.Values[0])
	}
	for _, r := range rules() {
		f.Add(r.good, r.writer, `{"a":1,"b":"x"}`)
	}
	f.Fuzz(func(t *testing.T, readerText, writerText, value string) {
		reader, readerErr := Parse(t.Context(), schema.Source{Text: readerText})
		writer, writerErr := Parse(t.Context(), schema.Source{Text: writerText})
		if readerErr != nil || writerErr != nil || schematest.Verdict(t, reader, writer) != "compatible" {
			return
		}
		for _, text := range []string{value, `null`, `true`, `0`, `1.5`, `""`, `"ab"`, `[]`, `[1,"a"]`, `{}`, `{"a":1}`, `{"b":"x","x1":[]}`} {
			// Validate also passes a value whose verdict depends on a pattern that it cannot match.
			if writer.Validate(nil, []byte(text)) != nil || newChecker(t.Context()).validator.check(writer.(*parsed).root, literal([]byte(text)), visit{}) != yes {
				continue
			}
			if err := reader.Validate(nil, []byte(text)); err != nil && !errors.Is(err, schema.ErrTooLarge) {
				t.Errorf("the reader is called compatible, and refuses %s: %v", text, err)
			}
		}
	})
}
