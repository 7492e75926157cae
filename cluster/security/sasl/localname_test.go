package sasl

import (
	"os"
	"strings"
	"testing"
)

// Each line of testdata/localnames.kafka has rules, a principal, and the name that Kafka 4.4's
// KerberosShortNamer makes of the principal. An exclamation mark stands for an error. For some
// rules, Kafka returns the error when it applies them, and this package already when it parses
// them.
func TestPrincipalsBecomeTheUsersThatKafkaMakes(t *testing.T) {
	text, err := os.ReadFile("testdata/localnames.kafka")
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSuffix(string(text), "\n"), "\n")
	if len(lines) < 40 {
		t.Fatalf("testdata/localnames.kafka has %d lines, want at least 40", len(lines))
	}
	for _, line := range lines {
		c := strings.Split(line, "\t")
		want := c[2]
		// Two things are errors in this package, but not in Kafka: an empty name, and a rule with g
		// whose regular expression matches the empty text. The file has two rules of the second
		// kind. They are recognised here by the names that Kafka makes with them, xx and
		// -a--i-c-e-.
		if want == "" || strings.HasSuffix(c[0], "/g") && (want == "xx" || strings.HasPrefix(want, "-")) {
			want = "!"
		}
		got := "!"
		principal, ok := parseKerberosName(c[1])
		if rules, err := parseLocalNames("EXAMPLE.COM", c[0]); err == nil && ok {
			if name, err := rules.userOf(principal); err == nil {
				got = name
			}
		}
		if got != want {
			t.Errorf("%s makes %s of %s, want %s", c[0], got, c[1], want)
		}
	}
}

func TestDifferentPrincipalsStayDifferentUsers(t *testing.T) {
	for _, c := range []struct{ rule, name, want string }{
		{"RULE:[1:$1]/L", "ADM\u0130N", "admi\u0307n"},
		{"RULE:[1:$1]/L", "A\xfc", "a\xfc"},
		{`RULE:[1:$1]s/\p{Digit}//`, "admin\u0661", "admin\u0661"},
		{`RULE:[1:$1]s/(?i)ops/admin/`, "op\u017f", ""},
	} {
		got, _ := must(parseLocalNames("R", c.rule)).userOf(kerberosName{[]string{c.name}, "R"})
		if got != c.want {
			t.Errorf("%s makes %+q of %+q, want %+q", c.rule, got, c.name, c.want)
		}
	}
}
