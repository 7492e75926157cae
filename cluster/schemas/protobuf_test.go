package schemas

import (
	"encoding/base64"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/kraftgo/kraftgo/cluster/schemas/protobuf"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

// field returns a field of the kinds bytes, string and message.
func field(n protowire.Number, data string) string {
	return string(protowire.AppendString(protowire.AppendTag(nil, n, protowire.BytesType), data))
}

// varintField returns a field that is a whole number, a truth value or an enum.
func varintField(n protowire.Number, value uint64) string {
	return string(protowire.AppendVarint(protowire.AppendTag(nil, n, protowire.VarintType), value))
}

const orderProto = `syntax = "proto3";
package shop;
import "google/protobuf/timestamp.proto";
import "google/protobuf/any.proto";
import "common/money.proto";
message Other { string text = 1; }
message Order {
  message Line { string sku = 1; int32 count = 2; message Deep { bool yes = 1; } }
  enum State { NEW = 0; PAID = 1; }
  int64 order_id = 1;
  State state = 2;
  repeated Line lines = 3;
  google.protobuf.Timestamp made = 4;
  common.Money price = 5;
  google.protobuf.Any more = 6;
  optional string note = 7;
  map<string, bytes> parts = 8;
}
`

func orderRegistry(t *testing.T) *testRegistry {
	t.Helper()
	r := startRegistry(t)
	r.addVersion("units", 1, "PROTOBUF", `syntax = "proto3"; package common; enum Unit { EUR = 0; USD = 1; }`)
	r.addVersion("money", 3, "PROTOBUF", `syntax = "proto3"; package common; import "common/unit.proto"; message Money { Unit unit = 1; uint32 cents = 2; }`,
		reference{"common/unit.proto", "units", 1})
	r.add(1, "PROTOBUF", orderProto, reference{"common/money.proto", "money", 3})
	return r
}

func TestProtobuf(t *testing.T) {
	d := newDecoder(t, Options{URLs: []string{orderRegistry(t).URL}})
	order := varintField(1, 5) + varintField(2, 1) + field(3, field(1, "a<b")+varintField(2, 3)) + field(4, varintField(1, 1_728_000_000)) + field(5, varintField(1, 1)+varintField(2, 250)) +
		field(6, field(1, "type.googleapis.com/shop.Other")+field(2, field(1, "inside"))) + field(8, field(1, "k")+field(2, "\x00"))
	// The path of the message type comes first: its length, and then a place for each level. These
	// numbers are zigzag varints, so \x02 stands for 1, and \x04 for 2. A lone 0 stands for the
	// first type in the file.
	expectText(t, d, withID(1, []byte("\x02\x02"+order)...),
		`{"orderId":"5","state":"PAID","lines":[{"sku":"a<b","count":3}],"made":"2024-10-04T00:00:00Z","price":{"unit":"USD","cents":250},`+
			`"more":{"@type":"type.googleapis.com/shop.Other","text":"inside"},"parts":{"k":"AA=="}}`)
	expectText(t, d, withID(1, []byte("\x02\x02")...), `{"orderId":"0","state":"NEW","lines":[],"parts":{}}`)
	expectText(t, d, withID(1, []byte("\x00"+field(1, "first"))...), `{"text":"first"}`)
	expectText(t, d, withID(1, []byte("\x04\x02\x00"+field(1, "nested"))...), `{"sku":"nested","count":0}`)
	expectText(t, d, withID(1, []byte("\x06\x02\x00\x00"+varintField(1, 1))...), `{"yes":true}`)

	expectReason(t, d, withID(1), Unfit, "which message")
	expectReason(t, d, withID(1, 0x02, 0x08), Unfit, "message [4] of the schema, which does not exist")
	expectReason(t, d, withID(1, 0x02, 0x01), Unfit, "message [-1] of the schema, which does not exist")
	expectReason(t, d, withID(1, 0, 0xff), Unfit, "does not fit schema 1")

	twoKeys := field(8, field(1, "k")+varintField(1, 1))
	expectReason(t, d, withID(1, []byte("\x02\x02"+twoKeys)...), Unfit, "does not fit schema 1")
	expectReason(t, d, withID(1, []byte("\x02\x02"+field(6, field(1, "x/shop.Order")+field(2, twoKeys)))...), Unfit, "does not fit schema 1")
}

func TestProtobufSchemas(t *testing.T) {
	r := orderRegistry(t)
	r.add(2, "PROTOBUF", `syntax = "proto3"; import "bank/money.proto"; message M { bank.Money m = 1; }`)
	r.add(3, "PROTOBUF", `syntax = "proto3"; message M { Nothing x = 1; }`)
	r.add(4, "PROTOBUF", `syntax = "proto3"; enum E { A = 0; }`)
	r.add(5, "PROTOBUF", `syntax = "proto2"; message M { required int32 a = 1; optional int32 b = 2 [default = 7]; extensions 10 to 20; } extend M { optional string more = 10; }`)
	d := newDecoder(t, Options{URLs: []string{r.URL}})
	expectReason(t, d, withID(2, 0), Unusable, "bank/money.proto")
	expectReason(t, d, withID(3, 0), Unusable, "Nothing")
	expectReason(t, d, withID(4, 0), Unfit, "does not exist")
	expectText(t, d, withID(5, []byte("\x00"+field(10, "x"))...), `{"[more]":"x"}`)

	// A registry may also have the files that come with Protobuf.
	r.addVersion("time", 1, "PROTOBUF", `syntax = "proto3"; package google.protobuf; message Timestamp { int64 seconds = 1; int32 nanos = 2; }`)
	r.add(6, "PROTOBUF", `syntax = "proto3"; import "google/protobuf/timestamp.proto"; message M { google.protobuf.Timestamp at = 1; }`, reference{"google/protobuf/timestamp.proto", "time", 1})
	expectText(t, d, withID(6, []byte("\x00"+field(1, ""))...), `{"at":"1970-01-01T00:00:00Z"}`)
}

// Confluent's serializer for Python registers descriptors in base64.
func TestProtobufDescriptor(t *testing.T) {
	coded := func(file *descriptorpb.FileDescriptorProto) string {
		data, err := proto.Marshal(file)
		if err != nil {
			t.Fatal(err)
		}
		return base64.StdEncoding.EncodeToString(data)
	}
	r := startRegistry(t)
	r.addVersion("wrappers", 1, "PROTOBUF", coded(protodesc.ToFileDescriptorProto(wrapperspb.File_google_protobuf_wrappers_proto)))
	r.add(1, "PROTOBUF", coded(protodesc.ToFileDescriptorProto(structpb.File_google_protobuf_struct_proto)))
	r.add(2, "PROTOBUF", `syntax = "proto3"; import "other/wrappers.proto"; message M { google.protobuf.BoolValue a = 1; }`, reference{"other/wrappers.proto", "wrappers", 1})
	d := newDecoder(t, Options{URLs: []string{r.URL}})
	expectText(t, d, withID(1, []byte("\x00"+field(1, field(1, "k")+field(2, varintField(4, 1))))...), `{"k":true}`)
	expectText(t, d, withID(2, []byte("\x00"+field(1, varintField(1, 1)))...), `{"a":true}`)
}

// A few bytes can stand for much text. If messages of the type google.protobuf.Any are nested, the
// library copies the innermost data once for each level.
func TestProtobufBombs(t *testing.T) {
	r := startRegistry(t)
	r.add(1, "PROTOBUF", `syntax = "proto3"; message M { repeated M m = 1; bool `+strings.Repeat("n", 1<<20)+` = 2; }`)
	d := newDecoder(t, Options{URLs: []string{r.URL}})
	expectReason(t, d, withID(1, []byte("\x00"+strings.Repeat(field(1, ""), 1000))...), TooLarge, "256 MiB")

	r.add(2, "PROTOBUF", `syntax = "proto3"; import "google/protobuf/any.proto"; message M { google.protobuf.Any any = 1; }`)
	inner := ""
	for range 1000 {
		inner = field(1, "x/google.protobuf.Any") + field(2, inner)
	}
	expectReason(t, d, withID(2, []byte("\x00"+field(1, inner))...), Unfit, "too many google.protobuf.Any")
	deep := ""
	for range 20_000 {
		deep = field(1, deep)
	}
	expectReason(t, d, withID(1, []byte("\x00"+deep)...), Unfit, "does not fit schema 1")
}

func FuzzProtobuf(f *testing.F) {
	decode, err := newProtobufDecoder(f.Context(), orderProto+`message Rest { repeated Rest rest = 1; google.protobuf.Any any = 2; float f = 3; double d = 4; map<int32, Order> orders = 5;
		oneof choice { fixed32 a = 6; sfixed64 b = 7; sint64 c = 8; } google.protobuf.Timestamp at = 9; }`,
		[]source{{"common/money.proto", `syntax = "proto3"; package common; message Money { uint32 cents = 2; }`}}, output{})
	if err != nil {
		f.Fatal(err)
	}
	f.Add([]byte("\x00" + field(1, "text")))
	f.Add([]byte("\x02\x02" + varintField(1, 5) + field(4, varintField(1, 9)) + field(6, field(1, "x/shop.Order")+field(2, varintField(1, 1)))))
	f.Add([]byte("\x02\x04" + field(1, field(5, varintField(1, 1)+field(2, ""))) + varintField(8, 3)))
	f.Fuzz(func(t *testing.T, data []byte) { checkText(t, decode, data) })
}

// Package protobuf encodes what the decoder prints, also values for which Protobuf's JSON has no text.
func TestPrintedProtobufIsEncodedAgain(t *testing.T) {
	const text = `syntax = "proto3"; import "google/protobuf/any.proto"; import "google/protobuf/timestamp.proto"; import "google/protobuf/duration.proto";
		import "google/protobuf/field_mask.proto";
		message M { int64 n = 1; repeated google.protobuf.Timestamp times = 2; map<bool, google.protobuf.Any> flags = 3; map<sint64, M> more = 4;
			google.protobuf.Duration span = 5; google.protobuf.FieldMask mask = 6; bytes raw = 7; E e = 8; double d = 9; } enum E { A = 0; }`
	decode, err := newProtobufDecoder(t.Context(), text, nil, output{})
	if err != nil {
		t.Fatal(err)
	}
	s, err := protobuf.Parse(t.Context(), schema.Source{Text: text})
	if err != nil {
		t.Fatal(err)
	}
	far := varintField(1, 1<<50)
	inAny := func(url, value string) string {
		return field(3, varintField(1, 1)+field(2, field(1, url)+field(2, value)))
	}
	for _, want := range []string{
		varintField(1, 1<<60) + field(2, varintField(1, 5)) + field(7, "\xff") + varintField(8, 9) + "\x49\x00\x00\x00\x00\x00\x00\xf0\x7f",
		varintField(1, 3) + field(2, "") + field(2, far+varintField(2, 7)),
		field(4, varintField(1, 3)+field(2, field(5, far))),
		field(6, field(1, "notSnake")),
		inAny("x/M", varintField(1, 1)),
		inAny("x/M", field(2, far)),
		inAny("x/Unknown", "\x08\x01"),
	} {
		printed, err := decode([]byte("\x00" + want))
		if err != nil {
			t.Fatal(err)
		}
		if _, got, err := s.Encode("", printed); err != nil || string(got) != want {
			t.Errorf("%s: got %q, %v; want %q", printed, got, err, want)
		}
	}
}
