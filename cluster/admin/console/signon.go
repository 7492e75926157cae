package console

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/security/sso"
)

// Single sign-on gets the user's access token from an OpenID provider. The session logs in to the
// brokers with it, as with a token that was pasted. No token ever reaches the browser.
//
//	/login -> /login/start -> the provider -> /login/callback -> the page that was asked for
//
// The console stores nothing for a login that has only begun, so strangers cannot fill its memory. The
// browser gets a cookie, and state, nonce and verifier are computed from the cookie and a secret key.

const (
	signOnPath = "/login/start"
	// CallbackPath follows [Options.URL] in the address to which a provider sends browsers back.
	CallbackPath = "/login/callback"

	signOnLifetime = 10 * time.Minute // for the user to log in at the provider
	maxSignOns     = 8                // that wait for the provider
	maxNextBytes   = 1024             // a cookie may have 4 KiB, and escapes triple the length
)

// signOns is the console's part in logins at a provider.
type signOns struct {
	key     string
	running turns
}

// attemptOf returns the secrets of the login that has a cookie. If the cookie is changed, so is the state.
func (s *signOns) attemptOf(cookie string) sso.Attempt {
	derive := func(purpose string) string {
		mac := hmac.New(sha256.New, []byte(s.key))
		mac.Write([]byte(purpose + ":" + cookie))
		return base64.RawURLEncoding.EncodeToString(mac.Sum(nil))
	}
	return sso.Attempt{State: derive("state"), Nonce: derive("nonce"), Verifier: derive("verifier")}
}

func signOnCookieName(r *http.Request) string { return cookieName(r) + "-login" }

func (c *Console) signOnCookie(r *http.Request, value string, maxAge int) *http.Cookie {
	cookie := newCookie(r, value, c.opts.URL.Path+"/login")
	cookie.Name, cookie.MaxAge = signOnCookieName(r), maxAge
	return cookie
}

// signOnLink leads to the public URL, since the provider sends the browser back there, and the cookie must be there too.
func (c *Console) signOnLink(next string) *link {
	issuer, _ := url.Parse(c.opts.SignOn.Issuer()) // sso.New has checked it
	return &link{Text: "Log in at " + issuer.Host, URL: c.opts.URL.String() + withParams(signOnPath, "next", localTarget(next))}
}

// refuseSignOn shows why a login has failed, with a link to begin again.
func (c *Console) refuseSignOn(w http.ResponseWriter, status int, next, reason string) {
	showAlone(w, status, alonePage{Title: "The login has failed", Content: &content{Error: reason}, Link: c.signOnLink(next)})
}

// serveSignOn returns the handler of a step of the login, which may wait for the provider. Whether the
// browser's connection is fit for a login is decided by the node that has this connection.
func (c *Console) serveSignOn(step http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		switch {
		case c.opts.SignOn == nil:
			refuse(w, http.StatusNotFound, "This console has no single sign-on", "A node gets it with the setting console.oidc.issuer.url.")
		case relayedOf(r) == nil && !c.mayLogIn(w, r):
		case !c.signOns.running.take(r.Context()):
			c.refuseSignOn(w, http.StatusServiceUnavailable, "/", "Too many logins wait for the provider. Try again in a moment.")
		default:
			defer c.signOns.running.release()
			step(w, r)
		}
	}
}

func (c *Console) beginSignOn(w http.ResponseWriter, r *http.Request) {
	next := localTarget(r.URL.Query().Get("next"))
	if len(next) > maxNextBytes {
		next = "/"
	}
	cookie := c.ownerPrefix() + url.Values{"id": {rand.Text()}, "next": {next}, "until": {strconv.FormatInt(time.Now().Add(signOnLifetime).Unix(), 10)}}.Encode()
	address, err := c.opts.SignOn.AuthURL(r.Context(), c.signOns.attemptOf(cookie))
	if err != nil {
		c.refuseSignOn(w, http.StatusBadGateway, next, explain(err))
		return
	}
	http.SetCookie(w, c.signOnCookie(r, cookie, int(signOnLifetime.Seconds())))
	http.Redirect(w, r, address, http.StatusSeeOther)
}

func (c *Console) finishSignOn(w http.ResponseWriter, r *http.Request) {
	const wrongState = "This browser has not begun this login, or has begun another one since, or it is more than ten minutes old, or its node has stopped. Log in again."
	removal := c.signOnCookie(r, "", -1)
	cookie, err := r.Cookie(removal.Name)
	if err != nil {
		c.refuseSignOn(w, http.StatusBadRequest, "/", wrongState)
		return
	}
	begun, _ := url.ParseQuery(cookie.Value) // a damaged cookie has another state
	next := localTarget(begun.Get("next"))
	if until, _ := strconv.ParseInt(begun.Get("until"), 10, 64); time.Now().Unix() > until {
		c.refuseSignOn(w, http.StatusBadRequest, next, wrongState)
		return
	}
	tokens, err := c.opts.SignOn.Exchange(r.Context(), c.signOns.attemptOf(cookie.Value), r.URL.Query())
	if errors.Is(err, sso.ErrWrongState) { // the cookie stays, or a link of a stranger could spoil a login
		c.refuseSignOn(w, http.StatusBadRequest, next, wrongState)
		return
	}
	http.SetCookie(w, removal)
	if err != nil {
		c.opts.Log.Warn("could not log a user of the console in at the provider", "host", browserOf(r), "error", err)
		c.refuseSignOn(w, http.StatusUnauthorized, next, explain(err))
		return
	}
	login := &renewedLogin{provider: c.opts.SignOn, tokens: tokens, turn: make(turns, 1)}
	user := cmp.Or(tokens.Claim(cmp.Or(c.opts.UserClaim, "sub")), unnamedToken)
	s, err := c.authenticate(r, user, []sasl.Mechanism{tokenMechanism{oauth.Oauth(login.auth)}})
	if err == nil {
		s.signOn = login
		_, err = c.addSession(s)
	}
	switch {
	case errors.Is(err, kerr.SaslAuthenticationFailed):
		c.refuseSignOn(w, http.StatusUnauthorized, next,
			"The provider has logged you in, but the cluster refuses its access token. The node's log says why. Often the token lacks the audience or the issuer that the brokers expect.")
	case err != nil:
		c.refuseSignOn(w, http.StatusServiceUnavailable, next, operate.WrapError("log in", err).Error())
	default:
		s.enter(w, r, next)
	}
}

// finishSignOff revokes the login of a session that has ended. The browser may still have a session at the
// provider, with which the next login would need no password. The page links to the end of that session,
// since the content policy lets no form lead to another site.
func (c *Console) finishSignOff(w http.ResponseWriter, r *http.Request, login *renewedLogin) {
	page := alonePage{Title: "You are logged out", Content: &content{Text: "This browser may still be logged in at your identity provider."}}
	if err := login.revoke(r.Context()); err != nil {
		c.opts.Log.Warn("could not revoke the refresh token of a user of the console", "error", err)
	}
	if address := c.opts.SignOn.LogoutURL(); address != "" {
		page.Link = &link{Text: "Log out there too", URL: address}
	}
	showAlone(w, http.StatusOK, page)
}

// renewedLogin has the tokens of a session, for all its connections.
type renewedLogin struct {
	provider *sso.Provider
	turn     turns // guards tokens, and is held while they are renewed
	tokens   sso.Tokens
}

var errProviderIsSlow = errors.New("the identity provider has not answered in time; try again")

// auth returns a token that is valid now. The error is kerr.SaslAuthenticationFailed if the login has ended.
func (l *renewedLogin) auth(ctx context.Context) (oauth.Auth, error) {
	if !l.turn.take(ctx) {
		return oauth.Auth{}, errProviderIsSlow
	}
	defer l.turn.release()
	tokens, err := l.provider.Renew(ctx, l.tokens)
	if errors.Is(err, sso.ErrEnded) {
		l.tokens = sso.Tokens{}
		return oauth.Auth{}, fmt.Errorf("%w: %w", err, kerr.SaslAuthenticationFailed)
	} else if err == nil {
		l.tokens = tokens
	}
	return oauth.Auth{Token: tokens.Access}, err
}

func (l *renewedLogin) revoke(ctx context.Context) error {
	ctx = context.WithoutCancel(ctx) // the browser need not wait for it
	if !l.turn.take(ctx) {
		return errProviderIsSlow
	}
	defer l.turn.release()
	tokens := l.tokens
	l.tokens = sso.Tokens{}
	return l.provider.Revoke(ctx, tokens)
}
