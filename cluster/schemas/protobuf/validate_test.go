package protobuf

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

// delimited returns a field that has a length.
func delimited(number protowire.Number, value string) string {
	return string(protowire.AppendString(protowire.AppendTag(nil, number, protowire.BytesType), value))
}

func nest(levels int, number protowire.Number, value string) string {
	for range levels {
		value = delimited(number, value)
	}
	return value
}

// expectVerdict checks that data is valid without an allocation if want is "", and otherwise has
// an error that starts with want.
func expectVerdict(t *testing.T, s *Schema, path []int, text, want string) {
	t.Helper()
	data := []byte(text)
	err := s.Validate(path, data)
	if (err == nil) != (want == "") || err != nil && !strings.HasPrefix(err.Error(), want) {
		t.Errorf("%v %.60q: got %v, want %q", path, data, err, want)
	}
	if err == nil {
		if count := testing.AllocsPerRun(3, func() { err = s.Validate(path, data) }); count > 0 {
			t.Errorf("%v %.60q: got %v allocations, want none", path, data, count)
		}
	}
}

func TestValidate(t *testing.T) {
	s := parse(t, proto3+`message M { int32 n = 1; string s = 2; bytes b = 3; M m = 4; repeated sint64 list = 5; repeated float floats = 6;
		repeated double doubles = 7; map<string, M> by_name = 8; fixed32 far = 100000; }`)
	long := strings.Repeat("\xff", 9)
	for _, c := range [][2]string{
		{"", ""},
		{"\x08" + long + "\x01", ""},
		{"\x08" + long + "\x02", "M.n: a value is cut off, or a number has more than 64 bits"},
		{"\x08", "M.n: a value is cut off"},
		{"\x0a\x01\x01", "M.n: the record has a value with a length for field 1, whose type is int32"},
		{delimited(2, "\u00e4") + delimited(3, "\xff"), ""},
		{delimited(2, "\xff"), "M.s: the string is not valid UTF-8"},
		{"\x12\x05abcd", "M.s: a value is cut off"},
		{"\x12" + long + "\x01", "M.s: a value is cut off"},
		{"\x10\x01", "M.s: the record has a varint"},
		{nest(2, 4, delimited(2, "\xff")), "M.m.m.s: the string"},
		{"\x28\x01" + delimited(5, "\x01\x80\x01") + delimited(5, ""), ""},
		{delimited(5, "\x01\x80"), "M.list[]: the packed list"},
		{"\x35abcd" + delimited(6, "abcdefgh") + "\x39abcdefgh" + delimited(7, "abcdefgh"), ""},
		{delimited(6, "abcde"), "M.floats[]: the packed list"},
		{delimited(7, "abcd"), "M.doubles[]: the packed list"},
		{"\x35abc", "M.floats[]: a value is cut off"},
		{"\x39abcdefg", "M.doubles[]: a value is cut off"},
		{delimited(8, delimited(1, "k")+delimited(2, "\x08\x01")) + delimited(8, ""), ""},
		{delimited(8, delimited(1, "\xff")), "M.by_name[].key: the string"},
		{"\x85\xea\x30abcd", ""},
		{"\x80\xea\x30\x01", "M.far: the record has a varint"},
		{"\x48\x01" + delimited(9, "\xff") + "\x4b\x0a\x00\x53\x54\x4c" + delimited(protowire.MaxValidNumber, ""), ""},
		{delimited(protowire.MaxValidNumber+1, ""), "M: a field has no valid number"},
		{"\x00\x00", "M: a field has no valid number"},
		{"\x4e", "M: a field has no valid number or wire type"},
		{"\x4b", "M: a value is cut off"},
		{"\x4b\x54", "M: a group ends that has not begun"},
		{"\x4c", "M: a group ends that has not begun"},
		{nest(schema.MaxDepth-1, 4, ""), ""},
		{nest(schema.MaxDepth, 4, ""), "M...m.m.m.m.m.m.m.m: messages are nested more than 200 deep"},
		{strings.Repeat("\x4b", 1<<20), "M: messages are nested more than 200 deep"},
	} {
		expectVerdict(t, s, []int{0}, c[0], c[1])
	}
}

func TestValidateProto2AndEditions(t *testing.T) {
	s := parse(t, `message M { required string a = 1; required int32 b = 2; optional group G = 3 { required bool c = 1; } extensions 4; } extend M { optional M x = 4; }`)
	whole := delimited(1, "\xff") + "\x10\x00"
	expectVerdict(t, s, nil, whole+"\x1b\x08\x01\x1c"+delimited(4, whole), "")
	expectVerdict(t, s, nil, delimited(1, "")+delimited(1, ""), "M.b: the field is required")
	expectVerdict(t, s, nil, whole+"\x1b\x1c", "M.g.c: the field is required")
	expectVerdict(t, s, nil, whole+"\x1b\x08\x01", "M.g: a value is cut off")
	expectVerdict(t, s, nil, whole+delimited(3, ""), "M.g: the record has a value with a length for field 3, whose type is group M.G")
	expectVerdict(t, s, nil, whole+delimited(4, ""), "M.x.a: the field is required")

	s = parse(t, `message M { map<string, V> m = 1; } message V { required bool b = 1; }`)
	expectVerdict(t, s, nil, delimited(1, delimited(2, "\x08\x00")), "")
	expectVerdict(t, s, nil, delimited(1, ""), "M.m[].value: the field is required")

	s = parse(t, example(t, "editions"))
	expectVerdict(t, s, nil, delimited(1, "\xff")+"\x13\x14", "")
	expectVerdict(t, s, nil, delimited(1, "")+delimited(4, delimited(2, "\xff")), "modern.Event.labels[].value: the string")
	expectVerdict(t, s, nil, "", "modern.Event.id: the field is required")

	s = parse(t, "message M {"+repeat(maxRequiredFields, "required bytes f# = #;")+"}")
	all := ""
	for i := range protowire.Number(maxRequiredFields) {
		expectVerdict(t, s, nil, all, fmt.Sprintf("M.f%d: the field is required", i+1))
		all += delimited(i+1, "")
	}
	expectVerdict(t, s, nil, all, "")
}

func TestPathMayOrMayNotCountMapEntries(t *testing.T) {
	s := parse(t, proto3+`message O {} message M { map<string, string> tags = 1; message A { int32 a = 1; } message B { fixed32 b = 1; } }`)
	const a, b = "\x08\x01", "\x0dabcd"
	expectVerdict(t, s, []int{1, 0}, a, "")
	expectVerdict(t, s, []int{1, 0}, delimited(1, "key"), "M.A.a: the record has")
	expectVerdict(t, s, []int{1, 1}, a, "")
	expectVerdict(t, s, []int{1, 1}, b, "")
	expectVerdict(t, s, []int{1, 1}, delimited(1, ""), "M.A.a: the record has")
	expectVerdict(t, s, []int{1, 2}, b, "")
	expectVerdict(t, s, []int{1, 2}, a, "M.B.b: the record has")
	for _, path := range [][]int{{2}, {-1}, {1, 3}, {0, 0}} {
		expectVerdict(t, s, path, "", fmt.Sprint("the schema has no message with the index ", path))
	}
}

func TestValidationBytesCoversStackAndError(t *testing.T) {
	name := strings.Repeat("n", maxWordBytes)
	s := parse(t, proto3+"message M { M "+name+" = 1; }")
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // a collection would shrink the stacks
	for _, levels := range []int{0, 10, 2 * schema.MaxDepth} {
		const goroutines = 64
		data := []byte(nest(levels, 1, "\x08\x01"))
		var before, after runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&before)
		verdicts, release := make(chan error), make(chan struct{})
		for range goroutines {
			go func() {
				verdicts <- s.Validate(nil, data)
				<-release
			}()
			if <-verdicts == nil {
				t.Error("got a valid record, want an error")
			}
		}
		runtime.ReadMemStats(&after)
		close(release)
		got := (int(after.StackInuse+after.TotalAlloc) - int(before.StackInuse+before.TotalAlloc)) / goroutines
		if want := s.ValidationBytes(len(data)); got > want {
			t.Errorf("%d levels: got %d bytes, want at most %d", levels, got, want)
		}
	}
}

func TestMessagePaths(t *testing.T) {
	for _, c := range []struct {
		data     string
		path     []int
		isShared bool
	}{
		{"\x00", []int{0}, true}, {"\x02\x7e", []int{63}, true}, {"\x04\x02\x04", []int{1, 2}, true}, {"\x04\x00\x00", []int{0, 0}, true},
		{"\x02\x80\x01", []int{64}, false}, {"\x06\x02\x00\x04", []int{1, 0, 2}, false}, {"\x02\x01", []int{-1}, false},
		{"\xc8\x01" + strings.Repeat("\x00", 100), make([]int, 100), false},
	} {
		data := []byte(c.data + "rest")
		if path, rest, ok := CutMessagePath(data); !ok || !slices.Equal(path, c.path) || string(rest) != "rest" || cap(path) != len(path) {
			t.Errorf("%q: got %v, %q, %t; want %v", c.data, path, rest, ok, c.path)
		}
		if count := testing.AllocsPerRun(3, func() { CutMessagePath(data) }); c.isShared && count > 0 {
			t.Errorf("%q: got %v allocations, want none", c.data, count)
		}
		if got := AppendMessagePath([]byte("id"), c.path); string(got) != "id"+c.data {
			t.Errorf("%v: got %q, want %q after the id", c.path, got, c.data)
		}
	}
	if path, _, _ := CutMessagePath([]byte("\x03\x01\x02\x03")); !slices.Equal(path, []int{1, 2, 3}) {
		t.Errorf("numbers without a sign: got %v, want [1 2 3]", path)
	}
	for _, data := range []string{"", "\x02", "\x04\x00", "\x80", "\x01", "\x02\x80\x80\x80\x80\x10", "\xca\x01" + strings.Repeat("\x00", 101)} {
		if path, _, ok := CutMessagePath([]byte(data)); ok {
			t.Errorf("%q: got %v, want no path", data, path)
		}
	}
}

func TestARequiredEnumNeedsAKnownNumber(t *testing.T) {
	const (
		proto2  = `syntax = "proto2"; enum E { A = 1; B = -1; } message M { required E e = 1; optional E o = 2; }`
		edition = `edition = "2023"; enum E { A = 0; } message M { E e = 1 [features.field_presence = LEGACY_REQUIRED]; }`
	)
	for _, c := range []struct {
		schema, data string
		isValid      bool
	}{
		{proto2, "\x08\x01\x10\x09", true},
		{proto2, "\x08" + strings.Repeat("\xff", 9) + "\x01", true},
		{proto2, "\x08\x09", false},
		{proto2, "\x08\x09\x08\x01\x08\x09", true}, // parsers keep the known one
		{edition, "\x08\x09", true},
		{edition + "option features.enum_type = CLOSED;", "\x08\x09", false},
	} {
		s := parse(t, c.schema)
		expectVerdict(t, s, nil, c.data, "")
		if err := s.Scrutinize(&schema.Scrutiny{}, nil, []byte(c.data)); (err == nil) != c.isValid {
			t.Errorf("%s, %q: got %v; want valid: %t", c.schema, c.data, err, c.isValid)
		}
	}
}
