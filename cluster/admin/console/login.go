package console

import (
	"cmp"
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"maps"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/kraftgo/kraftgo/cluster/operate"
)

func isSameSecret(a, b string) bool { return subtle.ConstantTimeCompare([]byte(a), []byte(b)) == 1 }

// sessionOf returns the session of a request. If there is none, it answers the request, and returns nil.
func (c *Console) sessionOf(w http.ResponseWriter, r *http.Request) *session {
	s := c.sessionByCookie(r)
	switch {
	case c.opts.OnToken != nil && (s == nil || r.URL.Query().Has("token")):
		c.useToken(w, r, s)
		return nil
	case s != nil:
		return s
	}
	i := slices.IndexFunc(c.opts.Entrances, Entrance.isAnonymous)
	if i < 0 || baseOf(r) != "" || !isLocal(r) && !c.opts.AllowsRemoteAnonymous {
		redirectToLogin(w, r)
		return nil
	}
	if s = c.findSession("", browserOf(r)); s != nil {
		return s
	}
	s, err := c.newSession(r, c.opts.Entrances[i])
	if err == nil {
		s, err = c.addSession(s)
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
func (c *Console) useToken(w http.ResponseWriter, r *http.Request, s *session) {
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
			s.id, s.base, s.user = rand.Text(), newBase(), c.opts.TokenUser
			s, err = c.addSession(s)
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
	passwordMechanisms = []string{"PLAIN", operate.ScramSHA512, operate.ScramSHA256}
	tokenMechanisms    = []string{"OAUTHBEARER"}
)

func (c *Console) offers(mechanisms []string) bool {
	return slices.ContainsFunc(c.opts.Entrances, func(e Entrance) bool {
		return slices.ContainsFunc(e.Mechanisms, func(m string) bool { return slices.Contains(mechanisms, m) })
	})
}

func (c *Console) offersLogin() bool {
	return c.offers(passwordMechanisms) || c.offers(tokenMechanisms)
}

// mayLogIn answers the request, and returns false, if its browser cannot log in.
func (c *Console) mayLogIn(w http.ResponseWriter, r *http.Request) bool {
	hasAnonymous := slices.ContainsFunc(c.opts.Entrances, Entrance.isAnonymous)
	switch {
	case c.opts.OnToken != nil, !c.offersLogin() && hasAnonymous && (isLocal(r) || c.opts.AllowsRemoteAnonymous):
		http.Redirect(w, r, "/", http.StatusSeeOther)
	case !c.offersLogin() && hasAnonymous:
		refuse(w, http.StatusForbidden, "This console is for its own machine",
			"The cluster has no logins. Run 'kraftgo console -b HOST:PORT' on your machine, or start the node with console.remote.anonymous.enable=true, which lets in all who can reach this port.")
	case !c.offersLogin() && c.opts.NeedsLogin:
		refuse(w, http.StatusForbidden, "This console cannot log you in",
			"The admin listener needs a login, and no listener for clients takes a password or token without a certificate. Run 'kraftgo console' on your machine.")
	case !c.offersLogin():
		refuse(w, http.StatusForbidden, "This console cannot log you in",
			"Clients of this node need a certificate or a Kerberos ticket. Run 'kraftgo console --command-config FILE' on your machine.")
	case r.TLS == nil && !isLocal(r):
		refuse(w, http.StatusForbidden, "A login needs TLS",
			"Your password would travel in clear. Start the node with admin.security.protocol=SASL_SSL, or run 'kraftgo console --command-config FILE' on your machine.")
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
	f := &form{Action: baseOf(r) + r.URL.RequestURI(), Button: "Log in", Error: problem}
	if c.offers(passwordMechanisms) {
		f.Fields = []field{{Name: "user", Label: "User", Value: r.PostFormValue("user"), Complete: "username"}, {Name: "password", Label: "Password", Kind: "password", Complete: "current-password"}}
	}
	if c.offers(tokenMechanisms) {
		f.Fields = append(f.Fields, field{Name: "token", Label: "OAuth token", Kind: "password", Hint: "An access token, in place of a user and password."})
	}
	p := alonePage{Title: "Log in", Content: &content{Text: "Use your Kafka login. You see and do here what its ACLs allow.", Form: f}, Base: baseOf(r)}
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
		c.showLogin(w, r, http.StatusBadRequest, "The form is damaged, or longer than 64 KiB.")
		return
	}
	if !c.logins.begin(browserOf(r), time.Now()) {
		w.Header().Set("Retry-After", "60")
		c.showLogin(w, r, http.StatusTooManyRequests, "Too many logins from your address have failed. Try again in a minute.")
		return
	}
	s, err := c.authenticate(r)
	if errors.Is(err, kerr.SaslAuthenticationFailed) {
		c.showLogin(w, r, http.StatusUnauthorized, "The cluster refuses this login. Check the user and the password or token.")
		return
	}
	if err == nil {
		c.logins.forgive(browserOf(r))
		s, err = c.addSession(s)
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

// localTarget returns next if it is a path of this console, and otherwise "/".
func localTarget(next string) string {
	u, err := url.Parse(next)
	if err != nil || !strings.HasPrefix(u.Path, "/") || strings.Contains(u.Path, "//") || strings.Contains(u.Path, `\`) {
		return "/"
	}
	return (&url.URL{Path: u.Path, RawQuery: u.RawQuery}).RequestURI()
}

// authenticate tries the form's login at each entrance, and returns a session for the first that accepts it.
func (c *Console) authenticate(r *http.Request) (*session, error) {
	if !c.logins.running.take(r.Context()) {
		return nil, errors.New("too many logins are under way; try again")
	}
	defer c.logins.running.release()
	user, password := strings.TrimSpace(r.PostFormValue("user")), r.PostFormValue("password")
	token := strings.TrimPrefix(strings.TrimSpace(r.PostFormValue("token")), "Bearer ")
	var mechanisms []sasl.Mechanism
	switch {
	case user != "" && password != "":
		auth := scram.Auth{User: user, Pass: password}
		mechanisms = []sasl.Mechanism{plain.Auth{User: user, Pass: password}.AsMechanism(), auth.AsSha512Mechanism(), auth.AsSha256Mechanism()}
	case token != "":
		mechanisms, user = []sasl.Mechanism{tokenMechanism{oauth.Auth{Token: token}.AsMechanism()}}, subjectOf(token)
	}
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
				s.id, s.base, s.user, s.hasLogin = rand.Text(), newBase(), user, true
				return s, nil
			}
			s.kafka.Close()
			if !errors.Is(err, kerr.SaslAuthenticationFailed) {
				failure = err
			}
		}
	}
	return nil, cmp.Or[error](failure, kerr.SaslAuthenticationFailed)
}

func (c *Console) logOut(w http.ResponseWriter, r *http.Request) {
	if s := c.sessionByCookie(r); s != nil {
		s.end()
	}
	removeCookie(w, r)
	http.Redirect(w, r, "/", http.StatusSeeOther)
}

const (
	maxLogins          = 2 // under way; each may cost a processor for some milliseconds
	maxFailedLogins    = 5 // of an address within loginWindow
	loginWindow        = time.Minute
	maxLoggedAddresses = 10_000
)

// loginLimits counts failed logins by address, and for IPv6 by network.
type loginLimits struct {
	running  turns
	mu       sync.Mutex
	failures map[netip.Prefix][]time.Time
}

func networkOf(a netip.Addr) netip.Prefix {
	network, _ := a.Prefix(min(a.BitLen(), 64)) // the length is valid
	return network
}

// begin reports whether an address may try to log in. The attempt counts as failed until forgive is called,
// so that attempts at the same time count too.
func (l *loginLimits) begin(a netip.Addr, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	isOld := func(t time.Time) bool { return now.Sub(t) >= loginWindow }
	if l.failures == nil {
		l.failures = map[netip.Prefix][]time.Time{}
	}
	if len(l.failures) >= maxLoggedAddresses {
		maps.DeleteFunc(l.failures, func(_ netip.Prefix, list []time.Time) bool { return len(list) == 0 || isOld(list[len(list)-1]) })
	}
	list := slices.DeleteFunc(slices.Clone(l.failures[networkOf(a)]), isOld)
	if len(list) >= maxFailedLogins || len(l.failures) >= maxLoggedAddresses {
		return false
	}
	l.failures[networkOf(a)] = append(list, now)
	return true
}

// forgive takes back one attempt. It leaves the others, or a user could guess passwords between logins of its own.
func (l *loginLimits) forgive(a netip.Addr) {
	l.mu.Lock()
	defer l.mu.Unlock()
	list := l.failures[networkOf(a)]
	l.failures[networkOf(a)] = list[:max(0, len(list)-1)]
}
