package e2e

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/security/tlskeys"
)

// securedNode is the node of a cluster that was founded with --secure. It has a listener for each
// way in which clients connect. Most listeners have the name of their protocol. The others are
// these:
//
//   - MTLS has the protocol SSL, and asks clients for a certificate;
//   - MISNAMED has the protocol SSL, and a certificate for another host;
//   - SCRAM has the protocol SASL_PLAINTEXT, and no other mechanism than SCRAM-SHA-512.
type securedNode struct {
	*process
	keys            string            // directory with the files below
	addresses       map[string]string // by listener
	clientAuthority *tlskeys.Authority
	admin           clientConfig // of the administrator
}

// Names of the files in the directory securedNode.keys. The first two files have the certificates
// of two authorities. The authority for users has also issued the certificate of the listener
// MISNAMED.
const (
	nodeAuthorityFile = "node-ca.pem" // clients trust this authority, and so accept the node's certificate
	userAuthorityFile = "user-ca.pem" // the node trusts this authority, and so accepts the certificates of users
	aliceKeysFile     = "alice.pem"   // key and certificate of alice
	tokenFile         = "token"
)

const alicePassword = "alice's \"password\""

// clientConfig is how a client connects. The options of each client program are made from it.
type clientConfig struct {
	name        string // of the connection, and of the topic and the group that the client uses
	address     string // of one broker, or of several with commas between them
	protocol    string // PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL
	authority   string // file with the certificates that the client trusts
	certificate string // file with the key and the certificate of the client; "": none
	mechanism   string // of SASL
	user        string
	password    string
	token       string // file with the token for OAUTHBEARER
	isImpatient bool   // it gives up after a few seconds
}

func (c *clientConfig) usesTLS() bool  { return strings.HasSuffix(c.protocol, "SSL") }
func (c *clientConfig) usesSASL() bool { return strings.HasPrefix(c.protocol, "SASL") }

// startSecuredNode starts a node with all its listeners, and with the user alice.
func startSecuredNode(t *testing.T) *securedNode {
	t.Helper()
	return startSecuredNodeWithPrefix(t, nil)
}

// startSecuredNodeWithPrefix is like startSecuredNode, but puts a prefix before the command: see
// process.commandPrefix. The parameter more has further arguments of the command.
func startSecuredNodeWithPrefix(t *testing.T, prefix []string, more ...string) *securedNode {
	t.Helper()
	s := &securedNode{keys: t.TempDir(), addresses: map[string]string{}}
	file := func(name string) string { return filepath.Join(s.keys, name) }
	var err error
	if s.clientAuthority, err = tlskeys.NewAuthority(time.Hour); err != nil {
		t.Fatal(err)
	}
	writeFile(t, file(userAuthorityFile), string(s.clientAuthority.CertificatePEM()))
	writeFile(t, file(aliceKeysFile), s.issueUser(t, time.Hour))
	misnamed, err := s.clientAuthority.IssueNode("elsewhere", []string{"kafka.example.org"}, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	writeFile(t, file("misnamed.pem"), string(misnamed.PEM()))
	s.issueToken(t)

	var listeners, protocols []string
	for _, l := range [][2]string{{"SASL_SSL", "SASL_SSL"}, {"SASL_PLAINTEXT", "SASL_PLAINTEXT"}, {"SSL", "SSL"}, {"PLAINTEXT", "PLAINTEXT"}, {"MTLS", "SSL"}, {"MISNAMED", "SSL"}, {"SCRAM", "SASL_PLAINTEXT"}} {
		s.addresses[l[0]] = port.Reserve(t)
		listeners = append(listeners, l[0]+"://"+s.addresses[l[0]])
		protocols = append(protocols, l[0]+":"+l[1])
	}
	args := []string{"--secure", "--client", strings.Join(listeners, ",")}
	for _, setting := range []string{
		"listener.security.protocol.map=" + strings.Join(protocols, ","),
		"sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER",
		"listener.name.scram.sasl.enabled.mechanisms=SCRAM-SHA-512",
		"listener.name.mtls.ssl.client.auth=required",
		"listener.name.mtls.ssl.truststore.location=" + file(userAuthorityFile),
		"listener.name.misnamed.ssl.keystore.location=" + file("misnamed.pem"),
		"sasl.oauthbearer.jwks.endpoint.url=file:" + file("jwks.json"),
		"sasl.oauthbearer.expected.audience=kraftgo", "sasl.oauthbearer.expected.issuer=test",
		"group.initial.rebalance.delay.ms=0", "num.partitions=3",
	} {
		args = append(args, "--set", setting)
	}
	s.process = startNodeWithPrefix(t, prefix, append(args, more...)...)
	s.addUsers(t)
	return s
}

// issueUser returns the key and a certificate of alice. The certificate has expired if lifetime is
// negative.
func (s *securedNode) issueUser(t *testing.T, lifetime time.Duration) string {
	t.Helper()
	certificate, err := s.clientAuthority.IssueUser("alice", lifetime)
	if err != nil {
		t.Fatal(err)
	}
	return string(certificate.PEM())
}

// issueToken makes a key that signs OAuth tokens, and a token for alice. It writes the public key
// and the token to files.
func (s *securedNode) issueToken(t *testing.T) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	point, err := key.PublicKey.Bytes() // 4, x and y
	if err != nil {
		t.Fatal(err)
	}
	text := base64.RawURLEncoding.EncodeToString
	writeFile(t, filepath.Join(s.keys, "jwks.json"), fmt.Sprintf(`{"keys":[{"kty":"EC","crv":"P-256","kid":"k","x":%q,"y":%q}]}`, text(point[1:33]), text(point[33:])))
	now := time.Now()
	token := jwt.NewWithClaims(jwt.SigningMethodES256, jwt.MapClaims{"sub": "alice", "aud": "kraftgo", "iss": "test", "iat": now.Unix(), "exp": now.Add(time.Hour).Unix()})
	token.Header["kid"] = "k"
	signed, err := token.SignedString(key)
	if err != nil {
		t.Fatal(err)
	}
	writeFile(t, filepath.Join(s.keys, tokenFile), signed)
}

// addUsers reads the file with which the administrator logs in. Then it gives alice a password, and
// allows each principal only the topics and groups whose names begin with a prefix of its own. For
// example, the prefix of User:alice is "sasl".
//
// A client uses a topic and a group that have the name of its connection. This name begins with the
// prefix of the right principal. So the client fails if the node identifies it as another
// principal.
func (s *securedNode) addUsers(t *testing.T) {
	t.Helper()
	s.admin = adminConfig(t, s.process, filepath.Join(s.keys, nodeAuthorityFile))
	s.admin.address = s.addresses["SASL_SSL"]
	admin := newAdminClient(t, nil, kgoOptions(t, s.admin)...)
	setPassword(t, admin, "alice", alicePassword, kadm.ScramSha256)
	setPassword(t, admin, "alice", alicePassword, kadm.ScramSha512)
	for principal, prefix := range map[string]string{"User:alice": "sasl", "User:CN=alice": "mtls", "User:ANONYMOUS": "ssl"} {
		allow(t, admin, principal, kadm.ACLPatternPrefixed, prefix, kadm.OpAll)
	}
}

// configFor returns the configuration with which alice connects to a listener. It opens no
// connection. The parameter mechanism is "" for a listener without SASL.
func (s *securedNode) configFor(listener, mechanism string) clientConfig {
	protocol := listener
	switch listener {
	case "MTLS", "MISNAMED":
		protocol = "SSL"
	case "SCRAM":
		protocol = "SASL_PLAINTEXT"
	}
	c := clientConfig{
		name: strings.ToLower(strings.Trim(strings.ReplaceAll(listener, "_", "-")+"-"+mechanism, "-")), address: s.addresses[listener], protocol: protocol,
		authority: filepath.Join(s.keys, nodeAuthorityFile), mechanism: mechanism, user: "alice", password: alicePassword, token: filepath.Join(s.keys, tokenFile),
	}
	if listener == "MTLS" {
		c.certificate = filepath.Join(s.keys, aliceKeysFile)
	}
	return c
}

// connectionConfigs returns the configurations of all connections that a client with the given
// mechanisms can make.
func (s *securedNode) connectionConfigs(mechanisms ...string) []clientConfig {
	out := []clientConfig{s.configFor("SSL", ""), s.configFor("MTLS", "")}
	for _, m := range mechanisms {
		out = append(out, s.configFor("SASL_PLAINTEXT", m), s.configFor("SASL_SSL", m))
	}
	return out
}

// securedClient is a client program that takes a file for each connection.
type securedClient struct {
	mechanisms []string // that the client has
	// options returns the text of the file for a connection.
	options func(*testing.T, clientConfig) string
	// command returns the program, and its arguments before the files.
	command func(*testing.T) []string
}

const (
	mechanismPlain  = "PLAIN"
	mechanism256    = "SCRAM-SHA-256"
	mechanism512    = "SCRAM-SHA-512"
	mechanismBearer = "OAUTHBEARER"
)

var (
	passwordMechanisms = []string{mechanismPlain, mechanism256, mechanism512}
	allMechanisms      = append([]string{mechanismBearer}, passwordMechanisms...)
)

// securedClients has the clients whose programs are in the folder clients. java44 and java28 are
// the versions 4.4 and 2.8 of Kafka's Java client. admin-3.1 and admin-0.11 are folders with source
// code for the admin client: of versions since 3.1, and of the versions from 0.11 to 3.0.
var securedClients = map[string]securedClient{
	"java44":       {allMechanisms, javaOptions, func(t *testing.T) []string { return javaCommand(t, "java44", "admin-3.1") }},
	"java28":       {allMechanisms, javaOptions, func(t *testing.T) []string { return javaCommand(t, "java28", "admin-0.11") }},
	"librdkafka":   {allMechanisms, librdkafkaJSON, func(t *testing.T) []string { return pythonCommand(t, "librdkafka") }},
	"aiokafka":     {allMechanisms, aiokafkaOptions, func(t *testing.T) []string { return pythonCommand(t, "aiokafka") }},
	"kafkajs":      {allMechanisms, kafkajsOptions, func(t *testing.T) []string { return nodejsCommand(t, "kafkajs") }},
	"platformatic": {allMechanisms, platformaticOptions, func(t *testing.T) []string { return nodejsCommand(t, "platformatic") }},
	"kafkago":      {passwordMechanisms, kafkaGoOptions, func(t *testing.T) []string { return []string{filepath.Join(requireClient(t, "kafkago"), "kafkago")} }},
}

// run runs the client with the given connections, and returns the checks that it prints: one for
// each connection.
func (c securedClient) run(t *testing.T, connections []clientConfig) []checkLine {
	t.Helper()
	dir := t.TempDir()
	words := append(c.command(t), "connect")
	for _, to := range connections {
		words = append(words, writeFile(t, filepath.Join(dir, to.name), c.options(t, to)))
	}
	stdout, stderr, _ := runCommand(t, 5*time.Minute, "", words[0], words[1:]...) // the error says no more than the checks
	checks := parseChecks(t, stdout)
	if len(checks) != len(connections) {
		t.Errorf("%s: %d checks, want %d\n%s", words[0], len(checks), len(connections), stderr)
	}
	return checks
}

// Each client works over TLS, with and without a certificate of its own, and with each mechanism of
// SASL that it has. It produces, consumes in a group and commits. The ACLs allow this only if the
// node has identified the client as the right principal.
func TestSecuredClients(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	if testing.Short() {
		t.Skip("skipped by -short")
	}
	s := startSecuredNode(t)
	t.Run("clients", func(t *testing.T) { // ends when all clients have ended
		for name, client := range securedClients {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				connections := s.connectionConfigs(client.mechanisms...)
				for i := range connections {
					connections[i].name += "-" + name
				}
				for _, c := range client.run(t, connections) {
					if !*c.OK {
						t.Errorf("FAILED %s (%d ms): %s", c.Check, c.MS, c.Detail)
						continue
					}
					t.Logf("ok     %s (%d ms) %s", c.Check, c.MS, c.Detail)
				}
			})
		}
		t.Run("kgo", func(t *testing.T) {
			t.Parallel()
			skipUnlessSelected(t, "kgo")
			for _, to := range s.connectionConfigs(allMechanisms...) {
				m := &kgoChecks{T: t, seed: to.address, options: kgoOptions(t, to)}
				m.admin = kadm.NewClient(m.client())
				m.commit(to.name + "-kgo")
				t.Logf("ok     %s", to.name)
			}
		})
		t.Run("kcat", func(t *testing.T) {
			t.Parallel()
			requireClient(t, "kcat", "kcat")
			mechanisms := passwordMechanisms
			if version := kcatLibraryVersion(t); slices.Compare(version, []int{2, 6, 1}) < 0 {
				mechanisms = []string{mechanismPlain}
				t.Logf("SKIPPED: SCRAM with kcat, since kcat uses librdkafka %v, and SCRAM needs 2.6.1", version)
			}
			for _, to := range s.connectionConfigs(mechanisms...) {
				checkKcatCommits(t, to)
			}
		})
	})
}

// kcatLibraryVersion returns the version of the librdkafka that kcat uses.
func kcatLibraryVersion(t *testing.T) []int {
	t.Helper()
	version := make([]int, 3)
	stdout, stderr, err := runCommand(t, time.Minute, "", "kcat", "-V")
	_, text, _ := strings.Cut(string(stdout)+string(stderr), "librdkafka ")
	if _, scanErr := fmt.Sscanf(text, "%d.%d.%d", &version[0], &version[1], &version[2]); err != nil || scanErr != nil {
		t.Fatalf("kcat -V: %v, %v: %s%s", err, scanErr, stdout, stderr)
	}
	return version
}

// checkKcatCommits produces lines, and reads them in a group. The group does not read them again,
// since their offsets were committed.
func checkKcatCommits(t *testing.T, to clientConfig) {
	t.Helper()
	topic := to.name + "-kcat"
	kcat := func(input string, args ...string) string {
		t.Helper()
		for name, value := range librdkafkaOptions(to) {
			args = append([]string{"-X", name + "=" + value}, args...)
		}
		stdout, stderr, err := runCommand(t, time.Minute, input, "kcat", args...)
		if err != nil || strings.Contains(string(stderr), "ERROR") {
			t.Fatalf("%s: kcat %s: %v\n%s", to.name, strings.Join(args, " "), err, stderr)
		}
		return string(stdout)
	}
	kcat("one\ntwo\n", "-P", "-t", topic, "-p", "0")
	group := []string{"-q", "-X", "auto.offset.reset=earliest", "-X", "heartbeat.interval.ms=100", "-e", "-G", topic, topic}
	if got := kcat("", group...); got != "one\ntwo\n" {
		t.Errorf("%s: the group read %q, want two lines", to.name, got)
	}
	if got := kcat("", group...); got != "" {
		t.Errorf("%s: the group read %q after it had committed, want nothing", to.name, got)
	}
	t.Logf("ok     %s", to.name)
}

// toJSON returns the options of a client in JSON.
func toJSON(t *testing.T, options any) string {
	t.Helper()
	text, err := json.Marshal(options)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
