package tlskeys

import "testing"

// The wanted names are those of Kafka 4.4's SslPrincipalMapper. "!" stands for a refusal, where
// Kafka has the whole name or, for the intersection, "b".
func TestDifferentNamesStayDifferentUsers(t *testing.T) {
	for _, c := range []struct{ rule, name, want string }{
		{`^CN=(.*)$/$1/L`, "CN=ADM\u0130N", "admi\u0307n"},
		{`^CN=(.*)$/$1/L`, "CN=\u039f\u0394\u039f\u03a3", "\u03bf\u03b4\u03bf\u03c2"},
		{`^CN=(.*)$/$1/U`, "CN=stra\u00dfe", "STRASSE"},
		{`^CN=(.*?),.*$/$1/`, "CN=admin,O=a\u2028b", "CN=admin,O=a\u2028b"},
		{`(?s)^CN=(.*?),.*$/$1/`, "CN=admin,O=a\u2028b", "admin"},
		{`^CN=(\p{Alnum}+)$/$1/`, "CN=app1", "app1"},
		{`^CN=([\p{Lower}-]+)\P{Alpha}$/$1/`, "CN=a-b1", "a-b"},
		{`^CN=(admin)\p{Digit}$/$1/`, "CN=admin\u0661", "CN=admin\u0661"},
		{`^CN=\Q\p{Alnum}.\E$/quoted/`, `CN=\p{Alnum}.`, "quoted"},
		{`(?i)^CN=ops$/admin/`, "CN=OPS", "admin"},
		{`(?i)^CN=ops$/admin/`, "CN=op\u017f", "!"},
		{`^CN=(?i:kafka)$/admin/`, "CN=\u212aafka", "!"},
		{`^CN=([a-z&&[^a]])$/$1/`, "CN=b", "!"},
	} {
		got := "!"
		if rules, err := ParsePrincipalRules("RULE:" + c.rule + ",DEFAULT"); err == nil {
			if name, err := rules.Name(c.name); err == nil {
				got = name
			}
		}
		if got != c.want {
			t.Errorf("%s makes %+q of %+q, want %+q", c.rule, got, c.name, c.want)
		}
	}
}
