package e2e

import (
	"fmt"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/security/tlskeys"
)

// refusal is a connection that the node or the client refuses. The fields after clientConfig are
// regular expressions.
type refusal struct {
	clientConfig
	log                     string // matches the line with which the node logs the reason; "": the node logs no reason
	kgo, java44, librdkafka string // match the errors that these clients return
}

// refusals returns connections with one mistake each. For each mistake, a client returns the same
// error as with one of Kafka's brokers, or a clearer error.
func (s *securedNode) refusals(t *testing.T) []refusal {
	t.Helper()
	foreign, err := tlskeys.NewAuthority(time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	stranger, err := foreign.IssueUser("alice", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	file := func(name, text string) string { return writeFile(t, filepath.Join(s.keys, name), text) }
	foreignAuthority, foreignKeys := file("foreign-ca.pem", string(foreign.CertificatePEM())), file("foreign.pem", string(stranger.PEM()))
	expiredKeys := file("expired.pem", s.issueUser(t, -time.Minute))
	with := func(name, listener, mechanism string, change func(*clientConfig)) clientConfig {
		c := s.configFor(listener, mechanism)
		change(&c)
		c.name = name
		return c
	}
	return []refusal{
		{
			with("wrong-password", "SASL_SSL", mechanism512, func(c *clientConfig) { c.password = "guess" }),
			`listener=SASL_SSL .*SCRAM-SHA-512: user .*alice.*: the password is wrong`,
			"SASL_AUTHENTICATION_FAILED", "SaslAuthenticationException", "_AUTHENTICATION.* Authentication failed",
		},
		{
			with("wrong-password-plain", "SASL_SSL", mechanismPlain, func(c *clientConfig) { c.password = "guess" }),
			`listener=SASL_SSL .*PLAIN: user .*alice.*: there is no such user, or the password is wrong`,
			"SASL_AUTHENTICATION_FAILED", "SaslAuthenticationException", "_AUTHENTICATION.* Authentication failed",
		},
		{
			with("unknown-user", "SASL_PLAINTEXT", mechanism256, func(c *clientConfig) { c.user = "nobody" }),
			`listener=SASL_PLAINTEXT .*SCRAM-SHA-256: user .*nobody.*: there is no such user`,
			"SASL_AUTHENTICATION_FAILED", "SaslAuthenticationException", "_AUTHENTICATION.* Authentication failed",
		},
		{
			with("other-mechanism", "SCRAM", mechanism256, func(*clientConfig) {}),
			`SASL mechanism is not enabled.* listener=SCRAM .*mechanism=SCRAM-SHA-256 enabled=\[SCRAM-SHA-512\]`,
			"UNSUPPORTED_SASL_MECHANISM", `UnsupportedSaslMechanismException.*enabled mechanisms are \[SCRAM-SHA-512\]`, "_AUTHENTICATION.*supported mechanisms: SCRAM-SHA-512",
		},
		{
			with("expired-certificate", "MTLS", "", func(c *clientConfig) { c.certificate = expiredKeys }),
			`listener=MTLS .*the client's certificate \(CN=alice\) is refused: x509: certificate has expired`,
			"expired certificate", "SslAuthenticationException.*certificate_expired", "certificate expired",
		},
		{
			with("foreign-certificate", "MTLS", "", func(c *clientConfig) { c.certificate = foreignKeys }),
			`listener=MTLS .*the client's certificate \(CN=alice\) is refused: x509: certificate signed by unknown authority.*ssl.truststore.location`,
			"unknown certificate authority", "SslAuthenticationException.*unknown_ca", "unknown ca",
		},
		{
			with("no-certificate", "MTLS", "", func(c *clientConfig) { c.certificate = "" }),
			`listener=MTLS .*client didn't provide a certificate`,
			"certificate required", "SslAuthenticationException.*certificate_required", "certificate required",
		},
		{
			with("untrusted-node", "SSL", "", func(c *clientConfig) { c.authority = foreignAuthority }),
			`listener=SSL .*the client refuses the certificate of this listener .*it must trust the CA`,
			"signed by unknown authority", "SslAuthenticationException.*PKIX path", "certificate verify failed",
		},
		{
			// The certificate of the listener MISNAMED comes from the authority for users. The
			// client trusts this authority here, so only the host name is wrong.
			with("wrong-host-name", "MISNAMED", "", func(c *clientConfig) { c.authority = filepath.Join(s.keys, userAuthorityFile) }),
			`listener=MISNAMED .*the client refuses the certificate of this listener .*connect by a name that the certificate has`,
			"cannot validate certificate for 127.0.0.1", "SslAuthenticationException.*No subject alternative names matching", "certificate verify failed",
		},
		{
			with("tls-to-plain", "PLAINTEXT", "", func(c *clientConfig) { c.protocol = "SSL" }),
			`listener=PLAINTEXT .*the client speaks TLS, and this listener does not`,
			"handshake failure", "SslAuthenticationException.*handshake_failure", "alert handshake failure",
		},
		{
			with("tls-to-plain-sasl", "SASL_PLAINTEXT", mechanism512, func(c *clientConfig) { c.protocol = "SASL_SSL" }),
			`listener=SASL_PLAINTEXT .*the client speaks TLS, and this listener does not`,
			"handshake failure", "SslAuthenticationException.*handshake_failure", "alert handshake failure",
		},
		{
			with("plain-to-tls", "SSL", "", func(c *clientConfig) { c.protocol, c.isImpatient = "PLAINTEXT", true }),
			`listener=SSL .*the client does not speak TLS, and this listener does`,
			"is TLS missing", "TimeoutException", "_ALL_BROKERS_DOWN",
		},
		{
			with("plain-to-tls-sasl", "SASL_SSL", mechanism512, func(c *clientConfig) { c.protocol, c.isImpatient = "SASL_PLAINTEXT", true }),
			`listener=SASL_SSL .*the client does not speak TLS, and this listener does`,
			"is TLS missing", "TimeoutException", "_ALL_BROKERS_DOWN",
		},
		{
			with("no-login", "SASL_SSL", "", func(c *clientConfig) { c.protocol, c.isImpatient = "SSL", true }),
			`listener=SASL_SSL .*the client is not authenticated, and sent Metadata: set security.protocol and sasl.mechanism`,
			"is SASL missing", "TimeoutException", "_ALL_BROKERS_DOWN",
		},
		{
			with("needless-login", "SSL", mechanism512, func(c *clientConfig) { c.protocol = "SASL_SSL" }),
			"",
			"ILLEGAL_SASL_STATE", "IllegalSaslStateException", "not valid in current SASL state",
		},
	}
}

// A client with a wrong setting cannot connect, and returns the error of the case. The node logs
// the reason, except in the case needless-login. If the listener needs TLS or SASL, and the
// settings of a Java client or of librdkafka do not turn it on, this client only reports that it
// cannot connect. In these cases, only the node's log has the reason.
func TestSecuredClientsAreRefused(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	for name, errorOf := range map[string]func(refusal) string{
		"kgo":        func(r refusal) string { return r.kgo },
		"java44":     func(r refusal) string { return r.java44 },
		"librdkafka": func(r refusal) string { return r.librdkafka },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			run := pingEach
			if name == "kgo" {
				skipUnlessSelected(t, name)
			} else {
				requireClient(t, name)
				run = securedClients[name].run
			}
			// Each client has its own node, so that the test finds only this client in the node's
			// log.
			s := startSecuredNode(t)
			cases := s.refusals(t)
			var configs []clientConfig
			for _, c := range cases {
				configs = append(configs, c.clientConfig)
			}
			for i, got := range run(t, configs) {
				want := cases[i]
				if *got.OK || !regexp.MustCompile(errorOf(want)).MatchString(got.Detail) {
					t.Errorf("%s: connected %v, %s; want an error that matches %q", got.Check, *got.OK, got.Detail, errorOf(want))
				}
				if line := regexp.MustCompile(want.log); want.log != "" {
					wait.Until(t, fmt.Sprintf("%s: a line in the log matches %q", got.Check, want.log), func() bool { return line.MatchString(s.stderr.String()) })
				}
			}
		})
	}
}

// pingEach connects franz-go with each configuration, and returns the results in the form of the
// other clients' checks.
func pingEach(t *testing.T, configs []clientConfig) (checks []checkLine) {
	t.Helper()
	for _, config := range configs {
		c, err := kgo.NewClient(append(kgoOptions(t, config), kgo.RequestRetries(0))...)
		if err != nil {
			t.Fatal(err)
		}
		err = c.Ping(t.Context())
		c.Close()
		ok := err == nil
		checks = append(checks, checkLine{Check: config.name, OK: &ok, Detail: fmt.Sprint(err)})
	}
	return checks
}

// Kafka's own tools manage users, quotas and ACLs over a listener with TLS and SASL.
func TestSecuredClientTools(t *testing.T) {
	tier.Second(t)
	k := kafkaTools(t)
	s := startSecuredNode(t)
	bob := s.configFor("SASL_SSL", mechanism512)
	bob.user, bob.password = "bob", "bobs-word"
	as := func(c clientConfig, args ...string) []string {
		file := writeFile(t, filepath.Join(t.TempDir(), "client.properties"), javaOptions(t, c))
		return append([]string{"--bootstrap-server", c.address, "--command-config", file}, args...)
	}
	const config, acl = "kafka.admin.ConfigCommand", "AclCommand"
	for _, setting := range []string{"SCRAM-SHA-512=[iterations=8192,password=bobs-word]", "producer_byte_rate=1048576"} {
		k.run("", config, as(s.admin, "--alter", "--entity-type", "users", "--entity-name", "bob", "--add-config", setting), []string{"Completed"})
	}
	k.run("", config, as(s.admin, "--describe", "--entity-type", "users", "--entity-name", "bob"), []string{"producer_byte_rate=1048576", "SCRAM-SHA-512=iterations=8192"})

	// Bob can log in, but has no permissions yet.
	if text, err := k.tryRun("", acl, as(bob, "--list")...); err == nil || !regexp.MustCompile("ClusterAuthorizationException").MatchString(text) {
		t.Errorf("list ACLs as bob: got %v, %s; want a ClusterAuthorizationException", err, text)
	}
	k.run("", acl, as(s.admin, "--add", "--allow-principal", "User:bob", "--producer", "--topic", "orders"), []string{`principal=User:bob, host=\*, operation=WRITE, permissionType=ALLOW`})
	k.run("", acl, as(s.admin, "--list", "--principal", "User:bob"), []string{"name=orders", "operation=CREATE"})
	c, err := kgo.NewClient(append(kgoOptions(t, bob), kgo.AllowAutoTopicCreation())...)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := c.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("one")}).FirstErr(); err != nil {
		t.Errorf("bob cannot write after the tool has allowed it: %v", err)
	}
	k.run("", acl, as(s.admin, "--remove", "--force", "--allow-principal", "User:bob", "--producer", "--topic", "orders"), nil)
	if err := c.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("two")}).FirstErr(); err == nil {
		t.Error("bob can still write after the tool has removed his ACLs")
	}

	bob.password = "guess"
	if text, err := k.tryRun("", acl, as(bob, "--list")...); err == nil || !regexp.MustCompile("SaslAuthenticationException").MatchString(text) {
		t.Errorf("list ACLs with a wrong password: got %v, %s; want a SaslAuthenticationException", err, text)
	}
}
