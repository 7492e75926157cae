package jsonschema

import (
	"errors"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/schemas/internal/schematest"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

var validationCases = []struct{ schema, valid, invalid, want string }{
	{`true`, ` {} `, `{} {}`, "column 4: not JSON"},
	{`true`, `"\u00e9"`, "\"\xe9\"", "expected UTF-8"},
	{`true`, schematest.Nest(200, "[", "", "]"), schematest.Nest(201, "[", "", "]"), "nested more than 200 deep"},
	{`true`, `[{"a":1,"b":{"a":1}}]`, `[{"x\n":{"a":1,"a":2}}]`, `$[0].x\n: the object has the same key twice`},
	{`true`, `{"a":1,"\u0062":1}`, `{"a":1,"\u0061":1}`, "the same key twice"},
	{`{"type":"integer"}`, `1.0e2`, `1e-1`, "$: the value is a number with a fraction, and must be of type integer"},
	{`{"maximum":9007199254740992}`, `9007199254740992`, `9007199254740993`, "too large for maximum: 9007199254740992"},
	{`{"exclusiveMinimum":0}`, `1e-999999999999`, `-0.0`, "too small for exclusiveMinimum: 0"},
	{`{"multipleOf":0.01}`, `19.99`, `19.999`, "not a multiple of 0.01"},
	{`{"enum":[{"a":[1],"b":"x"},0]}`, `{"b":"\u0078","a":[1.0]}`, `false`, "not among"},
	{`{"maxLength":2}`, `"\ud83d\ude00\u00e9"`, `"abc"`, "the number of characters is 3, and must be at most 2"},
	{`{"format":"email","minLength":1}`, `"no address"`, `""`, "must be at least 1"},
	{`{"uniqueItems":true}`, `[1,"1",[1,2],[2,1]]`, `[1,2,1.0]`, "must be unique"},
	{`{"properties":{"a":{"items":{"required":["b","c"]}}}}`, `{"a":[{"b":1,"c":1}]}`, `{"a":[1,{"b":1}]}`, `$.a[1]: the required property "c" is missing`},
	{`{"properties":{"a":true},"additionalProperties":false}`, `{"a":1}`, `{"b":1}`, "$.b: the schema does not allow this property"},
	{`{"propertyNames":{"maxLength":1}}`, `{"a":1}`, `{"ab":1}`, "$.ab (its name):"},
	{`{"oneOf":[{"type":"null"},{"type":"object","required":["a"]}]}`, `null`, `{}`, `the required property "a"`},
	{`{"oneOf":[{"minimum":1},{"maximum":2}]}`, `3`, `1`, `matches 2 alternatives`},
	{`{"$ref":"#/definitions/a","type":"null","definitions":{"a":{"type":"string"}}}`, `"a"`, `null`, "must be of type string"},
	{in(draft2019, `{"$ref":"#/$defs/a","minLength":1,"$defs":{"a":{"type":"string"}}}`), `"a"`, `""`, "at least 1"},
	{in(draft2020, `{"anyOf":[{"properties":{"a":{"const":1}}},true],"unevaluatedProperties":false}`), `{"a":1}`, `{"a":2}`, "$.a: the schema does not allow"},
	{in(draft2020, `{"contains":{"const":1},"maxContains":2,"unevaluatedItems":{"type":"null"}}`), `[1,null,1]`, `[1,2]`, "$[1]:"},
	{in(draft2020, `{"$id":"http://a/1","$dynamicAnchor":"n","$ref":"2","maxItems":1,"$defs":{"x":{"$id":"2","$dynamicAnchor":"n","items":{"$dynamicRef":"#n"}}}}`), `[[1]]`, `[[1,2]]`, "$[0]: the number of items"},
	{in(draft2019, `{"$id":"http://a/1","$recursiveAnchor":true,"$ref":"2","maxItems":1,"$defs":{"x":{"$id":"2","$recursiveAnchor":true,"items":{"$recursiveRef":"#"}}}}`), `[[1]]`, `[[1,2]]`, "$[0]: the number of items"},

	{`{"pattern":"^\\u0041\\cJ[\\s-x]\\S.[^]\\ud83d\\ude00(?<n>\\p{Script=Greek})$"}`, `"A\n\u00a0ab\n\ud83d\ude00\u03b1"`, `"A\n\u00a0a\r\n\ud83d\ude00\u03b1"`, "does not match the pattern"},
	// What cannot be matched without backtracking refuses no record. The rest of the pattern does.
	{`{"pattern":"^(?=.*\\d)[a-z\\d]+$"}`, `"abc"`, `"a!"`, "does not match"},
	{`{"pattern":"^(a|b)\\1$"}`, `"ab"`, `"ca"`, "does not match"},
	{`{"pattern":"^a{2,5000}$"}`, `"aa"`, `"a"`, "does not match"},
	{`{"pattern":"^a++\\h$","type":"string"}`, `"b"`, `1`, "must be of type string"},
	{`{"not":{"pattern":"^(?!b)"}}`, `"b"`, `1`, `"not"`},
	{`{"oneOf":[{"pattern":"^(?!b)"},{"pattern":"^b"}]}`, `"b"`, `1`, "matches 2"},
	{`{"patternProperties":{"^(?!b)[ab]":false},"additionalProperties":{"type":"null"}}`, `{"b":null}`, `{"c":1}`, "$.c:"},
	{`{"if":{"pattern":"(?!b)"},"then":{"minLength":2},"else":{"minLength":1}}`, `"b"`, `""`, "neither"},
}

func TestValidate(t *testing.T) {
	for _, c := range validationCases {
		s := parse(t, c.schema)
		schematest.CheckError(t, c.schema+" "+c.valid, s.Validate(nil, []byte(c.valid)), "")
		schematest.CheckError(t, c.schema+" "+c.invalid, s.Validate(nil, []byte(c.invalid)), c.want)
	}
}

func TestEncodeCompactsAValidText(t *testing.T) {
	s := parse(t, `{"required":["a"]}`)
	if _, data, err := s.Encode("", []byte("\xef\xbb\xbf{ \"b\": 1.50,\r\n \"a\": [] }\n")); string(data) != `{"b":1.50,"a":[]}` {
		t.Errorf("got %s, %v; want the text without white space", data, err)
	}
	_, _, err := s.Encode("", []byte(`{}`))
	schematest.CheckError(t, "an invalid value", err, `"a" is missing`)
}

func TestMatcherAgreesWithRegexp(t *testing.T) {
	g := &generator{Rand: rand.New(rand.NewPCG(1, 2))}
	join := func(most int, parts ...string) (text string) {
		for range g.IntN(most) {
			text += pick(g, parts...)
		}
		return text
	}
	for range 3000 {
		source := join(7, "a", "b", "^", "$", ".", "|", "[^a]", "(a|b*)", "(ab)+", "b?", "a{2,3}", `\b`, `\W`, "(|a)*", "\u00e9")
		s, want := parse(t, marshal(object{"pattern": source})), regexp.MustCompile(source)
		for range 10 {
			text := join(6, "a", "a", "b", " ", "\u00e9")
			if err := s.Validate(nil, []byte(marshal(text))); (err == nil) != want.MatchString(text) {
				t.Fatalf("%q on %q: got the error %v; want a match: %t", source, text, err, want.MatchString(text))
			}
		}
	}
}

// hostileRecord is a record, or a schema, that is made to take much time or memory.
type hostileRecord struct{ name, schema, data, want string }

func hostileRecords() []hostileRecord {
	list, nest := schematest.List, schematest.Nest
	ones, escaped := "["+list(100_000, "1")+"]", `"\n`+strings.Repeat("a", 100_000)+`"`
	growing := `"\n"`
	for size := 2; size < 200_000; size += size/2 + 1 {
		growing += `,"\n` + strings.Repeat("a", size) + `"`
	}
	longKey := `{"` + strings.Repeat(`\u0001`, 200) + `":`
	return []hostileRecord{
		{"many values", `{"items":{"minimum":0}}`, ones, ""},
		{"unique values", `{"uniqueItems":true}`, ones, "must be unique"},
		{"many keys", `{"additionalProperties":{"type":"integer"}}`, "{" + list(40_000, `"<i>":1`) + "}", ""},
		{"growing strings", `{"items":{"minLength":1}}`, "[" + growing + "]", ""},
		{"long number", `{"multipleOf":7,"not":{"enum":[1]}}`, strings.Repeat("7", 400_000), ""},
		{"open brackets", `true`, strings.Repeat("[", 400_000), "too large"},
		{"deep error", `{"type":"object","additionalProperties":{"$ref":"#"}}`, nest(200, longKey, "1", "}"), "must be of type object"},
		{"deep arrays", `{"anyOf":[{"type":"array","items":{"$ref":"#"}}]}`, nest(200, "[", "1", "]"), "matches none"},
		{"deep and chained", in(draft2020, chain(90, `{"oneOf":[NEXT,{"const":2}],"unevaluatedItems":true}`, `{"items":{"$ref":"#"}}`)), nest(200, "[", "1", "]"), "too large"},
		{"chained", chain(90, `{"oneOf":[NEXT,{"const":2}]}`, `{"type":"null"}`), "null", ""},
		{"many marks", in(draft2020, chain(60, `{"anyOf":[NEXT,true],"unevaluatedItems":true}`, `true`)), ones, ""},
		{"doubling", chain(90, `{"allOf":[NEXT,NEXT]}`, `{"minLength":1,"minItems":1}`), ones, "too many steps"},
		{"doubling digests", chain(90, `{"allOf":[NEXT,NEXT]}`, `{"not":{"const":1}}`), ones, "too many steps"},
		{"doubling on a string", chain(90, `{"allOf":[NEXT,NEXT]}`, `{"minLength":1}`), escaped, "too many steps"},
		{"backtracking", `{"pattern":"(a+)+b"}`, escaped, "does not match"},
		{"many threads", `{"pattern":"` + strings.Repeat("[ab]{1000}", 20) + `c"}`, escaped, "too many steps"},
	}
}

func TestValidateStaysWithinItsBounds(t *testing.T) {
	for _, c := range hostileRecords() {
		s, data := parse(t, c.schema), []byte(c.data)
		var err error
		if got, want := schematest.Memory(func() { err = s.Validate(nil, data) }), s.ValidationBytes(len(data)); got > want {
			t.Errorf("%s: Validate took %d bytes; want at most %d", c.name, got, want)
		}
		schematest.CheckError(t, c.name, err, c.want)
	}
}

// The limit on steps leaves room for large schemas with small records.
func TestManyAlternativesAreWithinTheBounds(t *testing.T) {
	const event = `{"id":"1","n":1,"kind":"e7"}`
	schematest.CheckError(t, "one event", parse(t, events(5000, "integer")).Validate(nil, []byte(event)), "")
	schematest.CheckError(t, "many events", parse(t, `{"items":`+events(100, "integer")+`}`).Validate(nil, []byte("["+schematest.List(1000, event)+"]")), "")
}

// A schema and its negation do not both refuse a value.
func FuzzValidate(f *testing.F) {
	for _, c := range validationCases {
		f.Add(c.schema, c.valid)
		f.Add(c.schema, c.invalid)
	}
	for seed := range uint64(50) {
		trial := randomTrial(seed, 1)
		f.Add(trial.Schemas[0], trial.Values[0])
	}
	f.Fuzz(func(t *testing.T, text, value string) {
		s, err := Parse(t.Context(), schema.Source{Text: text})
		if err != nil {
			return
		}
		refusal := s.Validate(nil, []byte(value))
		if refusal == nil || errors.Is(refusal, schema.ErrTooLarge) || parse(t, "true").Validate(nil, []byte(value)) != nil {
			return
		}
		negation, err := Parse(t.Context(), schema.Source{Text: `{"not":{"$ref":"schema://inner/"}}`, References: []schema.Reference{{Name: "schema://inner/", Text: text}}})
		if err != nil {
			return
		}
		if err := negation.Validate(nil, []byte(value)); err != nil && !errors.Is(err, schema.ErrTooLarge) {
			t.Errorf("got %v, and %v from the negation; want one of them to accept the value", refusal, err)
		}
	})
}

const order = `{"type":"object","additionalProperties":false,"required":["id","time","state","items"],"properties":{
	"id":{"type":"string","pattern":"^[0-9a-f-]{36}$"},
	"time":{"type":"string","format":"date-time"},
	"state":{"enum":["NEW","PAID"]},
	"email":{"oneOf":[{"type":"null"},{"type":"string","maxLength":254}]},
	"items":{"type":"array","minItems":1,"items":{"$ref":"#/definitions/item"}}},
	"definitions":{"item":{"type":"object","required":["sku","count"],"properties":{
		"sku":{"type":"string"},"count":{"type":"integer","minimum":1},"price":{"type":"number","multipleOf":0.01}}}}}`

func orderText(items int) []byte {
	return []byte(`{"id":"123e4567-e89b-12d3-a456-426614174000","time":"2026-01-02T03:04:05Z","state":"PAID","email":"someone@example.com","items":[` +
		schematest.List(items, `{"sku":"SKU-1000<i>","count":2,"price":12.99}`) + `]}`)
}

func TestAValidRecordNeedsNoAllocation(t *testing.T) {
	s, data, fewest := parse(t, order), orderText(20), 100.0
	for range 20 { // the pool may drop its validator at any time
		fewest = min(fewest, testing.AllocsPerRun(1, func() { schematest.CheckError(t, "an order", s.Validate(nil, data), "") }))
	}
	if fewest > 0 {
		t.Errorf("got %v allocations; want none", fewest)
	}
}
