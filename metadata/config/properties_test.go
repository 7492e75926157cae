package config

import (
	"fmt"
	"maps"
	"strings"
	"testing"
)

// The expected values are those that java.util.Properties of Java 21 reads from these texts, except
// where a comment says that Java reads other ones.
func TestPropertiesAreReadAsByJava(t *testing.T) {
	for _, tc := range []struct {
		text string
		want map[string]string
	}{
		{"a=1\nb:2\nc 3\nd\t=\t4\ne : 5\nf", map[string]string{"a": "1", "b": "2", "c": "3", "d": "4", "e": "5", "f": ""}},
		{"a==1\nb::2\nc = = 3", map[string]string{"a": "=1", "b": ":2", "c": "= 3"}},
		{"a=1\na=2", map[string]string{"a": "2"}},
		{"  # x=1\\\na=1\n!b=2\\\nc=3", map[string]string{"a": "1", "c": "3"}},
		{"a=x,\\\n   y,\\\r\n\tz\nb=1", map[string]string{"a": "x,y,z", "b": "1"}},
		{"a=x\\\n#y\nb=1", map[string]string{"a": "x#y", "b": "1"}},
		{"a=x\\\\\nb=1", map[string]string{"a": `x\`, "b": "1"}},
		{"a=x\\\n\nb=1", map[string]string{"a": "x", "b": "1"}},
		{"a=x\\", map[string]string{"a": "x"}},
		{"a=1\rb=2\r\nc=3\r\r\n", map[string]string{"a": "1", "b": "2", "c": "3"}},
		{`a\:b\=c\ d=\tx\n\r\f\q\\`, map[string]string{"a:b=c d": "\tx\n\r\fq\\"}},
		{`PLAINTEXT=PLAINTEXT\://localhost\:9092`, map[string]string{"PLAINTEXT": "PLAINTEXT://localhost:9092"}},
		{`a=\u00e9\u00E9\ud83d\ude00 x`, map[string]string{"a": "\u00e9\u00e9\U0001f600 x"}},
		{"a= 1  ", map[string]string{"a": "1  "}},
		{"=1", map[string]string{"": "1"}},
		{"", map[string]string{}},
		// Java reads other values from the texts below. ParseProperties does not read a byte-order
		// mark as part of the text. It reads valid UTF-8 as UTF-8, and other bytes as Latin-1.
		{"\xef\xbb\xbfa=1", map[string]string{"a": "1"}},
		{"\xff\xfea\x00=\x001\x00", map[string]string{"a": "1"}},
		{"\xfe\xff\x00a\x00=\x001", map[string]string{"a": "1"}},
		{"a=Z\xc3\xbcrich\nb=Z\xfcrich", map[string]string{"a": "Z\u00fcrich", "b": "Z\u00fcrich"}},
	} {
		got, err := ParseProperties([]byte(tc.text))
		if err != nil || !maps.Equal(got, tc.want) {
			t.Errorf("parse %q: got %q, error %v; want %q", tc.text, got, err, tc.want)
		}
	}
	for text, want := range map[string]string{
		"a=1\n\nb=x\\\n\\u12":        "line 3",
		`a=C:\users`:                 `\u`,
		`a=\u00g0`:                   `\u`,
		"a\x00=\x001\x00\n\x00b\x00": "UTF-16",
	} {
		if _, err := ParseProperties([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("parse %q: got error %v, want one with the text %s", text, err, want)
		}
	}
}

// Any key and value that are written with escapes are read back unchanged.
func FuzzProperties(f *testing.F) {
	f.Add("key", "value")
	f.Add("a b:c=d", " x\\\n\ty#!")
	f.Add("", "\u00e9\U0001f600")
	f.Fuzz(func(t *testing.T, key, value string) {
		_, _ = ParseProperties([]byte(key + value)) // must not panic
		key, value = strings.ToValidUTF8(key, "?"), strings.ToValidUTF8(value, "?")
		escaped := func(s string) string {
			var out strings.Builder
			for _, r := range s {
				if r < ' ' || r == 0x7f {
					fmt.Fprintf(&out, `\u%04x`, r)
					continue
				}
				if strings.ContainsRune(`\:=#! `, r) {
					out.WriteByte('\\')
				}
				out.WriteRune(r)
			}
			return out.String()
		}
		text := "before=1\n" + escaped(key) + "=" + escaped(value) + "\nafter=2"
		got, err := ParseProperties([]byte(text))
		want := map[string]string{"before": "1"}
		want[key] = value
		want["after"] = "2"
		if err != nil || !maps.Equal(got, want) {
			t.Fatalf("parse %q: got %q, error %v; want %q", text, got, err, want)
		}
	})
}

// ReadProperties reads the format of Java's properties files. An error names the file and the line.
func TestPropertiesAreRead(t *testing.T) {
	got, err := ReadProperties(strings.NewReader("# c\n! d\n\n a = 1\nb=x,\\\n  y\nc=\na=2"), "f")
	if err != nil || got["a"] != "2" || got["b"] != "x,y" || got["c"] != "" || len(got) != 3 {
		t.Fatalf("got settings %q, %v; want a=2, b=x,y and an empty c", got, err)
	}
	if _, err := ReadProperties(strings.NewReader("a=1\nb=\\u12\n"), "f"); err == nil || !strings.Contains(err.Error(), "read f: line 2") {
		t.Errorf("got error %v, want one that names file f and line 2", err)
	}
}
