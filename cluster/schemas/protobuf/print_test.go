package protobuf

import (
	"encoding/base64"
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

var addGolden = flag.Bool("add-golden", false, "write the golden files that do not exist; existing ones must never change")

const (
	proto2 = `syntax = "proto2"; `
	proto3 = `syntax = "proto3"; `
)

func parse(t testing.TB, text string, references ...schema.Reference) *Schema {
	t.Helper()
	s, err := Parse(t.Context(), schema.Source{Format: schema.Protobuf, Text: text, References: references})
	if err != nil {
		t.Fatalf("%.3000s\ngot %v, want a schema", text, err)
	}
	return s.(*Schema)
}

func reference(name, text string) schema.Reference { return schema.Reference{Name: name, Text: text} }

func readFile(t testing.TB, path string) string {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return strings.ReplaceAll(string(data), "\r\n", "\n")
}

var examples = []string{"orders", "legacy", "editions"}

func example(t testing.TB, name string) string {
	t.Helper()
	return readFile(t, filepath.Join("testdata", name+".proto"))
}

func serialize(t testing.TB, file *descriptorpb.FileDescriptorProto) string {
	t.Helper()
	data, err := proto.Marshal(file)
	if err != nil {
		t.Fatal(err)
	}
	return base64.StdEncoding.EncodeToString(data)
}

// indexedNames returns the declared messages of a schema, with "" in the place of the others.
func indexedNames(c container) (names []string) {
	for _, m := range collect(c.Messages()) {
		isImplicit := m.IsMapEntry()
		fields := collect(c.Extensions())
		if parent, ok := c.(protoreflect.MessageDescriptor); ok {
			fields = append(fields, collect(parent.Fields())...)
		}
		for _, f := range fields {
			isImplicit = isImplicit || isGroup(f) && f.Message() == m
		}
		if isImplicit {
			names = append(names, "")
		} else {
			names = append(append(names, string(m.FullName())), indexedNames(m)...)
		}
	}
	return names
}

// checkForms checks that all forms of a schema lead to the same printed forms and indexes.
func checkForms(t testing.TB, s *Schema, references ...schema.Reference) {
	t.Helper()
	printed, normalized := parse(t, s.Text(), references...), parse(t, s.NormalizedText(), references...)
	expectText(t, "printed again", printed.Text(), s.Text())
	expectText(t, "printed, then normalized", printed.NormalizedText(), s.NormalizedText())
	expectText(t, "normalized again", normalized.NormalizedText(), s.NormalizedText())
	for _, isNormalized := range []bool{false, true} {
		other := parse(t, s.TextWithoutPlaceholders(isNormalized), references...)
		if got, want := indexedNames(other.file), indexedNames(s.file); !slices.Equal(got, want) {
			t.Fatalf("got the messages %q, want %q in\n%s", got, want, other.Text())
		}
	}
	// A descriptor lacks the options that nothing defines.
	if _, err := Parse(t.Context(), schema.Source{Text: s.Text(), References: references, IsStrict: true}); err == nil {
		expectText(t, "from the descriptor", parse(t, s.Serialized(), references...).TextWithoutPlaceholders(false), s.TextWithoutPlaceholders(false))
	}
}

func expectText(t testing.TB, what, got, want string) {
	t.Helper()
	if got != want {
		t.Fatalf("%s: got\n%s\nwant\n%s", what, got, want)
	}
}

// Registries store hashes of the printed forms.
func TestPrintedFormsNeverChange(t *testing.T) {
	for _, name := range examples {
		s := parse(t, example(t, name))
		for suffix, got := range map[string]string{".printed": s.Text(), ".normalized": s.NormalizedText()} {
			path := filepath.Join("testdata", name+suffix)
			if _, err := os.Stat(path); err != nil && *addGolden {
				if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			expectText(t, path, got, readFile(t, path))
		}
		checkForms(t, s)
		saved := "\ufeff" + strings.ReplaceAll(example(t, name), "\n", "\r\n")
		expectText(t, "with BOM and CRLF", parse(t, saved).Text(), s.Text())
		expectText(t, "descriptor with BOM and CRLF", parse(t, "\ufeff"+s.Serialized()+"\r\n").Text(), s.Text())
	}
}

func TestSpellingsOfOneSchemaArePrintedAlike(t *testing.T) {
	const meta = `import "confluent/meta.proto"; `
	for name, texts := range map[string][2]string{
		"no syntax":  {`message M {}`, proto2 + `message M {}`},
		"type names": {proto3 + `package a.b; message M { M m = 1; b.M n = 2; }`, proto3 + `package a.b; message M { .a.b.M m = 1; a.b.M n = 2; }`},
		"json_name":  {proto3 + `message M { int32 a_b = 1; }`, proto3 + `message M { int32 a_b = 0x1 [json_name = "aB"]; }`},
		"oneof last": {proto3 + `message M { oneof o { int32 a = 1; } int32 b = 2; }`, proto3 + `message M { int32 b = 2; oneof o { int32 a = 1; } }`},
		"map entry": {proto3 + `message M { message MapEntryPlaceholder0 {} message N {} map<string, M> my_map = 1; }`,
			proto3 + `message M { repeated .M.MyMapEntry my_map = 1; message MyMapEntry { option map_entry = true; optional string key = 1; optional M value = 2; } message N {} }`},
		"edition from Java": {`edition = "2023"; message M { reserved old; int32 a = 1 [features.field_presence = LEGACY_REQUIRED]; M b = 2; map<int32, string> c = 3 [features.utf8_validation = NONE]; }`,
			`message M { reserved "old"; required int32 a = 1 [features = { field_presence: LEGACY_REQUIRED }]; ` + strings.Repeat("/* long */ ", 200) + `optional M b = 2;
			repeated CEntry c = 3 [features = { utf8_validation: NONE }];
			message CEntry { option map_entry = true; optional int32 key = 1 [features = { utf8_validation: NONE }]; optional string value = 2 [features = { utf8_validation: NONE }]; } }`},
		"features as a name": {proto2 + `message M { optional int32 features = 1; }`, `message M { optional int32 features = 1; }`},
		"no map entry": {proto3 + `message M { repeated P p = 1; message P { string key = 1; M value = 2; } }`,
			proto3 + `message M { repeated P p = 1; message P { option map_entry = true; string key = 1; M value = 2; } }`},
		"meta without its import": {proto3 + meta + `message M { int32 a = 1 [(confluent.field_meta).tags = "PII"]; }`,
			proto3 + `message M { int32 a = 1 [(confluent.field_meta) = { tags: ["PII"] }]; }`},
		"meta in a package with confluent": {proto3 + `package io.confluent; ` + meta + `message M { option (.confluent.message_meta).doc = "d"; }`,
			proto3 + `package io.confluent; ` + meta + `message M { option (confluent.message_meta).doc = "d"; }`},
		"undefined options": {proto3 + `option (a.b).c = {x:-1 /* no */ y:['a' "b"]}; option old=true;`, proto3 + `option ( a . b ) . c = { x: - 1 y: ["ab"] }; option old = true;`},
	} {
		t.Run(name, func(t *testing.T) {
			s := parse(t, texts[1])
			expectText(t, "second spelling", s.Text(), parse(t, texts[0]).Text())
			checkForms(t, s)
		})
	}
}

func TestOnlyTheNormalizedFormIgnoresOrder(t *testing.T) {
	for _, texts := range [][2]string{
		{`message M { int32 a = 1; int32 b = 2; }`, `message M { int32 b = 2; int32 a = 1; }`},
		{`message M { map<int32, M> a = 1; map<int32, M> b = 2; }`, `message M { map<int32, M> b = 2; map<int32, M> a = 1; }`},
		{`message M { oneof x { int32 a = 1; } oneof y { int32 b = 2; } }`, `message M { oneof y { int32 b = 2; } oneof x { int32 a = 1; } }`},
		{`message M { reserved 1 to 3; }`, `message M { reserved 3, 1, 2; }`},
		{`enum E { A = 0; B = 1; C = 2; }`, `enum E { A = 0; C = 2; B = 1; }`},
		{`import "google/type/date.proto"; import "google/type/expr.proto";`, `import "google/type/expr.proto"; import "google/type/date.proto";`},
	} {
		a, b := parse(t, proto3+texts[0]), parse(t, proto3+texts[1])
		expectText(t, "normalized", b.NormalizedText(), a.NormalizedText())
		if a.Text() == b.Text() {
			t.Errorf("%q: got one printed form, want two", texts)
		}
	}
	if a, b := parse(t, `message A {} message B {}`), parse(t, `message B {} message A {}`); a.NormalizedText() == b.NormalizedText() {
		t.Error("got one normalized form for two orders of messages, want two")
	}
}

func TestUndefinedOptionsSurviveUnlessStrict(t *testing.T) {
	text := proto3 + `message M { string s = 1 [(validate.rules).string = {min_len:1}]; }`
	if got, want := parse(t, text).Text(), `string s = 1 [(validate.rules).string = { min_len : 1 }];`; !strings.Contains(got, want) {
		t.Errorf("got %s, want %s in it", got, want)
	}
	if _, err := Parse(t.Context(), schema.Source{Text: text, IsStrict: true}); err == nil || !strings.Contains(err.Error(), "unknown extension validate.rules") {
		t.Errorf("got %v, want an unknown extension", err)
	}
}

func TestDescriptorGetsTheImportOfMeta(t *testing.T) {
	s := parse(t, proto3+`message M { int32 a = 1 [(confluent.field_meta).tags = "PII"]; }`)
	file := protodesc.ToFileDescriptorProto(s.file)
	file.Dependency = nil
	expectText(t, "without the import", parse(t, serialize(t, file)).Text(), s.Text())
}

// Some clients register the built-in files as subjects, and refer to them.
func TestBuiltinFilesAreSchemasAndReferences(t *testing.T) {
	texts := map[string]string{}
	for name := range builtinTypes {
		texts[name], _ = BuiltinFile(name)
	}
	for _, name := range strings.Fields("any api descriptor duration empty field_mask source_context struct timestamp type wrappers compiler/plugin") {
		file, _ := StandardFile("google/protobuf/" + name + ".proto")
		texts[file.Path()] = serialize(t, protodesc.ToFileDescriptorProto(file))
	}
	for name, text := range texts {
		t.Run(name, func(t *testing.T) {
			s := parse(t, text)
			checkForms(t, s)
			user := proto3 + `import "` + name + `"; message M { option (confluent.message_meta).doc = "d"; }`
			for _, form := range []string{s.Text(), s.Serialized()} {
				expectText(t, "with the reference", parse(t, user, reference(name, form)).Text(), parse(t, user).Text())
			}
		})
	}
}

func TestErrorsNameThePlaceAndTheCause(t *testing.T) {
	references := []schema.Reference{
		reference("bad.proto", "\nmessage B { optional Nothing n = 1; }"), reference("via.proto", `import "bad.proto";`),
		reference("loop.proto", `import "loop.proto";`), reference("inner.proto", `message Inner {}`), reference("outer.proto", `import "inner.proto";`),
	}
	const exemptPath = "cmd/protoc-gen-go/testdata/a.proto" // from the library's check of the edition
	references = append(references, reference(exemptPath, serialize(t, &descriptorpb.FileDescriptorProto{Syntax: new("editions"), Edition: descriptorpb.Edition_EDITION_1_TEST_ONLY.Enum()})))
	required := protodesc.ToFileDescriptorProto(parse(t, `edition = "2023"; message M { bool a = 1; }`).file)
	required.MessageType[0].Field[0].Label = descriptorpb.FieldDescriptorProto_LABEL_REQUIRED.Enum()
	unknownOption := &descriptorpb.FileOptions{}
	unknownOption.ProtoReflect().SetUnknown([]byte("\x80\xb5\x18\x01"))
	for text, want := range map[string]string{
		" \n":                                   "line 1, column 1: the schema is empty",
		"message M {\n  optional int32 a 1;\n}": "line 2, column 20: syntax error",
		"\ufeffmessage M {\r\n optional N a = 1;}":                  "line 2, column 11: field M.a: unknown type N",
		proto3 + "\nmessage M { bool a = 1; bool b = 1; }":          "line 2, column 34: message M: fields a and b both have the same tag 1",
		"\nimport \"testdata/orders.proto\";":                       `line 2, column 8: the import "testdata/orders.proto" is not among the references`,
		`import "via.proto";`:                                       `in the reference "bad.proto": line 2, column 22: field B.n: unknown type Nothing`,
		`import "loop.proto";`:                                      `in the reference "loop.proto": line 1, column 8: the import "loop.proto" leads back`,
		`import "outer.proto"; message M { optional Inner i = 1; }`: "line 1, column 44: field M.i: unknown type Inner",
		`option java_package = 1;`:                                  "line 1, column 23: option java_package: expecting string",
		`{"type": "string"}`:                                        "line 1, column 1: syntax error",
		"\n" + strings.Repeat("/* \u00e4 */\t", 100) + "message M { optional N n = 1; }": "line 2, column 822: field M.n: unknown type N",
		`import "` + exemptPath + `";`:                           `in the reference "` + exemptPath + `": in the base64 descriptor: EDITION_1_TEST_ONLY is not supported`,
		serialize(t, required):                                   "in the base64 descriptor: M.a is required or a group",
		"message M { extensions 1 [a = b] }":                     "line 1, column 34: syntax error",
		"option features = {};\nmessage M { optional N n = 1; }": "line 2, column 22: field M.n: unknown type N",
		"AAAA": "in the base64 descriptor: it is no FileDescriptorProto",
		serialize(t, &descriptorpb.FileDescriptorProto{Dependency: []string{"x.proto"}}): `in the base64 descriptor: the import "x.proto" is not among`,
		serialize(t, &descriptorpb.FileDescriptorProto{Options: unknownOption}):          "in the base64 descriptor: an option of the file has the field 50000",
	} {
		if _, err := Parse(t.Context(), schema.Source{Text: text, References: references}); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", text, err, want)
		}
	}
}
