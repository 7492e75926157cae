package console

import (
	"context"
	"crypto/rand"
	"embed"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate/connect"
	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	"github.com/kraftgo/kraftgo/cluster/schemas"
	"github.com/kraftgo/kraftgo/cluster/security/sso"
)

//go:embed web
var web embed.FS

// Endpoint is a listener through which the console reaches its cluster.
type Endpoint struct {
	// Connect returns the options of a client for the browser with an address and port. The first seed
	// must be a broker that is up whenever the console is.
	Connect      func(browser string) []kgo.Opt
	Mechanisms   []string // of SASL; empty: the listener needs no login, or Connect has one
	CommandFlags string   // with which a kraftgo command reaches the listener
}

func (e Endpoint) isAnonymous() bool { return len(e.Mechanisms) == 0 }

// Options configure a console.
type Options struct {
	Entrances []Endpoint
	// OnToken, if set, makes a token the only way in. It is called with the first token, and with a new
	// one whenever one was used. Sessions then use the first entrance, whose user is TokenUser.
	OnToken     func(token string)
	TokenUser   string
	IsDelegated bool // the first entrance logs in with a delegation token, which may be any user's
	// AllowsRemoteAnonymous lets browsers on other machines use an entrance without a login.
	AllowsRemoteAnonymous bool
	NeedsLogin            bool          // no browser may use an entrance without a login
	Hosts                 []string      // names of this machine, besides localhost and its own
	URL                   *url.URL      // at which browsers reach the console, from [ParseURL]; nil: not known
	SignOn                *sso.Provider // at which users log in; nil: there is none. It needs URL
	UserClaim             string        // has the user's name in the access tokens of SignOn; "": sub
	Peers                 *Peers        // nil: sessions work only at this console
	IsReadOnly            bool
	ForbidsExport         bool
	Registry              *schemas.Options // nil: the cluster's own, with the rights of each session
	Connect               *connect.Client  // nil: the console has no pages for Kafka Connect
	ConnectAudit          *slog.Logger     // gets a line for each action on a connector; may be nil
	Name, Color           string           // of the cluster, for every page; the color is a value of console.cluster.color
	Unavailable           func() error     // returns why the console cannot serve now; may be nil
	Log                   *slog.Logger
}

const (
	maxPages           = 18 // requests in work
	maxPagesPerUser    = 6
	maxReads           = 3 // of records; maxSearches and maxExports come on top
	maxExports         = 1
	turnTimeout        = 10 * time.Second // a request waits so long for its turn
	partTimeout        = 12 * time.Second
	brokerTimeout      = 3 * time.Second
	responseTimeout    = time.Minute
	maxFormBytes       = 64 << 10
	maxRecordFormBytes = 1 << 20 // also of the form with a schema
)

// maxSearches leaves half of the processors to the broker. A search keeps one busy.
var maxSearches = min(max(runtime.GOMAXPROCS(0)/2, 1), 4)

// Console is an [http.Handler]. Until its first request it has no goroutine and no connection.
type Console struct {
	opts     Options
	handler  func() http.Handler
	ctx      context.Context // ends with Close
	cancel   context.CancelFunc
	sessions sessions
	logins   loginLimits
	siblings []Sibling
	signOns  signOns
	peers    *http.Transport // to Options.Peers; nil: there are none

	pages, reads, searches, exports, analyses, measurements turns
	configured                                              *subjects.Client // of Options.Registry; nil: there is none
}

// New returns a console. It fails only if the options of the registry are wrong.
func New(o Options) (*Console, error) {
	var configured *subjects.Client
	if o.Registry != nil {
		o.Registry = new(*o.Registry)
		o.Registry.MaxTextBytes = maxDecodedText
		r := o.Registry
		_, err := schemas.NewDecoder(*r)
		if err == nil {
			configured, err = subjects.New(subjects.Options{URLs: r.URLs, TLS: r.TLS, User: r.User, Password: r.Password, Token: r.Token, Transport: r.Transport})
		}
		if err != nil {
			return nil, err
		}
	}
	if o.NeedsLogin {
		o.Entrances = slices.DeleteFunc(slices.Clone(o.Entrances), Endpoint.isAnonymous)
	}
	machine, _ := os.Hostname()
	o.Hosts = append([]string{"localhost", machine}, o.Hosts...)
	if o.URL != nil {
		o.Hosts = append(o.Hosts, o.URL.Hostname())
	}
	c := &Console{
		opts: o, configured: configured, pages: make(turns, maxPages), reads: make(turns, maxReads), searches: make(turns, maxSearches),
		exports: make(turns, maxExports), analyses: make(turns, maxSearches), measurements: make(turns, 1), logins: loginLimits{running: make(turns, maxLogins)},
	}
	c.signOns = signOns{key: rand.Text(), running: make(turns, maxSignOns)}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.handler = sync.OnceValue(c.newHandler)
	if o.Peers != nil {
		c.peers = o.Peers.transport()
	}
	if o.OnToken != nil {
		c.renewToken()
	}
	return c, nil
}

// pageRoutes has the routes that show something.
var pageRoutes = map[string]func(*visit){
	"GET /{$}":                      overviewPage,
	"GET /topics":                   topicsPage,
	"GET /topics/{topic}":           topicPage,
	"GET /topics/{topic}/records":   recordsPage,
	"GET /topics/{topic}/record":    recordPage,
	"GET /topics/{topic}/download":  downloadRecord,
	"GET /topics/{topic}/export":    exportRecords,
	"GET /topics/{topic}/timers":    timersPage,
	"GET /topics/{topic}/analysis":  analysisPage,
	"POST /topics/{topic}/analysis": beginAnalysis,
	"GET /schemas":                  schemasPage,
	"GET /schema":                   schemaPage,
	"GET /subject":                  subjectPage,
	"GET /subject/diff":             diffPage,
	"GET /subject/check":            checkPage,
	"POST /subject/check":           checkPage,
	"GET /groups":                   groupsPage,
	"GET /group":                    groupPage,
	"GET /dead-letters":             deadLettersPage,
	"GET /clients":                  clientsPage,
	"GET /client":                   clientPage,
	"GET /brokers":                  brokersPage,
	"GET /broker":                   brokerPage,
	"GET /connect":                  connectPage,
	"GET /connector":                connectorPage,
	"GET /security":                 securityPage,
	"GET /transactions":             transactionsPage,
	"GET /mirrors":                  mirrorsPage,
	"GET /mirror":                   mirrorPage,
	"GET /backup":                   backupPage,
	"GET /switch":                   switchCluster,
	"POST /measure":                 measureNodes,
	"GET /change/{kind}":            changeForm,
	"POST /change/{kind}":           reviewChange,
	"GET /review":                   reviewPage,
	"POST /apply":                   applyChange,
}

func (c *Console) newHandler() http.Handler {
	mux := http.NewServeMux()
	for pattern, serve := range pageRoutes {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) { c.serveSession(w, r, serve) })
	}
	for _, name := range []string{"console.css", "console.js", "icon.svg"} {
		mux.HandleFunc("GET /static/"+name, func(w http.ResponseWriter, r *http.Request) {
			// During an upgrade, the page may have come from a node with other files.
			if r.URL.Query().Get("v") == assetVersion() {
				w.Header().Set("Cache-Control", "max-age=31536000, immutable")
			}
			http.ServeFileFS(w, r, web, "web/"+name)
		})
	}
	mux.HandleFunc("GET /login", c.loginForm)
	mux.HandleFunc("POST /login", c.logIn)
	mux.HandleFunc("GET "+signOnPath, c.serveSignOn(c.beginSignOn))
	mux.HandleFunc("GET "+CallbackPath, c.serveSignOn(c.finishSignOn))
	mux.HandleFunc("POST /logout", c.logOut)
	mux.HandleFunc("GET /", func(w http.ResponseWriter, r *http.Request) {
		refuse(w, http.StatusNotFound, "There is no such page", "The overview has links to all pages.")
	})
	return c.guard(limitForms(mux))
}

// ServeHTTP implements [http.Handler].
func (c *Console) ServeHTTP(w http.ResponseWriter, r *http.Request) { c.handler().ServeHTTP(w, r) }

// Close ends all sessions and their requests.
func (c *Console) Close() {
	c.sessions.mu.Lock()
	c.cancel()
	c.sessions.mu.Unlock()
	c.sessions.running.Wait()
	if c.peers != nil {
		c.peers.CloseIdleConnections()
	}
	if c.configured != nil {
		c.configured.Close()
	}
}

// survive must be deferred by each goroutine that reads what brokers or browsers have sent. The console
// runs inside a broker, which a panic must not end. The parameter err may be nil.
func (c *Console) survive(err *error) {
	if reason := recover(); reason != nil {
		c.opts.Log.Error("the console panicked", "reason", reason, "stack", string(debug.Stack()))
		if err != nil {
			*err = fmt.Errorf("the console has an internal error here (%v); its log has the details", reason)
		}
	}
}

// turns bounds how many goroutines do something at a time.
type turns chan struct{}

// take waits for a turn. After it has returned true, the caller must call release.
func (t turns) take(ctx context.Context) bool {
	select {
	case t <- struct{}{}:
		return true
	case <-time.After(turnTimeout):
	case <-ctx.Done():
	}
	return false
}

func (t turns) release() { <-t }
