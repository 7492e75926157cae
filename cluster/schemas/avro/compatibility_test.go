package avro

import (
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/schemas/internal/schematest"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

// Each rule has a writer, a reader that can read it, and a reader that cannot.
func TestRulesOfCompatibility(t *testing.T) {
	const a, b = `{"name":"a","type":"int"}`, `{"name":"b","type":"int"}`
	enum := func(rest string) string { return `{"type":"enum","name":"E","symbols":` + rest + `}` }
	named := func(name, rest string) string {
		return `{"type":"record","name":"` + name + `","fields":[]` + rest + `}`
	}
	chain := func(kind string) string {
		return record(`{"name":"next","type":["null","R"]}`, `{"name":"v","type":"`+kind+`"}`)
	}
	for _, c := range []struct{ rule, writer, good, bad, problem string }{
		{"int is promoted", `"int"`, `"long"`, `"string"`, "string: the reader has string, which cannot read the writer's int; keep the type"},
		{"long is promoted", `"long"`, `"float"`, `"int"`, "cannot read the writer's long"},
		{"float is promoted", `"float"`, `"double"`, `"long"`, "cannot read the writer's float"},
		{"bytes are strings", `"bytes"`, `"string"`, `{"type":"fixed","name":"F","size":1}`, "cannot read the writer's bytes"},
		{"strings are bytes", `"string"`, `"bytes"`, enum(`["A"]`), "cannot read the writer's string"},
		{"logical types do not count", `{"type":"long","logicalType":"timestamp-millis"}`, `{"type":"long","logicalType":"timestamp-micros"}`, `{"type":"int","logicalType":"date"}`, "cannot read"},
		{"a new field needs a default", record(a), record(a, `{"name":"b","type":"int","default":0}`), record(a, b), "R.b: the reader has this field without a default, and the writer lacks it; give the field a default"},
		{"a field may be dropped", record(a, b), record(b), record(`{"name":"b","type":"boolean"}`), "R.b: the reader has boolean"},
		{"a renamed field needs an alias", record(a), record(`{"name":"b","type":"int","aliases":["a"]}`), record(b), "or an alias if it was renamed"},
		{"an alias matches one field", record(a, b), record(`{"name":"a","type":"int","aliases":["c"]}`), record(`{"name":"a","type":"int","aliases":["b"]}`), `R.a: the reader's field matches both "a" and "b"`},
		{"a renamed type needs an alias", named("x.A", ""), named("x.B", `,"aliases":["A"]`), named("y.B", `,"aliases":["A"]`), `add "x.A" to the aliases`},
		{"namespaces do not count", named("x.A", ""), named("y.A", ""), named("x.B", ""), "the reader has record x.B, and the writer has record x.A"},
		{"symbols may be added", enum(`["A","B"]`), enum(`["C","B","A"]`), enum(`["A"]`), "E: the reader's enum E lacks the writer's B"},
		{"a default stands for lost symbols", enum(`["A","B"]`), enum(`["A"],"default":"A"`), enum(`["A"]`), "give the reader's enum a default"},
		{"a fixed keeps its size", `{"type":"fixed","name":"F","size":2}`, `{"type":"fixed","name":"x.F","size":2}`, `{"type":"fixed","name":"F","size":3}`, "is 3 for the reader and 2 for the writer"},
		{"items", `{"type":"array","items":"int"}`, `{"type":"array","items":"long"}`, `{"type":"array","items":"null"}`, "array[]: the reader has null"},
		{"values", `{"type":"map","values":"int"}`, `{"type":"map","values":"long"}`, `{"type":"map","values":"null"}`, "map{}: the reader has null"},
		{"a type may become a branch", `"int"`, `["null","long"]`, `["null","string"]`, "the reader's union [null, string] has no branch for the writer's int"},
		{"branches may be added", `["null","int"]`, `["int","string","null"]`, `["int","string"]`, "no branch for the writer's null"},
		{"a plain type reads all branches", `["int","long"]`, `"long"`, `"int"`, "the writer's union has long, which the reader's int cannot read"},
		{"a problem inside a branch", `["null",` + record(a) + `]`, `["null",` + record() + `]`, `["null",` + record(b) + `]`, "union.b: the reader has this field"},
		{"recursion", chain("long"), chain("double"), chain("int"), "R.v: the reader has int"},
	} {
		writer := parse(t, c.writer)
		if got := schematest.Verdict(t, parse(t, c.good), writer); got != "compatible" {
			t.Errorf("%s: got %s; want compatible", c.rule, got)
		}
		if got := schematest.Verdict(t, parse(t, c.bad), writer); !strings.Contains(got, c.problem) || strings.Contains(got, "\n") {
			t.Errorf("%s: got %s; want one problem with %q", c.rule, got, c.problem)
		}
	}
}

func TestAChangeInAReferenceIsFound(t *testing.T) {
	with := func(text string) schema.Schema {
		return parseSource(t, schema.Source{Text: record(`{"name":"price","type":"shop.Money"}`), References: []schema.Reference{{Name: "shop.Money", Text: text}}})
	}
	got := schematest.Verdict(t, with(money), with(strings.Replace(money, `"EUR"`, `"EUR","USD"`, 1)))
	if want := "R.price.unit: the reader's enum shop.Unit lacks the writer's USD"; !strings.HasPrefix(got, want) {
		t.Errorf("got %s; want %s", got, want)
	}
}

type otherFormat struct{ schema.Schema }

func (otherFormat) Format() schema.Format { return schema.JSON }

func TestAnotherFormatIsAProblem(t *testing.T) {
	if got := schematest.Verdict(t, parse(t, `"int"`), otherFormat{}); !strings.Contains(got, "the format JSON") {
		t.Errorf("got %s; want a problem with the format", got)
	}
}

// A pair has problems exactly if the check without reports fails.
func FuzzProblemsReading(f *testing.F) {
	for seed := range uint64(100) {
		pair := randomPair(seed)
		f.Add(pair[0].Text, pair[1].Text)
	}
	f.Fuzz(func(t *testing.T, readerText, writerText string) {
		reader, readerErr := Parse(t.Context(), schema.Source{Text: readerText})
		writer, writerErr := Parse(t.Context(), schema.Source{Text: writerText})
		if readerErr != nil || writerErr != nil {
			return
		}
		got, want := schematest.Verdict(t, reader, writer), newChecker(t.Context()).canRead(reader.(*parsed).root, writer.(*parsed).root, nil)
		if (got == "compatible") != want && got != "too large" {
			t.Errorf("got %s; want compatible: %t", got, want)
		}
	})
}
