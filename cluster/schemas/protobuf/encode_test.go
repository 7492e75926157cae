package protobuf

import (
	"slices"
	"strings"
	"testing"
)

func TestEncodeChoosesAMessageAndChecksTheValue(t *testing.T) {
	s := parse(t, `package p; import "google/protobuf/empty.proto";
		message M { optional int32 a_b = 1; map<string, M> tags = 2; message N { required string s = 1; } } message O { optional O o = 1; }`)
	if s.Name() != "p.M" {
		t.Errorf("got the name %q, want p.M", s.Name())
	}
	for _, c := range []struct {
		name, text string
		path       []int
		want       string // the data, or a part of the error if path is nil
	}{
		{"", `{"aB": 5}`, []int{0}, "\x08\x05"},
		{"", `{}`, []int{0}, ""},
		{"O", `{"o": {}}`, []int{1}, "\x0a\x00"},
		{".p.M.N", `{"s": "x"}`, []int{0, 1}, "\x0a\x01x"},
		{"p.M.N", `{}`, nil, "p.M.N.s: the field is required"},
		{"", `{"other": 1}`, nil, `unknown field "other"`},
		{"", `{"tags": {"k": {"aB": "x"}}}`, nil, "invalid value for int32"},
		{"", `{} {}`, nil, "unexpected token"},
		{"", `null`, nil, "unexpected token"},
		{"O", strings.Repeat(`{"o":`, 300) + "{}" + strings.Repeat("}", 300), nil, "recursion depth"},
		{"M.TagsEntry", `{}`, nil, "no message M.TagsEntry"},
		{"google.protobuf.Empty", `{}`, nil, "no message google.protobuf.Empty"},
	} {
		path, data, err := s.Encode(c.name, []byte(c.text))
		if c.path == nil && (err == nil || !strings.Contains(err.Error(), c.want)) ||
			c.path != nil && (err != nil || !slices.Equal(path, c.path) || data == nil || string(data) != c.want) {
			t.Errorf("%s %.50s: got %v, %q, %v; want %v, %q", c.name, c.text, path, data, err, c.path, c.want)
		}
	}
}
