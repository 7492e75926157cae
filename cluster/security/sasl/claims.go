package sasl

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kraftgo/kraftgo/metadata/config"
)

// claimRules say which of an issuer's tokens are for this cluster. The zero value requires no claim.
type claimRules struct {
	issuer   string   // the parser checks it; "": any
	audience []string // the parser checks it; empty: any
	// required has the allowed values of each claim that a token must have.
	required      map[string][]string
	takesIDTokens bool
}

func takesIDTokens(settings Settings) bool {
	return strings.EqualFold(strings.TrimSpace(settings(config.IDTokens)), "true")
}

func newClaimRules(settings Settings, issuer string, audience []string) (claimRules, error) {
	rules := claimRules{issuer: issuer, audience: audience, required: map[string][]string{}, takesIDTokens: takesIDTokens(settings)}
	// Every web site at which a user logs in gets an ID token. Only these two claims keep it out.
	if rules.takesIDTokens && (issuer == "" || len(audience) == 0) {
		return rules, fmt.Errorf("%s needs sasl.oauthbearer.expected.issuer, and the ids of the provider's clients in sasl.oauthbearer.expected.audience", config.IDTokens)
	}
	for _, pair := range config.SplitList(settings(config.RequiredClaims)) {
		name, value, _ := strings.Cut(pair, "=")
		name, value = strings.TrimSpace(name), strings.TrimSpace(value)
		if name == "" || value == "" {
			return rules, fmt.Errorf("%s has %q; want NAME=VALUE, such as hd=example.com, with the name repeated for each further value", config.RequiredClaims, pair)
		}
		rules.required[name] = append(rules.required[name], value)
	}
	return rules, nil
}

// explain returns an error of the parser with the values that differ.
func (r claimRules) explain(err error, claims jwt.MapClaims) string {
	text := err.Error()
	if errors.Is(err, jwt.ErrTokenInvalidIssuer) {
		text += fmt.Sprintf("; its issuer is %.200q, and sasl.oauthbearer.expected.issuer is %q", claims["iss"], r.issuer)
	}
	if errors.Is(err, jwt.ErrTokenInvalidAudience) {
		audience, _ := claims.GetAudience() // the parser has read it
		text += fmt.Sprintf("; its audience is %.200q, and sasl.oauthbearer.expected.audience is %q", strings.Join(audience, ","), strings.Join(r.audience, ","))
	}
	return text
}

// check returns why a token with a valid signature is refused, or nil.
func (r claimRules) check(claims jwt.MapClaims, subjectClaim string) error {
	for _, name := range slices.Sorted(maps.Keys(r.required)) {
		if !hasValue(claims[name], r.required[name]...) {
			return fmt.Errorf("its %s claim is missing or is none of %q, which %s allows", name, r.required[name], config.RequiredClaims)
		}
	}
	// At many providers a user can enter any address. Access tokens rarely say whether it is verified,
	// so they are refused only if they deny it.
	verified, isStated := claims["email_verified"]
	if subjectClaim == "email" && (isStated || r.takesIDTokens) && !hasValue(verified, "true") {
		return errors.New("its email claim names the user, but its email_verified claim is not true; ask for the scope email, verify the address at the provider, or change sasl.oauthbearer.sub.claim.name")
	}
	return nil
}

// hasValue reports whether a claim is one of some values, or is a list with one of them.
func hasValue(claim any, values ...string) bool {
	switch claim := claim.(type) {
	case string:
		return slices.Contains(values, claim)
	case bool:
		return slices.Contains(values, strconv.FormatBool(claim))
	case float64:
		return slices.Contains(values, strconv.FormatFloat(claim, 'f', -1, 64))
	case []any:
		return slices.ContainsFunc(claim, func(item any) bool { return hasValue(item, values...) })
	}
	return false
}
