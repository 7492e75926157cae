package protobuf

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

func problems(t testing.TB, reader, writer *Schema) []schema.Problem {
	t.Helper()
	found, err := reader.ProblemsReading(t.Context(), writer)
	if err != nil {
		t.Fatal(err)
	}
	return found
}

// expectProblem checks that there is no problem if want is "", and otherwise one that matches want.
// That has the place, a colon, and a part of the reason.
func expectProblem(t *testing.T, direction string, reader, writer *Schema, want string) {
	t.Helper()
	got := problems(t, reader, writer)
	place, reason, _ := strings.Cut(want, ": ")
	if want == "" && got != nil || want != "" && (len(got) != 1 || got[0].Place != place || !strings.Contains(got[0].Reason, reason) || got[0].Advice == "") {
		t.Errorf("%s: got %q, want %q", direction, got, want)
	}
}

func TestRulesOfCompatibility(t *testing.T) {
	m2 := func(body string) string { return proto2 + "message M { " + body + " }" }
	m3 := func(body string) string { return proto3 + "message M { " + body + " }" }
	const (
		twoTypes  = ` message A {} message B {}`
		delimited = `edition = "2023"; message M { M m = 1 [features.message_encoding = DELIMITED]; }`
	)
	for _, c := range []struct{ name, old, changed, backward, forward string }{
		{"field added", m3(`int32 a = 1;`), m3(`int32 a = 1; M b = 2;`), "", ""},
		{"field renamed", m3(`int32 a = 1;`), m3(`int32 b = 1;`), "", ""},
		{"syntax changed", m2(`optional int32 a = 1;`), m3(`int32 a = 1;`), "", ""},
		{"java_package changed", `package a;`, `package a; option java_package = "b";`, "", ""},
		{"package changed", `package a;`, `package b;`, `package: reader has the package "b"`, `package: reader has the package "a"`},
		{"messages reordered", twoTypes, `message B {} message A {}`, "", ""},
		{"message removed", twoTypes, `message A {}`, "B: reader lacks it", ""},
		{"nested message removed", m3(twoTypes), m3(`message B {}`), "M.A: reader lacks it", ""},
		{"enum removed", m3(`enum E { X = 0; }`), m3(``), "", ""},
		{"enum value added", m2(`enum E { X = 0; } optional E e = 1;`), m2(`enum E { X = 0; Y = 1; } optional E e = 1;`), "", ""},
		{"value of a required enum added", m2(`enum E { X = 0; } required E e = 1;`), m2(`enum E { X = 0; Y = 1; } required E e = 1;`), "", "M.e: enum M.E lacks"},
		{"required number to enum", m2(`required int32 e = 1;`), m2(`enum E { X = 0; } required E e = 1;`), "M.e: enum M.E lacks", ""},
		{"required bool to enum", m2(`required bool e = 1;`), m2(`enum E { X = 0; Y = 1; } required E e = 1;`), "", ""},
		{"message type changed", m3(`A a = 1;` + twoTypes), m3(`B a = 1;` + twoTypes), "M.a: different message types", "M.a: different message types"},
		{"message to bytes", m3(`M a = 1;`), m3(`bytes a = 1;`), "M.a: bytes for the reader", "M.a: bytes for the writer"},
		{"message to delimited", m2(`optional M m = 1;`), delimited, "M.m: group M for the reader", "M.m: group M for the writer"},
		{"number repeated", m3(`int32 a = 1;`), m3(`repeated int32 a = 1;`), "M.a[]: only for the reader", "M.a: only for the writer"},
		{"number packed", m3(`repeated int32 a = 1 [packed = false];`), m3(`repeated int32 a = 1;`), "", ""},
		{"string and message repeated", m3(`string a = 1; M b = 2;`), m3(`repeated string a = 1; repeated M b = 2;`), "", ""},
		{"required added", m2(``), m2(`required int32 a = 1;`), "M.a: reader requires field 1", "M.a: writer requires field 1"},
		{"required renamed", m2(`required int32 a = 1;`), m2(`required int64 b = 1;`), "", ""},
		{"optional to required", m2(`optional int32 a = 1;`), m2(`required int32 a = 1;`), "M.a: may leave it out", ""},
		{"required in an edition", m2(``), `edition = "2023"; message M { int32 a = 1 [features.field_presence = LEGACY_REQUIRED]; }`, "M.a: requires", "M.a: requires"},
		{"field of a oneof removed", m3(`oneof o { int32 a = 1; int32 b = 2; }`), m3(`oneof o { int32 a = 1; }`), "M.b: in the oneof o", ""},
		{"optional field removed", m3(`optional int32 a = 1;`), m3(``), "", ""},
		{"oneof renamed", m3(`oneof o { int32 a = 1; int32 b = 2; }`), m3(`oneof p { int32 a = 1; int32 b = 2; }`), "", ""},
		{"one field into a new oneof", m3(`optional int32 a = 1;`), m3(`oneof o { int32 a = 1; }`), "", ""},
		{"two fields into a oneof", m3(`int32 a = 1; int32 b = 2;`), m3(`oneof o { int32 a = 1; int32 b = 2; }`), "M.b: both field 1 and field 2", ""},
		{"field into an existing oneof", m3(`int32 a = 1; oneof o { int32 b = 2; }`), m3(`oneof o { int32 a = 1; int32 b = 2; }`), "M.a: only the reader has field 1", ""},
		{"field into a renamed oneof", m3(`int32 a = 1; oneof o { int32 b = 2; }`), m3(`oneof p { int32 a = 1; int32 b = 2; }`), "M.a: keeps only one", ""},
		{"oneofs merged", m3(`oneof o { int32 a = 1; } oneof p { int32 b = 2; }`), m3(`oneof o { int32 a = 1; int32 b = 2; }`), "M.b: keeps only one", ""},
		{"map removed", m3(`map<string, int32> a = 1;`), m3(``), "", ""},
		{"map renamed", m3(`map<int32, string> a = 1;`), m3(`map<int64, bytes> b = 1;`), "", ""},
		{"required added to a map value", m2(`map<int32, M> a = 1;`), m2(`map<int32, M> a = 1; required bool b = 2;`), "M.b: reader requires", "M.b: writer requires"},
		{"map key changed", m3(`map<int32, M> a = 1;`), m3(`map<string, M> a = 1;`), "M.a[].key: encoded differently", "M.a[].key: encoded differently"},
		{"map value changed", m3(`map<int32, A> a = 1;` + twoTypes), m3(`map<int32, B> a = 1;` + twoTypes), "M.a[].value: message types", "M.a[].value: message types"},
		{"map to other messages", m3(`map<int32, M> a = 1;`), m3(`repeated M a = 1;`), "M.a[]: map<int32, M> for the writer", "M.a[]: map<int32, M> for the reader"},
		{"map to its entries", m3(`map<int32, M> a = 1;`), m3(`repeated AEntry a = 1; message AEntry { int32 key = 1; M value = 2; }`), "", ""},
		{"map to larger entries", m3(`map<int32, M> a = 1;`), m3(`repeated AEntry a = 1; message AEntry { int32 key = 1; M value = 2; M more = 3; }`), "", "M.a[]: message types"},
		{"group renamed", m2(`optional group A = 1 { optional int32 n = 1; }`), m2(`optional group B = 1 { optional int64 n = 1; }`), "", ""},
		{"group changed", m2(`optional group A = 1 { optional int32 n = 1; }`), m2(`optional group A = 1 { optional float n = 1; }`), "M.a.n: float", "M.a.n: float"},
		{"field to extension", m2(`optional int32 a = 5;`), m2(`extensions 5; extend M { optional int64 a = 5; }`), "", ""},
		{"extension changed", m2(`optional int32 a = 5;`), m2(`extensions 5; extend M { optional string a = 5; }`), "M.a: string", "M.a: string"},
		{"recursive type changed", m3(`N n = 1; message N { M m = 1; int32 a = 2; }`), m3(`N n = 1; message N { M m = 1; sint32 a = 2; }`), "M.N.a: sint32", "M.N.a: sint32"},
	} {
		t.Run(c.name, func(t *testing.T) {
			old, changed := parse(t, c.old), parse(t, c.changed)
			expectProblem(t, "backward", changed, old, c.backward)
			expectProblem(t, "forward", old, changed, c.forward)
			expectProblem(t, "itself", changed, changed, "")
		})
	}
}

var encodingGroups = [][]string{
	{"int32", "int64", "uint32", "uint64", "bool", "E", "F"}, {"sint32", "sint64"}, {"fixed32", "sfixed32"}, {"fixed64", "sfixed64"},
	{"string", "bytes"}, {"float"}, {"double"}, {"M"},
}

func TestTypesAreCompatibleWithinTheirGroup(t *testing.T) {
	schemas := map[string]*Schema{}
	for _, name := range slices.Concat(encodingGroups...) {
		schemas[name] = parse(t, proto3+"enum E { A = 0; } enum F { B = 0; } message M { "+name+" a = 1; }")
	}
	for _, group := range encodingGroups {
		for _, reader := range group {
			for writer := range schemas {
				want := "M.a: " + reader + " for the reader and " + writer + " for the writer"
				if slices.Contains(group, writer) {
					want = ""
				}
				expectProblem(t, reader+" reads "+writer, schemas[reader], schemas[writer], want)
			}
		}
	}
}

func TestImportedTypesAreComparedWhereTheyAreUsed(t *testing.T) {
	version := func(path, used, unused string) *Schema {
		return parse(t, proto3+`package shop; import "`+path+`"; message Order { repeated lib.Item items = 1; }`,
			reference("price.proto", proto3+`package lib; message Price { `+used+` cents = 1; Price was = 2; } message Other { `+unused+` a = 1; }`),
			reference(path, proto3+`package lib; import "price.proto"; message Item { Price price = 1; }`))
	}
	old := version("item.proto", "int32", "int32")
	expectProblem(t, "moved and widened", version("moved.proto", "int64", "string"), old, "")
	expectProblem(t, "changed", version("item.proto", "double", "int32"), old, "shop.Order.items[].price.cents: double for the reader")
}

func TestComparisonStopsAtItsLimits(t *testing.T) {
	writer := parse(t, repeat(100, "message M# {}"))
	if got := problems(t, parse(t, `message Other {}`), writer); len(got) != schema.MaxProblems {
		t.Errorf("got %d problems, want %d", len(got), schema.MaxProblems)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := writer.ProblemsReading(ctx, writer); !errors.Is(err, context.Canceled) {
		t.Errorf("comparison: got %v, want the error of the context", err)
	}
	if _, err := Parse(ctx, schema.Source{Text: writer.Text()}); !errors.Is(err, context.Canceled) {
		t.Errorf("Parse: got %v, want the error of the context", err)
	}
}

// repeat returns count copies of a text. In each, # stands for a number from 1 on that may be that
// of a field, and ^ for the one before it.
func repeat(count int, text string) string {
	var out strings.Builder
	for i, previous := 1, 0; count > 0; i++ {
		if i < 19000 || i > 19999 {
			out.WriteString(strings.ReplaceAll(strings.ReplaceAll(text, "#", fmt.Sprint(i)), "^", fmt.Sprint(previous)))
			count, previous = count-1, i
		}
	}
	return out.String()
}
