package sasl

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
)

// jaasCases has texts, and the results of ParseJAAS for them. Kafka's JaasContext has the same
// results, except for the last two texts.
var jaasCases = []struct {
	text string
	want string // the result, written by describe(); or an exclamation mark and a part of the error
}{
	{`a.B required user="x";`, `a.B [user=x]`},
	{"a.B\trequired\nuser='x'\n;", `a.B [user=x]`},
	{`  a.B   Required  user = "x y" password="q\"u\\;'=" third='t"' ;`, `a.B [password=q"u\;'= third=t" user=x y]`},
	{`a.B required v=true;`, `a.B [v=true]`},
	{`a.B required v=a-b_c$d.e;`, `a.B [v=a-b_c$d.e]`},
	{`a.B required v="a\nb\tc\101d\q\0";`, "a.B [v=a\nb\tcAdq\x00]"},
	{`a.B required v="\374" w="\303\274" x="\400\u00fc";`, "a.B [v=\u00fc w=\u00c3\u00bc x= 0u00fc]"},
	{"a.B required v=\"\\\u00fc\";", "a.B [v=\u00fc]"},
	{`a.B required v="";`, `a.B [v=]`},
	{`a.B required;`, `a.B []`},
	{`a.B required v="x"w="y";`, `a.B [v=x w=y]`},
	{"a.B required // c\n v=x;", `a.B [v=x]`},
	{"a.B required /* c */ v=x; // end", `a.B [v=x]`},
	{`a.B required v="x" v="y";`, `a.B [v=y]`},
	{`a.B required "user_a b"="x" user_a.b="z";`, `a.B [user_a b=x user_a.b=z]`},
	{"a.B required user_\u00e9=\"\u00e9\";", "a.B [user_\u00e9=\u00e9]"},
	{`a.B required`, `! semicolon`},
	{`a.B required v=x; c.D required;`, `! one login module`},
	{`a.B required v=x;;`, `! one login module`},
	{`a.B required v;`, `! name=value`},
	{`a.B required =x;`, `! name=value`},
	{`a.B sometimes v=x;`, `! want CLASS required`},
	{`a.B required v="x;`, `! closing quote`},
	{`a.B required v="x" secret`, `! semicolon`},
	{`a.B required v=x /* ;`, `! semicolon`},
	{``, `! want CLASS`},
	{`;`, `! want CLASS`},
	// Kafka refuses these two. There, a value without quotes must not be a number, and must not
	// have a slash in it.
	{`a.B required n=1;`, `a.B [n=1]`},
	{`a.B required v=a/b;`, `a.B [v=a/b]`},
}

// describe returns the module and the sorted options.
func describe(l Login) string {
	var options []string
	for _, name := range slices.Sorted(maps.Keys(l.Options)) {
		options = append(options, name+"="+l.Options[name])
	}
	return fmt.Sprint(l.Module, " ", options)
}

func TestJAASIsReadAsKafkaReadsIt(t *testing.T) {
	for _, c := range jaasCases {
		got, err := ParseJAAS(c.text)
		if fault, refused := strings.CutPrefix(c.want, "! "); refused {
			if err == nil || !strings.Contains(err.Error(), fault) || strings.Contains(err.Error(), "secret") {
				t.Errorf("%q: got %s and error %v, want an error with %q", c.text, describe(got), err, fault)
			}
		} else if err != nil || describe(got) != c.want {
			t.Errorf("%q: got %s and error %v, want %s", c.text, describe(got), err, c.want)
		}
	}
}

func FuzzJAAS(f *testing.F) {
	for _, c := range jaasCases {
		f.Add(c.text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		login, err := ParseJAAS(text)
		if err != nil {
			return
		}
		// Write the result as a text with all values in quotes. ParseJAAS must return the same
		// result for it.
		quote := strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace
		quoted := login.Module + " required"
		if quote(login.Module) != login.Module || skipSpaceAndComments(login.Module) != login.Module || strings.ContainsAny(login.Module, " \t\r\n\f\v;'") {
			quoted = `"` + quote(login.Module) + `" required`
		}
		for name, value := range login.Options {
			quoted += fmt.Sprintf(` "%s"="%s"`, quote(name), quote(value))
		}
		loginOfQuoted, err := ParseJAAS(quoted + ";")
		if err != nil || describe(loginOfQuoted) != describe(login) {
			t.Errorf("%q was read as %s, and %q as %s, error %v; want the same", text, describe(login), quoted, describe(loginOfQuoted), err)
		}
	})
}
