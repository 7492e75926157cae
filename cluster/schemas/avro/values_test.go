package avro

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/schemas"
	"github.com/kraftgo/kraftgo/cluster/schemas/internal/jsontext"
	"github.com/kraftgo/kraftgo/cluster/schemas/internal/judge"
	"github.com/kraftgo/kraftgo/cluster/schemas/internal/schematest"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

func varint(n int64) string { return string(binary.AppendVarint(nil, n)) }

func TestValidate(t *testing.T) {
	const (
		ints  = `{"type":"array","items":"int"}`
		nulls = `{"type":"array","items":"null"}`
		enum  = `{"type":"enum","name":"E","symbols":["A","B"]}`
	)
	list := record(`{"name":"next","type":["null","R"]}`)
	for _, c := range []struct{ schema, valid, invalid, want string }{
		{`"null"`, "", "\x00", "null: the value ends at byte 0 of 1"},
		{`"boolean"`, "\x01", "\x02", "must be 0 or 1"},
		{`"int"`, varint(-1 << 31), varint(1 << 31), "more than 32 bits"},
		{`"int"`, "\x80\x80\x80\x80\x00", "\x80\x80\x80\x80\x80\x00", "more than 32 bits"},
		{`"long"`, varint(-1 << 63), strings.Repeat("\xff", 9) + "\x02", "more than 64 bits"},
		{`"long"`, "\x80\x01", "\x80", "the data ends"},
		{`"float"`, "1234", "123", "the data ends"},
		{`"double"`, "12345678", "1234567", "the data ends"},
		{`"string"`, "\x04\u00e9", "\x04\xc3\x28", "not valid UTF-8"},
		{`"string"`, "\x00", "\x01", "the length is negative"},
		{`["bytes"]`, "\x00\x02\xff", "\x00" + varint(1<<63-1), "the data ends"},
		{`{"type":"fixed","name":"F","size":2}`, "ab", "a", "F: the data ends"},
		{enum, "\x02", "\x04", "the index 2 is out of range for enum E"},
		{enum, "\x00", "\x01", "the index -1 is out of range"},
		{`["null","int"]`, "\x02\x02", "\x04", "the index 2 is out of range for [null, int]"},
		{ints, "\x02\x02\x02\x02\x00", "\x02\x02\x02" + varint(1<<40) + "\x00", "array[1]: an int has"},
		{ints, "\x03\x04\x02\x02\x00", "\x03\x06\x02\x02\x00", "a block declares the size 3, and has the size 2"},
		{ints, "\x00", varint(-1<<63) + "\x00\x00", "the data ends"},
		{nulls, varint(maxEmptyValues) + "\x00", varint(maxEmptyValues) + "\x02\x00", "values that take no bytes"},
		{nulls, "\x03\x00\x00", varint(1<<63-1) + "\x00", "values that take no bytes"},
		{`{"type":"array","items":` + record(`{"name":"a","type":"null"}`) + `}`, varint(maxEmptyValues/2) + "\x00", varint(maxEmptyValues/2+1) + "\x00", "take no bytes"},
		{`{"type":"map","values":"null"}`, "\x02\x02a\x00", "\x02\x02\xff\x00", "map[0](key): the string is not valid UTF-8"},
		{money, "\x00", "\x02", "shop.Money.unit: the index 1"},
		{list, strings.Repeat("\x02", 199) + "\x00", strings.Repeat("\x02", 200) + "\x00", "nested more than 200 deep"},
		{`["null",` + record(`{"name":"self","type":"R"}`) + `]`, "\x00", "\x02", "nested more than 200 deep"},
	} {
		s, valid, invalid := parse(t, c.schema), []byte(c.valid), []byte(c.invalid)
		var err error
		if allocations := testing.AllocsPerRun(10, func() { err = s.Validate(nil, valid) }); err != nil || allocations > 0 {
			t.Errorf("%s, %q: got %v with %v allocations; want no error and none", c.schema, c.valid, err, allocations)
		}
		if got := schematest.Memory(func() { err = s.Validate(nil, invalid) }); got > s.ValidationBytes(len(invalid)) {
			t.Errorf("%s: Validate took %d bytes; want at most %d", c.schema, got, s.ValidationBytes(len(invalid)))
		}
		schematest.CheckError(t, c.schema, err, c.want)
	}
	schematest.CheckError(t, "bytes without a length", parse(t, `"bytes"`).Validate(nil, []byte("\xffraw")), "")
	schematest.CheckError(t, "2^60 empty records", parse(t, strings.ReplaceAll(hostilePairs()[1].reader, "long", "null")).Validate(nil, []byte{0}), "")
}

func TestEncode(t *testing.T) {
	const decimal = `{"type":"bytes","logicalType":"decimal","precision":5,"scale":2}`
	for _, c := range []struct{ schema, text, data, problem string }{
		{`"bytes"`, `"raw!"`, "raw!", ""},
		{`["bytes"]`, `"AAE="`, "\x00\x04\x00\x01", ""},
		{`["bytes"]`, `"YWJj"`, "\x00\x08YWJj", ""},
		{`{"type":"fixed","name":"F","size":4}`, `"AAE="`, "AAE=", ""},
		{`["bytes",{"type":"map","values":"string"}]`, `{"@text":""}`, "\x02\x02\x0a@text\x00\x00", ""},
		{`"bytes"`, `{"@base64":"?"}`, "", "with valid base64"},
		{`{"type":"fixed","name":"F","size":4}`, `{"@base64":"AAE="}`, "", "has 4 bytes, and these are 2"},
		{`["double","long"]`, `9007199254740993`, "\x02" + varint(9007199254740993), ""},
		{`["null","float"]`, `0.1000000001`, "\x02\xcd\xcc\xcc\x3d", ""},
		{`["int","long"]`, `{"long":1}`, "\x02\x02", ""},
		{`{"type":"long","logicalType":"timestamp-millis"}`, `"1970-01-01T01:00:00.001+01:00"`, "\x02", ""},
		{`{"type":"long","logicalType":"timestamp-millis"}`, `1`, "\x02", ""},
		{decimal, `-1.28`, "\x02\x80", ""},
		{decimal, `1.280`, "\x04\x00\x80", ""},
		{record(`{"name":"a","type":`+decimal+`,"default":"\u00ff"}`, `{"name":"b","type":["null","int"],"default":null}`), `{}`, "\x02\xff\x00", ""},
		{record(`{"name":"a","type":["null","int"],"logicalType":"date"}`), `{"a":"1970-01-02"}`, "\x02\x02", ""},
		{decimal, `1.234`, "", "does not fit a decimal with the precision 5 and the scale 2"},
		{decimal, `"12.50"`, "", "without quotes"},
		{decimal, `1e999999999`, "", "does not fit"},
		{`{"type":"long","logicalType":"timestamp-millis"}`, `"1970-01-01T00:00:00.0001Z"`, "", "not a value of the logical type timestamp-millis"},
		{`{"type":"long","logicalType":"timestamp-nanos"}`, `"9999-01-01T00:00:00Z"`, "", "not a value of the logical type"},
		{`"int"`, `1.5`, "", "1.5 is not a value of int"},
		{`"int"`, `1 2`, "", "not JSON"},
		{`"float"`, `1e39`, "", "not a value of float"},
		{money, `{}`, "", "shop.Money.unit: the field is missing"},
		{`["null",` + money + `]`, `{"unit":"EUR","x":1}`, "", "union.x: record shop.Money has no such field"},
		{`["null","int"]`, `"a"`, "", `"a" is not a value of [null, int]`},
		{hostilePairs()[1].reader, `{}`, "", "too many steps"},
	} {
		_, data, err := parse(t, c.schema).Encode("", []byte(c.text))
		if schematest.CheckError(t, c.text, err, c.problem); string(data) != c.data {
			t.Errorf("%s as %s: got %q; want %q", c.text, c.schema, data, c.data)
		}
	}
}

// appendValue appends a random value of a type. It gives up on types that contain themselves.
func (g *generator) appendValue(dst []byte, n *node, depth int) (_ []byte, ok bool) {
	if depth > 12 {
		return dst, false
	}
	withLength := func(dst []byte, s string) []byte { return append(binary.AppendVarint(dst, int64(len(s))), s...) }
	noise := func(size int) (b []byte) {
		for range size {
			b = append(b, byte(g.Uint32()))
		}
		return b
	}
	ok = true
	switch n.kind {
	case kindBoolean:
		dst = append(dst, byte(g.IntN(2)))
	case kindInt:
		dst = binary.AppendVarint(dst, int64(int32(g.Uint32())>>g.IntN(32)))
	case kindLong:
		dst = binary.AppendVarint(dst, int64(g.Uint64())>>g.IntN(64))
	case kindFloat:
		dst = append(dst, pick(g, "\x00\x00\xc0\x7f", "\x00\x00\x80\xff", string(noise(3))+"\x3f")...)
	case kindDouble:
		dst = append(dst, pick(g, "\x00\x00\x00\x00\x00\x00\xf8\x7f", string(noise(7))+"\x50")...)
	case kindString:
		dst = withLength(dst, pick(g, "", "test", "A", "NaN", "123E4567-E89B-12D3-A456-426614174000", "\u00e9\"\n\x00"))
	case kindBytes:
		digits := pick(g, "\x00", "\xff", "\x00\x80", "\x01"+string(noise(g.IntN(8))), "\xfe"+string(noise(3)), "hi!")
		if g.isAmbiguous && g.oneIn(3) {
			digits = "9f3c0a7b"
		}
		if n.logical != nil && n.logical.name == "big-decimal" {
			digits = string(withLength(nil, digits)) + varint(pick[int64](g, 0, 2, -3, 90))
		}
		dst = withLength(dst, digits)
	case kindFixed:
		b := noise(n.size)
		if n.logical != nil && n.logical.name == "decimal" {
			copy(b, bytes.Repeat([]byte{pick[byte](g, 0, 0xff)}, n.size-8))
		}
		dst = append(dst, b...)
	case kindEnum:
		dst = binary.AppendVarint(dst, g.Int64N(int64(len(n.symbols))))
	case kindUnion:
		i := g.IntN(len(n.branches))
		return g.appendValue(binary.AppendVarint(dst, int64(i)), n.branches[i], depth+1)
	case kindRecord:
		for i := 0; i < len(n.fields) && ok; i++ {
			dst, ok = g.appendValue(dst, n.fields[i].node, depth+1)
		}
	case kindArray, kindMap:
		count := g.IntN(3)
		if count > 0 {
			dst = binary.AppendVarint(dst, int64(count))
		}
		for i := 0; i < count && ok; i++ {
			if n.kind == kindMap && g.isAmbiguous {
				dst = withLength(dst, pick(g, "map", "null", "int", "@text", "z", "a"))
			} else if n.kind == kindMap {
				dst = withLength(dst, fmt.Sprint("k", i))
			}
			dst, ok = g.appendValue(dst, n.element, depth+1)
		}
		dst = append(dst, 0)
	}
	return dst, ok
}

// With the names of branches, the text leads back to the same data. Without them it may lead to
// another branch.
func TestEncodeAcceptsWhatTheDecoderPrints(t *testing.T) {
	var current atomic.Value
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if err := json.NewEncoder(w).Encode(map[string]any{"schema": current.Load()}); err != nil {
			t.Error(err)
		}
	}))
	defer registry.Close()
	for _, isTagged := range []bool{true, false} {
		decoder, err := schemas.NewDecoder(schemas.Options{URLs: []string{registry.URL}, UnionBranches: isTagged})
		if err != nil {
			t.Fatal(err)
		}
		tried := 0
		for seed := range uint64(300) {
			source := randomPair(seed)[0]
			s := parseSource(t, source).(*parsed)
			if source.References != nil || s.root.kind == kindBytes {
				continue
			}
			current.Store(s.Text())
			g := &generator{Rand: rand.New(rand.NewPCG(seed, 1))}
			for range 10 {
				data, ok := g.appendValue(nil, s.root, 0)
				if !ok {
					continue
				}
				text, err := decoder.Decode(t.Context(), append(binary.BigEndian.AppendUint32([]byte{0}, uint32(seed+1)), data...))
				if err != nil {
					t.Fatalf("seed %d: %s: %v", seed, s.Text(), err)
				}
				tried++
				schematest.CheckError(t, s.Text(), s.Validate(nil, data), "")
				if _, got, err := s.Encode("", text); err != nil || isTagged && !bytes.Equal(got, data) {
					t.Fatalf("seed %d: %s\n%s: got %q, %v; want %q", seed, s.Text(), text, got, err, data)
				}
			}
		}
		if tried < 1000 {
			t.Errorf("tried %d values; want at least 1000", tried)
		}
	}
}

// A valid record has no valid extension, and what Encode returns is valid.
func FuzzValidateAndEncode(f *testing.F) {
	for seed := range uint64(100) {
		s := parseSource(f, randomPair(seed)[0]).(*parsed)
		data, _ := (&generator{Rand: rand.New(rand.NewPCG(seed, 1))}).appendValue(nil, s.root, 0)
		f.Add(s.Text(), data)
	}
	f.Add(order, orderText(2))
	f.Add(`["null",{"type":"fixed","name":"D","size":12,"logicalType":"duration"},{"type":"bytes","logicalType":"big-decimal"}]`, []byte(`"P1Y2DT3.5S"`))
	f.Fuzz(func(t *testing.T, text string, data []byte) {
		s, err := Parse(t.Context(), schema.Source{Text: text})
		if err != nil {
			return
		}
		if s.Validate(nil, data) == nil && s.(*parsed).root.kind != kindBytes && s.Validate(nil, append(bytes.Clone(data), 0)) == nil {
			t.Error("the record is valid with and without a further byte; want only one of the two")
		}
		// Encode validates its result, which may fail only for the limit on values without bytes.
		_, _, err = s.Encode("", data)
		if _, isFault := errors.AsType[*judge.Fault](err); isFault && !strings.Contains(err.Error(), "take no bytes") {
			v, _ := jsontext.Parse(data) // Encode has parsed it
			if e := (encoder{budget: judge.NewBudget(t.Context(), "encoding", maxDefaultSteps, schema.MaxDepth)}); e.value(s.(*parsed).root, v) == nil {
				t.Errorf("Encode wrote an invalid record: %v", err)
			}
		}
	})
}

const order = `{"type":"record","name":"shop.Order","fields":[
	{"name":"id","type":{"type":"string","logicalType":"uuid"}},
	{"name":"time","type":{"type":"long","logicalType":"timestamp-millis"}},
	{"name":"state","type":{"type":"enum","name":"State","symbols":["NEW","PAID"]}},
	{"name":"email","type":["null","string"]},
	{"name":"labels","type":{"type":"map","values":"string"}},
	{"name":"items","type":{"type":"array","items":{"type":"record","name":"Item","fields":[
		{"name":"sku","type":"string"},{"name":"title","type":"string"},{"name":"count","type":"int"},{"name":"weight","type":"double"},
		{"name":"price","type":{"type":"bytes","logicalType":"decimal","precision":9,"scale":2}}]}}}]}`

func orderText(items int) []byte {
	return []byte(`{"id":"123e4567-e89b-12d3-a456-426614174000","time":"2026-01-02T03:04:05Z","state":"PAID","email":"someone@example.com",
		"labels":{"channel":"web","region":"eu-central"},"items":[` +
		schematest.List(items, `{"sku":"SKU-1000<i>","title":"A cup with a handle, in blue","count":2,"weight":0.35,"price":12.99}`) + `]}`)
}
