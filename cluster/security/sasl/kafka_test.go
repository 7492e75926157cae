package sasl

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/twmb/franz-go/pkg/kmsg"
	xdg "github.com/xdg-go/scram"

	"github.com/kraftgo/kraftgo/metadata"
)

// The clients in this file were run with a broker of Apache Kafka 4.4. The broker's answers are
// recorded in testdata/answers.kafka. This package must give the same answers, except in the cases
// that give a reason for another answer. To record Kafka's answers anew, start a broker with the
// settings in testdata/server.properties and the SCRAM credentials of newMechanisms. Set
// KRAFTGO_KAFKA_SASL to the addresses of its listeners SASL and UNSECURED, with a comma between
// them.

// client returns the next message of a client. The parameter answer is the server's last message,
// or "" at first. The result is nil if the client sends nothing more.
type client func(answer string) []byte

// sends returns a client that sends the given messages, whatever the server answers.
func sends(messages ...string) client {
	return func(string) []byte {
		if len(messages) == 0 {
			return nil
		}
		m := messages[0]
		messages = messages[1:]
		return []byte(m)
	}
}

// scramClient returns a SCRAM client. If the function change is not nil, it modifies each message
// before it is sent. The parameter i of change is the number of the message, from 0.
func scramClient(hash xdg.HashGeneratorFcn, user, password string, change func(i int, message string) string) client {
	c, err := hash.NewClientUnprepped(user, password, "")
	if err != nil {
		panic(err)
	}
	conversation, i := c.NewConversation(), -1
	return func(answer string) []byte {
		message, err := conversation.Step(answer)
		if i++; err != nil || i > 1 {
			return nil
		}
		if change != nil {
			message = change(i, message)
		}
		return []byte(message)
	}
}

// replace returns a function for scramClient that replaces a text in message i.
func replace(i int, old, with string) func(int, string) string {
	return func(at int, message string) string {
		if at != i {
			return message
		}
		if !strings.Contains(message, old) {
			panic("the message has no " + old)
		}
		return strings.Replace(message, old, with, 1)
	}
}

// issuerKey returns the private key that signs the tokens of these tests. It is no secret.
func issuerKey() *ecdsa.PrivateKey {
	d := sha256.Sum256([]byte("the issuer of the tests"))
	key, err := ecdsa.ParseRawPrivateKey(elliptic.P256(), d[:])
	if err != nil {
		panic(err)
	}
	return key
}

// issuerKeySet returns the JWK set with the public key of issuerKey.
func issuerKeySet() string {
	b, err := issuerKey().PublicKey.Bytes()
	if err != nil {
		panic(err)
	}
	text := base64.RawURLEncoding.EncodeToString
	return fmt.Sprintf(`{"keys":[{"kty":"EC","crv":"P-256","kid":"issuer","use":"sig","alg":"ES256","x":"%s","y":"%s"}]}`, text(b[1:33]), text(b[33:]))
}

// token returns a signed token. If the parameter changes is nil, the token is valid. Otherwise
// changes has new values by name. For example, the name exp stands for a claim, and header.alg for
// a header field. The new value nil removes the claim or field. Times are in seconds from now.
func token(now time.Time, changes map[string]any) string {
	header := map[string]any{"alg": "ES256", "kid": "issuer"}
	claims := jwt.MapClaims{"iss": "https://issuer.example", "aud": "kafka", "sub": "alice", "iat": -10, "exp": 600}
	for name, value := range changes {
		if name, ok := strings.CutPrefix(name, "header."); ok {
			header[name] = value
		} else {
			claims[name] = value
		}
	}
	for _, set := range []map[string]any{header, claims} {
		maps.DeleteFunc(set, func(_ string, value any) bool { return value == nil })
	}
	for _, name := range []string{"iat", "exp", "nbf"} {
		if seconds, ok := claims[name].(int); ok {
			claims[name] = now.Unix() + int64(seconds)
		}
	}
	method := jwt.GetSigningMethod(header["alg"].(string))
	var key any = issuerKey()
	switch header["alg"] {
	case "none":
		key = jwt.UnsafeAllowNoneSignatureType
	case "HS256":
		key = []byte("guess")
	}
	t := jwt.NewWithClaims(method, claims)
	t.Header = header
	text, err := t.SignedString(key)
	if err != nil {
		panic(err)
	}
	return text
}

func bearerMessage(token string) string { return "n,,\x01auth=Bearer " + token + "\x01\x01" }

// confirmation is the message with which a client of OAUTHBEARER confirms that it was refused.
const confirmation = "\x01"

// kafkaCase is an authentication whose result is compared with Kafka's.
type kafkaCase struct {
	name           string
	mechanism      string // a key of the map that newMechanisms returns
	client         client
	kraftgoAnswers string // the answers of this package, if they differ from Kafka's; else ""
	whyDifferent   string // the reason for the difference
}

type newValues = map[string]any

func plainCases() []kafkaCase {
	return []kafkaCase{
		{name: "right", mechanism: Plain, client: sends("\x00alice\x00alice-secret")},
		{name: "right, with authorization id", mechanism: Plain, client: sends("alice\x00alice\x00alice-secret")},
		{name: "another authorization id", mechanism: Plain, client: sends("bob\x00alice\x00alice-secret")},
		{name: "another authorization id and a wrong password", mechanism: Plain, client: sends("bob\x00alice\x00x")},
		{name: "wrong password", mechanism: Plain, client: sends("\x00alice\x00x")},
		{name: "unknown user", mechanism: Plain, client: sends("\x00nobody\x00x")},
		{name: "no user", mechanism: Plain, client: sends("\x00\x00x")},
		{name: "no password", mechanism: Plain, client: sends("\x00alice\x00")},
		{name: "a user whose password is empty", mechanism: Plain, client: sends("\x00empty\x00")},
		{name: "two parts", mechanism: Plain, client: sends("alice\x00alice-secret")},
		{name: "four parts", mechanism: Plain, client: sends("\x00alice\x00alice-secret\x00")},
		{name: "five parts", mechanism: Plain, client: sends("\x00alice\x00alice-secret\x00\x00")},
		{name: "empty", mechanism: Plain, client: sends("")},
		{name: "no UTF-8", mechanism: Plain, client: sends("\x00\xff\x00\xff")},
	}
}

// generalRefusal returns Kafka's general text for a refused client, in the form in which it is
// recorded.
func generalRefusal(mechanism string) string {
	return formatError(authenticationFailed, "Authentication failed during authentication due to invalid credentials with SASL mechanism "+mechanism)
}

const whyRefusedLater = "Kafka refuses the first message, which shows which users exist; this package answers with a made-up salt"

func scramCases() []kafkaCase {
	refusedAfterSalt := "0 r=*,s=*,i=4096 | " + generalRefusal(ScramSHA256)
	sha256Client := func(user, password string, change func(int, string) string) client {
		return scramClient(xdg.SHA256, user, password, change)
	}
	return []kafkaCase{
		{name: "right", mechanism: ScramSHA256, client: sha256Client("bob", "bob-secret", nil)},
		{name: "right", mechanism: ScramSHA512, client: scramClient(xdg.SHA512, "bob", "bob-secret", nil)},
		{name: "a name with = and ,", mechanism: ScramSHA256, client: sha256Client("a=b,c", "odd-secret", nil)},
		{name: "wrong password", mechanism: ScramSHA256, client: sha256Client("bob", "x", nil)},
		{name: "unknown user", mechanism: ScramSHA256, client: sha256Client("nobody", "x", nil), kraftgoAnswers: refusedAfterSalt, whyDifferent: whyRefusedLater},
		{name: "unknown token", mechanism: ScramSHA256, client: sha256Client("bob", "bob-secret", func(i int, m string) string {
			return m + []string{",tokenauth=true", ""}[i]
		}), kraftgoAnswers: refusedAfterSalt, whyDifferent: whyRefusedLater},
		{name: "another authorization id", mechanism: ScramSHA256, client: sha256Client("bob", "bob-secret", replace(0, "n,,", "n,a=alice,"))},
		{name: "channel binding", mechanism: ScramSHA256, client: sha256Client("bob", "bob-secret", replace(0, "n,,", "p=tls-unique,,"))},
		{name: "an extension", mechanism: ScramSHA256, client: sends("n,,n=bob,r=abc,x=y")},
		{name: "a mandatory extension", mechanism: ScramSHA256, client: sends("n,,m=x,n=bob,r=abc"),
			kraftgoAnswers: generalRefusal(ScramSHA256), whyDifferent: "RFC 5802, section 5.1: the server must refuse a mandatory extension (m=) that it does not know"},
		{name: "a name that is coded wrongly", mechanism: ScramSHA256, client: sends("n,,n=b=2cb,r=abc")},
		{name: "empty", mechanism: ScramSHA256, client: sends("")},
		{name: "a replayed first message", mechanism: ScramSHA256, client: sends("n,,n=bob,r=abc", "n,,n=bob,r=abc")},
		{name: "a final message at first", mechanism: ScramSHA256, client: sends("c=biws,r=abc,p=abcd")},
		{name: "another nonce at the end", mechanism: ScramSHA256, client: sha256Client("bob", "bob-secret", replace(1, "c=biws,r=", "c=biws,r=x"))},
		{name: "a short proof", mechanism: ScramSHA256, client: sha256Client("bob", "bob-secret", func(i int, m string) string {
			return []string{m, strings.Split(m, ",p=")[0] + ",p=abcd"}[i]
		}), kraftgoAnswers: refusedAfterSalt, whyDifferent: "Kafka fails on it and closes the connection"},
	}
}

func bearerCases(now time.Time) []kafkaCase {
	var out []kafkaCase
	add := func(name string, changes newValues) {
		out = append(out, kafkaCase{name: name, mechanism: OAuthBearer, client: sends(bearerMessage(token(now, changes)), confirmation)})
	}
	add("right", nil)
	add("another user claim", newValues{"sub": nil, "user": "alice"})
	add("no user", newValues{"sub": nil})
	add("a blank user", newValues{"sub": " "})
	add("a number as user", newValues{"sub": 3})
	add("spaces around the user", newValues{"sub": " alice "})
	add("expired", newValues{"exp": -100, "iat": -200})
	add("expired, within the skew", newValues{"exp": -15, "iat": -200})
	add("never expires", newValues{"exp": nil})
	add("expires before it was issued", newValues{"exp": 100, "iat": 200})
	add("issued in the future", newValues{"iat": 300})
	add("no time of issue", newValues{"iat": nil})
	add("not valid yet", newValues{"nbf": 100})
	add("another audience", newValues{"aud": "payments"})
	add("one audience of several", newValues{"aud": []string{"payments", "other"}})
	add("no audience", newValues{"aud": nil})
	add("another issuer", newValues{"iss": "https://issuer.example/"})
	add("no issuer", newValues{"iss": nil})
	add("scopes", newValues{"scope": []string{"a", "b"}})
	add("the same scope twice", newValues{"scope": []string{"a", "a"}})
	add("a blank scope", newValues{"scope": " "})
	add("a number as scope", newValues{"scope": 1})
	add("algorithm none", newValues{"header.alg": "none"})
	add("a symmetric algorithm", newValues{"header.alg": "HS256"})
	add("another key", newValues{"header.kid": "x"})
	add("no key", newValues{"header.kid": nil})
	add("critical headers", newValues{"header.crit": []string{"x"}, "header.x": "y"})
	good := token(now, nil)
	for name, message := range map[string]string{
		"authorization id":                 "n,a=alice,\x01auth=Bearer " + good + "\x01\x01",
		"another authorization id":         "n,a=bob,\x01auth=Bearer " + good + "\x01\x01",
		"extensions":                       "n,,\x01auth=bearer  " + good + "\x01a=b\x01c=d e\x01\x01",
		"a bad extension":                  "n,,\x01auth=Bearer " + good + "\x01a1=b\x01\x01",
		"no token":                         "n,,\x01a=b\x01\x01",
		"another scheme":                   "n,,\x01auth=Basic " + good + "\x01\x01",
		"no end":                           "n,,\x01auth=Bearer " + good + "\x01",
		"channel binding":                  "y,,\x01auth=Bearer " + good + "\x01\x01",
		"a changed signature":              "n,,\x01auth=Bearer " + good[:len(good)-8] + "AAAAAAAA\x01\x01",
		"a token that is no JWT":           bearerMessage("abc"),
		"two parts":                        bearerMessage("e30.e30"),
		"a confirmation without a refusal": confirmation,
		"a padded token":                   bearerMessage("abc="),
	} {
		c := kafkaCase{name: name, mechanism: OAuthBearer, client: sends(message, confirmation)}
		if name == "another scheme" {
			c.kraftgoAnswers, c.whyDifferent = generalRefusal(OAuthBearer), "Kafka fails to build its message and closes the connection"
		}
		out = append(out, c)
	}
	out = append(out, kafkaCase{name: "another message after a refusal", mechanism: OAuthBearer, client: sends(bearerMessage("abc"), "x")},
		kafkaCase{name: "a good token after a refusal", mechanism: OAuthBearer, client: sends(bearerMessage("abc"), bearerMessage(good)),
			kraftgoAnswers: `0 {"status":"invalid_token"} | ` + generalRefusal(OAuthBearer), whyDifferent: "RFC 7628, section 3.2.3: the exchange has failed, and the client can only confirm it"})
	return out
}

func unsecuredCases(now time.Time) []kafkaCase {
	var out []kafkaCase
	add := func(name string, changes newValues) {
		all := newValues{"header.alg": "none", "scope": "LOGIN"}
		maps.Copy(all, changes)
		out = append(out, kafkaCase{name: name, mechanism: "unsecured", client: sends(bearerMessage(token(now, all)), confirmation)})
	}
	add("right", nil)
	add("signed", newValues{"header.alg": "ES256"})
	add("one scope of several", newValues{"scope": []string{"a", "LOGIN"}})
	add("no scope", newValues{"scope": nil})
	add("another scope", newValues{"scope": "a"})
	add("expired", newValues{"exp": -100, "iat": -200})
	add("issued in the future", newValues{"iat": 100})
	add("no time of issue", newValues{"iat": nil})
	add("no user", newValues{"sub": nil})
	return out
}

func allCases(now time.Time) []kafkaCase {
	out := append(plainCases(), scramCases()...)
	return append(append(out, bearerCases(now)...), unsecuredCases(now)...)
}

// newMechanisms returns the mechanisms by name, with the settings in testdata/server.properties and
// the same users as the recorded broker. The key "unsecured" has OAUTHBEARER without signatures.
func newMechanisms(t testing.TB, now func() time.Time) map[string]Mechanism {
	t.Helper()
	properties, err := os.ReadFile("testdata/server.properties")
	if err != nil {
		t.Fatal(err)
	}
	keys := t.TempDir() + "/keys.json"
	if err := os.WriteFile(keys, []byte(issuerKeySet()), 0o600); err != nil {
		t.Fatal(err)
	}
	all := map[string]string{}
	for line := range strings.Lines(strings.ReplaceAll(string(properties), "/tmp/keys.json", keys)) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), "="); ok {
			all[name] = value
		}
	}
	sources := Sources{Now: now, Credential: credentials("bob", "bob-secret", "a=b,c", "odd-secret")}
	out := map[string]Mechanism{}
	for _, name := range []string{Plain, ScramSHA256, ScramSHA512, OAuthBearer, "unsecured"} {
		listener, mechanism := "sasl", name
		if name == "unsecured" {
			listener, mechanism = name, OAuthBearer
		}
		m, err := New(mechanism, func(setting string) string {
			return all["listener.name."+listener+"."+strings.ToLower(mechanism)+"."+setting]
		}, sources)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(m.Close)
		out[name] = m
	}
	return out
}

// credentials returns a function for [Sources.Credential]. The parameter users has a name and a
// password for each user. Each user has credentials for both SCRAM mechanisms.
func credentials(users ...string) func(string, metadata.ScramMechanism) *metadata.Credential {
	type key struct {
		user      string
		mechanism metadata.ScramMechanism
	}
	all := map[key]*metadata.Credential{}
	for i := 0; i < len(users); i += 2 {
		for m, hash := range map[metadata.ScramMechanism]xdg.HashGeneratorFcn{metadata.ScramSHA256: xdg.SHA256, metadata.ScramSHA512: xdg.SHA512} {
			c, err := hash.NewClientUnprepped(users[i], users[i+1], "")
			if err != nil {
				panic(err)
			}
			s, err := c.GetStoredCredentialsWithError(xdg.KeyFactors{Salt: "salt of " + users[i], Iters: 4096})
			if err != nil {
				panic(err)
			}
			all[key{users[i], m}] = &metadata.Credential{User: users[i], Mechanism: m, Iterations: 4096, Salt: []byte(s.Salt), StoredKey: s.StoredKey, ServerKey: s.ServerKey}
		}
	}
	return func(user string, m metadata.ScramMechanism) *metadata.Credential { return all[key{user, m}] }
}

// These expressions match the parts of a server's messages that differ from one exchange to the
// next.
var (
	serverFirst = regexp.MustCompile(`^r=[^,]+,s=[^,]+,`)
	serverFinal = regexp.MustCompile(`^v=[a-zA-Z0-9+/=]+$`)
)

// formatAnswer returns an answer in the form in which it is recorded. It is for answers that have
// no error.
func formatAnswer(answer string) string {
	answer = serverFirst.ReplaceAllString(serverFinal.ReplaceAllString(answer, "v=*"), "r=*,s=*,")
	return strings.TrimSpace("0 " + answer)
}

const authenticationFailed = 58 // Kafka's error code SASL_AUTHENTICATION_FAILED

// formatError returns an answer that has an error, in the form in which it is recorded.
func formatError(code int16, message string) string { return fmt.Sprintf("%d %q", code, message) }

// runExchange runs an exchange with a client, and returns the answers as they are recorded.
func runExchange(c client, x Exchange) string {
	var answers []string
	last := ""
	for message := c(last); message != nil; message = c(last) {
		answer, done, err := x.Next(message)
		if err != nil {
			var failed *Error
			if !errors.As(err, &failed) {
				return "another error: " + err.Error()
			}
			return strings.Join(append(answers, formatError(authenticationFailed, failed.ClientMessage(false))), " | ")
		}
		last = string(answer)
		answers = append(answers, formatAnswer(last))
		if done {
			break
		}
	}
	return strings.Join(answers, " | ")
}

func TestAnswersAreKafkas(t *testing.T) {
	now := time.Now()
	if addresses := os.Getenv("KRAFTGO_KAFKA_SASL"); addresses != "" {
		recordAnswers(t, addresses, allCases(now))
	}
	text, err := os.ReadFile("testdata/answers.kafka")
	if err != nil {
		t.Fatal(err)
	}
	recorded := map[string]string{}
	if err := json.Unmarshal(text, &recorded); err != nil {
		t.Fatal(err)
	}
	mechanisms := newMechanisms(t, func() time.Time { return now })
	for _, c := range allCases(now) {
		want, ok := recorded[c.mechanism+": "+c.name]
		if !ok {
			t.Errorf("%s: %s: Kafka's answer is not recorded", c.mechanism, c.name)
			continue
		}
		if c.kraftgoAnswers != "" {
			if c.kraftgoAnswers == want || c.whyDifferent == "" {
				t.Errorf("%s: %s: the case wants another answer than Kafka's, but the two are equal, or the reason is missing", c.mechanism, c.name)
			}
			want = c.kraftgoAnswers
		}
		if got := runExchange(c.client, mechanisms[c.mechanism].Start(context.Background())); got != want {
			t.Errorf("%s: %s:\n got %s\nwant %s", c.mechanism, c.name, got, want)
		}
	}
}

// recordAnswers runs all cases with a broker of Apache Kafka, and writes its answers to
// testdata/answers.kafka.
func recordAnswers(t *testing.T, addresses string, cases []kafkaCase) {
	secured, unsecured, _ := strings.Cut(addresses, ",")
	out := map[string]string{}
	for _, c := range cases {
		address, mechanism := secured, c.mechanism
		if mechanism == "unsecured" {
			address, mechanism = unsecured, OAuthBearer
		}
		out[c.mechanism+": "+c.name] = askKafka(t, address, mechanism, c.client)
	}
	text, err := json.MarshalIndent(out, "", "\t")
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile("testdata/answers.kafka", append(text, '\n'), 0o644); err != nil {
		t.Fatal(err)
	}
}

// askKafka does the same as runExchange, with a broker of Apache Kafka instead of an exchange.
func askKafka(t *testing.T, address, mechanism string, c client) string {
	t.Helper()
	connection, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer connection.Close()
	connection.SetDeadline(time.Now().Add(10 * time.Second))
	ask := func(request kmsg.Request, response kmsg.Response, headerBytes int) error {
		if _, err := connection.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID("test")).AppendRequest(nil, request, 1)); err != nil {
			return err
		}
		var size [4]byte
		if _, err := io.ReadFull(connection, size[:]); err != nil {
			return err
		}
		body := make([]byte, binary.BigEndian.Uint32(size[:]))
		if _, err := io.ReadFull(connection, body); err != nil {
			return err
		}
		response.SetVersion(request.GetVersion())
		return response.ReadFrom(body[headerBytes:])
	}
	handshake := kmsg.NewPtrSASLHandshakeRequest()
	handshake.Version, handshake.Mechanism = 1, mechanism
	greeting := kmsg.NewPtrSASLHandshakeResponse()
	if err := ask(handshake, greeting, 4); err != nil || greeting.ErrorCode != 0 {
		t.Fatalf("handshake: error code %d, error %v", greeting.ErrorCode, err)
	}
	var answers []string
	last := ""
	for message := c(last); message != nil; message = c(last) {
		request, response := kmsg.NewPtrSASLAuthenticateRequest(), kmsg.NewPtrSASLAuthenticateResponse()
		request.Version, request.SASLAuthBytes = 2, message
		if err := ask(request, response, 5); err != nil {
			return strings.Join(append(answers, "closed"), " | ")
		}
		if response.ErrorCode != 0 {
			return strings.Join(append(answers, formatError(response.ErrorCode, *response.ErrorMessage)), " | ")
		}
		last = string(response.SASLAuthBytes)
		answers = append(answers, formatAnswer(last))
		if last == "" {
			break // an empty answer ends PLAIN and OAUTHBEARER
		}
	}
	return strings.Join(answers, " | ")
}
