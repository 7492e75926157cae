package jsonschema

import (
	"errors"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
	"time"

	library "github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/kraftgo/kraftgo/cluster/schemas/internal/schematest"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

// scrutinize checks a string. It tries again if that is left open, since a stall of the machine can end a match.
func scrutinize(s schema.Schema, text string) (err error) {
	for range 3 {
		err = s.Scrutinize(&schema.Scrutiny{ChecksFormats: true, TimeLeft: time.Hour}, nil, []byte(marshal(text)))
		if !errors.Is(err, schema.ErrUnchecked) {
			break
		}
	}
	return err
}

func TestPatternsThatNeedBacktracking(t *testing.T) {
	for _, c := range []struct{ pattern, valid, invalid string }{
		{`^(?!tmp_)[a-z_]+$`, "fine", "tmp_file"},
		{`^(?=.*\d).+$`, "a1", "a\u0661"},
		{`^(?!a$)`, "a\n", "a"},
		{`(?<!\s)\p{Lu}`, "a\u00c9", "\u00a0\u00c9"},
		{`^(')?\w+\1$`, "a", "'a"},
		{`^(?<x>a|b)(c|d)\k<x>\2$`, "adad", "adaa"},
		{`^a{2,1500}$`, strings.Repeat("a", 1500), strings.Repeat("a", 1501)},
		{`^(a{40}){40}$`, strings.Repeat("a", 1600), "a"},
		{`^(?![\w-.]+$)`, "a b", "a-.b"},
	} {
		s := parse(t, marshal(object{"pattern": c.pattern}))
		schematest.CheckError(t, c.pattern+", valid", scrutinize(s, c.valid), "")
		schematest.CheckError(t, c.pattern+", invalid", scrutinize(s, c.invalid), "does not match")
	}
}

func TestBacktrackingAgreesWithRegexp(t *testing.T) {
	g := &generator{Rand: rand.New(rand.NewPCG(1, 2))}
	join := func(parts ...string) (text string) {
		for range g.IntN(6) {
			text += pick(g, parts...)
		}
		return text
	}
	for range 2000 {
		source := join("a", "b", "^", "$", ".", "|", "[^a]", "(a|b*)", "(ab)+", "b?", "a{2,3}", `\b`, `\B`, `\W`, `\S`, `[\s\d]`, "(|a)*", "\u00e9")
		s, want := parse(t, marshal(object{"pattern": "(?=" + source + ")"})), regexp.MustCompile(source)
		for range 10 {
			text := join("a", "a", "b", " ", "\n", "1", "\u00e9")
			if err := scrutinize(s, text); (err == nil) != want.MatchString(text) {
				t.Fatalf("%q on %q: got the error %v; want a match: %t", source, text, err, want.MatchString(text))
			}
		}
	}
}

func TestWhatCannotBeCheckedIsReported(t *testing.T) {
	for text, data := range map[string]string{
		`{"pattern":"^a\\h$"}`:             `"a "`,
		`{"not":{"format":"colour"}}`:      `"red"`,
		`{"pattern":"^(?=(a|b|ab)*c\\1)"}`: marshal(strings.Repeat("ab", 100_000)),
		// The library would need memory in proportion to these counts.
		`{"pattern":"(?=[Aa]{20000000}[Bb])"}`: `"x"`,
		`{"pattern":"(?=(a{2000}b){2000})"}`:   `"x"`,
		// Without a bound for all matches together, this would take hours.
		`{"items":{"pattern":"^(?=(a|aa)+\\1$)"}}`: "[" + schematest.List(50_000, marshal(strings.Repeat("a", 80)+"!")) + "]",
	} {
		err := parse(t, text).Scrutinize(&schema.Scrutiny{ChecksFormats: true, TimeLeft: matchTimeout}, nil, []byte(data))
		if !errors.Is(err, schema.ErrUnchecked) {
			t.Errorf("%s: got %v; want that the value is unchecked", text, err)
		}
	}
}

func TestFormatsAreCheckedOnRequest(t *testing.T) {
	for _, c := range []struct{ format, valid, invalid string }{
		{"date", "2024-02-29", "2026-02-29|2026-1-02|"},
		{"time", "08:00:00.5z|15:59:60-08:00", "08:00:00|24:00:00Z|22:59:60Z"},
		{"date-time", "2026-01-02T03:04:05+01:00", "2026-01-02 03:04:05Z|2026-01-02T03:04:05"},
		{"duration", "P1Y2DT3H|PT0.5S|P2W", "P|P1DT|P1D2Y"},
		{"email", `a.b+c@example.com|"a b"@example.com`, "a|A <a@example.com>|a..b@example.com|\u00e9@example.com"},
		{"idn-email", "\u00e9@example.com", "\u00e9"},
		{"hostname", "a-1.example", "-a|a_b|a..b"},
		{"ipv4", "127.0.0.1", "127.1|::1"},
		{"ipv6", "::1|::ffff:127.0.0.1", "127.0.0.1|::1%lo"},
		{"uri", "https://example.com/a%20b?c#d|urn:a:b", "/a|https://example.com/a b|a:%zz|a:\u00e9"},
		{"iri-reference", "../\u00e9|", `\a`},
		{"uuid", "123e4567-e89b-12d3-a456-426614174000", "123e4567e89b12d3a456426614174000"},
		{"json-pointer", "|/a~1b/0", "a|/~"},
		{"relative-json-pointer", "0#|1/a", "01|/a"},
	} {
		// A node that has only a reference and annotations is otherwise replaced by its target.
		s := parse(t, marshal(object{"allOf": []any{object{"type": "string"}}, "format": c.format}))
		for text := range strings.SplitSeq(c.valid, "|") {
			schematest.CheckError(t, c.format+" "+text, scrutinize(s, text), "")
		}
		for text := range strings.SplitSeq(c.invalid, "|") {
			schematest.CheckError(t, c.format+" "+text, scrutinize(s, text), "does not have the format")
			schematest.CheckError(t, c.format+", not asked for", s.Scrutinize(&schema.Scrutiny{}, nil, []byte(marshal(text))), "")
		}
	}
}

// The library has the published meta-schemas. Each keyword gets values of all kinds.
func TestMetaSchemasAgreeWithThePublishedOnes(t *testing.T) {
	values := strings.Fields(`null true -1 0 1 1.5 "a:b" [] ["null"] ["null","null"] [{}] [true] [{"type":1}]
		{} {"type":1} {"a:b":{}} {"a:b":true} {"a:b":[]} {"a:b":["c"]} {"a:b":{"type":1}}`)
	for _, d := range drafts {
		ours := parse(t, marshal(object{"$ref": metaSchema(d)}))
		published := library.NewCompiler().MustCompile(metaSchema(d))
		for _, rule := range metaKeywords {
			for name := range strings.FieldsSeq(rule.names) {
				for _, value := range values {
					text := "{" + marshal(name) + ":" + value + "}"
					decoded, err := library.UnmarshalJSON(strings.NewReader(text))
					if err != nil {
						t.Fatal(err)
					}
					if got, want := ours.Validate(nil, []byte(text)), published.Validate(decoded); (got == nil) != (want == nil) {
						t.Errorf("draft %d, %s: got %v; want valid: %t", d, text, got, want == nil)
					}
				}
			}
		}
	}
	part := parse(t, `{"$ref":"http://json-schema.org/draft-07/schema#/definitions/nonNegativeInteger"}`)
	schematest.CheckError(t, "a definition", part.Validate(nil, []byte("-1")), "too small")
}
