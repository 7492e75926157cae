package sasl

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/metadata/config"
)

// bearer is the OAUTHBEARER mechanism (RFC 7628).
type bearer struct {
	check *tokenCheck
	keys  *keySet // the issuer's public keys; nil: tokens are not signed
}

// The names of Kafka's classes that check tokens. The default here is signedHandler, which checks
// signatures. Kafka's default is unsecuredHandler, which accepts tokens without a signature.
const (
	signedHandler    = "OAuthBearerValidatorCallbackHandler"
	unsecuredHandler = "OAuthBearerUnsecuredValidatorCallbackHandler"
)

func newBearer(settings Settings, sources Sources) (*bearer, error) {
	options := map[string]string{}
	if config := settings("sasl.jaas.config"); config != "" {
		login, err := ParseJAAS(config)
		if err != nil {
			return nil, fmt.Errorf("sasl.jaas.config: %w", err)
		}
		if !isClass(login.Module, "OAuthBearerLoginModule") {
			return nil, fmt.Errorf("sasl.jaas.config: %s is not the login module for OAUTHBEARER; want OAuthBearerLoginModule", login.Module)
		}
		options = login.Options
	}
	class := settings("sasl.server.callback.handler.class")
	switch {
	case isClass(class, unsecuredHandler) && (takesIDTokens(settings) || settings(config.RequiredClaims) != ""):
		return nil, fmt.Errorf("%s and %s need tokens with a signature; remove sasl.server.callback.handler.class", config.IDTokens, config.RequiredClaims)
	case isClass(class, unsecuredHandler):
		check, err := unsecuredCheck(options, sources.Now)
		if err != nil {
			return nil, fmt.Errorf("sasl.jaas.config: %w", err)
		}
		check.groupsClaim = sources.GroupsClaim
		return &bearer{check: check}, nil
	case class != "" && !isClass(class, signedHandler):
		return nil, fmt.Errorf("sasl.server.callback.handler.class=%s: want %s", class, signedHandler)
	}
	if v := settings("sasl.oauthbearer.jwt.validator.class"); v != "" && !isClass(v, "DefaultJwtValidator") && !isClass(v, "BrokerJwtValidator") {
		return nil, fmt.Errorf("sasl.oauthbearer.jwt.validator.class=%s: want DefaultJwtValidator", v)
	}
	if settings("sasl.oauthbearer.jwks.endpoint.url") == "" {
		return nil, errors.New("sasl.oauthbearer.jwks.endpoint.url is missing; set it to where the issuer's public keys are. " +
			"To accept tokens without a signature, for tests, set sasl.server.callback.handler.class to " + unsecuredHandler)
	}
	check, err := signedCheck(settings, sources.Now)
	if err != nil {
		return nil, err
	}
	keys, err := openKeySet(settings, options, sources.Warn, sources.Duties)
	if err != nil {
		return nil, err
	}
	check.findKeys, check.groupsClaim = keys.findKeys, sources.GroupsClaim
	return &bearer{check: check, keys: keys}, nil
}

// durationSetting returns the duration to which a setting is set. The value of the setting is a
// number of milliseconds. The result is at most a year. If the setting has no value, the result is
// defaultValue.
func durationSetting(settings Settings, name string, defaultValue time.Duration) (time.Duration, error) {
	text := settings(name)
	if text == "" {
		return defaultValue, nil
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < 0 {
		return 0, fmt.Errorf("%s=%s: want a number of milliseconds that is not negative", name, text)
	}
	const longest = 365 * 24 * time.Hour
	return time.Duration(min(n, longest.Milliseconds())) * time.Millisecond, nil
}

// String returns only the mechanism's name, so that nothing else of it gets into logs.
func (b *bearer) String() string { return OAuthBearer }

// GoString does the same for %#v.
func (b *bearer) GoString() string { return OAuthBearer }

// Name implements [Mechanism].
func (b *bearer) Name() string { return OAuthBearer }

// Close implements [Mechanism].
func (b *bearer) Close() {
	if b.keys != nil {
		b.keys.close()
	}
}

// Start implements [Mechanism].
func (b *bearer) Start(context.Context) Exchange {
	return &exchange{mechanism: OAuthBearer, next: b.authenticate}
}

// authenticate handles the client's first message, which has the token.
func (b *bearer) authenticate(message []byte) ([]byte, step, *Identity, *Error) {
	authorizationID, token, err := parseBearer(string(message))
	if err != nil {
		return nil, nil, nil, failure("", "", "the client's first message is not understood: "+err.Error())
	}
	id, refusal := b.check.verify(token)
	if refusal != nil {
		return b.refuse(refusal)
	}
	subject := id.Principal.Name
	if authorizationID != "" && authorizationID != subject {
		text := fmt.Sprintf("Authentication failed: Client requested an authorization id (%s) that is different from the token's principal name (%s)", authorizationID, subject)
		return nil, nil, nil, failure(subject, text, "the client wants to act as another user")
	}
	return []byte{}, nil, &id, nil
}

// refuse responds with an error in JSON. The client then sends one more message, to confirm the
// error. The exchange fails only when that message arrives (RFC 7628, section 3.2.3).
func (b *bearer) refuse(r *refusal) ([]byte, step, *Identity, *Error) {
	answer := fmt.Sprintf(`{"status":"%s"`, r.status)
	if r.scope != "" {
		scope, _ := json.Marshal(r.scope) // a string can always be marshalled
		answer += `, "scope":` + string(scope)
	}
	answer += "}"
	return []byte(answer), func(message []byte) ([]byte, step, *Identity, *Error) {
		if string(message) != "\x01" {
			return nil, nil, nil, failure("", "", "the client did not confirm that its token was refused: "+r.reason)
		}
		return nil, nil, nil, failure("", answer, r.reason)
	}, nil, failure("", answer, r.reason)
}

// parseBearer parses a client's first message:
//
//	n,[a=NAME],^A auth=Bearer TOKEN ^A [KEY=VALUE ^A]... ^A
//
// where ^A is the byte 1. The spaces next to ^A only make this line readable. Pairs other than auth
// are extensions. Their syntax is checked, and their contents are ignored. Errors have no part of
// the message in them, since it contains the token.
func parseBearer(message string) (authorizationID, token string, err error) {
	header, ok := strings.CutPrefix(message, "n,")
	if !ok {
		return "", "", errors.New(`it does not begin with "n,", which stands for no channel binding`)
	}
	header, pairs, ok := strings.Cut(header, ",\x01")
	if !ok {
		return "", "", errors.New("the comma and the byte 1 that end the header are missing")
	}
	if header != "" {
		if authorizationID, ok = parseName(header, "a="); !ok {
			return "", "", errors.New("the authorization id does not have the form a=NAME")
		}
	}
	if pairs, ok = strings.CutSuffix(pairs, "\x01"); !ok {
		return "", "", errors.New("the byte 1 that ends the message is missing")
	}
	for pairs != "" {
		var pair string
		if pair, pairs, ok = strings.Cut(pairs, "\x01"); !ok {
			return "", "", errors.New("the byte 1 must stand at the end twice: it ends the last pair, and then the message")
		}
		key, value, ok := strings.Cut(pair, "=")
		switch {
		case !ok || !consistsOf(key, isLetter) || !consistsOf(value, isValue):
			return "", "", errors.New("a pair is not KEY=VALUE")
		case key != "auth":
		case token != "":
			return "", "", errors.New("there are two tokens")
		default:
			if token, err = parseAuthorization(value); err != nil {
				return "", "", err
			}
		}
	}
	if token == "" {
		return "", "", errors.New("there is no token")
	}
	return authorizationID, token, nil
}

// parseAuthorization returns the token of a value of the form "Bearer TOKEN".
func parseAuthorization(value string) (token string, err error) {
	scheme, token, _ := strings.Cut(value, " ")
	token = strings.TrimLeft(token, " ")
	switch {
	case !strings.EqualFold(scheme, "bearer"):
		return "", errors.New("the scheme is not Bearer")
	case !consistsOf(strings.TrimRight(token, "="), func(c byte) bool { return isLetter(c) || c >= '0' && c <= '9' || strings.IndexByte("-._~+/", c) >= 0 }):
		return "", errors.New("the token is empty, or does not have the form that RFC 6750 requires")
	}
	return token, nil
}

func isValue(c byte) bool { return isVisible(c) || c == ' ' || c == '\t' || c == '\r' || c == '\n' }
