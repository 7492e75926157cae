package compatibility

import (
	"fmt"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

func TestSkeletonsFitTheirSchemas(t *testing.T) {
	for _, c := range []struct {
		format     schema.Format
		text, want string
	}{
		{schema.Avro, `{"type":"record","name":"R","fields":[{"name":"id","type":"long"},{"name":"state","type":{"type":"enum","name":"E","symbols":["A","B"]},"default":"B"},
			{"name":"at","type":{"type":"long","logicalType":"timestamp-millis"}},{"name":"note","type":["null","string"],"default":null},{"name":"must","type":["null","string"]},
			{"name":"next","type":["null","R"]},{"name":"all","type":{"type":"array","items":"R"}},{"name":"tags","type":{"type":"array","items":"boolean"}},
			{"name":"hash","type":{"type":"fixed","name":"F","size":2}},{"name":"more","type":{"type":"map","values":"int"}}]}`,
			`{"id":0,"state":"B","at":"1970-01-01T00:00:00Z","note":null,"must":"","next":null,"all":[],"tags":[false],"hash":"AAA=","more":{}}`},
		{schema.Protobuf, `syntax = "proto3"; import "google/protobuf/timestamp.proto"; message M { int64 order_id = 1; M next = 2; repeated N items = 3; map<string, int32> more = 4;
			oneof either { string a = 5; string b = 6; } google.protobuf.Timestamp at = 7; E state = 8; } message N { bool ok = 1; } enum E { NEW = 0; }`,
			`{"orderId":0,"items":[{"ok":false}],"more":{},"a":"","at":"1970-01-01T00:00:00Z","state":"NEW"}`},
		{schema.JSON, `{"type":"object","properties":{"id":{"type":"integer"},"state":{"enum":["A","B"]},"all":{"type":"array","items":{"$ref":"#"}},"money":{"$ref":"#/definitions/m"}},
			"definitions":{"m":{"oneOf":[{"type":"object","properties":{"unit":{"type":["null","string"]}}},{"type":"null"}]}}}`,
			`{"all":[],"id":0,"money":{"unit":""},"state":"A"}`},
	} {
		s, err := Parse(t.Context(), schema.Source{Format: c.format, Text: c.text})
		if err != nil {
			t.Fatal(err)
		}
		got := s.Skeleton("")
		if _, _, err := s.Encode("", got); string(got) != c.want || err != nil {
			t.Errorf("%s: got %s (%v), want %s", c.format, got, err, c.want)
		}
	}
}

// Each type has the one before it twice, so a full skeleton would have a billion values.
func TestAHugeSkeletonIsLeftOut(t *testing.T) {
	avro, protobuf, definitions := `{"type":"record","name":"T0","fields":[]}`, "message T0 {}", `"T0":{}`
	for i := 1; i <= 30; i++ {
		avro = fmt.Sprintf(`{"type":"record","name":"T%d","fields":[{"name":"a","type":%s},{"name":"b","type":"T%d"}]}`, i, avro, i-1)
		protobuf = fmt.Sprintf("message T%d { T%d a = 1; T%[2]d b = 2; } %s", i, i-1, protobuf)
		definitions += fmt.Sprintf(`,"T%d":{"properties":{"a":{"$ref":"#/definitions/T%d"},"b":{"$ref":"#/definitions/T%[2]d"}}}`, i, i-1)
	}
	for format, text := range map[schema.Format]string{
		schema.Avro: avro, schema.Protobuf: `syntax = "proto3"; ` + protobuf, schema.JSON: `{"$ref":"#/definitions/T30","definitions":{` + definitions + `}}`,
	} {
		s, err := Parse(t.Context(), schema.Source{Format: format, Text: text})
		if err != nil {
			t.Fatal(err)
		}
		if got := s.Skeleton(""); got != nil {
			t.Errorf("%s: got a skeleton of %d bytes, want none", format, len(got))
		}
	}
}
