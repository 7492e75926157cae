package console

import (
	"strings"
	"testing"
)

func TestCSVChangesOnlyWhatCouldBeAFormula(t *testing.T) {
	for text, want := range map[string]string{
		"late; -5%": "", "-1.5": "", "a=b;c": "", "{\n  \"@type\": [\n    -5,\n    -1e-9\n  ]\n}": "", "[\n\t-5\n]": "",
		"{\n\t\"@id\": 1\n}": "{\n\t \"@id\": 1\n}",
		"=1+1":               "'=1+1", " @x": "' @x", "\tx": "'\tx", "-5%": "'-5%",
		"a;=1+1": "a;'=1+1", "a; =1": "a;' =1", "a\n-2+cmd|x": "a\n'-2+cmd|x", "a;-1&": "a;'-1&", "a\t\"=1;+f(2)": "a\t'\"=1;'+f(2)",
	} {
		if want == "" {
			want = text
		}
		if got := csvCell(text); got != `"`+strings.ReplaceAll(want, `"`, `""`)+`"` {
			t.Errorf("the cell for %q is %q, want %q in quotes", text, got, want)
		}
	}
}
