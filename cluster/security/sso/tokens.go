package sso

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"
)

// retryPause is how long a valid token is used as it is, after the provider could not be reached.
const retryPause = 10 * time.Second

// ErrEnded says that the person has to log in again.
var ErrEnded = errors.New("the login has ended")

// Tokens are a login.
type Tokens struct {
	Access  string    `json:"accessToken"`            // a JWT; with [Options.UsesIDToken], the ID token
	Refresh string    `json:"refreshToken,omitempty"` // "": the login ends with the access token
	Expires time.Time `json:"expires"`                // of the access token
	RenewAt time.Time `json:"renewAt"`
}

// String hides the tokens from logs.
func (t Tokens) String() string { return "hidden" }

// GoString does the same for %#v.
func (t Tokens) GoString() string { return "hidden" }

// Claim returns a text in the access token, or "". The token's signature is not checked.
func (t Tokens) Claim(name string) string {
	claims := jwt.MapClaims{}
	_, _, _ = jwt.NewParser().ParseUnverified(t.Access, claims) // newTokens has parsed it
	text, _ := claims[name].(string)
	return text
}

// newTokens returns an error if no broker would accept the access token.
func (p *Provider) newTokens(token *oauth2.Token) (Tokens, error) {
	text, kind := token.AccessToken, "access token"
	advice := "Many providers issue one only for a scope, audience or resource that you have set up for the cluster. " +
		"If yours never does, use its ID token: sasl.oauthbearer.id.token.enable=true for the nodes, and --id-token for 'kraftgo login'"
	if p.opts.UsesIDToken {
		text, _ = token.Extra("id_token").(string)
		kind, advice = "ID token", "The provider must send one with each login and each renewal"
	}
	var claims jwt.RegisteredClaims
	if _, _, err := jwt.NewParser().ParseUnverified(text, &claims); err != nil || claims.ExpiresAt == nil {
		return Tokens{}, fmt.Errorf("the provider's %s is not a JWT with an expiry, which brokers need. %s", kind, advice)
	}
	now := p.now()
	if !claims.ExpiresAt.After(now) {
		return Tokens{}, fmt.Errorf("the provider's %s has expired at %s UTC. Check the clocks of the provider and of this machine", kind, claims.ExpiresAt.UTC().Format(time.DateTime))
	}
	// The second half of its lifetime bridges an outage of the provider.
	renewAt := now.Add(claims.ExpiresAt.Sub(now) / 2)
	return Tokens{Access: text, Refresh: token.RefreshToken, Expires: claims.ExpiresAt.Time, RenewAt: renewAt}, nil
}

// Renew returns tokens that are valid now: t itself, or new ones if t is due. The caller must keep
// the result in place of t, and must not renew one login twice at a time: many providers accept a
// refresh token only once.
func (p *Provider) Renew(ctx context.Context, t Tokens) (Tokens, error) {
	switch now := p.now(); {
	case now.Before(t.Expires) && (now.Before(t.RenewAt) || t.Refresh == ""):
		return t, nil
	case t.Refresh == "":
		return Tokens{}, fmt.Errorf("%w: its token has expired, and the provider has given no refresh token", ErrEnded)
	}
	// If the request were cancelled, the provider might have used up the refresh token all the same.
	next, err := p.refresh(context.WithoutCancel(ctx), t)
	if now := p.now(); err != nil && !errors.Is(err, ErrEnded) && now.Before(t.Expires) {
		t.RenewAt = now.Add(retryPause)
		return t, nil
	}
	return next, err
}

func (p *Provider) refresh(ctx context.Context, t Tokens) (Tokens, error) {
	ctx, e, err := p.discover(ctx)
	if err != nil {
		return Tokens{}, err
	}
	token, err := p.requestRenewal(ctx, e, t.Refresh)
	if isFinal(err) {
		return Tokens{}, fmt.Errorf("%w: the provider does not renew it: %w", ErrEnded, p.describe(err, t.Refresh))
	} else if err != nil {
		return Tokens{}, fmt.Errorf("could not renew the login at the provider: %w. Try again later", p.describe(err, t.Refresh))
	}
	token.RefreshToken = cmp.Or(token.RefreshToken, t.Refresh)
	next, err := p.newTokens(token)
	if err == nil && next.Claim("sub") != t.Claim("sub") {
		err = errors.New("the provider has renewed it for another user")
	}
	if err != nil {
		return Tokens{}, fmt.Errorf("%w: %w", ErrEnded, err)
	}
	return next, nil
}

// requestRenewal asks with the scopes of the login, from which Entra ID learns what the token is for. After
// a refusal it asks without them: some providers take none here, or have granted fewer.
func (p *Provider) requestRenewal(ctx context.Context, e *endpoints, refreshToken string) (*oauth2.Token, error) {
	// The library's own renewal cannot repeat the parameter resource. This request can have any grant.
	request := clientcredentials.Config{
		ClientID: p.opts.ClientID, ClientSecret: p.opts.ClientSecret, TokenURL: e.config.Endpoint.TokenURL, AuthStyle: e.config.Endpoint.AuthStyle,
		EndpointParams: url.Values{"grant_type": {"refresh_token"}, "refresh_token": {refreshToken}, "resource": p.parameters["resource"]},
		Scopes:         e.config.Scopes,
	}
	token, firstErr := request.Token(ctx)
	if !isFinal(firstErr) {
		return token, firstErr
	}
	request.Scopes = nil
	token, err := request.Token(ctx)
	if isFinal(err) { // it may only say that the scopes are missing
		return nil, firstErr
	}
	return token, err
}

// isFinal reports whether the provider itself has refused a request, and would do so again.
func isFinal(err error) bool {
	refusal, ok := errors.AsType[*oauth2.RetrieveError](err)
	if !ok || refusal.ErrorCode == "" || refusal.ErrorCode == "temporarily_unavailable" {
		return false
	}
	status := refusal.Response.StatusCode
	return status < http.StatusInternalServerError && status != http.StatusTooManyRequests
}

// Revoke makes the provider forget the refresh token (RFC 7009), if there is one and the provider
// offers that. The access token stays valid until it expires, since brokers do not ask the provider.
func (p *Provider) Revoke(ctx context.Context, t Tokens) error {
	if t.Refresh == "" {
		return nil
	}
	ctx, e, err := p.discover(ctx)
	if err != nil || e.Revocation == "" {
		return err
	}
	form, usesHeader := url.Values{"token": {t.Refresh}, "token_type_hint": {"refresh_token"}}, e.config.Endpoint.AuthStyle == oauth2.AuthStyleInHeader
	if !usesHeader {
		if form.Set("client_id", p.opts.ClientID); p.opts.ClientSecret != "" {
			form.Set("client_secret", p.opts.ClientSecret)
		}
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, e.Revocation, strings.NewReader(form.Encode()))
	if err != nil {
		return p.describe(err)
	}
	if r.Header.Set("Content-Type", "application/x-www-form-urlencoded"); usesHeader {
		r.SetBasicAuth(url.QueryEscape(p.opts.ClientID), url.QueryEscape(p.opts.ClientSecret))
	}
	response, err := p.http.Do(r)
	if err != nil {
		return p.describe(err)
	}
	defer response.Body.Close()
	if response.StatusCode >= http.StatusMultipleChoices {
		return fmt.Errorf("the provider answers with status %d", response.StatusCode)
	}
	return nil
}
