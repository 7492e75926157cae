package sso

import (
	"context"
	"crypto/subtle"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"
)

// Attempt has the secrets of one login in a browser. They must be unpredictable, and be used for no
// other browser. The verifier of PKCE has at least 43 characters.
type Attempt struct{ State, Nonce, Verifier string }

// ErrWrongState is the error for a response that belongs to another [Attempt].
var ErrWrongState = errors.New("the provider's response has the state of another login")

// AuthURL returns the provider's page at which a browser logs in.
func (p *Provider) AuthURL(ctx context.Context, a Attempt) (string, error) {
	_, e, err := p.discover(ctx)
	if err != nil {
		return "", err
	}
	if err := checkURL(e.config.Endpoint.AuthURL); err != nil {
		return "", fmt.Errorf("the provider's authorization_endpoint: %w", err)
	}
	return e.config.AuthCodeURL(a.State, append(p.authOptions(), oidc.Nonce(a.Nonce), oauth2.S256ChallengeOption(a.Verifier))...), nil
}

// Exchange returns the tokens for the query with which the provider has sent a browser back.
func (p *Provider) Exchange(ctx context.Context, a Attempt, query url.Values) (Tokens, error) {
	switch {
	case !isSame(query.Get("state"), a.State):
		return Tokens{}, ErrWrongState
	case query.Has("iss") && query.Get("iss") != p.opts.Issuer: // RFC 9207
		return Tokens{}, fmt.Errorf("the response is from the issuer %.200q, and not from %s", query.Get("iss"), p.opts.Issuer)
	case query.Has("error"):
		return Tokens{}, fmt.Errorf("the provider refuses the login: %w", p.describeText(query.Get("error"), strings.TrimSpace(query.Get("error")+" "+query.Get("error_description"))))
	}
	ctx, e, err := p.discover(ctx)
	if err != nil {
		return Tokens{}, err
	}
	token, err := e.config.Exchange(ctx, query.Get("code"), append(p.tokenOptions(), oauth2.VerifierOption(a.Verifier))...)
	if err != nil {
		return Tokens{}, fmt.Errorf("could not get a token from the provider: %w", p.describe(err, query.Get("code"), a.Verifier))
	}
	if err := p.checkIDToken(ctx, e, token, a.Nonce); err != nil {
		return Tokens{}, fmt.Errorf("the provider's ID token is refused: %w", err)
	}
	return p.newTokens(token)
}

func isSame(a, b string) bool {
	return a != "" && subtle.ConstantTimeCompare([]byte(a), []byte(b)) == 1
}

// checkIDToken checks that the provider has made its response for this client, and for this login.
func (p *Provider) checkIDToken(ctx context.Context, e *endpoints, token *oauth2.Token, nonce string) error {
	text, _ := token.Extra("id_token").(string)
	if text == "" {
		return errors.New("there is none; allow the scope openid for this client")
	}
	id, err := e.verifier.Verify(ctx, text)
	var claims struct {
		Party string `json:"azp"`
	}
	if err == nil {
		err = id.Claims(&claims)
	}
	switch {
	case err != nil:
		return p.describe(err, text)
	case claims.Party != "" && claims.Party != p.opts.ClientID:
		return fmt.Errorf("it was issued to the client %.200q", claims.Party)
	case !isSame(id.Nonce, nonce):
		return errors.New("it has the nonce of another login")
	}
	return nil
}

// LogoutURL returns the page that ends a browser's session at the provider, or "" if none is known.
// It has no token in it, so the provider asks for a confirmation.
func (p *Provider) LogoutURL() string {
	e := p.discovered.Load()
	if e == nil || checkURL(e.EndSession) != nil {
		return ""
	}
	u, _ := url.Parse(e.EndSession) // checkURL has parsed it
	query := u.Query()
	query.Set("client_id", p.opts.ClientID)
	u.RawQuery = query.Encode()
	return u.String()
}
