package schemas

import (
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/schemas/compatibility"
	"github.com/kraftgo/kraftgo/cluster/schemas/internal/schematest"
	"github.com/kraftgo/kraftgo/cluster/schemas/protobuf"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

const withWellKnown = `syntax = "proto3"; import "google/protobuf/any.proto"; import "google/protobuf/struct.proto"; import "google/protobuf/timestamp.proto";
	message M { int32 n = 1; M m = 2; google.protobuf.Any a = 3; google.protobuf.Value v = 4; google.protobuf.Timestamp t = 5; }`

func TestExactTextIsEncodedAsTheSameData(t *testing.T) {
	const unknown = "\x48\x01"
	for _, c := range []struct {
		format              schema.Format
		schema, data, exact string
		warning             Reason // about the usual text
	}{
		{schema.Avro, `"bytes"`, "9f3c", `{"@text":"9f3c"}`, AmbiguousBytes},
		{schema.Avro, `["null","bytes"]`, "\x02\x06\xf5\xfd\xdc", `{"@base64":"9f3c"}`, ""},
		{schema.Avro, `["int","long"]`, "\x02\x02", `{"long":1}`, HiddenBranch},
		{schema.Avro, `["int","string"]`, "\x00\x02", `{"int":1}`, ""},
		{schema.Avro, `["null",{"type":"array","items":["null","int"]}]`, "\x02\x02\x02\x02\x00", `[1]`, ""},
		{schema.JSON, `{}`, `["\ud83d",1.10,12345678901234567890]`, `["\ud83d",1.10,12345678901234567890]`, ""},
		{schema.Protobuf, `message A {} message B {}`, "\x02\x02", `{"@message":"B"}`, HiddenMessage},
		{schema.Protobuf, `message M { map<int32, int32> m = 1; message A {} }`, "\x04\x00\x00", `{"@message":"M.A","@indexes":[0,0]}`, HiddenMessage},
		{schema.Protobuf, `message M { optional string s = 1 [json_name = "@message"]; }`, "\x00" + field(1, "x"), `{"@message":"x"}`, ""},
		{schema.Protobuf, `syntax = "proto3"; package google.protobuf; message StringValue { string value = 1; }`, "\x00" + field(1, "x"), `{"@message":"google.protobuf.StringValue","@value":"x"}`, ""},
		{schema.Protobuf, withWellKnown, "\x00\x08\x01" + field(2, unknown), `{"@message":"M","n":1,"m":{"@raw":"SAE="}}`, UnknownFields},
		{schema.Protobuf, withWellKnown, "\x00" + field(3, field(1, "/M")+field(2, unknown)), `{"@message":"M","a":{"@type":"/M","@value":{"@raw":"SAE="}}}`, UnknownFields},
		{schema.Protobuf, withWellKnown, "\x00" + field(3, field(1, "/X")+field(2, unknown)), `{"@message":"M","a":{"@type":"/X","value":"SAE="}}`, IrregularValue},
		{schema.Protobuf, withWellKnown, "\x00" + field(4, ""), `{"@message":"M","@raw":"IgA="}`, IrregularValue},
		{schema.Protobuf, withWellKnown, "\x00" + field(5, "\x08\x80\x80\x80\x80\x80\x20"), `{"@message":"M","t":{"seconds":"1099511627776"}}`, IrregularValue},
	} {
		source := schema.Source{Format: c.format, Text: c.schema}
		var warning Reason
		usual := newDecoder(t, Options{Transport: schematest.Registry(source), Warn: func(e *Error) { warning = e.Reason }})
		if _, err := usual.Decode(t.Context(), schematest.Framed([]byte(c.data))); err != nil || warning != c.warning {
			t.Errorf("%s: the usual text has the warning %q (%v), want %q", c.exact, warning, err, c.warning)
		}
		expectWarning(t, Options{Exact: true}, string(c.format), c.schema, c.data, c.exact, "")
		if got, err := encodeText(t, source, c.exact); got != c.data {
			t.Errorf("%s is encoded as %q (%v), want %q", c.exact, got, err, c.data)
		}
	}
	expectWarning(t, Options{Exact: true}, "AVRO", `"string"`, "\x02\xff", `"\ufffd"`, AlteredValue)
}

func encodeText(t *testing.T, source schema.Source, text string) (string, error) {
	t.Helper()
	parsed, err := compatibility.Parse(t.Context(), source)
	if err != nil {
		t.Fatal(err)
	}
	path, data, err := parsed.Encode("", []byte(text))
	if source.Format == schema.Protobuf {
		data = append(protobuf.AppendMessagePath(nil, path), data...)
	}
	return string(data), err
}

func TestErrorsInExactTextNameTheirCause(t *testing.T) {
	for text, want := range map[string]string{
		`{"@raw":"SAE=","m":{"n":"x"}}`: "invalid value for int32",
		`{"@raw":"SA=="}`:               "leave it as it was printed",
		`{"@message":"Other"}`:          "no message Other",
		`{"@message":1}`:                "as a string",
		`{"@message":"M","@indexes":1}`: "a list of numbers",
	} {
		if _, err := encodeText(t, schema.Source{Format: schema.Protobuf, Text: withWellKnown}, text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", text, err, want)
		}
	}
}
