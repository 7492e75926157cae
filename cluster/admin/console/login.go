package console

import (
	"cmp"
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/cluster/security/httpauth"
	"github.com/kraftgo/kraftgo/cluster/security/sso"
)

func isSameSecret(a, b string) bool { return subtle.ConstantTimeCompare([]byte(a), []byte(b)) == 1 }

// sessionOf returns the session of a request. If there is none, it answers the request, and returns nil.
func (c *Console) sessionOf(w http.ResponseWriter, r *http.Request) *sessionCore {
	s := c.sessionByCookie(r)
	switch {
	case c.opts.OnToken != nil && (s == nil || r.URL.Query().Has("token")):
		c.useToken(w, r, s)
		return nil
	case s != nil:
		return s
	}
	i := slices.IndexFunc(c.opts.Entrances, Endpoint.isAnonymous)
	if i < 0 || baseOf(r) != "" || !isLocal(r) && !c.opts.AllowsRemoteAnonymous {
		redirectToLogin(w, r)
		return nil
	}
	if s = c.findSession("", browserOf(r)); s != nil {
		return s
	}
	anonymous, err := c.newSession(r, c.opts.Entrances[i])
	if err == nil {
		s, err = c.addSession(anonymous)
	}
	if err != nil {
		refuse(w, http.StatusServiceUnavailable, "No session could be opened", err.Error())
	}
	return s
}

func redirectToLogin(w http.ResponseWriter, r *http.Request) {
	target := "/login"
	if r.Method == http.MethodGet && r.URL.Path != "/" {
		target += "?" + url.Values{"next": {r.URL.RequestURI()}}.Encode()
	}
	redirect(w, r, target)
}

// renewToken must be called with sessions.mu held, or before the first request.
func (c *Console) renewToken() {
	c.sessions.token = rand.Text()
	c.opts.OnToken(c.sessions.token)
}

// useToken begins a session if the request has the token. The parameter s is its present session, or nil.
func (c *Console) useToken(w http.ResponseWriter, r *http.Request, s *sessionCore) {
	if s == nil {
		c.sessions.mu.Lock()
		isRight := isLocal(r) && isSameSecret(r.URL.Query().Get("token"), c.sessions.token)
		if isRight {
			c.renewToken()
		}
		c.sessions.mu.Unlock()
		if !isRight {
			showAlone(w, http.StatusUnauthorized, alonePage{
				Title: "This browser has no session", Content: &content{Text: "Open the last link that 'kraftgo console' has printed. Each link works once."},
				Base: baseOf(r), Resume: localTarget(changeParams(r.URL, "token", "")),
			})
			return
		}
		s, err := c.newSession(r, c.opts.Entrances[0])
		if err == nil {
			s.id, s.base, s.user = rand.Text(), newBase(r), c.opts.TokenUser
			_, err = c.addSession(s)
		}
		if err != nil {
			refuse(w, http.StatusServiceUnavailable, "No session could be opened", err.Error())
			return
		}
		s.enter(w, r, "/")
		return
	}
	redirect(w, r, "/")
}

// These are the mechanisms for a password, in the order in which they are tried, and that for a token.
var (
	passwordMechanisms = []string{"PLAIN", access.ScramSHA512, access.ScramSHA256}
	tokenMechanisms    = []string{"OAUTHBEARER"}
)

func (c *Console) offers(mechanisms []string) bool {
	return slices.ContainsFunc(c.opts.Entrances, func(e Endpoint) bool {
		return slices.ContainsFunc(e.Mechanisms, func(m string) bool { return slices.Contains(mechanisms, m) })
	})
}

func (c *Console) offersLogin() bool {
	return c.offers(passwordMechanisms) || c.offers(tokenMechanisms)
}

// mayLogIn answers the request, and returns false, if its browser cannot log in.
func (c *Console) mayLogIn(w http.ResponseWriter, r *http.Request) bool {
	hasAnonymous := slices.ContainsFunc(c.opts.Entrances, Endpoint.isAnonymous)
	switch {
	case c.opts.OnToken != nil, !c.offersLogin() && hasAnonymous && (isLocal(r) || c.opts.AllowsRemoteAnonymous):
		http.Redirect(w, r, rootOf(r)+"/", http.StatusSeeOther)
	case !c.offersLogin() && hasAnonymous:
		refuse(w, http.StatusForbidden, "This console is for its own machine",
			"The cluster has no authentication. Run 'kraftgo console -b HOST:PORT' on your machine, or start the node with console.remote.anonymous.enable=true, which lets in all who can reach this port.")
	case !c.offersLogin() && c.opts.NeedsLogin:
		refuse(w, http.StatusForbidden, "This console cannot log you in",
			"The admin listener requires authentication, and no client listener accepts a password or token without a certificate. Run 'kraftgo console' on your machine.")
	case !c.offersLogin():
		refuse(w, http.StatusForbidden, "This console cannot log you in",
			"Clients of this node need a certificate or a Kerberos ticket. Run 'kraftgo console --command-config FILE' on your machine.")
	case !isEncrypted(r) && !isLocal(r) && c.opts.URL != nil:
		refuse(w, http.StatusForbidden, "A login needs TLS",
			"Your credentials would be sent unencrypted. A proxy on the node's machine must set X-Forwarded-Proto to https, and console.url must begin with https. For a proxy elsewhere, start the node with admin.security.protocol=SASL_SSL.")
	case !isEncrypted(r) && !isLocal(r):
		refuse(w, http.StatusForbidden, "A login needs TLS",
			"Your password would be sent unencrypted. Start the node with admin.security.protocol=SASL_SSL, or run 'kraftgo console --command-config FILE' on your machine.")
	default:
		return true
	}
	return false
}

func (c *Console) loginForm(w http.ResponseWriter, r *http.Request) {
	problem := ""
	if _, err := r.Cookie(cookieName(r)); err == nil && c.sessionByCookie(r) == nil {
		problem = "Your session has ended: by its age or that of its token, a restart of the node, or a change of your user."
	}
	if c.mayLogIn(w, r) {
		c.showLogin(w, r, http.StatusOK, problem)
	}
}

func (c *Console) showLogin(w http.ResponseWriter, r *http.Request, status int, problem string) {
	f := &form{Action: strings.TrimPrefix(baseOf(r), rootOf(r)) + r.URL.RequestURI(), Button: "Log in", Error: problem}
	if c.offers(passwordMechanisms) {
		f.Fields = []field{{Name: "user", Label: "User", Value: r.PostFormValue("user"), Complete: "username"}, {Name: "password", Label: "Password", Kind: "password", Complete: "current-password"}}
	}
	if c.offers(tokenMechanisms) {
		f.Fields = append(f.Fields, field{Name: "token", Label: "OAuth token", Kind: "password", Hint: "An access token, in place of a user and password."})
	}
	p := alonePage{Title: "Log in", Content: &content{Text: "Use your Kafka login. You see and do here what its ACLs allow.", Form: f}, Base: baseOf(r)}
	p.Cluster, p.Color = c.opts.Name, c.opts.Color
	if c.opts.SignOn != nil {
		p.Link = c.signOnLink(r.URL.Query().Get("next"))
		if !c.offers(passwordMechanisms) { // a form only for a pasted token would confuse
			p.Content.Form, p.Content.Error = nil, problem
		}
	}
	if r.Method == http.MethodGet {
		p.Resume = localTarget(r.URL.Query().Get("next"))
	}
	showAlone(w, status, p)
}

func (c *Console) logIn(w http.ResponseWriter, r *http.Request) {
	if !c.mayLogIn(w, r) {
		return
	}
	if err := r.ParseForm(); err != nil {
		c.showLogin(w, r, http.StatusBadRequest, "The form is corrupt, or longer than 64 KiB.")
		return
	}
	s, err := c.authenticateForm(r)
	if errors.Is(err, httpauth.ErrTooManyLogins) {
		w.Header().Set("Retry-After", "10")
		c.showLogin(w, r, http.StatusTooManyRequests, httpauth.TooManyLoginsText)
		return
	}
	if errors.Is(err, kerr.SaslAuthenticationFailed) {
		c.showLogin(w, r, http.StatusUnauthorized, "The cluster refuses these credentials. Check the user and the password or token.")
		return
	}
	if err == nil {
		_, err = c.addSession(s)
	}
	if err != nil {
		c.showLogin(w, r, http.StatusServiceUnavailable, operate.WrapError("log in", err).Error())
		return
	}
	if old := c.sessionByCookie(r); old != nil {
		old.end()
	}
	s.enter(w, r, localTarget(r.URL.Query().Get("next")))
}

// authenticateForm tries the login of a form, within the limits on failed logins.
func (c *Console) authenticateForm(r *http.Request) (s *session, err error) {
	user, mechanisms := c.readLogin(r)
	secret := cmp.Or(r.PostFormValue("password"), r.PostFormValue("token"))
	err = c.logins.failures.Try(r.Context(), browserOf(r), user, secret, func() (err error) {
		s, err = c.authenticate(r, user, mechanisms)
		return err
	})
	return s, err
}

// localTarget returns next if it is a path of this console, and otherwise "/".
func localTarget(next string) string {
	u, err := url.Parse(next)
	if err != nil || !strings.HasPrefix(u.Path, "/") || strings.Contains(u.Path, "//") || strings.Contains(u.Path, `\`) || strings.Contains(u.Path+"/", "/../") {
		return "/"
	}
	return (&url.URL{Path: u.Path, RawQuery: u.RawQuery}).RequestURI()
}

// readLogin returns the user of a form, and the mechanisms that can log in with its password or token.
func (c *Console) readLogin(r *http.Request) (string, []sasl.Mechanism) {
	user, password := strings.TrimSpace(r.PostFormValue("user")), r.PostFormValue("password")
	token := strings.TrimPrefix(strings.TrimSpace(r.PostFormValue("token")), "Bearer ")
	var mechanisms []sasl.Mechanism
	switch {
	case user != "" && password != "":
		auth := scram.Auth{User: user, Pass: password}
		mechanisms = []sasl.Mechanism{plain.Auth{User: user, Pass: password}.AsMechanism(), auth.AsSha512Mechanism(), auth.AsSha256Mechanism()}
	case token != "":
		mechanisms = []sasl.Mechanism{tokenMechanism{oauth.Auth{Token: token}.AsMechanism()}}
		// The audit log of connectors must have the name that ACLs know.
		user = cmp.Or(sso.Tokens{Access: token}.Claim(c.opts.UserClaim), subjectOf(token))
	}
	return user, mechanisms
}

// authenticate tries the form's login at each entrance, and returns a session for the first that accepts it.
func (c *Console) authenticate(r *http.Request, user string, mechanisms []sasl.Mechanism) (*session, error) {
	if !c.logins.running.take(r.Context()) {
		return nil, errors.New("too many logins are in progress; try again")
	}
	defer c.logins.running.release()
	var failure error
	for _, e := range c.opts.Entrances {
		for _, m := range mechanisms {
			if !slices.Contains(e.Mechanisms, m.Name()) {
				continue
			}
			s, err := c.newSession(r, e, kgo.SASL(m))
			if err != nil {
				return nil, err
			}
			if err = ping(r.Context(), s.kafka); err == nil {
				s.id, s.base, s.user, s.hasLogin = rand.Text(), newBase(r), user, true
				return s, nil
			}
			s.closeClients()
			if !errors.Is(err, kerr.SaslAuthenticationFailed) {
				failure = err
			}
		}
	}
	return nil, cmp.Or[error](failure, kerr.SaslAuthenticationFailed)
}

func (c *Console) logOut(w http.ResponseWriter, r *http.Request) {
	s := c.sessionByCookie(r)
	if s != nil {
		s.end()
	}
	removeCookie(w, r)
	if s != nil && s.signOn != nil {
		c.finishSignOff(w, r, s.signOn)
		return
	}
	http.Redirect(w, r, rootOf(r)+"/", http.StatusSeeOther)
}
