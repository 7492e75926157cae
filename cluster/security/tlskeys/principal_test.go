package tlskeys

import (
	"encoding/asn1"
	"encoding/hex"
	"fmt"
	"os"
	"strings"
	"testing"
)

var (
	oidCN    = asn1.ObjectIdentifier{2, 5, 4, 3}
	oidC     = asn1.ObjectIdentifier{2, 5, 4, 6}
	oidO     = asn1.ObjectIdentifier{2, 5, 4, 10}
	oidOU    = asn1.ObjectIdentifier{2, 5, 4, 11}
	oidTitle = asn1.ObjectIdentifier{2, 5, 4, 12}
	oidUID   = asn1.ObjectIdentifier{0, 9, 2342, 19200300, 100, 1, 1}
	oidDC    = asn1.ObjectIdentifier{0, 9, 2342, 19200300, 100, 1, 25}
	oidEmail = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 9, 1}
)

// encodeName returns a distinguished name in DER. Each part has one attribute or several.
func encodeName(parts ...nameAttributeSET) []byte { return marshal(parts) }

func attribute(kind asn1.ObjectIdentifier, tag int, text string) nameAttribute {
	return nameAttribute{kind, asn1.RawValue{Tag: tag, Bytes: []byte(text)}}
}

// singleAttribute returns a part of a name with a single attribute.
func singleAttribute(kind asn1.ObjectIdentifier, text string) nameAttributeSET {
	return nameAttributeSET{attribute(kind, asn1.TagUTF8String, text)}
}

// comparedNames are distinguished names in DER. As in certificates, the last part is the most
// specific.
func comparedNames() [][]byte {
	out := [][]byte{
		encodeName(singleAttribute(oidO, "Acme"), singleAttribute(oidOU, "x"), singleAttribute(oidCN, "alice")),
		encodeName(singleAttribute(oidC, "DE"), singleAttribute(asn1.ObjectIdentifier{2, 5, 4, 8}, "Bayern"), singleAttribute(asn1.ObjectIdentifier{2, 5, 4, 7}, "M\u00fcnchen"), singleAttribute(oidO, "Acme, Inc."), singleAttribute(oidCN, "kafka-1.example.org")),
		encodeName(nameAttributeSET{attribute(oidDC, asn1.TagIA5String, "org")}, nameAttributeSET{attribute(oidDC, asn1.TagIA5String, "example")}, singleAttribute(oidUID, "u1"), singleAttribute(oidCN, "Bob Builder")),
		encodeName(singleAttribute(oidCN, "mail"), nameAttributeSET{attribute(oidEmail, asn1.TagIA5String, "a@example.org")}),
		encodeName(singleAttribute(oidTitle, "Dr"), singleAttribute(asn1.ObjectIdentifier{2, 5, 4, 9}, "Street 1"), singleAttribute(asn1.ObjectIdentifier{2, 5, 4, 5}, "42"), singleAttribute(oidCN, "t")),
		encodeName(nameAttributeSET{attribute(oidCN, asn1.TagUTF8String, "two"), attribute(oidOU, asn1.TagUTF8String, "parts")}, singleAttribute(oidO, "Acme")),
		encodeName(nameAttributeSET{attribute(oidCN, asn1.TagT61String, "M\xfcller")}),
		encodeName(nameAttributeSET{attribute(oidCN, asn1.TagBMPString, "\x00A\x00\xfc\x20\xac")}),
		encodeName(nameAttributeSET{attribute(oidCN, asn1.TagPrintableString, "Plain Text")}),
		encodeName(nameAttributeSET{attribute(oidCN, asn1.TagGeneralString, "general")}),
		encodeName(nameAttributeSET{attribute(oidCN, asn1.TagNumericString, "123")}),
		encodeName(nameAttributeSET{attribute(oidCN, asn1.TagOctetString, "octets")}),
		encodeName(singleAttribute(oidCN, "")),
		encodeName(),
	}
	for _, text := range []string{" leading", "trailing ", "  both  ", " ", "a  b", "#hash", "a#b", `a,b+c"d\e<f>g;h=i`, "a/b", "bell\x07", "nul\x00", "\U0001F600", "ALICE", "a$b", "\rx\r", " ,"} {
		out = append(out, encodeName(singleAttribute(oidO, "Acme"), singleAttribute(oidCN, text)))
	}
	return out
}

// comparedRules are values of ssl.principal.mapping.rules. Kafka refuses some of them.
var comparedRules = []string{
	"DEFAULT", "", " DEFAULT ", "DEFAULT,", ",DEFAULT", "DEFAULT, DEFAULT", "default", "DEFAULTX", "RULE:", "RULE:x", "RULE:x/y",
	`RULE:^CN=(.*?),.*$/$1/`, `RULE:^CN=(.*?),.*$/$1/L`, `RULE:^CN=(.*?),.*$/$1/U, DEFAULT`, `RULE:^CN=(.*?)$/$1/,DEFAULT`,
	`RULE:^CN=(.*?),OU=(.*?),O=(.*?)$/$1@$2.$3/L,RULE:^CN=([^,]+),O=([^,]+)$/$1@$2/,DEFAULT`,
	`RULE:.*/x/`, `RULE:(.*)/$1-/`, `RULE:CN=(.*?)/$1/`, `RULE:CN=([a-z]*).*/$1/`, `RULE:(CN|O)=(\w*),?(.*)/$2:$3/`, `RULE:[^,]*(,[^,]*)*/z/`, `RULE:(?:CN=)?.*?/q/`,
	`RULE:^CN=([^,]*)(.*)$/$1$3/`, `RULE:^CN=([^,]*)(.*)$/$12/`, `RULE:^CN=([^,]*)(.*)$/$01/`, `RULE:^CN=([^,]*)(.*)$/$0/`, `RULE:^.*$/$0/`, `RULE:^.*$/$1/`,
	`RULE:^CN=(.*)$/a\/b\$c\\$1/`, `RULE:^CN=a\/b,(.*)$/slash $1/`, `RULE:^CN=(.*)$/$/`, `RULE:^CN=(.*)$/$x/`, `RULE:^CN=(.*)$/a b , c/ , DEFAULT`,
	`RULE:^CN=(.*)$/$1/LU`, `RULE:^CN=(.*)$/$1/ L`, `RULE:^CN=(.*)$/$1/l`, `RULE:^CN=(.*)$/$1/L DEFAULT`, `RULE:^CN=(.*)$//`, `RULE://x/`, `RULE:(?i)cn=(ALICE).*/$1/,DEFAULT`,
	`RULE:^CN=(/$1/`, `RULE:(\p{L}+)=(.*)/$2/`, `RULE:^CN=((x)|([^,]*)).*$/[$2$3]/`, `nonsense, DEFAULT`, `DEFAULT RULE:x/y/`, `RULE:x/y/,,DEFAULT`, `RULE:^$/nobody/`,
}

// Names are written as Java does it, and rules decide as in Kafka. Kafka's results are recorded in
// testdata/principals.kafka. The result "!" means that Kafka has refused the rules, or that no rule
// fits the name. With KRAFTGO_PRINCIPALS=FILE, the test writes the names and rules to FILE. They
// are the input of cluster/tests/e2e/clients/authorizer/Principals.java, which prints Kafka's results.
func TestPrincipalsAreTheSameAsInKafka(t *testing.T) {
	names := comparedNames()
	if name := os.Getenv("KRAFTGO_PRINCIPALS"); name != "" {
		var b strings.Builder
		for _, der := range names {
			for _, rules := range comparedRules {
				fmt.Fprintf(&b, "%s\t%s\n", hex.EncodeToString(der), rules)
			}
		}
		if err := os.WriteFile(name, []byte(b.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	recorded, err := os.ReadFile("testdata/principals.kafka")
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSuffix(string(recorded), "\n"), "\n")
	if len(lines) != len(names)*len(comparedRules) {
		t.Fatalf("%d principals are recorded, want %d", len(lines), len(names)*len(comparedRules))
	}
	parsed := make([]PrincipalRules, len(comparedRules))
	refused := make([]bool, len(comparedRules))
	for i, text := range comparedRules {
		parsed[i], err = ParsePrincipalRules(text)
		refused[i] = err != nil
	}
	mapped := 0
	for i, der := range names {
		name := DistinguishedName(der)
		for j, rules := range comparedRules {
			wantName, want, _ := strings.Cut(lines[i*len(comparedRules)+j], "\t")
			if j == 0 && name != wantName {
				t.Errorf("name %d: got %q, want %q as in Java", i, name, wantName)
			}
			// In Java, a search can begin in the middle of a character above U+FFFF.
			if strings.Contains(name, "\U0001F600") {
				continue
			}
			got, err := parsed[j].Name(name)
			if err != nil || refused[j] {
				got = "!"
			}
			if got != want {
				t.Errorf("%q with the rules %s: got %q, want %q as in Kafka", name, rules, got, want)
			}
			if want != "!" && want != name {
				mapped++
			}
		}
	}
	if mapped < 300 {
		t.Errorf("rules changed %d names, want at least 300, or the cases show little", mapped)
	}
}

// A rule that cannot work is refused when it is parsed. The error says what to write instead.
func TestPrincipalRulesAreRefusedWithAReason(t *testing.T) {
	for rules, want := range map[string]string{
		"RULE:x":              "slash is missing",
		"LOWER":               "want DEFAULT or RULE:",
		"RULE:(?=x)/y/":       "pattern cannot be used",
		"RULE:x/$1/":          "refers to a group",
		"RULE:(x)/a$/":        "without the number of a group",
		"DEFAULT DEFAULT":     "comma",
		"RULE:x{9}{999}/a$0/": "pattern cannot be used",
	} {
		if _, err := ParsePrincipalRules(rules); err == nil || !strings.Contains(err.Error(), want) || !strings.HasPrefix(err.Error(), "ssl.principal.mapping.rules: ") {
			t.Errorf("%s: got error %v, want %q", rules, err, want)
		}
	}
	rules, err := ParsePrincipalRules("RULE:x/y/")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := rules.Name("CN=a"); err == nil || !strings.Contains(err.Error(), "CN=a") {
		t.Errorf("a name that no rule fits: got %v, want an error with the name", err)
	}
	if _, err := rules.Name(strings.Repeat("x", maxNameBytes+1)); err == nil {
		t.Error("a name longer than maxNameBytes was accepted, want an error")
	}
}

func FuzzPrincipal(f *testing.F) {
	for i, der := range comparedNames() {
		f.Add(der, comparedRules[i])
	}
	f.Fuzz(func(t *testing.T, der []byte, text string) {
		if len(text) > 1000 {
			return
		}
		rules, err := ParsePrincipalRules(text)
		if err != nil {
			return
		}
		_, _ = rules.Name(DistinguishedName(der))
	})
}
