package features

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	"github.com/kraftgo/kraftgo/cluster/security/tlskeys"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
)

func writeFile(t *testing.T, name string, text []byte) string {
	name = filepath.Join(t.TempDir(), name)
	check(t, os.WriteFile(name, text, 0o600))
	return name
}

// newToken returns a file with a public key, and a token for a user that is signed with its private key.
func newToken(t *testing.T, user string) (keys, token string) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	check(t, err)
	point, err := key.PublicKey.Bytes()
	check(t, err)
	text := base64.RawURLEncoding.EncodeToString
	unsigned := jwt.NewWithClaims(jwt.SigningMethodES256, jwt.MapClaims{"sub": user, "aud": "kraftgo", "iss": "test", "iat": time.Now().Unix(), "exp": time.Now().Add(time.Hour).Unix()})
	unsigned.Header["kid"] = "k"
	token, err = unsigned.SignedString(key)
	check(t, err)
	return writeFile(t, "jwks.json", fmt.Appendf(nil, `{"keys":[{"kty":"EC","crv":"P-256","kid":"k","x":%q,"y":%q}]}`, text(point[1:33]), text(point[33:]))), token
}

// securedNode has passwords, tokens, certificates and ACLs. Each user's password is its name.
type securedNode struct {
	*kraftgotest.Node
	t        *testing.T
	admin    *kadm.Client
	trust    *tls.Config
	carol    tls.Certificate
	token    string // of dave
	auditLog string
}

func startSecured(t *testing.T) *securedNode {
	ca, err := tlskeys.NewAuthority(time.Hour)
	check(t, err)
	own, err := ca.IssueNode("node", []string{"127.0.0.1"}, time.Hour)
	check(t, err)
	carol, err := ca.IssueUser("carol", time.Hour)
	check(t, err)
	keys, token := newToken(t, "dave")
	s := &securedNode{t: t, trust: &tls.Config{RootCAs: x509.NewCertPool()}, token: token, auditLog: writeFile(t, "audit", nil)}
	s.trust.RootCAs.AppendCertsFromPEM(ca.CertificatePEM())
	s.carol, err = tls.X509KeyPair(carol.PEM(), carol.PEM())
	check(t, err)
	s.Node = kraftgotest.Start(t, map[string]string{
		"listeners": "SASL_PLAINTEXT://" + port.Reserve(t) + ",SSL://" + port.Reserve(t), "listener.security.protocol.map": "SASL_PLAINTEXT:SASL_PLAINTEXT,SSL:SSL",
		"ssl.keystore.type": "PEM", "ssl.keystore.location": writeFile(t, "node.pem", own.PEM()), "ssl.client.auth": "required",
		"ssl.truststore.type": "PEM", "ssl.truststore.location": writeFile(t, "ca.pem", ca.CertificatePEM()), "ssl.principal.mapping.rules": "RULE:^CN=([^,]*).*$/$1/",
		"sasl.enabled.mechanisms": "PLAIN,OAUTHBEARER", "listener.name.sasl_plaintext.plain.sasl.jaas.config": `org.apache.kafka.common.security.plain.PlainLoginModule required user_admin="admin";`,
		"sasl.oauthbearer.jwks.endpoint.url": "file:" + keys, "sasl.oauthbearer.expected.audience": "kraftgo", "sasl.oauthbearer.expected.issuer": "test",
		"connection.failed.authentication.delay.ms": "1", "cluster.acls": "enforced", "super.users": "User:admin", "registry.security.protocol": "SASL_SSL", "audit.log.file": s.auditLog,
	})
	s.admin = kadm.NewClient(s.kafka("admin"))
	return s
}

func (s *securedNode) kafka(user string) *kgo.Client {
	return nodetest.Client(s.t, s.Node, kgo.SASL(plain.Auth{User: user, Pass: user}.AsMechanism()))
}

func (s *securedNode) setPassword(user, password string) {
	changed, err := s.admin.AlterUserSCRAMs(s.t.Context(), nil, []kadm.UpsertSCRAM{{User: user, Mechanism: kadm.ScramSha256, Iterations: 4096, Password: password}})
	check(s.t, err)
	check(s.t, changed.Error())
	s.AwaitMetadata()
}

func (s *securedNode) grant(user string, op kadm.ACLOperation, topic string) {
	made, err := s.admin.CreateACLs(s.t.Context(), kadm.NewACLs().Allow("User:"+user).AllowHosts().Operations(op).Topics(topic).ResourcePatternType(kadm.ACLPatternLiteral))
	check(s.t, err)
	check(s.t, made[0].Err)
	s.AwaitMetadata()
}

func (s *securedNode) client(o subjects.Options) *subjects.Client {
	if o.URLs = []string{s.Registry()}; o.TLS == nil {
		o.TLS = s.trust
	}
	c, err := subjects.New(o)
	check(s.t, err)
	s.t.Cleanup(c.Close)
	return c
}

// user returns the client of a new user, who may do an operation on a topic.
func (s *securedNode) user(name string, op kadm.ACLOperation, topic string) *subjects.Client {
	s.setPassword(name, name)
	s.grant(name, op, topic)
	return s.client(subjects.Options{User: name, Password: name})
}

func TestEveryLoginOfTheClusterWorks(t *testing.T) {
	t.Parallel()
	s := startSecured(t)
	s.setPassword("alice", "alice")
	withCertificate := s.trust.Clone()
	withCertificate.Certificates = []tls.Certificate{s.carol}
	_, forged := newToken(t, "dave")
	for user, o := range map[string]subjects.Options{"alice": {User: "alice", Password: "alice"}, "carol": {TLS: withCertificate}, "dave": {Token: s.token}} {
		s.grant(user, kadm.OpWrite, user)
		register(t, s.client(o), user+"-value", record("A"))
		_, err := s.client(o).Register(t.Context(), "other-value", record("A"), false)
		wantCode(t, user+" at another topic", err, subjects.CodeForbidden)
	}
	s.setPassword("alice", "new")
	for name, o := range map[string]subjects.Options{
		"no login": {}, "a former password": {User: "alice", Password: "alice"}, "a forged token": {Token: forged}, "an empty password": {User: "admin"},
		"a password that names another user": {User: "alice", Password: "admin\x00admin"}, "a wrong password with a certificate": {User: "carol", Password: "x", TLS: withCertificate},
	} {
		_, err := s.client(o).Names(t.Context(), false)
		wantCode(t, name, err, subjects.CodeUnauthorized)
	}
	audit, err := os.ReadFile(s.auditLog)
	check(t, err)
	for _, want := range []string{`msg="schema registered" by=User:carol host=127.0.0.1 subject=carol-value version=1 id=1`, `principal=User:dave host=127.0.0.1 operation=WRITE resource=TOPIC:other request=SchemaRegistry`} {
		if !strings.Contains(string(audit), want) {
			t.Errorf("the audit log lacks %q:\n%s", want, audit)
		}
	}
}

func TestSubjectsFollowTheRightsOnTheirTopics(t *testing.T) {
	t.Parallel()
	s, ctx := startSecured(t), t.Context()
	admin := s.client(subjects.Options{User: "admin", Password: "admin"})
	base, secret := register(t, admin, "base", record("Base")), register(t, admin, "secret-value", record("Secret"))
	using := func(name, inner, subject string) subjects.Schema {
		return subjects.Schema{Text: fmt.Sprintf(`{"type":"record","name":%q,"fields":[{"name":"x","type":%q}]}`, name, inner), References: []subjects.Reference{{Name: inner, Subject: subject, Version: 1}}}
	}
	register(t, admin, "middle", using("Middle", "Base", "base"))
	register(t, admin, "base", record("Base", "later"))
	order := register(t, admin, "orders-value", using("Order", "Middle", "middle"))
	users := map[string]*subjects.Client{
		"reader": s.user("reader", kadm.OpRead, "orders"), "writer": s.user("writer", kadm.OpWrite, "orders"), "alterer": s.user("alterer", kadm.OpAlter, "orders"),
		"deleter": s.user("deleter", kadm.OpDelete, "orders"), "describer": s.user("describer", kadm.OpDescribe, "orders"),
	}
	users["reader over Kafka"] = subjects.Through(s.kafka("reader")).Client()
	const readers = "reader,reader over Kafka,writer"
	for _, c := range []struct {
		request string
		body    any
		allowed string
	}{
		{fmt.Sprint("GET /schemas/ids/", order.ID), nil, readers}, {"GET /schemas/guids/" + order.GUID, nil, readers}, {fmt.Sprint("GET /schemas/ids/", base.ID), nil, readers},
		{fmt.Sprint("GET /schemas/ids/", secret.ID), nil, ""}, {fmt.Sprint("GET /kraftgo/known/ids/", secret.ID), nil, ""}, {fmt.Sprintf("GET /schemas/ids/%d/subjects", secret.ID), nil, ""},
		{"GET /subjects/base/versions/1", nil, readers}, {"GET /subjects/base/versions/latest", nil, ""}, {"GET /subjects/base/versions", nil, ""},
		{"POST /subjects/base", record("Base"), readers}, {"POST /subjects/middle", using("Middle", "Base", "base"), readers},
		{"POST /subjects/base", record("Base", "later"), ""}, {"POST /subjects/base", record("Other"), ""},
		{"GET /subjects/secret-value/versions/1/schema", nil, ""}, {"GET /subjects/secret-value/metadata", nil, ""}, {"POST /subjects/secret-value", record("Secret"), ""},
		{"POST /compatibility/subjects/secret-value/versions", record("Secret"), ""}, {"POST /compatibility/subjects/orders-key/versions", using("K", "Base", "base"), readers},
		{"POST /compatibility/subjects/orders-key/versions", using("K", "Secret", "secret-value"), ""}, {"POST /subjects/orders-key/versions", using("K", "Secret", "secret-value"), ""},
		{"POST /subjects/orders-key/versions", record("K"), "writer"}, {"POST /subjects/orders-key/versions", subjects.Version{ID: 9, Schema: record("K")}, ""},
		{"PUT /config/orders-key", map[string]string{"compatibility": "NONE"}, "alterer"}, {"PUT /config", map[string]string{"compatibility": "NONE"}, ""},
		{"GET /config/secret-value", nil, ""}, {"PUT /mode/orders-key", map[string]string{"mode": "READONLY"}, ""}, {"POST /kraftgo/import", subjects.Import{}, ""},
		{"DELETE /subjects/orders-key", nil, "deleter"},
	} {
		method, path, _ := strings.Cut(c.request, " ")
		if method == http.MethodGet {
			_ = admin.Do(ctx, method, path, nil, nil) // it fills the cache
		}
		for user, client := range users {
			want := subjects.CodeForbidden
			if slices.Contains(strings.Split(c.allowed, ","), user) {
				want = 0
			}
			wantCode(t, c.request+" by "+user, client.Do(ctx, method, path, c.body, nil), want)
		}
	}
	for _, path := range []string{"/subjects?deleted=true", "/schemas", "/kraftgo/subjects", fmt.Sprintf("/schemas/ids/%d/versions", order.ID)} {
		var list any
		check(t, users["reader"].Do(ctx, http.MethodGet, path, nil, &list))
		if text := fmt.Sprint(list); !strings.Contains(text, "orders-value") || strings.Contains(text, "secret") {
			t.Errorf("%s shows %s; want only the subjects of orders", path, text)
		}
	}
	// The cached schema stays, since another subject has it.
	register(t, admin, "secret-key", order.Schema)
	for _, isPermanent := range []bool{false, true} {
		_, err := admin.DeleteSubject(ctx, "orders-value", isPermanent)
		check(t, err)
	}
	wait.Until(t, "the reader has lost the schema with its subject", func() bool {
		_, err := users["reader"].Schema(ctx, order.ID)
		return subjects.Code(err) == subjects.CodeForbidden
	})
}

func TestASettingKeepsProducersFromChangingASubject(t *testing.T) {
	t.Parallel()
	s, ctx := startSecured(t), t.Context()
	producer, owner := s.user("producer", kadm.OpWrite, "orders"), s.user("owner", kadm.OpAlter, "orders")
	s.grant("producer", kadm.OpDelete, "orders")
	const text = `{"type":"object"}`
	first := register(t, producer, "orders-value", subjects.Schema{Type: "JSON", Text: text, RuleSet: []byte(`{"domainRules":[{"name":"encrypt"}]}`)})
	nodetest.SetDefaults(t, s.admin, "registry.require.alter=true")
	s.AwaitMetadata()

	anything := subjects.Schema{Type: "JSON", Text: "{}"}
	for _, client := range []*subjects.Client{producer, subjects.Through(s.kafka("producer")).Client()} {
		if again := register(t, client, "orders-value", subjects.Schema{Type: "JSON", Text: text}); again.ID != first.ID {
			t.Errorf("the version that exists has the id %d, want %d", again.ID, first.ID)
		}
		for _, c := range []struct {
			method, path string
			body         any
		}{
			{"POST", "orders-value/versions", anything}, {"POST", "orders-key/versions", anything},
			{"POST", "orders-value/versions", subjects.Schema{Type: "JSON", Text: text, RuleSet: []byte(`{"domainRules":[{"name":"other"}]}`)}},
			{"POST", "orders-value/versions", subjects.Version{Number: 2, Schema: subjects.Schema{Type: "JSON", Text: text, RuleSet: []byte("{}")}}},
			{"DELETE", "orders-value/versions/1", nil}, {"DELETE", "orders-value", nil},
		} {
			err := client.Do(ctx, c.method, "/subjects/"+c.path, c.body, nil)
			wantCode(t, c.method+" "+c.path, err, subjects.CodeForbidden)
			nodetest.WantError(t, err, "registry.require.alter")
		}
	}
	register(t, owner, "orders-value", anything)
}

func TestTheRegistryIsAnonymousOnlyWhereTheConsoleIs(t *testing.T) {
	t.Parallel()
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	open, remote := kraftgotest.Start(t, nil), kraftgotest.Start(t, map[string]string{"console.remote.anonymous.enable": "true", "console.hosts": "registry.test"})
	closed := kraftgotest.Start(t, map[string]string{"listeners": "SASL_PLAINTEXT://" + port.Reserve(t), "listener.security.protocol.map": "SASL_PLAINTEXT:SASL_PLAINTEXT", "sasl.enabled.mechanisms": "SCRAM-SHA-256"})
	for name, c := range map[string]struct {
		node    *kraftgotest.Node
		headers []string
		want    string
	}{
		"this machine":                     {open, nil, "200"},
		"a login that is left over":        {open, []string{"Authorization", "Basic YTpi"}, "200"},
		"a proxy":                          {open, []string{"X-Forwarded-For", "192.0.2.1"}, "401"},
		"a proxy, where that is allowed":   {remote, []string{"X-Forwarded-For", "192.0.2.1", "Host", "registry.test"}, "200"},
		"a foreign host":                   {open, []string{"Host", "registry.test"}, "403"},
		"a page of another site":           {open, []string{"Origin", "https://example.com"}, "403"},
		"a cluster whose clients log in":   {closed, nil, "401"},
		"a password in clear from outside": {closed, []string{"X-Forwarded-For", "192.0.2.1", "Authorization", "Basic YTpi"}, `401 {"error_code":401,"message":"Your login has travelled in clear`},
	} {
		if got := send(t, client, "PUT", c.node.Registry()+"/config", `{"compatibility":"FULL"}`, c.headers...); !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: %s; want %s", name, got, c.want)
		}
	}
}
