package sasl

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestGroupsAreReadCompletelyOrTheTokenIsRefused(t *testing.T) {
	encode := func(text string) string { return base64.RawURLEncoding.EncodeToString([]byte(text)) + "." }
	for _, c := range []struct{ name, claims, want string }{
		{"", `"groups":["a"]`, "no list"},
		{"", `"groups":7`, "no list"},
		{"groups", `"groups":["b","a","b"]`, `["a" "b"]`},
		{"groups", `"groups":"a, b"`, `["a, b"]`},
		{"groups", `"groups":[" a"]`, `[" a"]`},
		{"groups", `"groups":null`, `unknown`},
		{"groups", `"groups":[]`, `[]`},
		{"groups", `"roles":["a"]`, `unknown`},
		{"realm.roles", `"realm":{"roles":["a"]}`, `["a"]`},
		{"realm.roles", `"other":1`, `unknown`},
		{"apps.kafka.example.roles", `"apps":{"kafka":{"roles":["x"]},"kafka.example":{"roles":["a"]}}`, `["a"]`},
		{"groups at ,", `"groups":"a, b c,"`, `["a" "b c"]`},
		{"groups at space", `"groups":"a  b,c"`, `["a" "b,c"]`},
		{"groups at ,", `"groups":["cn=a,o=b"]`, `["cn=a,o=b"]`},
		{"groups at ,", `"groups":7`, "not a string"},
		{"https://example.com/groups", `"https://example.com/groups":["a"]`, `["a"]`},
		{"realm.roles", `"realm":["a"]`, "realm claim is not an object"},
		{"groups", `"groups":["a",7]`, "not a string"},
		{"groups", `"groups":{"a":true}`, "not a string"},
		{"groups", `"groups":[""]`, "empty"},
		{"groups", `"groups":["a\ud800"]`, "not valid Unicode"},
		{"groups", `"_claim_names":{"groups":"src1"}`, "has to be fetched"},
		{"groups", `"hasgroups":true`, "has to be fetched"},
	} {
		check := must(unsecuredCheck(nil, time.Now))
		name, delimiter, _ := strings.Cut(c.name, " at ")
		check.groupsClaim = GroupsClaim{Name: name, Delimiter: delimiter, IsAbsenceUnknown: func() bool { return true }}
		id, refusal := check.verify(encode(`{"alg":"none"}`) + encode(`{"exp":99999999999,"sub":"alice",`+c.claims+`}`))
		got := fmt.Sprintf("%q", id.Groups.Names())
		if refusal != nil {
			got = refusal.reason
		} else if id.Groups == nil {
			got = "no list"
		} else if id.Groups.AreUnknown() {
			got = "unknown"
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("the claim %q of {%s}: got %s, want %s", c.name, c.claims, got, c.want)
		}
	}
}
