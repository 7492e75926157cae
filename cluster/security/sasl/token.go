package sasl

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kraftgo/kraftgo/cluster/auth"
)

// publicKeyAlgorithms are the accepted signature algorithms of JWTs: those with a public key.
// Symmetric algorithms are left out on purpose. If a public key of the issuer were used as a
// symmetric key, every client could sign its own tokens with that key.
var publicKeyAlgorithms = []string{"RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512", "EdDSA"}

// tokenCheck checks JWTs. It is immutable, and safe for concurrent use.
type tokenCheck struct {
	parser          *jwt.Parser
	findKeys        func(algorithm, id string) []jwt.VerificationKey // the issuer's keys; nil: tokens are not signed
	subjectClaim    string                                           // the claim with the user's name
	scopeClaim      string                                           // the claim with the token's scopes
	groupsClaim     GroupsClaim                                      // the claim with the user's groups
	requiredScopes  []string                                         // the scopes that a token must have
	requireIssuedAt bool                                             // a token must have the iat claim

	rules claimRules
}

// refusal says why a token is not accepted.
type refusal struct {
	status string // an error code of RFC 6750
	scope  string // all scopes that a token needs, if status is insufficient_scope
	reason string // for the operator
}

func invalidToken(reason string) *refusal {
	return &refusal{status: "invalid_token", reason: "the token is refused: " + reason}
}

// signedCheck returns the check of signed tokens. The caller must set its field findKeys.
func signedCheck(settings Settings, now func() time.Time) (*tokenCheck, error) {
	options := []jwt.ParserOption{jwt.WithTimeFunc(now), jwt.WithValidMethods(publicKeyAlgorithms), jwt.WithExpirationRequired(), jwt.WithStrictDecoding()}
	skew, err := strconv.Atoi(orDefault(settings("sasl.oauthbearer.clock.skew.seconds"), "30"))
	if err != nil || skew < 0 {
		return nil, fmt.Errorf("sasl.oauthbearer.clock.skew.seconds=%s: want a number that is not negative", settings("sasl.oauthbearer.clock.skew.seconds"))
	}
	options = append(options, jwt.WithLeeway(time.Duration(skew)*time.Second))

	var audience []string
	for a := range strings.SplitSeq(settings("sasl.oauthbearer.expected.audience"), ",") {
		if a = strings.TrimSpace(a); a != "" {
			audience = append(audience, a)
		}
	}
	// If the audience and the issuer were not checked, tokens that were made for other services
	// would be accepted here.
	switch {
	case len(audience) > 0:
		options = append(options, jwt.WithAudience(audience...))
	case settings("sasl.oauthbearer.allow.unverified.audience") != "true":
		return nil, errors.New("sasl.oauthbearer.expected.audience is missing; set it to the value that the aud claim has in tokens for this cluster")
	}
	issuer := settings("sasl.oauthbearer.expected.issuer")
	switch {
	case issuer != "":
		options = append(options, jwt.WithIssuer(issuer))
	case settings("sasl.oauthbearer.allow.unverified.issuer") != "true":
		return nil, errors.New("sasl.oauthbearer.expected.issuer is missing; set it to the tokens' iss claim")
	}
	rules, err := newClaimRules(settings, issuer, audience)
	if err != nil {
		return nil, err
	}
	return &tokenCheck{
		parser: jwt.NewParser(options...), requireIssuedAt: true, rules: rules,
		subjectClaim: orDefault(settings("sasl.oauthbearer.sub.claim.name"), "sub"),
		scopeClaim:   orDefault(settings("sasl.oauthbearer.scope.claim.name"), "scope"),
	}, nil
}

// unsecuredCheck returns the check of tokens without a signature, for tests and development. Every
// client can make such a token for every user.
func unsecuredCheck(options map[string]string, now func() time.Time) (*tokenCheck, error) {
	option := func(name string) string { return strings.TrimSpace(options["unsecuredValidator"+name]) }
	skew, err := strconv.Atoi(orDefault(option("AllowableClockSkewMs"), "0"))
	if err != nil || skew < 0 {
		return nil, errors.New("unsecuredValidatorAllowableClockSkewMs: want a number that is not negative")
	}
	return &tokenCheck{
		parser: jwt.NewParser(jwt.WithTimeFunc(now), jwt.WithValidMethods([]string{"none"}), jwt.WithExpirationRequired(), jwt.WithIssuedAt(),
			jwt.WithLeeway(time.Duration(skew)*time.Millisecond)),
		subjectClaim:   orDefault(option("PrincipalClaimName"), "sub"),
		scopeClaim:     orDefault(option("ScopeClaimName"), "scope"),
		requiredScopes: strings.Fields(option("RequiredScope")),
	}, nil
}

func orDefault(value, defaultValue string) string {
	if value == "" {
		return defaultValue
	}
	return value
}

// verify returns the user that a token was issued for, its groups, and when the token expires. If the token is
// not accepted, it returns a refusal.
func (c *tokenCheck) verify(text string) (id Identity, r *refusal) {
	claims := jwt.MapClaims{}
	if _, err := c.parser.ParseWithClaims(text, claims, c.verificationKeys); err != nil {
		return id, invalidToken(c.rules.explain(err, claims))
	}
	if err := c.rules.check(claims, c.subjectClaim); err != nil {
		return id, invalidToken(err.Error())
	}
	// The errors can be ignored. The parser has refused an exp or nbf claim that is not a time, and
	// an iat claim that is not a time counts as missing.
	expiresAt, _ := claims.GetExpirationTime()
	issuedAt, _ := claims.GetIssuedAt()
	notBefore, _ := claims.GetNotBefore()
	switch {
	case expiresAt == nil:
		return id, invalidToken("it never expires")
	case issuedAt == nil && c.requireIssuedAt:
		return id, invalidToken("it has no iat claim, the time at which it was issued")
	case issuedAt != nil && expiresAt.Before(issuedAt.Time), notBefore != nil && expiresAt.Before(notBefore.Time):
		return id, invalidToken("it expires before it was issued, or before it becomes valid")
	}
	subject, _ := claims[c.subjectClaim].(string)
	// Java trims no spaces beyond ASCII. With strings.TrimSpace, "admin" and a no-break space would
	// be the user admin.
	if subject = strings.Trim(subject, " \t\n\v\f\r"); subject == "" {
		return id, invalidToken(fmt.Sprintf("its %s claim, which names the user, is empty or not a string", c.subjectClaim))
	}
	// The JSON decoder turns every lone surrogate into U+FFFD, and so different names into one.
	if strings.ContainsRune(subject, utf8.RuneError) {
		return id, invalidToken(fmt.Sprintf("its %s claim, which names the user, is not valid Unicode", c.subjectClaim))
	}
	scopes, ok := scopesOf(claims[c.scopeClaim])
	if !ok {
		return id, invalidToken(fmt.Sprintf("its %s claim has a scope that is empty, repeated or not a string", c.scopeClaim))
	}
	for _, s := range c.requiredScopes {
		if !slices.Contains(scopes, s) {
			return id, &refusal{"insufficient_scope", "[" + strings.Join(c.requiredScopes, ", ") + "]", "the token lacks the scope " + s}
		}
	}
	id = Identity{Principal: auth.User(subject), Expires: expiresAt.Time}
	if c.groupsClaim.Name != "" {
		var err error
		if id.Groups, err = c.groupsClaim.read(claims); err != nil {
			return Identity{}, invalidToken(err.Error())
		}
	}
	return id, nil
}

// verificationKeys returns the public keys of the issuer that fit the key id and the algorithm in a
// token's header. The parser accepts the token if its signature fits one of these keys.
func (c *tokenCheck) verificationKeys(token *jwt.Token) (any, error) {
	// RFC 7515, section 4.1.11: the crit header names extensions, and a token must be refused if
	// its receiver does not support all of them. This package supports none.
	if _, critical := token.Header["crit"]; critical {
		return nil, errors.New("it has critical headers")
	}
	if c.findKeys == nil {
		return jwt.UnsafeAllowNoneSignatureType, nil
	}
	id, _ := token.Header["kid"].(string)
	keys := c.findKeys(token.Method.Alg(), id)
	if len(keys) == 0 {
		return nil, fmt.Errorf("its issuer has no key %.100q for %s", id, token.Method.Alg())
	}
	return jwt.VerificationKeySet{Keys: keys}, nil
}

// scopesOf returns the scopes in a claim. The claim is a list of scopes or a text. A text counts as
// one scope, even if it has spaces in it. The result ok is false if a scope is empty, repeated or
// not a string.
func scopesOf(claim any) (scopes []string, ok bool) {
	list, isList := claim.([]any)
	if text, isText := claim.(string); isText {
		list = []any{text}
	} else if !isList {
		return nil, true // Kafka ignores a claim of any other type
	}
	for _, entry := range list {
		scope, ok := entry.(string)
		if scope = strings.TrimSpace(scope); !ok || scope == "" || slices.Contains(scopes, scope) {
			return nil, false
		}
		scopes = append(scopes, scope)
	}
	return scopes, true
}
