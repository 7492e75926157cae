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
		want := bytes.NewBufferString("before")
		e := json.NewEncoder(want)
		e.SetEscapeHTML(false)
		if err := e.Encode(text); err != nil || !utf8.ValidString(text) && strings.Contains(text, "\ufffd") { // that may be escaped or not
			return
		}
		if got, isUTF8 := AppendJSONString([]byte("before"), text); string(got)+"\n" != want.String() || isUTF8 != utf8.ValidString(text) {
			t.Errorf("%q: got %s and %t, want %s", text, got, isUTF8, want)
		}
	})
}
