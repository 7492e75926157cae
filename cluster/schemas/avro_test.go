package schemas

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
)

// Avro writes whole numbers in the same way as package binary does.
func encodeInt(n int64) []byte { return binary.AppendVarint(nil, n) }

// join returns all parts in one slice. A string is written with its length before it, as Avro does
// it.
func join(parts ...any) (out []byte) {
	for _, part := range parts {
		switch part := part.(type) {
		case string:
			out = append(append(out, encodeInt(int64(len(part)))...), part...)
		case int:
			out = append(out, encodeInt(int64(part))...)
		case byte:
			out = append(out, part)
		case []byte:
			out = append(out, part...)
		}
	}
	return out
}

// decoderForAvro returns a decoder whose registry has the given schema, with id 1.
func decoderForAvro(t *testing.T, schema string) *Decoder {
	t.Helper()
	r := startRegistry(t)
	r.add(1, "AVRO", schema)
	return newDecoder(t, Options{URLs: []string{r.URL}})
}

// Fields keep the order of the schema. A value of a union is printed alone, without the name of its
// type.
func TestAvroRecord(t *testing.T) {
	d := decoderForAvro(t, `{"type":"record","name":"Order","namespace":"shop","fields":[
		{"name":"id","type":"long"},
		{"name":"customer","type":["null","string"]},
		{"name":"note","type":["null","string"]},
		{"name":"state","type":{"type":"enum","name":"State","symbols":["NEW","PAID"]}},
		{"name":"lines","type":{"type":"array","items":{"type":"record","name":"Line","fields":[{"name":"sku","type":"string"},{"name":"count","type":"int"}]}}},
		{"name":"labels","type":{"type":"map","values":"boolean"}},
		{"name":"first","type":["null","Line"]},
		{"name":"weight","type":"float"},
		{"name":"share","type":"double"},
		{"name":"next","type":["null","Order"]}]}`)
	line := join("a<b", 3)
	order := join(1<<53+1, 1, "J\xc3\xb6rg", 0, 1, 1, line, 0, 2, "b", byte(1), "a", byte(0), 0, 1, line,
		binary.LittleEndian.AppendUint32(nil, math.Float32bits(0.1)), binary.LittleEndian.AppendUint64(nil, math.Float64bits(math.Inf(-1))))
	want := `{"id":9007199254740993,"customer":"J` + "\xc3\xb6" + `rg","note":null,"state":"PAID","lines":[{"sku":"a<b","count":3}],` +
		`"labels":{"a":false,"b":true},"first":{"sku":"a<b","count":3},"weight":0.1,"share":"-Infinity","next":`
	expectText(t, d, withID(1, join(order, 0)...), want+"null}")
	expectText(t, d, withID(1, join(order, 1, order, 0)...), want+want+"null}}")

	expectReason(t, d, withID(1, order...), Unfit, "does not fit schema 1")
	expectReason(t, d, withID(1, join(order, 0, 0)...), Unfit, "1 bytes are left over")
	expectReason(t, d, withID(1, join(order, 5)...), Unfit, "does not fit schema 1")
	expectReason(t, d, withID(1), Unfit, "does not fit schema 1")
}

func TestAvroLogicalTypes(t *testing.T) {
	const day = 20_000 // 2024-10-04
	for _, c := range []struct {
		schema string
		data   []byte
		want   string
	}{
		{`{"type":"int","logicalType":"date"}`, join(day), `"2024-10-04"`},
		{`{"type":"int","logicalType":"date"}`, join(-1), `"1969-12-31"`},
		{`{"type":"int","logicalType":"date"}`, join(math.MaxInt32), `2147483647`},
		{`{"type":"int","logicalType":"time-millis"}`, join(3_723_004), `"01:02:03.004"`},
		{`{"type":"int","logicalType":"time-millis"}`, join(-5), `-5`},
		{`{"type":"long","logicalType":"time-micros"}`, join(86_399_999_999), `"23:59:59.999999"`},
		{`{"type":"long","logicalType":"timestamp-millis"}`, join(day * 86_400_000), `"2024-10-04T00:00:00Z"`},
		{`{"type":"long","logicalType":"timestamp-millis"}`, join(-1), `"1969-12-31T23:59:59.999Z"`},
		{`{"type":"long","logicalType":"timestamp-millis"}`, join(math.MaxInt64), `9223372036854775807`},
		{`{"type":"long","logicalType":"timestamp-micros"}`, join(day*86_400_000_000 + 5), `"2024-10-04T00:00:00.000005Z"`},
		{`{"type":"long","logicalType":"timestamp-nanos"}`, join(math.MinInt64), `"1677-09-21T00:12:43.145224192Z"`},
		{`{"type":"long","logicalType":"local-timestamp-millis"}`, join(day*86_400_000 + 1), `"2024-10-04T00:00:00.001"`},
		{`["null",{"type":"long","logicalType":"timestamp-millis"}]`, join(1, 0), `"1970-01-01T00:00:00Z"`},
		{`{"type":"bytes","logicalType":"decimal","precision":9,"scale":2}`, join("\x04\xd2"), `12.34`},
		{`{"type":"bytes","logicalType":"decimal","precision":9,"scale":2}`, join("\xff"), `-0.01`},
		{`{"type":"bytes","logicalType":"decimal","precision":9,"scale":2}`, join("\x64"), `1.00`},
		{`{"type":"bytes","logicalType":"decimal","precision":9,"scale":2}`, join(""), `0.00`},
		{`{"type":"bytes","logicalType":"decimal","precision":9}`, join("\x80\x00"), `-32768`},
		{`{"type":"bytes","logicalType":"decimal","precision":900,"scale":900}`, join("\x07"), `7e-900`},
		{`{"type":"fixed","name":"f","size":3,"logicalType":"decimal","precision":5,"scale":1}`, []byte{0, 0, 15}, `1.5`},
		{`{"type":"string","logicalType":"uuid"}`, join("4dc1ab52-0000-4000-8000-000000000001"), `"4dc1ab52-0000-4000-8000-000000000001"`},
		{`{"type":"fixed","name":"u","size":16,"logicalType":"uuid"}`, []byte("\x4d\xc1\xab\x52\x00\x00\x40\x00\x80\x00\x00\x00\x00\x00\x00\x01"), `"4dc1ab52-0000-4000-8000-000000000001"`},
		{`{"type":"fixed","name":"d","size":12,"logicalType":"duration"}`, []byte("\x0e\x00\x00\x00\x03\x00\x00\x00\xdc\x05\x00\x00"), `"P1Y2M3DT1.500S"`},
		{`{"type":"long","logicalType":"of-this-company"}`, join(5), `5`},
		{`"bytes"`, []byte("a text\n"), `"a text\n"`},
		{`"bytes"`, []byte("\x00\x01"), `"AAE="`},
		{`{"type":"fixed","name":"f","size":2}`, []byte("\xff\xfe"), `"//4="`},
		{`"null"`, nil, `null`},
		{`"double"`, binary.LittleEndian.AppendUint64(nil, math.Float64bits(math.NaN())), `"NaN"`},
		{`"double"`, binary.LittleEndian.AppendUint64(nil, math.Float64bits(1e-9)), `1e-09`},
		{`"string"`, join("\xff"), "\"\\ufffd\""},
	} {
		expectText(t, decoderForAvro(t, c.schema), withID(1, c.data...), c.want)
	}
}

// A schema may use types that other subjects define. The schemas of these subjects may use types of
// still other subjects. Here two types need the same third type, and one subject defines two types.
func TestAvroReferences(t *testing.T) {
	r := startRegistry(t)
	r.addVersion("payment", 2, "AVRO", `{"type":"record","name":"Payment","namespace":"bank","fields":[{"name":"time","type":{"type":"long","logicalType":"timestamp-millis"}}]}`)
	r.addVersion("both", 1, "AVRO", `{"type":"record","name":"Outer","namespace":"x","fields":[{"name":"p","type":"bank.Payment"},{"name":"in","type":{"type":"record","name":"Inner","fields":[]}}]}`,
		reference{"bank.Payment", "payment", 2})
	r.add(1, "AVRO", `{"type":"record","name":"Main","fields":[{"name":"a","type":"x.Outer"},{"name":"b","type":"x.Inner"},{"name":"c","type":"bank.Payment"}]}`,
		reference{"x.Outer", "both", 1}, reference{"x.Inner", "both", 1}, reference{"bank.Payment", "payment", 2})
	d := newDecoder(t, Options{URLs: []string{r.URL}})
	expectText(t, d, withID(1, 0, 2), `{"a":{"p":{"time":"1970-01-01T00:00:00Z"},"in":{}},"b":{},"c":{"time":"1970-01-01T00:00:00.001Z"}}`)

	r.add(2, "AVRO", `{"type":"array","items":"x.Gone"}`, reference{"x.Gone", "gone", 4})
	expectReason(t, d, withID(2, 0), NotFound, "schema 2 refers to version 4 of gone, which is not in the registry")
	r.add(3, "AVRO", `{"type":"array","items":"x.Unknown"}`)
	expectReason(t, d, withID(3, 0), Unusable, "x.Unknown")
	r.addVersion("circle", 1, "AVRO", `{"type":"array","items":"x.Circle"}`, reference{"x.Circle", "circle", 1})
	r.add(4, "AVRO", `{"type":"array","items":"x.Circle"}`, reference{"x.Circle", "circle", 1})
	expectReason(t, d, withID(4, 0), Unusable, "x.Circle")
}

// Some values take no bytes, such as null. So a few bytes can be an array of any number of them,
// and such an array must not fill the memory.
func TestAvroBombs(t *testing.T) {
	wait.Long(t)
	d := decoderForAvro(t, `{"type":"array","items":{"type":"array","items":"null"}}`)
	bomb := func(arrays int) []byte {
		return withID(1, join(arrays, bytes.Repeat(join(4096, 0), arrays), 0)...)
	}
	expectReason(t, d, bomb(50_000), TooLarge, "far more values than bytes")
	// The limit grows with the data, and so the library's fixed one comes first here.
	expectReason(t, d, bomb(100_000), Unfit, "zero-byte items")
	expectText(t, d, withID(1, join(1, 2, 0, 0)...), `[[null,null]]`)

	// Each record has two of the next kind, and the last one has no fields.
	schema := `{"type":"record","name":"R40","fields":[]}`
	for i := 39; i > 0; i-- {
		schema = fmt.Sprintf(`{"type":"record","name":"R%d","fields":[{"name":"a","type":%s},{"name":"b","type":"R%d"}]}`, i, schema, i+1)
	}
	expectReason(t, decoderForAvro(t, schema), withID(1), TooLarge, "far more values than bytes")

	// The text has the long name of the field once for each record.
	long := strings.Repeat("n", 1<<20)
	d = decoderForAvro(t, `{"type":"array","items":{"type":"record","name":"R","fields":[{"name":"`+long+`","type":"boolean"}]}}`)
	expectReason(t, d, withID(1, join(1000, make([]byte, 1000), 0)...), TooLarge, "256 MiB")
}

func FuzzAvro(f *testing.F) {
	decode, err := newAvroDecoder(`{"type":"record","name":"R","fields":[
		{"name":"u","type":["null","string","long",{"type":"array","items":["null","R"]},{"type":"map","values":"R"},"double"]},
		{"name":"t","type":{"type":"long","logicalType":"timestamp-micros"}},
		{"name":"d","type":{"type":"bytes","logicalType":"decimal","precision":50,"scale":30}},
		{"name":"l","type":{"type":"fixed","name":"D","size":12,"logicalType":"duration"}},
		{"name":"n","type":{"type":"array","items":"null"}},
		{"name":"e","type":{"type":"enum","name":"E","symbols":["A","B"]}},
		{"name":"b","type":["bytes",{"type":"int","logicalType":"date"},{"type":"long","logicalType":"time-micros"}]}]}`, nil, output{})
	if err != nil {
		f.Fatal(err)
	}
	f.Add(join(1, "text", 5, "\x01\x02", make([]byte, 12), 3, 0, 1, 0, "x"))
	f.Add(join(3, 2, 0, 0, 0, 0, "", make([]byte, 12), 0, 0, 1, 7))
	f.Fuzz(func(t *testing.T, data []byte) { checkText(t, decode, data) })
}
