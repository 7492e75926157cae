package console

import (
	"cmp"
	"context"
	"fmt"

	"github.com/golang-jwt/jwt/v5"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/sasl"
)

// tokenMechanism is OAUTHBEARER with the error that the other mechanisms have for a refused login. A broker
// refuses a token with a challenge (RFC 7628), which the client library takes for a broken response.
type tokenMechanism struct{ sasl.Mechanism }

func (m tokenMechanism) Authenticate(ctx context.Context, host string) (sasl.Session, []byte, error) {
	_, first, err := m.Mechanism.Authenticate(ctx, host)
	return m, first, err
}

func (tokenMechanism) Challenge(refusal []byte) (isDone bool, answer []byte, _ error) {
	if len(refusal) > 0 {
		return false, nil, fmt.Errorf("the broker refuses the token: %w", kerr.SaslAuthenticationFailed)
	}
	return true, nil, nil
}

// subjectOf returns a name for the user of a token. It is only shown: the broker checks the token.
func subjectOf(token string) string {
	var claims jwt.RegisteredClaims
	_, _, _ = jwt.NewParser().ParseUnverified(token, &claims) // leaves the subject empty after an error
	return cmp.Or(claims.Subject, unnamedToken)
}

const unnamedToken = "OAuth token"
