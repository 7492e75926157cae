package protobuf

import (
	"encoding/base64"
	"errors"
	"math/rand/v2"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

var fuzzReferences = []schema.Reference{reference("lib.proto", `package lib; message L { optional L l = 1; extensions 5 to 9; } enum E { A = 1; }`)}

// smallSchemas are seeds that are short enough for changes to hit what matters.
var smallSchemas = []string{
	proto3 + `message M { repeated MEntry m = 1; message MEntry { option map_entry = true; optional string key = 1; M value = 2; } message N {} }`,
	proto3 + `package a.b; option (x.y).z = { a: [1, -2.5] b < c: "d" > [e.f]: -inf }; message M { optional M a = 1 [(confluent.field_meta).tags = "t"]; }`,
	`import "lib.proto"; message M { required lib.E e = 1 [default = A]; oneof o { group G = 2 {} lib.L l = 3; } } extend lib.L { optional float f = 5 [default = 1e9]; }`,
	`edition = "2023"; message M { M m = 1 [features.message_encoding = DELIMITED]; map<int32, string> s = 2; reserved r; } service S { rpc R(M) returns (stream M); }`,
}

// parseFuzzed returns nil for a text that is refused.
func parseFuzzed(t *testing.T, text string) *Schema {
	s, err := Parse(t.Context(), schema.Source{Text: text, References: fuzzReferences})
	if errors.Is(err, errCompilerPanic) {
		t.Fatalf("%q: got %v, want an error that names the cause", text, err)
	}
	if err != nil {
		return nil
	}
	return s.(*Schema)
}

func FuzzText(f *testing.F) {
	for _, text := range smallSchemas {
		f.Add(text)
	}
	for _, name := range examples {
		f.Add(example(f, name))
	}
	f.Fuzz(func(t *testing.T, text string) {
		if s := parseFuzzed(t, text); s != nil {
			checkForms(t, s, fuzzReferences...)
		}
	})
}

func FuzzDescriptor(f *testing.F) {
	for _, text := range smallSchemas {
		f.Add(parse(f, text, fuzzReferences...).descriptor)
	}
	for _, name := range examples {
		f.Add(parse(f, example(f, name)).descriptor)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		if s := parseFuzzed(t, base64.StdEncoding.EncodeToString(data)); s != nil {
			checkForms(t, s, fuzzReferences...)
		}
	})
}

// A schema reads itself, and a compatible reader reads random values of the writer.
func FuzzCompatibility(f *testing.F) {
	for _, text := range smallSchemas {
		f.Add(text, text, uint64(1))
	}
	f.Fuzz(func(t *testing.T, readerText, writerText string, seed uint64) {
		reader, writer := parseFuzzed(t, readerText), parseFuzzed(t, writerText)
		if reader == nil || writer == nil {
			return
		}
		expectProblem(t, "itself", reader, reader, "")
		if problems(t, reader, writer) != nil || writer.Name() == "" {
			return
		}
		d, err := reader.findByName(writer.Name())
		if err != nil { // a group, which may be removed with its field
			return
		}
		data, isValid := randomData(t, writer, seed)
		if err := reader.Validate(pathOf(d), data); isValid && err != nil {
			t.Fatalf("%q: got %v, want that the reader accepts it", data, err)
		}
	})
}

// Validate accepts only what the runtime reads, and all that it reads without unknown fields and writes.
func FuzzValidate(f *testing.F) {
	var schemas []*Schema
	for i, name := range examples {
		s := parse(f, example(f, name))
		schemas = append(schemas, s)
		for seed := range uint64(5) {
			data, _ := randomData(f, s, seed)
			f.Add(uint8(i), data)
		}
	}
	f.Fuzz(func(t *testing.T, choice uint8, data []byte) {
		s := schemas[int(choice)%len(schemas)]
		if path, rest, ok := CutMessagePath(data); ok {
			_ = s.Validate(path, rest) // any verdict will do, but no panic
		}
		m, runtimeErr := readWithRuntime(t, s, "", data)
		if err := s.Validate(nil, data); err == nil && runtimeErr != nil {
			t.Fatalf("%q is valid, want the runtime's verdict: %v", data, runtimeErr)
		}
		messages := 0
		eachMessage(m, func(m protoreflect.Message) {
			m.SetUnknown(nil)
			messages++
		})
		if runtimeErr == nil && messages < schema.MaxDepth/2 {
			if err := s.Validate(nil, marshal(t, m)); err != nil {
				t.Fatalf("%q: got %v, want that it is valid as the runtime writes it", data, err)
			}
		}
	})
}

func marshal(t testing.TB, m protoreflect.Message) []byte {
	data, err := proto.MarshalOptions{AllowPartial: true, Deterministic: true}.Marshal(m.Interface())
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// randomData returns a value of the first message. It is not valid if required fields form a cycle.
func randomData(t testing.TB, s *Schema, seed uint64) (data []byte, isValid bool) {
	m := dynamicpb.NewMessage(s.file.Messages().Get(0))
	fillRandomly(rand.New(rand.NewPCG(seed, 0)), m, 2)
	return marshal(t, m), proto.CheckInitialized(m) == nil
}
