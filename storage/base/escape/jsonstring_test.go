package escape

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
	"unicode/utf8"
)

func FuzzJSONStringIsThatOfTheStandardLibrary(f *testing.F) {
	for _, text := range []string{"", "\ufffd\u2028", `<a href="x">\`, "\x00\b\f\n\x7f", "a\u2028b\u2029\u20ac", "\xff\xe2\x80"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		encoded := bytes.NewBufferString("before")
		e := json.NewEncoder(encoded)
		e.SetEscapeHTML(false)
		if err := e.Encode(text); err != nil {
			t.Fatal(err)
		}
		want := encoded.String()
		if !utf8.ValidString(text) {
			want = strings.ReplaceAll(want, "\ufffd", `\ufffd`)
		}
		if got, isUTF8 := AppendJSONString([]byte("before"), text); string(got)+"\n" != want || isUTF8 != utf8.ValidString(text) {
			t.Errorf("%q: got %s and %t, want %s", text, got, isUTF8, want)
		}
	})
}
