package sasl

import (
	"encoding/base64"
	"testing"
	"time"
)

func TestDifferentSubjectsStayDifferentUsers(t *testing.T) {
	check := must(unsecuredCheck(nil, time.Now))
	encode := func(text string) string { return base64.RawURLEncoding.EncodeToString([]byte(text)) + "." }
	for claim, want := range map[string]string{
		` admin\n`: "admin", `admin\u00a0`: "admin\u00a0", `\u2003admin`: "\u2003admin", `admin\u0085`: "admin\u0085",
		`admin\ud800`: "", "admin\xff": "", // refused
	} {
		if id, _ := check.verify(encode(`{"alg":"none"}`) + encode(`{"exp":99999999999,"sub":"`+claim+`"}`)); id.Principal.Name != want {
			t.Errorf("the subject %s is the user %+q, want %+q", claim, id.Principal.Name, want)
		}
	}
}
