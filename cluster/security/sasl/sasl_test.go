package sasl

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	clientsasl "github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	clientplain "github.com/twmb/franz-go/pkg/sasl/plain"
	clientscram "github.com/twmb/franz-go/pkg/sasl/scram"
	xdg "github.com/xdg-go/scram"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/metadata"
)

// authenticate authenticates a client of franz-go with a mechanism, and returns its identity.
func authenticate(t *testing.T, m Mechanism, c clientsasl.Mechanism) (Identity, error) {
	t.Helper()
	if c.Name() != m.Name() {
		t.Fatalf("the client has mechanism %s, want that of the server, %s", c.Name(), m.Name())
	}
	session, message, err := c.Authenticate(context.Background(), "broker")
	if err != nil {
		t.Fatal(err)
	}
	x := m.Start(context.Background())
	for {
		answer, done, err := x.Next(message)
		if err != nil {
			return x.Identity(), err
		}
		clientDone, next, err := session.Challenge(answer)
		if err != nil {
			return x.Identity(), fmt.Errorf("the client refuses the server: %w", err)
		}
		if done != clientDone {
			t.Fatalf("the server is done: %v, the client is done: %v; want the same", done, clientDone)
		}
		if done {
			return x.Identity(), nil
		}
		message = next
	}
}

func TestClientsGetTheIdentityThatTheyProve(t *testing.T) {
	now := time.Now()
	mechanisms := newMechanisms(t, func() time.Time { return now })
	expires := time.Unix(now.Unix()+600, 0)
	for _, c := range []struct {
		client clientsasl.Mechanism
		want   Identity // without the mechanism; Identity{}: the client is refused
	}{
		{clientplain.Auth{User: "alice", Pass: "alice-secret"}.AsMechanism(), Identity{Principal: auth.User("alice")}},
		{clientplain.Auth{User: "bob", Pass: "bob-secret", Zid: "bob"}.AsMechanism(), Identity{Principal: auth.User("bob")}},
		{clientplain.Auth{User: "a=b,c", Pass: "odd-secret"}.AsMechanism(), Identity{Principal: auth.User("a=b,c")}},
		{clientplain.Auth{User: "bob", Pass: "alice-secret"}.AsMechanism(), Identity{}},
		{clientscram.Auth{User: "bob", Pass: "bob-secret"}.AsSha256Mechanism(), Identity{Principal: auth.User("bob")}},
		{clientscram.Auth{User: "bob", Pass: "bob-secret", Zid: "bob"}.AsSha512Mechanism(), Identity{Principal: auth.User("bob")}},
		{clientscram.Auth{User: "a=b,c", Pass: "odd-secret"}.AsSha512Mechanism(), Identity{Principal: auth.User("a=b,c")}},
		{clientscram.Auth{User: "alice", Pass: "alice-secret"}.AsSha512Mechanism(), Identity{}}, // alice has a password for PLAIN only
		{clientscram.Auth{User: "bob", Pass: "x"}.AsSha512Mechanism(), Identity{}},
		{clientscram.Auth{User: "bob", Pass: "bob-secret", IsToken: true}.AsSha512Mechanism(), Identity{}},
		{oauth.Auth{Token: token(now, nil), Extensions: map[string]string{"cluster": "one"}}.AsMechanism(), Identity{Principal: auth.User("alice"), Expires: expires}},
		{oauth.Auth{Token: token(now, nil), Zid: "alice"}.AsMechanism(), Identity{Principal: auth.User("alice"), Expires: expires}},
	} {
		if c.want.Principal.Name != "" {
			c.want.Mechanism = c.client.Name()
		}
		got, err := authenticate(t, mechanisms[c.client.Name()], c.client)
		if got != c.want || (err == nil) != (c.want.Principal.Name != "") {
			t.Errorf("%s: got %+v and error %v, want %+v", c.client.Name(), got, err, c.want)
		}
	}
}

func TestTokensExpireAsTheClockMoves(t *testing.T) {
	start := time.Unix(1_800_000_000, 0)
	now := start
	mechanisms := newMechanisms(t, func() time.Time { return now })
	// The token is valid from 60 s to 600 s after the start. The clocks may differ by 30 s. So the
	// token is accepted from 30 s on, and refused from 630 s on.
	client := oauth.Auth{Token: token(start, newValues{"nbf": 60})}.AsMechanism()
	// The last two cases set the clock back.
	for _, c := range []struct {
		after    time.Duration
		accepted bool
	}{{0, false}, {29 * time.Second, false}, {30 * time.Second, true}, {629 * time.Second, true}, {630 * time.Second, false}, {0, false}, {time.Minute, true}} {
		now = start.Add(c.after)
		if id, err := authenticate(t, mechanisms[OAuthBearer], client); (err == nil) != c.accepted {
			t.Errorf("after %v: got %+v and error %v, want accepted %v", c.after, id, err, c.accepted)
		}
	}
}

// Many clients can authenticate with one mechanism at the same time.
func TestClientsAuthenticateAtTheSameTime(t *testing.T) {
	mechanisms := newMechanisms(t, time.Now)
	var clients sync.WaitGroup
	for i := range 60 {
		clients.Go(func() {
			password, accepted := "bob-secret", i%3 != 0
			if !accepted {
				password = "x"
			}
			c := clientscram.Auth{User: "bob", Pass: password}.AsSha256Mechanism()
			if i%2 == 0 {
				c = clientplain.Auth{User: "bob", Pass: password}.AsMechanism()
			}
			if id, err := authenticate(t, mechanisms[c.Name()], c); (err == nil) != accepted || accepted != (id.Principal == auth.User("bob")) {
				t.Errorf("client %d: got %+v and error %v, want accepted %v", i, id, err, accepted)
			}
		})
	}
	clients.Wait()
}

// The messages are the example in RFC 7677, section 3.
func TestScramFollowsTheRFC(t *testing.T) {
	user, err := xdg.SHA256.NewClient("user", "pencil", "")
	if err != nil {
		t.Fatal(err)
	}
	keys, err := user.GetStoredCredentialsWithError(xdg.KeyFactors{Salt: "\x5b\x6d\x99\x68\x9d\x12\x35\x8e\xec\xa0\x4b\x14\x12\x36\xfa\x81", Iters: 4096})
	if err != nil {
		t.Fatal(err)
	}
	m := newScram(ScramSHA256, metadata.ScramSHA256, Sources{Now: time.Now, Credential: func(user string, m metadata.ScramMechanism) *metadata.Credential {
		return &metadata.Credential{User: user, Mechanism: m, Iterations: 4096, Salt: []byte(keys.Salt), StoredKey: keys.StoredKey, ServerKey: keys.ServerKey}
	}})
	m.nonce = func() string { return "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0" }
	x := m.Start(context.Background())
	for i, step := range [][2]string{
		{"n,,n=user,r=rOprNGfwEbeRWgbNEkqO", "r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096"},
		{"c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=", "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4="},
	} {
		answer, done, err := x.Next([]byte(step[0]))
		if err != nil || string(answer) != step[1] || done != (i == 1) {
			t.Fatalf("step %d: got %s, done %v, error %v, want %s", i, answer, done, err, step[1])
		}
	}
}

// The server's nonce begins with the client's nonce, and the client must send the server's nonce
// back unchanged. Old versions of librdkafka put the client's nonce before the server's nonce. They
// are refused, as Kafka refuses them since 4.0. The error says which version is needed.
func TestScramSaysThatLibrdkafkaIsTooOld(t *testing.T) {
	x := newMechanisms(t, time.Now)[ScramSHA512].Start(context.Background())
	answer, _, err := x.Next([]byte("n,,n=bob,r=abc"))
	if err != nil {
		t.Fatal(err)
	}
	nonce, _, _ := strings.Cut(strings.TrimPrefix(string(answer), "r="), ",")
	if _, _, err := x.Next([]byte("c=biws,r=abc" + nonce + ",p=AAAA")); err == nil || !strings.Contains(err.Error(), "2.6.1") {
		t.Errorf("got error %v, want one that names version 2.6.1 of librdkafka", err)
	}
}

// After an exchange has ended, it refuses every message. Its messages are refused in another
// exchange too.
func TestMessagesAreRefusedAfterTheEndOfAnExchange(t *testing.T) {
	mechanisms := newMechanisms(t, time.Now)
	good := []byte("\x00alice\x00alice-secret")
	for _, first := range [][]byte{good, []byte("x"), append([]byte("\x00alice\x00"), make([]byte, maxMessageBytes)...)} {
		x := mechanisms[Plain].Start(context.Background())
		if id := x.Identity(); id != (Identity{}) {
			t.Errorf("before the first message, the identity is %+v, want none", id)
		}
		x.Next(first)
		before := x.Identity()
		if _, done, err := x.Next(good); done || err == nil || x.Identity() != before {
			t.Errorf("after %.20q, another message got done %v and error %v, want it refused", first, done, err)
		}
	}
	// The messages of one exchange are refused in another, since the nonce is new each time. The
	// result of runExchange ends with "0 v=*" if the client was accepted: 0 is the error code, and
	// v=* stands for the server's proof.
	c, seen := scramClient(xdg.SHA512, "bob", "bob-secret", nil), [][]byte{}
	if got := runExchange(func(answer string) []byte {
		m := c(answer)
		if m != nil {
			seen = append(seen, m)
		}
		return m
	}, mechanisms[ScramSHA512].Start(context.Background())); !strings.HasSuffix(got, "0 v=*") || len(seen) != 2 {
		t.Fatalf("got %s with %d messages, want the client accepted after 2", got, len(seen))
	}
	if got := runExchange(sends(string(seen[0]), string(seen[1])), mechanisms[ScramSHA512].Start(context.Background())); !strings.HasSuffix(got, generalRefusal(ScramSHA512)) {
		t.Errorf("a replayed exchange: got %s, want it refused", got)
	}
}

func TestUnknownUsersLookLikeExistingOnes(t *testing.T) {
	// firstAnswer returns the broker's part of the nonce and the salt in the first answer.
	firstAnswer := func(m Mechanism, user string) (nonce, salt string) {
		answer, done, err := m.Start(context.Background()).Next([]byte("n,,n=" + user + ",r=abc"))
		parts := strings.Split(string(answer), ",")
		if done || err != nil || len(parts) != 3 || parts[2] != "i=4096" {
			t.Fatalf("%s: got %s, done %v, error %v; want a nonce, a salt and i=4096", user, answer, done, err)
		}
		return strings.TrimPrefix(parts[0], "r=abc"), parts[1]
	}
	newBroker := func(secret string) Mechanism {
		m, err := New(ScramSHA256, func(string) string { return "" }, Sources{Secret: []byte(secret)})
		if err != nil {
			t.Fatal(err)
		}
		return m
	}
	one, same, other := newBroker("a secret"), newBroker("a secret"), newBroker("another")
	nonce, salt := firstAnswer(one, "nobody")
	if nonce2, salt2 := firstAnswer(same, "nobody"); salt2 != salt || nonce2 == nonce {
		t.Errorf("two brokers of a cluster answer with salts %s and %s, nonces %s and %s; want the same salt and different nonces", salt, salt2, nonce, nonce2)
	}
	if len(nonce) < 24 { // 18 bytes in base64
		t.Errorf("the nonce %s has %d characters, want at least 24", nonce, len(nonce))
	}
	if _, salt2 := firstAnswer(one, "noone"); salt2 == salt {
		t.Error("two unknown users have the same salt")
	}
	if _, salt2 := firstAnswer(other, "nobody"); salt2 == salt {
		t.Error("the salt does not depend on the secret, so clients can compute it")
	}
}

func TestDelegationTokensExpire(t *testing.T) {
	now := time.Now()
	find := credentials("token-id", "token-secret")
	m, err := New(ScramSHA256, func(string) string { return "" }, Sources{
		Now: func() time.Time { return now },
		Token: func(id string, m metadata.ScramMechanism) *Token {
			if c := find(id, m); c != nil {
				return &Token{Owner: auth.User("carol"), Credential: c, Expires: now.Add(time.Minute)}
			}
			return nil
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	client := clientscram.Auth{User: "token-id", Pass: "token-secret", IsToken: true}
	want := Identity{Principal: auth.User("carol"), Mechanism: ScramSHA256, Expires: now.Add(time.Minute), UsesDelegationToken: true, TokenID: "token-id"}
	if got, err := authenticate(t, m, client.AsSha256Mechanism()); err != nil || got != want {
		t.Errorf("got %+v and error %v, want %+v", got, err, want)
	}
	client.IsToken = false
	if got, err := authenticate(t, m, client.AsSha256Mechanism()); err == nil {
		t.Errorf("a token's id as a user without tokenauth=true: accepted as %+v, want it refused", got)
	}
	// The token expires while the client computes its proof.
	client.IsToken = true
	session, message, err := client.AsSha256Mechanism().Authenticate(context.Background(), "")
	if err != nil {
		t.Fatal(err)
	}
	x := m.Start(context.Background())
	answer, _, err := x.Next(message)
	if err != nil {
		t.Fatal(err)
	}
	_, message, err = session.Challenge(answer)
	if err != nil {
		t.Fatal(err)
	}
	now = now.Add(time.Minute)
	if _, done, err := x.Next(message); done || err == nil || !strings.Contains(err.Error(), "expired") {
		t.Errorf("an expired token: got done %v and error %v, want it refused as expired", done, err)
	}
}

// Keys are derived from a right password only once. After that, the password is remembered until
// its credential is changed or removed.
func TestKeysOfARightPasswordAreDerivedOnce(t *testing.T) {
	find := credentials("bob", "bob-secret")
	p := newPasswords(Sources{Credential: func(user string, m metadata.ScramMechanism) *metadata.Credential { return find(user, m) }})
	isRight := func(user, password string) bool {
		ok, err := p.checkPassword(t.Context(), user, password)
		if err != nil {
			t.Fatal(err)
		}
		return ok
	}
	for range 3 {
		if !isRight("bob", "bob-secret") || isRight("bob", "x") || isRight("nobody", "bob-secret") {
			t.Fatal("want bob's password accepted, and a wrong password and an unknown user refused")
		}
	}
	if len(p.verified) != 1 {
		t.Errorf("%d passwords are remembered, want only the right one", len(p.verified))
	}
	// Made-up hashes fill the memory for right passwords. After that, each new hash takes the place
	// of another one.
	for i := range maxVerified {
		p.remember([32]byte{byte(i), byte(i >> 8)})
	}
	find = credentials("bob", "new-secret")
	if isRight("bob", "bob-secret") {
		t.Error("the old password is still accepted after it was changed")
	}
	if !isRight("bob", "new-secret") || len(p.verified) != maxVerified {
		t.Errorf("the new password is refused, or %d passwords are remembered; want it accepted, and %d", len(p.verified), maxVerified)
	}
	find = credentials()
	if isRight("bob", "new-secret") {
		t.Error("the password of a removed user is still accepted")
	}
}

// No secret is printed with an error or another value of this package. Errors are logged, and any
// value may be printed during debugging.
func TestNothingPrintsSecrets(t *testing.T) {
	now := time.Now()
	mechanisms := newMechanisms(t, func() time.Time { return now })
	var printed bytes.Buffer
	show := func(values ...any) {
		for _, v := range values {
			fmt.Fprintf(&printed, "%v %+v %#v %s\n", v, v, v, v)
		}
	}
	// The right passwords have "secret" in them. The other texts in this list are the start of the
	// proof of SCRAM, the start of a JWT, and the key of HS256.
	secrets := []string{"secret", ",p=", "eyJ", "guess"}
	for _, c := range allCases(now) {
		x := mechanisms[c.mechanism].Start(context.Background())
		last := ""
		for message := c.client(last); message != nil; message = c.client(last) {
			answer, _, err := x.Next(message)
			show(x)
			var failed *Error
			if last = string(answer); errors.As(err, &failed) {
				show(err, *failed, failed.ClientMessage(true))
				break
			}
		}
		show(mechanisms[c.mechanism], struct{ M Mechanism }{mechanisms[c.mechanism]})
	}
	login, err := ParseJAAS(`a.B required user_x="secret";`)
	if err != nil {
		t.Fatal(err)
	}
	show(login, &login, []Login{login})
	for _, s := range secrets {
		if i := strings.Index(printed.String(), s); i >= 0 {
			t.Errorf("%q was printed, want no secret: ...%s", s, printed.String()[max(0, i-100):i+50])
		}
	}
}

func TestReauthenticationHasItsOwnText(t *testing.T) {
	err := &Error{Mechanism: ScramSHA256}
	const want = "Authentication failed during re-authentication due to invalid credentials with SASL mechanism SCRAM-SHA-256"
	if got := err.ClientMessage(true); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestSettingsAreChecked(t *testing.T) {
	const (
		bearerLogin   = "a.OAuthBearerLoginModule required;"
		kerberosLogin = `a.Krb5LoginModule required principal="kafka/host@EXAMPLE.COM" keyTab="/does/not/exist";`
		jwks          = "sasl.oauthbearer.jwks.endpoint."
	)
	complete := func(more ...string) []string {
		return append([]string{"sasl.oauthbearer.expected.audience", "a", "sasl.oauthbearer.expected.issuer", "i"}, more...)
	}
	for _, c := range []struct {
		mechanism string
		settings  []string // names, each followed by its value
		want      string   // a part of the error; "": there is none
	}{
		{Plain, nil, ""},
		{Plain, []string{"sasl.jaas.config", "a.PlainLoginModule required"}, "semicolon"},
		{Plain, []string{"sasl.jaas.config", "a.ScramLoginModule required;"}, "not the login module for PLAIN"},
		{Plain, []string{"sasl.server.callback.handler.class", "org.example.Handler"}, "the only handler"},
		{GSSAPI, nil, "sasl.jaas.config: want"},
		{GSSAPI, []string{"sasl.jaas.config", "a.PlainLoginModule required;"}, "is not the login module for GSSAPI"},
		{GSSAPI, []string{"sasl.jaas.config", `a.Krb5LoginModule required principal="kafka";`}, "SERVICE/HOST@REALM"},
		{GSSAPI, []string{"sasl.jaas.config", kerberosLogin}, "no such file"},
		{GSSAPI, []string{"sasl.jaas.config", kerberosLogin, "sasl.kerberos.service.name", "b"}, "sasl.kerberos.service.name=b"},
		{GSSAPI, []string{"sasl.jaas.config", kerberosLogin, "sasl.kerberos.principal.to.local.rules", "DEFAULT,x"}, `rule "x"`},
		{"plain", nil, "there is no mechanism plain"},
		{OAuthBearer, nil, "sasl.oauthbearer.jwks.endpoint.url is missing"},
		{OAuthBearer, []string{jwks + "url", "file:/dev/null"}, "sasl.oauthbearer.expected.audience is missing"},
		{OAuthBearer, []string{jwks + "url", "file:/dev/null", "sasl.oauthbearer.expected.audience", "a"}, "sasl.oauthbearer.expected.issuer is missing"},
		{OAuthBearer, complete(jwks+"url", "http://127.0.0.1/keys"), "https://HOST/PATH"},
		{OAuthBearer, complete(jwks+"url", "file:/does/not/exist"), "no such file"},
		{OAuthBearer, complete(jwks+"url", "file:/dev/zero"), "larger than"},
		{OAuthBearer, complete(jwks+"url", "file:/dev/null"), "no JWK set"},
		{OAuthBearer, complete(jwks+"url", "file:/dev/null", jwks+"refresh.ms", "-1"), "refresh.ms=-1"},
		{OAuthBearer, complete("sasl.jaas.config", "a.PlainLoginModule required;"), "is not the login module for OAUTHBEARER"},
		{OAuthBearer, complete(jwks+"url", "file:/dev/null", "sasl.oauthbearer.clock.skew.seconds", "x"), "clock.skew.seconds=x"},
		{OAuthBearer, complete("sasl.oauthbearer.jwt.validator.class", "a.MyValidator"), "a.MyValidator"},
		{OAuthBearer, []string{"sasl.server.callback.handler.class", "a.Mine"}, "a.Mine"},
		{OAuthBearer, []string{"sasl.server.callback.handler.class", "a." + unsecuredHandler}, ""},
		{OAuthBearer, []string{"sasl.server.callback.handler.class", "a." + unsecuredHandler, "sasl.jaas.config", `a.OAuthBearerLoginModule required unsecuredValidatorAllowableClockSkewMs="x";`}, "ClockSkewMs"},
	} {
		settings := map[string]string{}
		if c.mechanism == OAuthBearer {
			settings["sasl.jaas.config"] = bearerLogin
		}
		for i := 0; i < len(c.settings); i += 2 {
			settings[c.settings[i]] = c.settings[i+1]
		}
		m, err := New(c.mechanism, func(name string) string { return settings[name] }, Sources{})
		if err == nil {
			m.Close()
		}
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s with %v: got error %v, want %q", c.mechanism, c.settings, err, c.want)
		}
	}
}
