package records

import (
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
)

func checkAgainstRegexp(t *testing.T, expression, text string) {
	t.Helper()
	p, err := ParsePattern("", "/"+expression+"/", true)
	if err != nil {
		return
	}
	if got, want := p.Matches(t.Context(), []byte(text)), regexp.MustCompile(expression).MatchString(text); got != want {
		t.Errorf("/%s/ matches %q: %t, want %t", expression, text, got, want)
	}
}

func TestAnExpressionMatchesAsInPackageRegexp(t *testing.T) {
	t.Parallel()
	letters := []string{"a", "A", "b", "k", "\u212a", "s", "\u017f", "\u00e4", "\u00c4", "\u03c3", "\u03c2", "\u03a3", "\ufffd", "\u0130", "i"}
	operators := []string{"(?i)", "(?i:", "(", ")", "|", "|", "*", "+", "?", "{0,2}", "{2}", ".", "[ab]", "[aA]", "^", "$"}
	random := rand.New(rand.NewPCG(1, 1))
	draw := func(most int, from ...[]string) string {
		var b strings.Builder
		for range random.IntN(most) {
			list := from[random.IntN(len(from))]
			b.WriteString(list[random.IntN(len(list))])
		}
		return b.String()
	}
	for range 20_000 {
		checkAgainstRegexp(t, draw(2, operators[:1])+draw(6, letters, letters, operators), draw(12, letters, letters, letters, []string{"\xff", "\xc3"}))
	}
}

func TestCommonExpressionsRuleMostTextsOut(t *testing.T) {
	t.Parallel()
	for _, expression := range []string{"(?i)failed", "FAILED|LATE", `"status":\s*"(FAILED|FAST)"`, `\d+ errors?`, "(?i)\u043e\u0448\u0438\u0431\u043a\u0430"} {
		if p, _ := ParsePattern("", "/"+expression+"/", true); !p.literals.ruleOut([]byte(`{"state":"PAID"}`)) {
			t.Errorf("/%s/ has the literals %v, which rule nothing out", expression, p.literals)
		}
	}
}

func FuzzExpression(f *testing.F) {
	f.Add("(?i)\u017fk|b+", "S\u212a")
	f.Fuzz(checkAgainstRegexp)
}
