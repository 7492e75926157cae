package schemas

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"reflect"
	"slices"
	"testing"
)

// The records in testdata/serialized.json are from Confluent's serializers for Python. Protobuf
// schemas are tried as these register them, and as text, which most registries make of that.
func TestRecordsOfConfluentsSerializers(t *testing.T) {
	var file struct {
		Records []struct {
			Name         string
			Data, Header []byte
			Want         any
		}
		Answers map[string]map[string]any
		Sources map[string]string
	}
	text, err := os.ReadFile("testdata/serialized.json")
	if err == nil {
		err = json.Unmarshal(text, &file)
	}
	if err != nil || len(file.Records) < 20 {
		t.Fatalf("read %d records, %v; want at least 20", len(file.Records), err)
	}
	for _, form := range []string{"descriptor", "text"} {
		r := startRegistry(t)
		for path, answer := range file.Answers {
			if source := file.Sources[path]; source != "" && form == "text" {
				answer["schema"] = source
			}
			r.schemas[path] = answer
		}
		d := newDecoder(t, Options{URLs: []string{r.URL}})
		for _, record := range file.Records {
			var got any
			text, err := d.DecodePart(t.Context(), Part{Data: record.Data, SchemaHeader: record.Header, Subject: record.Name + "-value"})
			if err != nil || json.Unmarshal(text, &got) != nil || !reflect.DeepEqual(got, record.Want) {
				t.Errorf("%s (%s, header %x): got %s, %v; want %v", record.Name, form, record.Header, text, err, record.Want)
			}
		}
	}
}

// expectWarning checks the text of data, and that it has this one warning, or none for "".
func expectWarning(t *testing.T, o Options, kind, schema, data, want string, warning Reason) {
	t.Helper()
	r := startRegistry(t)
	r.add(1, kind, schema)
	var got []Reason
	o.URLs, o.Warn = []string{r.URL}, func(e *Error) { got = append(got, e.Reason) }
	expectText(t, newDecoder(t, o), withID(1, []byte(data)...), want)
	if warning != HiddenMessage { // all messages but the first one have it
		got = slices.DeleteFunc(got, func(r Reason) bool { return r == HiddenMessage })
	}
	if warning == "" && len(got) > 0 || warning != "" && !slices.Equal(got, []Reason{warning}) {
		t.Errorf("%s: got the warnings %q, want %q", schema, got, warning)
	}
}

func TestFaultsOfAvroSchemasAreIgnored(t *testing.T) {
	for _, c := range []struct{ field, data, want string }{
		{`"type":"string","default":null`, "\x02a", `"a"`},
		{`"type":["null","int"],"default":"null"`, "\x02\x02", `1`},
		{`"type":"int","order":"up","aliases":"g","doc":1`, "\x02", `1`},
		{`"type":{"type":"enum","name":"order-state","symbols":["IN PROGRESS"],"default":"NONE"}`, "\x00", `"IN PROGRESS"`},
		{`"type":{"type":{"type":"int"}}`, "\x02", `1`},
		{`"type":{"type":"bytes","logicalType":"decimal","scale":2}`, "\x02x", `"x"`},
		{`"type":{"type":"bytes","logicalType":"decimal","precision":1,"scale":2}`, "\x02x", `"x"`},
		{`"type":{"type":"fixed","name":"F","size":1,"logicalType":"decimal","precision":3}`, "x", `"x"`},
		{`"type":{"type":"bytes","logicalType":"big-decimal"}`, "\x06\x02\x7b\x04", `1.23`},
		{`"type":{"type":"bytes","logicalType":"big-decimal"}`, "\x06\x02\xff\x03", `-1e2`},
		// Attributes of the type that stand on the field.
		{`"type":["null","long"],"logicalType":"timestamp-millis"`, "\x02\x00", `"1970-01-01T00:00:00Z"`},
		{`"type":"bytes","logicalType":"decimal","precision":4,"scale":1`, "\x02\x0f", `1.5`},
		{`"type":"array","items":"int","default":0`, "\x02\x02\x00", `[1]`},
	} {
		expectWarning(t, Options{}, "AVRO", `{"type":"record","name":"R","fields":[{"name":"f",`+c.field+`}]}`, c.data, `{"f":`+c.want+`}`, "")
	}
}

func TestBranchesOfAvroUnions(t *testing.T) {
	const events = `[{"type":"record","name":"shop.Created","fields":[{"name":"id","type":"int"}]},
		{"type":"record","name":"shop.Deleted","fields":[{"name":"id","type":"int"},{"name":"by","type":["null","string"]}]}]`
	expectWarning(t, Options{}, "AVRO", events, "\x02\x02\x02\x02a", `{"id":1,"by":"a"}`, HiddenBranch)
	expectWarning(t, Options{UnionBranches: true}, "AVRO", events, "\x02\x02\x02\x02a", `{"shop.Deleted":{"id":1,"by":{"string":"a"}}}`, "")
	expectWarning(t, Options{UnionBranches: true}, "AVRO", events, "\x02\x02\x00", `{"shop.Deleted":{"id":1,"by":null}}`, "")
}

func TestProtobufAsConfluentsRegistryWritesIt(t *testing.T) {
	const (
		afterMap = `message M { map<string, string> tags = 1; message A { string a = 1; } message B { string b = 1; int32 n = 2; } }`
		entry    = ` { option map_entry = true; optional string key = 1; optional int32 value = 2; }`
	)
	for _, c := range []struct {
		schema, data, want string
		warning            Reason
	}{
		{`package p; message M { repeated .p.M.MyTagsEntry my_tags = 1; message MyTagsEntry` + entry + ` }`, "\x00" + field(1, field(1, "k")+"\x10\x01"), `{"myTags":{"k":1}}`, ""},
		{`message M { repeated Pair m = 1; message Pair` + entry + ` }`, "\x00" + field(1, field(1, "k")), `{"m":[{"key":"k"}]}`, ""},
		{`message M { repeated MEntry m = 1; message MEntry` + entry + ` message A { int32 a = 1; } }`, "\x04\x00\x02\x08\x01", `{"a":1}`, ""},
		{afterMap, "\x04\x00\x00" + field(1, "x"), `{"a":"x"}`, ""},
		{afterMap, "\x04\x00\x02" + field(1, "x") + "\x10\x01", `{"b":"x","n":1}`, ""},
		{afterMap, "\x04\x00\x02" + field(1, "x"), `{"b":"x","n":0}`, AmbiguousType},
		{`message M {} message N { int32 n = 1; }`, "\x01\x01\x08\x01", `{"n":1}`, ""}, // use.deprecated.format
		{`import "validate/validate.proto"; option (a.b).c = 1; message M { int32 n = 1 [(confluent.field_meta) = { doc: "x" }, json_name = "N"]; }`, "\x00\x08\x01", `{"N":1}`, ""},
		{`import "confluent/types/decimal.proto"; import "confluent/type/variant.proto"; import "confluent/meta.proto";
			message M { confluent.type.Decimal d = 1; confluent.type.Variant v = 2; confluent.Meta m = 3; }`, "\x00" + field(1, field(1, "\x05")+"\x18\x02"), `{"d":{"value":"BQ==","precision":0,"scale":2}}`, ""},
		{`enum E { option allow_alias = true; A = 0; B = 0; } message M { E e = 1; }`, "\x00\x10\x01", `{"e":"A"}`, UnknownFields},
		{`import "google/protobuf/any.proto"; message M { int32 z = 1; map<string, google.protobuf.Any> a = 2; }`,
			"\x00" + field(2, field(1, "k")+field(2, field(1, "x/q.Z")+field(2, "\x08\x01"))), `{"z":0,"a":{"k":{"@type":"x/q.Z","value":"CAE="}}}`, IrregularValue},
		{`import "google/protobuf/timestamp.proto"; message M { repeated google.protobuf.Timestamp t = 1; }`,
			"\x00" + field(1, "") + field(1, "\x08\x80\x80\x80\x80\x80\x30"), `{"t":["1970-01-01T00:00:00Z",{"seconds":"1649267441664"}]}`, IrregularValue},
		{`import "google/protobuf/struct.proto"; message M { google.protobuf.Value v = 1; }`,
			"\x00" + field(1, "\x11\x01\x00\x00\x00\x00\x00\xf8\x7f"), `{"v":{"numberValue":"NaN"}}`, IrregularValue},
	} {
		expectWarning(t, Options{}, "PROTOBUF", `syntax = "proto3"; `+c.schema, c.data, c.want, c.warning)
	}
	expectWarning(t, Options{}, "PROTOBUF", `edition = "2023"; option features.field_presence = IMPLICIT; message M { int32 n = 1; }`, "\x00", `{"n":0}`, "")
}

// Each context of a registry has its own ids and subjects.
func TestSchemasInContexts(t *testing.T) {
	const whole = `{"schema":"[\"null\",\"P\"]","references":[{"name":"P","subject":"part","version":1}]}`
	part := func(symbol string) string {
		return `{"schema":"{\"type\":\"enum\",\"name\":\"P\",\"symbols\":[\"` + symbol + `\"]}"}`
	}
	answers := map[string]string{
		"/schemas/ids/1?": whole, "/subjects/part/versions/1?deleted=true": part("DEFAULT"),
		"/schemas/ids/1?subject=t-value": whole, "/subjects/:.test:part/versions/1?deleted=true": part("TEST"),
		"/schemas/ids/1/versions?deleted=true&subject=t-value": `[{"subject":":.test:t-value","version":1}]`,
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answer, ok := answers[r.URL.Path+"?"+r.URL.Query().Encode()]
		if !ok {
			w.WriteHeader(http.StatusNotFound)
		}
		_, _ = w.Write([]byte(answer)) // fails only if the client has gone
	}))
	defer server.Close()
	d := newDecoder(t, Options{URLs: []string{server.URL}})
	for subject, want := range map[string]string{"t-value": `"TEST"`, "other-value": `"DEFAULT"`} {
		if got, err := d.DecodePart(t.Context(), Part{Data: withID(1, 2, 0), Subject: subject}); err != nil || string(got) != want {
			t.Errorf("%s: got %s, %v; want %s", subject, got, err, want)
		}
	}
}

// No schema makes the decoder panic.
func FuzzSchemas(f *testing.F) {
	f.Add(`{"type":"record","name":"R","fields":[{"name":"f","type":["null","bytes"],"logicalType":"big-decimal"},{"name":"e","type":"array","items":"R"}]}`, []byte("\x02\x06\x02\x7b\x04\x00"))
	f.Add(`message M { repeated MEntry m = 1; message MEntry { option map_entry = true; string key = 1; M value = 2; } map<int32, M> n = 2 [(a) = 1]; }`, []byte("\x00\x0a\x00"))
	f.Fuzz(func(t *testing.T, schema string, data []byte) {
		if decode, err := newAvroDecoder(schema, nil, output{unionBranches: len(data)%2 == 0, isExact: len(data)%3 == 0}); err == nil {
			checkText(t, decode, data)
		}
		if decode, err := newProtobufDecoder(t.Context(), `syntax = "proto3"; `+schema, nil, output{isExact: len(data)%2 == 0}); err == nil {
			checkText(t, decode, data)
		}
	})
}
