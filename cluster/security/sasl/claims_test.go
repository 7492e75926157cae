package sasl

import (
	"crypto/ed25519"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kraftgo/kraftgo/metadata/config"
)

func TestClaimsDecideWhichTokensLogIn(t *testing.T) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	const unverified, otherDomain = "email_verified claim is not true", "hd claim is missing or is none of"
	for _, c := range []struct {
		idTokens, required string
		claims             jwt.MapClaims
		want               string // a part of the refusal; "": there is none
	}{
		{claims: jwt.MapClaims{"iss": "theirs\n"}, want: `issuer is "theirs\n", and sasl.oauthbearer.expected.issuer is "ours"`},
		{claims: jwt.MapClaims{"aud": []string{"a", "b"}}, want: `audience is "a,b", and sasl.oauthbearer.expected.audience is "kafka"`},
		{},
		{claims: jwt.MapClaims{"email_verified": false}, want: unverified},
		{idTokens: "true", want: unverified},
		{idTokens: "TRUE", want: unverified},
		{idTokens: "true", claims: jwt.MapClaims{"email_verified": "false"}, want: unverified},
		{idTokens: "true", claims: jwt.MapClaims{"email_verified": "true"}},
		{idTokens: "true", claims: jwt.MapClaims{"email_verified": true}},
		{required: "hd=a.example", want: otherDomain},
		{required: "hd=a.example", claims: jwt.MapClaims{"hd": "ba.example"}, want: otherDomain},
		{required: "hd=a.example, hd=b.example", claims: jwt.MapClaims{"hd": "a.example"}},
		{required: "amr=mfa,acct=0", claims: jwt.MapClaims{"amr": []string{"pwd", "mfa"}, "acct": 0}},
		{required: "amr=mfa,hd=a.example", claims: jwt.MapClaims{"amr": "mfa"}, want: otherDomain},
	} {
		settings := map[string]string{
			"sasl.oauthbearer.expected.issuer": "ours", "sasl.oauthbearer.expected.audience": "kafka", "sasl.oauthbearer.sub.claim.name": "email",
			config.IDTokens: c.idTokens, config.RequiredClaims: c.required,
		}
		check := must(signedCheck(func(name string) string { return settings[name] }, time.Now))
		check.findKeys = func(string, string) []jwt.VerificationKey { return []jwt.VerificationKey{key.Public()} }
		claims := jwt.MapClaims{"iss": "ours", "aud": "kafka", "email": "alice@a.example", "iat": 1, "exp": time.Now().Add(time.Hour).Unix()}
		maps.Copy(claims, c.claims)
		_, refusal := check.verify(must(jwt.NewWithClaims(jwt.SigningMethodEdDSA, claims).SignedString(key)))
		if (refusal == nil) != (c.want == "") || refusal != nil && !strings.Contains(refusal.reason, c.want) {
			t.Errorf("%+v: got the refusal %+v", c, refusal)
		}
	}
}
