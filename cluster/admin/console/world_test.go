package console_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"html"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/admin/console"
	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/cluster/operate/groups"
	"github.com/kraftgo/kraftgo/cluster/operate/syntax"
	"github.com/kraftgo/kraftgo/cluster/security/tlskeys"
)

// hostile is in all names and texts that can have it. It would break out of HTML, attributes, URLs, templates and shells.
const hostile = `<img src=x onerror=alert(1)>"'</td><script>alert(2)</script>{{.}}&amp;/../?a=#$(false)`

const userPassword = "correct horse battery"

// world is a cluster with a client that has all rights.
type world struct {
	*testing.T
	ctx      context.Context
	nodes    []*kraftgotest.Node // none if the cluster is another one
	url      string              // of its console, without a slash at the end
	password string              // of the user admin; "": the cluster has no logins
	bucket   string              // the directory of its backup; "": it has none
	worker   *connectWorker      // nil if the cluster is another one
	backend  atomic.Value        // the admin address that the proxy of startBehindProxy calls
	tls      *tls.Config
	options  []kgo.Opt
	kafka    *kgo.Client
	admin    *kadm.Client
	cluster  *operate.Client
}

func startWorld(t *testing.T, brokers int, isSecure bool, settings map[string]string) *world {
	all := map[string]string{
		"offsets.topic.replication.factor": "2", "transaction.state.log.replication.factor": "2", "transaction.state.log.num.partitions": "2", "transaction.state.log.min.isr": "1",
		"min.insync.replicas": "1", "transaction.partition.verification.enable": "false", "connection.failed.authentication.delay.ms": "1",
		"auto.leader.rebalance.enable": "false", // or the controller may elect the leader that a test wants to elect
	}
	worker := startConnectWorker(t)
	all["console.connect.url"] = worker.url
	maps.Copy(all, settings)
	first := kraftgotest.Start(t, all, func(c *cluster.Config) { c.Secure = isSecure })
	w := &world{T: t, ctx: t.Context(), worker: worker, nodes: []*kraftgotest.Node{first}, url: strings.TrimSuffix(first.Node().Address().Console, "/"), bucket: all["cluster.bucket.url"]}
	w.options = []kgo.Opt{kgo.SeedBrokers(first.Client())}
	var secret, authority []byte
	if isSecure {
		properties, err := os.ReadFile(filepath.Join(first.Dir(), datadir.AdminPropertiesName))
		w.check(err)
		w.password = regexp.MustCompile(`password\\?="([^"]+)"`).FindStringSubmatch(string(properties))[1]
		authority, err = datadir.Authority(first.Dir())
		w.check(err)
		secret, err = datadir.ReadSecret(filepath.Join(first.Dir(), datadir.SecretName))
		w.check(err)
		a, err := tlskeys.ReadAuthority(authority, nil)
		w.check(err)
		w.tls = &tls.Config{RootCAs: x509.NewCertPool()}
		w.tls.RootCAs.AppendCertsFromPEM(a.CertificatePEM())
		w.options = append(w.options, kgo.DialTLSConfig(w.tls), kgo.SASL(scram.Auth{User: "admin", Pass: w.password}.AsSha512Mechanism()))
	}
	for range brokers - 1 {
		w.nodes = append(w.nodes, first.Join(nil, func(c *cluster.Config) { c.Secret, c.Authority = secret, authority }))
	}
	return w.connect()
}

func (w *world) connect() *world {
	w.kafka = w.client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchMaxBytes(20<<20))
	w.admin, w.cluster = kadm.NewClient(w.kafka), operate.NewClient(w.kafka)
	return w
}

// serveOwn serves a console as 'kraftgo console' does. It returns its URL, and a channel with its tokens.
func (w *world) serveOwn(o console.Options) (string, chan string) {
	tokens := make(chan string, 10)
	o.Entrances, o.OnToken = []console.Endpoint{{Connect: func(string) []kgo.Opt { return w.options }}}, func(token string) { tokens <- token }
	o.Log = slog.New(slog.NewTextHandler(w.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))
	c, err := console.New(o)
	w.check(err)
	server := httptest.NewServer(c)
	w.Cleanup(server.Close)
	w.Cleanup(c.Close)
	return server.URL, tokens
}

func (w *world) check(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

// awaitMetadata waits until all brokers have the changes so far, if the test has started them.
func (w *world) awaitMetadata() {
	if len(w.nodes) > 0 {
		w.nodes[0].AwaitMetadata()
	}
}

// eventually repeats a request that may reach a broker before its metadata.
func (w *world) eventually(what string, try func() error) {
	w.Helper()
	var err error
	defer func() {
		if err != nil {
			w.Log("the last error:", err)
		}
	}()
	wait.Until(w.T, what, func() bool { err = try(); return err == nil })
}

func (w *world) client(more ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(append(append([]kgo.Opt{kgo.MetadataMinAge(20 * time.Millisecond)}, w.options...), more...)...)
	w.check(err)
	w.Cleanup(c.Close)
	return c
}

func (w *world) createTopic(name string, partitions int32, replicas int16, settings ...string) {
	w.Helper()
	configs := map[string]*string{}
	for _, s := range settings {
		key, value, _ := strings.Cut(s, "=")
		configs[key] = &value
	}
	_, err := w.admin.CreateTopic(w.ctx, partitions, replicas, configs, name)
	w.check(err)
	w.awaitMetadata()
	w.eventually("the leaders of "+name+" answer", func() error { _, err := w.cluster.EndOffsets(w.ctx, false, name); return err })
}

func (w *world) produce(records ...*kgo.Record) {
	w.Helper()
	w.check(w.kafka.ProduceSync(w.ctx, records...).FirstErr())
}

func (w *world) commit(group, topic string, offset int64) {
	w.Helper()
	var offsets kadm.Offsets
	offsets.AddOffset(topic, 0, offset, -1)
	w.eventually("an offset is committed", func() error { return w.admin.CommitAllOffsets(w.ctx, group, offsets) })
}

// join makes a client a member of a group. It polls nothing.
func (w *world) join(group, topic string, more ...kgo.Opt) *kgo.Client {
	w.Helper()
	c := w.client(append([]kgo.Opt{kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit(), kgo.ClientID("client" + hostile), kgo.HeartbeatInterval(10 * time.Second)}, more...)...)
	wait.Until(w.T, "the member has partitions", func() bool {
		members, _ := groups.FindMembers(w.ctx, w.cluster, group)
		return len(members) > 0 && len(members[0].Assignment) > 0
	})
	return c
}

// openTransaction writes a record in a transaction that stays open.
func (w *world) openTransaction(id, topic string) *kgo.Client {
	w.Helper()
	c := w.client(kgo.TransactionalID(id), kgo.TransactionTimeout(10*time.Minute), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	w.check(c.BeginTransaction())
	w.check(c.ProduceSync(w.ctx, &kgo.Record{Topic: topic, Value: []byte("in a transaction")}).FirstErr())
	return c
}

// addUser adds a user with userPassword. A grant has the words of 'kraftgo acl grant' after the user.
func (w *world) addUser(name string, grants ...string) {
	w.Helper()
	for _, grant := range grants {
		w.grant(name, grant)
	}
	w.check(access.SetPassword(w.ctx, w.cluster, name, userPassword, access.Credential{Mechanism: access.ScramSHA256, Iterations: 4096}))
	wait.Until(w.T, "the brokers know the user", func() bool { return w.accepts(name, userPassword) })
}

// accepts reports whether all brokers of a secure cluster accept a password.
func (w *world) accepts(name, password string) bool {
	return !slices.ContainsFunc(w.nodes, func(n *kraftgotest.Node) bool {
		c, err := kgo.NewClient(kgo.SeedBrokers(n.Client()), kgo.DialTLSConfig(w.tls), kgo.SASL(scram.Auth{User: name, Pass: password}.AsSha256Mechanism()))
		w.check(err)
		defer c.Close()
		return c.Ping(w.ctx) != nil
	})
}

func (w *world) grant(user, words string) {
	w.Helper()
	words, host, _ := strings.Cut(words, " from ")
	list, err := syntax.ACLWords{Words: append([]string{user}, strings.Fields(words)...), Host: host}.ACLs()
	w.check(err)
	w.check(access.AddACLs(w.ctx, w.cluster, list...))
	w.awaitMetadata()
}

// user is a client of a console without a script.
type user struct {
	*world
	url     string
	http    *http.Client
	headers map[string]string
	base    string // below which its pages are, since its last login
}

func (w *world) newUser(url string) *user {
	jar, _ := cookiejar.New(nil) // returns no error
	transport := &http.Transport{TLSClientConfig: w.tls}
	w.Cleanup(transport.CloseIdleConnections)
	return &user{world: w, url: url, http: &http.Client{Jar: jar, Transport: transport}}
}

func (w *world) logIn(name, password string) *user {
	w.Helper()
	u := w.newUser(w.url)
	if r := u.do("/login?next=/topics", url.Values{"user": {name}, "password": {password}}); r.path != "/topics" {
		w.Fatalf("the login of %s leads to %s with status %d, want /topics:\n%s", name, r.path, r.status, r.text())
	}
	return u
}

type response struct {
	status     int
	path, body string
	header     http.Header
}

var tag = regexp.MustCompile(`<[^>]*>`)

// text returns the body without its tags.
func (r response) text() string {
	return html.UnescapeString(strings.Join(strings.Fields(tag.ReplaceAllString(r.body, " ")), " "))
}

// find returns the first group of each match of an expression.
func (r response) find(expression string) (out []string) {
	for _, m := range regexp.MustCompile(expression).FindAllStringSubmatch(r.body, -1) {
		out = append(out, html.UnescapeString(m[1]))
	}
	return out
}

// do sends a GET, or a POST if form is not nil, and follows redirects. Paths are without the session's base.
func (u *user) do(path string, form url.Values) response {
	u.Helper()
	request, err := http.NewRequestWithContext(u.ctx, http.MethodGet, u.url+u.base+path, strings.NewReader(form.Encode()))
	u.check(err)
	if form != nil {
		request.Method = http.MethodPost
		request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	for name, value := range u.headers {
		request.Header.Set(name, value)
	}
	if host := u.headers["Host"]; host != "" {
		request.Host = host
	}
	r, err := u.http.Do(request)
	u.check(err)
	defer r.Body.Close()
	body, err := io.ReadAll(r.Body)
	u.check(err)
	u.base = sessionBase.FindString(strings.TrimPrefix(r.Request.URL.Path, publicRoot))
	out := response{r.StatusCode, strings.TrimPrefix(strings.TrimPrefix(r.Request.URL.Path, publicRoot), u.base), string(body), r.Header}
	if strings.HasSuffix(u.url, publicRoot) {
		for _, link := range out.find(`(?:href|src|action|data-search|data-tail)="(/[^"]*)"`) {
			if !strings.HasPrefix(link, publicRoot+"/") || strings.HasPrefix(link, publicRoot+publicRoot) {
				u.Errorf("%s has the link %s, want one below %s", path, link, publicRoot)
			}
		}
		out.body = strings.ReplaceAll(out.body, `="`+publicRoot, `="`)
	}
	if u.base != "" && strings.Contains(out.body, "<aside>") {
		for _, link := range out.find(`(?:href|action|data-search|data-tail)="(/[^"]*)"`) {
			if !strings.HasPrefix(link, u.base+"/") && !strings.HasPrefix(link, "/static/") {
				u.Errorf("%s has the link %s, to which the browser sends no cookie", path, link)
			}
		}
		out.body = strings.ReplaceAll(out.body, u.base, "")
	}
	return out
}

var sessionBase = regexp.MustCompile(`^/s/\w+`)

// want requests a page until it has some texts.
func (u *user) want(path string, texts ...string) (r response) {
	u.Helper()
	u.eventually(fmt.Sprintf("%s has %q", path, texts), func() error {
		r = u.do(path, nil)
		for _, text := range texts {
			if !strings.Contains(r.text(), text) {
				return fmt.Errorf("no %q in: %.3000s", text, r.text())
			}
		}
		return nil
	})
	return r
}

func withQuery(path string, namesAndValues ...string) string {
	return path + "?" + values(namesAndValues...).Encode()
}

func values(namesAndValues ...string) url.Values {
	out := url.Values{}
	for i := 0; i < len(namesAndValues); i += 2 {
		out.Set(namesAndValues[i], namesAndValues[i+1])
	}
	return out
}

func startSingleNode(t *testing.T) (*world, *user) {
	w := startWorld(t, 1, false, map[string]string{"offsets.topic.replication.factor": "1"})
	return w, w.newUser(w.url)
}

// wantText fails the test unless a response has a status and some texts, and no markup of hostile.
func (u *user) wantText(r response, status int, texts ...string) response {
	u.Helper()
	for _, text := range texts {
		if r.status != status || !strings.Contains(r.text(), text) || strings.Contains(r.body, "<img src=x") {
			u.Fatalf("%s has status %d, want %d, %q and escaped names: %s", r.path, r.status, status, text, r.text())
		}
	}
	return r
}
