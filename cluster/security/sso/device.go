package sso

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/oauth2"
)

// LogInDevice calls prompt with a page, and with the code that the person must confirm there. It returns
// when the person has done so. The provider has chosen both texts.
func (p *Provider) LogInDevice(ctx context.Context, prompt func(page, code string)) (Tokens, error) {
	ctx, e, err := p.discover(ctx)
	if err != nil {
		return Tokens{}, err
	}
	if e.config.Endpoint.DeviceAuthURL == "" {
		return Tokens{}, fmt.Errorf("the provider %s does not offer the device flow; turn it on there, or log in with --browser", p.opts.Issuer)
	}
	authOptions, tokenOptions := p.authOptions(), p.tokenOptions()
	// RFC 8628 has no PKCE, but Keycloak demands it in every flow of a client for which it is enforced.
	if slices.Contains(e.PKCEMethods, "S256") {
		verifier := oauth2.GenerateVerifier()
		authOptions = append(authOptions, oauth2.S256ChallengeOption(verifier))
		tokenOptions = append(tokenOptions, oauth2.VerifierOption(verifier))
	}
	begun, err := e.config.DeviceAuth(ctx, authOptions...)
	if err != nil {
		return Tokens{}, fmt.Errorf("the provider does not begin a login: %w. Check that %q is a public client that may use the device flow, or log in with --browser", p.describe(err), p.opts.ClientID)
	}
	page := cmp.Or(begun.VerificationURIComplete, begun.VerificationURI)
	if err := checkURL(page); err != nil {
		return Tokens{}, fmt.Errorf("the provider's verification_uri: %w", err)
	}
	prompt(page, begun.UserCode)
	token, err := e.config.DeviceAccessToken(ctx, begun, tokenOptions...)
	refusal, _ := errors.AsType[*oauth2.RetrieveError](err)
	switch {
	case err == nil:
		return p.newTokens(token)
	case ctx.Err() != nil:
		return Tokens{}, ctx.Err()
	case refusal != nil && refusal.ErrorCode == "expired_token", !begun.Expiry.IsZero() && p.now().After(begun.Expiry):
		return Tokens{}, errors.New("the code was not confirmed in time; log in again")
	}
	return Tokens{}, fmt.Errorf("the provider has not logged you in: %w", p.describe(err, begun.DeviceCode))
}
