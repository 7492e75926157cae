package httpauth

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/security/sasl"
)

// Authenticator logs the callers of one listener in. Any goroutine may call its methods.
type Authenticator struct {
	Listener string // its name for ACLs, with which the names of its settings begin
	Title    string // its name for people
	Ways     []Way  // in the order in which they are tried
	// AllowsAnonymous lets callers on this machine go without a login, and AllowsRemoteAnonymous those on others too.
	AllowsAnonymous, AllowsRemoteAnonymous bool
	// PasswordAdvice ends the refusal of a password. It says how the door can be made to take more of them.
	PasswordAdvice string
	FailureDelay   time.Duration // before the response to a failed login
	Log            *slog.Logger

	limits                 Limits
	warnedSecond, warnings atomic.Int64
}

// Refusal is the response to a caller that is not let in.
type Refusal struct {
	Status int
	Text   string // it never shows whether a user exists
}

// Unauthorized returns a refusal that asks for another login.
func Unauthorized(text string) *Refusal { return &Refusal{http.StatusUnauthorized, text} }

// SetHeaders sets the headers that a response with the refusal's status must have.
func (r *Refusal) SetHeaders(h http.Header) {
	if r.Status == http.StatusTooManyRequests {
		h.Set("Retry-After", "10")
		return
	}
	h.Set("WWW-Authenticate", `Basic realm="kraftgo", charset="UTF-8"`)
}

// credential is what a request offers as its login.
type credential struct {
	mechanism string // "": it is of an unknown kind
	user      string // of a password
	message   string // the first one of SASL
}

func credentialOf(r *http.Request) (_ credential, ok bool) {
	if user, password, ok := r.BasicAuth(); ok {
		return credential{mechanism: sasl.Plain, user: user, message: "\x00" + user + "\x00" + password}, true
	}
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	switch {
	case strings.EqualFold(scheme, "Bearer"):
		return credential{mechanism: sasl.OAuthBearer, message: "n,,\x01auth=Bearer " + strings.TrimSpace(token) + "\x01\x01"}, true
	case scheme != "":
		return credential{}, true
	}
	return credential{mechanism: byCertificate}, hasCertificate(r)
}

// Login returns the caller of a request.
func (d *Authenticator) Login(r *http.Request) (auth.Caller, *Refusal) {
	c, hasCredential := credentialOf(r)
	// In a cluster without logins, clients may still send the one that their former registry needed.
	isLeftOver := d.AllowsAnonymous && !slices.ContainsFunc(d.Ways, func(w Way) bool { return w.Mechanism != nil })
	if !hasCredential || isLeftOver {
		return d.admitAnonymous(r)
	}
	if r.TLS == nil && !isLocal(r) {
		return auth.Caller{}, Unauthorized("Your login has travelled in clear, and was not tried. Start the node with " + d.Listener + ".security.protocol=SASL_SSL, and use https.")
	}
	caller, err := d.authenticate(r, c)
	if err != nil {
		return auth.Caller{}, d.refuse(r, c, err)
	}
	caller.Host = addressOf(r).String()
	caller.Listener = d.Listener
	return caller, nil
}

func (d *Authenticator) admitAnonymous(r *http.Request) (auth.Caller, *Refusal) {
	switch {
	case !d.AllowsAnonymous:
		return auth.Caller{}, Unauthorized(d.advice(len(d.Ways) == 0))
	case !isLocal(r) && !d.AllowsRemoteAnonymous:
		return auth.Caller{}, Unauthorized("Callers on other machines need a login, unless the node is started with console.remote.anonymous.enable=true.")
	}
	return auth.Caller{Principal: auth.Anonymous, Host: addressOf(r).String(), Listener: d.Listener}, nil
}

func (d *Authenticator) authenticate(r *http.Request, c credential) (caller auth.Caller, err error) {
	// Tokens and certificates cannot be guessed, and are cheap to check. So they never wait.
	if c.mechanism != sasl.Plain {
		return d.tryWays(r, c)
	}
	err = d.limits.Try(r.Context(), addressOf(r), c.user, c.message, func() (err error) {
		caller, err = d.tryWays(r, c)
		return err
	})
	return caller, err
}

// tryWays returns the caller that the first way finds whose demands the request meets.
func (d *Authenticator) tryWays(r *http.Request, c credential) (auth.Caller, error) {
	var certificateErr, loginErr error
	for _, w := range d.Ways {
		if w.mechanismName() != c.mechanism {
			continue
		}
		if err := w.checkCertificate(r); err != nil {
			certificateErr = err
			continue
		}
		var caller auth.Caller
		if caller, loginErr = identify(r, w, c); loginErr == nil {
			return caller, nil
		}
	}
	return auth.Caller{}, cmp.Or(loginErr, certificateErr, errors.New("no listener for clients takes this kind of login"))
}

func identify(r *http.Request, w Way, c credential) (auth.Caller, error) {
	if w.Mechanism == nil {
		name, err := w.Trust.Principal(r.TLS.PeerCertificates[0])
		return auth.Caller{Principal: auth.User(name), Mechanism: byCertificate}, err
	}
	exchange := w.Mechanism.Start(r.Context())
	_, isDone, err := exchange.Next([]byte(c.message))
	if err != nil || !isDone {
		return auth.Caller{}, cmp.Or(err, exchange.Refusal(), errors.New("the login is incomplete"))
	}
	return auth.Caller{Principal: exchange.Identity().Principal, Mechanism: c.mechanism, Groups: exchange.Identity().Groups}, nil
}

// refuse logs a failed login, and returns its refusal after the delay.
func (d *Authenticator) refuse(r *http.Request, c credential, reason error) *Refusal {
	d.LogRefusal(r, c.user, reason)
	if errors.Is(reason, ErrTooManyLogins) {
		return &Refusal{http.StatusTooManyRequests, TooManyLoginsText}
	}
	delay, cancel := context.WithTimeout(r.Context(), d.FailureDelay)
	defer cancel()
	<-delay.Done()
	return Unauthorized("The login was refused. " + d.advice(c.mechanism == sasl.Plain))
}

// maxWarningsPerSecond keeps refused callers from filling the disk of the log.
const maxWarningsPerSecond = 20

// LogRefusal logs why a caller was not let in.
func (d *Authenticator) LogRefusal(r *http.Request, user string, reason error) {
	second := time.Now().Unix()
	if d.warnedSecond.Swap(second) != second {
		d.warnings.Store(0)
	}
	if d.warnings.Add(1) <= maxWarningsPerSecond {
		d.Log.Warn("login to the "+d.Title+" refused", "user", user[:min(len(user), 255)], "host", addressOf(r).String(), "reason", reason)
	}
}

var loginNames = map[string]string{
	sasl.Plain:       "the name and password of a user of the cluster",
	sasl.OAuthBearer: "a token that the brokers accept",
	byCertificate:    "a client certificate over HTTPS",
}

// advice says which logins the door takes.
func (d *Authenticator) advice(isAboutPasswords bool) string {
	var logins []string
	for _, w := range d.Ways {
		login := loginNames[w.mechanismName()]
		if w.Mechanism != nil && w.Trust != nil {
			login += " together with " + loginNames[byCertificate]
		}
		if !slices.Contains(logins, login) {
			logins = append(logins, login)
		}
	}
	text := "Log in with " + strings.Join(logins, ", or with ") + "."
	if len(logins) == 0 {
		text = "The " + d.Title + " needs a login, and no listener for clients has one."
	}
	if slices.ContainsFunc(d.Ways, func(w Way) bool { return w.Trust != nil }) {
		text += " The " + d.Title + " speaks HTTPS with " + d.Listener + ".security.protocol=SASL_SSL."
	}
	if isAboutPasswords && d.PasswordAdvice != "" {
		text += " " + d.PasswordAdvice
	}
	return text
}
