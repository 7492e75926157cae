package console

import (
	"context"
	"crypto/rand"
	"errors"
	"html/template"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
)

const (
	maxSessions        = 4096
	maxSessionsPerUser = 8 // all anonymous sessions count as one user's
	idleTimeout        = time.Hour
	maxSessionAge      = 12 * time.Hour
)

// sessionCore is what a session has from its beginning to its end, also while it is idle: see idle.go.
type sessionCore struct {
	console  *Console
	id       string        // the secret in its cookie; "": it is anonymous
	base     string        // the path of its cookie; see [newBase]
	root     string        // with which base begins
	user     string        // "": it is anonymous, or not known
	hasLogin bool          // it has logged in with a password or an OAuth token
	signOn   *renewedLogin // nil: its login is not from a provider
	browser  netip.Addr
	flags    string // see [Endpoint.CommandFlags]
	began    time.Time
	pages    turns           // shared by the sessions of a user
	ctx      context.Context // ends with the session
	end      context.CancelFunc
	options  []kgo.Opt // of its clients, with its login
	watch    watch

	hadCertificate bool // its browser had one at the login

	// sessions.mu guards these.
	lastUsed time.Time
	active   *session // nil: it is idle
	holders  int      // the requests and samples that use active
}

// session is a user at one address, with its clients. All anonymous browsers at an address share one.
type session struct {
	*sessionCore
	kafka   *kgo.Client
	admin   *kadm.Client
	cluster *operate.Client
	// registryKafka carries the requests to the cluster's registry. While that has no leader they wait
	// for seconds, and would hold up all other requests on their connection.
	registryKafka *kgo.Client
	ownRegistry   subjects.Transport // through registryKafka
	decoders      sync.Pool          // of *decoder, which has schemas that other users may not read

	plans, results recent[*change]
	cursors        recent[string] // those that are too long for a URL
	rights         knownRights
	templates      func() *template.Template // whose links are below base
}

type sessions struct {
	running sync.WaitGroup // a goroutine for each session
	mu      sync.Mutex     // is taken before the locks of a session
	list    []*sessionCore
	token   string // see [Options.OnToken]
}

// newSession returns a session that is not in the list yet. The caller must pass it to addSession, or close
// its clients.
func (c *Console) newSession(r *http.Request, e Endpoint, more ...kgo.Opt) (_ *session, err error) {
	s := &sessionCore{console: c, root: rootOf(r), browser: browserOf(r), flags: e.CommandFlags, began: time.Now(), pages: make(turns, maxPagesPerUser)}
	s.hadCertificate = hasCertificate(r)
	s.options = slices.Concat(e.Connect(r.RemoteAddr), more, []kgo.Opt{
		kgo.ClientID("kraftgo-console"), kgo.DisableClientMetrics(), kgo.MetadataMinAge(100 * time.Millisecond), kgo.RetryTimeout(brokerTimeout),
	})
	if s.options, err = avoidingSilent(s.options, c.opts.OnToken == nil); err != nil {
		return nil, err
	}
	return s.withClients()
}

func compareLastUse(a, b *sessionCore) int { return a.lastUsed.Compare(b.lastUsed) }

// addSession begins a session. If its user has too many, the one that was used longest ago ends. An
// anonymous session is dropped if its address has one by now.
func (c *Console) addSession(s *session) (*sessionCore, error) {
	all := &c.sessions
	all.mu.Lock()
	defer all.mu.Unlock()
	all.list = slices.DeleteFunc(all.list, func(o *sessionCore) bool { return o.ctx.Err() != nil })
	own := slices.DeleteFunc(slices.Clone(all.list), func(o *sessionCore) bool { return o.user != s.user })
	if i := slices.IndexFunc(own, func(o *sessionCore) bool { return o.id == s.id && o.browser == s.browser }); i >= 0 {
		s.closeClients()
		return own[i], nil
	}
	switch {
	case c.ctx.Err() != nil:
		s.closeClients()
		return nil, errors.New("the console is stopping")
	case len(own) >= maxSessionsPerUser || len(all.list) >= maxSessions && len(own) > 0:
		slices.MinFunc(own, compareLastUse).end()
	case len(all.list) >= maxSessions:
		// A refusal would lock the administrator out too. Most of so many sessions are idle.
		idle := slices.DeleteFunc(slices.Clone(all.list), func(o *sessionCore) bool { return o.active != nil })
		slices.MinFunc(idle, compareLastUse).end()
	}
	if len(own) > 0 {
		s.pages = own[0].pages
	}
	all.limitActiveLocked()
	s.ctx, s.end = context.WithCancel(c.ctx)
	s.lastUsed = time.Now()
	s.active = s
	all.list = append(all.list, s.sessionCore)
	all.running.Go(s.run)
	return s.sessionCore, nil
}

// run takes the samples of a session while it is active, and closes it at its end.
func (core *sessionCore) run() {
	all := &core.console.sessions
	defer func() {
		all.mu.Lock()
		defer all.mu.Unlock()
		core.deactivateLocked()
		all.list = slices.DeleteFunc(all.list, func(o *sessionCore) bool { return o == core })
	}()
	for rest := sampleInterval; ; {
		if !backoff.Sleep(core.ctx, rest) {
			return
		}
		begin := time.Now()
		if s := core.expire(begin); s != nil {
			s.takeSamples()
			s.release()
		}
		rest = min(max(sampleInterval, 10*time.Since(begin)), time.Minute) // samples of a large cluster take long
	}
}

// findSession returns the session with an id at an address, or nil.
func (c *Console) findSession(id string, browser netip.Addr) *sessionCore {
	c.sessions.mu.Lock()
	defer c.sessions.mu.Unlock()
	for _, s := range c.sessions.list {
		if isSameSecret(s.id, id) && s.browser == browser && s.ctx.Err() == nil {
			s.lastUsed = time.Now()
			return s
		}
	}
	return nil
}

// checkLogin sends a request with the session's login, and ends the session if the broker refuses that.
func (s *session) checkLogin(ctx context.Context) error {
	if !s.hasLogin {
		return nil
	}
	var err error
	if s.signOn != nil { // the provider may have ended a login whose connections are still open
		_, err = s.signOn.auth(ctx)
	}
	if err == nil {
		err = ping(ctx, s.kafka)
	}
	if errors.Is(err, kerr.SaslAuthenticationFailed) {
		s.end()
	}
	return err
}

func ping(ctx context.Context, client *kgo.Client) error {
	ctx, cancel := context.WithTimeout(ctx, partTimeout)
	defer cancel()
	_, err := client.SeedBrokers()[0].RetriableRequest(ctx, kmsg.NewPtrApiVersionsRequest())
	return err
}

// visit is a request of a session.
type visit struct {
	*session
	w http.ResponseWriter
	r *http.Request // its context ends with the session too
}

// serveSession calls serve if the request has a session, or may have an anonymous one.
func (c *Console) serveSession(w http.ResponseWriter, r *http.Request, serve func(*visit)) {
	core := c.sessionOf(w, r)
	if core == nil {
		return
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer context.AfterFunc(core.ctx, cancel)()
	for _, t := range []turns{core.pages, c.pages} {
		if !t.take(ctx) {
			refuse(w, http.StatusServiceUnavailable, "The console is busy", "Too many pages are loading. Try again in a moment.")
			return
		}
		defer t.release()
		// A browser that sends its form slowly holds up only its own user.
		if t == core.pages && !readForm(w, r) {
			return
		}
	}
	s, err := core.activate()
	if err == nil {
		defer s.release()
		err = s.checkLogin(ctx)
	}
	switch {
	case core.ctx.Err() != nil:
		redirectToLogin(w, r)
	case err != nil:
		refuse(w, http.StatusServiceUnavailable, "Your login could not be checked", operate.WrapError("ask this node", err).Error())
	default:
		serve(&visit{s, w, r.WithContext(ctx)})
	}
}

// param returns a parameter of the URL.
func (v *visit) param(name string) string { return v.r.URL.Query().Get(name) }

// recent keeps a few values under random ids, for some minutes.
type recent[T any] struct {
	mu   sync.Mutex
	list []recentValue[T]
}

type recentValue[T any] struct {
	id    string
	value T
	at    time.Time
	bytes int
}

const (
	recentLifetime = 15 * time.Minute
	maxRecent      = 8
	maxRecentBytes = 1 << 20 // unless there is only one value
)

func (r *recent[T]) add(value T, bytes int) (id string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	first, sum := len(r.list), bytes
	for ; first > 0 && len(r.list)-first < maxRecent-1 && sum+r.list[first-1].bytes <= maxRecentBytes; first-- {
		sum += r.list[first-1].bytes
	}
	id = rand.Text()
	r.list = append(slices.Delete(r.list, 0, first), recentValue[T]{id, value, time.Now(), bytes})
	return id
}

// isEmpty drops the old values, and reports whether none is left.
func (r *recent[T]) isEmpty() bool {
	r.get("", false)
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.list) == 0
}

// get returns a value, and removes it if remove is true.
func (r *recent[T]) get(id string, remove bool) (value T, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.list = slices.DeleteFunc(r.list, func(v recentValue[T]) bool {
		isOld := time.Since(v.at) > recentLifetime
		if v.id == id && !isOld {
			value, ok = v.value, true
		}
		return isOld || v.id == id && remove
	})
	return value, ok
}
