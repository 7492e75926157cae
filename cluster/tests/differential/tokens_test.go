package differential

import (
	"bytes"
	"encoding/base64"
	"flag"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// This file compares the responses about delegation tokens. Only authenticated clients may make
// requests about tokens. So these cases have a broker of their own with a SASL listener, on which
// the users below log in. doc.go has the settings of the Kafka brokers from which the responses
// were recorded.

var recordTokens = flag.String("record-tokens", "", "the addresses of the SASL listeners of two new Apache Kafka brokers, separated by a comma; only the first broker has the setting delegation.token.secret.key; write the responses of both to testdata/tokens.kafka")

const (
	aclDelegationToken int8 = 6

	opCreateTokens   int8 = 13
	opDescribeTokens int8 = 14
)

// tokenUsers log in with the password "secret". The user admin is a super user.
var tokenUsers = []string{"admin", "alice", "bob", "carol", "dave"}

// tokenSettings are the settings of the kraftgo node, except for the secret key.
func tokenSettings(t *testing.T) map[string]string {
	jaas := `org.apache.kafka.common.security.plain.PlainLoginModule required`
	for _, user := range tokenUsers {
		jaas += ` user_` + user + `="secret"`
	}
	return map[string]string{
		"listeners": "SASL_PLAINTEXT://" + port.Reserve(t), "listener.security.protocol.map": "SASL_PLAINTEXT:SASL_PLAINTEXT",
		"sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512", "sasl.jaas.config": jaas + ";",
		"connection.failed.authentication.delay.ms": "1", "cluster.acls": "enforced", "super.users": "User:admin",
	}
}

// tokenEnv is the environment of a case. It has one connection for each user.
type tokenEnv struct {
	*env
	connections map[string]net.Conn
}

// tokenCase has requests about tokens. At its end all tokens are removed.
type tokenCase struct {
	name string
	run  func(x *tokenEnv)
}

// as switches to a user: the following requests come from this user.
func (x *tokenEnv) as(user string) {
	x.Helper()
	x.useConnection(user, plain.Auth{User: user, Pass: "secret"}.AsMechanism())
}

// useConnection makes the following requests go over the connection with this name. If there is
// none, it opens one and authenticates.
func (x *tokenEnv) useConnection(name string, how sasl.Mechanism) {
	x.Helper()
	x.note("as %s", name)
	if conn := x.connections[name]; conn != nil {
		x.conn = conn
		return
	}
	x.conn = nil
	x.connect()
	x.connections[name] = x.conn
	if a := x.authenticate(how); a.ErrorCode != wire.ErrNone {
		x.Fatalf("%s cannot log in: %v", name, a.ErrorCode)
	}
}

// authenticate runs a SASL mechanism on the present connection, and returns the last response.
func (x *tokenEnv) authenticate(how sasl.Mechanism) *message.SASLAuthenticateResponse {
	x.Helper()
	if a := roundTrip[*message.SASLHandshakeResponse](x.env, &message.SASLHandshakeRequest{Mechanism: how.Name()}, 1); a.ErrorCode != wire.ErrNone {
		x.Fatalf("handshake for %s: %v", how.Name(), a.ErrorCode)
	}
	session, clientMessage, err := how.Authenticate(x.Context(), "")
	if err != nil {
		x.Fatal(err)
	}
	for {
		a := roundTrip[*message.SASLAuthenticateResponse](x.env, &message.SASLAuthenticateRequest{AuthBytes: clientMessage}, 2)
		if a.ErrorCode != wire.ErrNone {
			return a
		}
		done, next, err := session.Challenge(a.AuthBytes)
		if err != nil {
			x.Fatal(err)
		}
		if done {
			return a
		}
		clientMessage = next
	}
}

func renewers(names ...string) (out []message.CreateDelegationTokenRequestRenewer) {
	for _, name := range names {
		out = append(out, message.CreateDelegationTokenRequestRenewer{PrincipalType: "User", PrincipalName: name})
	}
	return out
}

// create sends a request for a token, and waits until the broker and the controller know the token.
func (x *tokenEnv) create(m *message.CreateDelegationTokenRequest) *message.CreateDelegationTokenResponse {
	x.Helper()
	a, _ := x.do(m).(*message.CreateDelegationTokenResponse)
	if a == nil || a.ErrorCode != wire.ErrNone {
		return a
	}
	x.note("expires after %d ms, at the latest after %d ms", a.ExpiryTimestampMs-a.IssueTimestampMs, a.MaxTimestampMs-a.IssueTimestampMs)
	x.waitUntilApplied(a.Hmac, wire.ErrDelegationTokenOwnerMismatch)
	return a
}

// withoutTranscript calls f, and then removes from the transcript what f has written to it. f may
// send requests of any user. The requests after withoutTranscript come from the same user as those
// before it.
func (x *tokenEnv) withoutTranscript(f func()) {
	conn, transcript := x.conn, x.transcript.String()
	f()
	x.conn = conn
	x.transcript.Reset()
	x.transcript.WriteString(transcript)
}

// waitUntilApplied waits until the controller and the broker have applied the creation or the
// removal of a token. Kafka applies such a change a moment after the response.
//
// To ask the controller, the user dave tries to expire the token, for which he has no permission.
// The error is ErrDelegationTokenOwnerMismatch if the token exists, and ErrDelegationTokenNotFound
// if it does not. The parameter want is the one of these errors to wait for. To ask the broker, the
// user admin lists all tokens.
func (x *tokenEnv) waitUntilApplied(hmac []byte, want wire.ErrorCode) {
	x.Helper()
	x.withoutTranscript(func() {
		x.as("dave")
		repeatUntil(x.env, &message.ExpireDelegationTokenRequest{Hmac: hmac, ExpiryTimePeriodMs: 1000}, 2, func(a *message.ExpireDelegationTokenResponse) bool { return a.ErrorCode == want })
		x.as("admin")
		repeatUntil(x.env, &message.DescribeDelegationTokenRequest{}, 3, func(a *message.DescribeDelegationTokenResponse) bool {
			isThis := func(t message.DescribeDelegationTokenResponseToken) bool { return bytes.Equal(t.Hmac, hmac) }
			return slices.ContainsFunc(a.Tokens, isThis) == (want != wire.ErrDelegationTokenNotFound)
		})
	})
}

// expire sends a request to expire a token. If the period is negative, the request removes the
// token, and expire waits until it is gone.
func (x *tokenEnv) expire(hmac []byte, period int64) {
	x.Helper()
	a, _ := x.do(&message.ExpireDelegationTokenRequest{Hmac: hmac, ExpiryTimePeriodMs: period}).(*message.ExpireDelegationTokenResponse)
	if period < 0 && a != nil && a.ErrorCode == wire.ErrNone {
		x.waitUntilApplied(hmac, wire.ErrDelegationTokenNotFound)
	}
}

func (x *tokenEnv) renew(hmac []byte, period int64) {
	x.Helper()
	x.do(&message.RenewDelegationTokenRequest{Hmac: hmac, RenewPeriodMs: period})
}

// describe requests the tokens of some owners; without any, all tokens.
func (x *tokenEnv) describe(owners ...string) {
	x.Helper()
	m := &message.DescribeDelegationTokenRequest{}
	for _, name := range owners {
		m.Owners = append(m.Owners, message.DescribeDelegationTokenRequestOwner{PrincipalType: "User", PrincipalName: name})
	}
	x.do(m)
}

// removeAll removes all tokens. For each token, it sends the request as the owner of the token.
func (x *tokenEnv) removeAll() {
	x.as("admin")
	for _, t := range roundTrip[*message.DescribeDelegationTokenResponse](x.env, &message.DescribeDelegationTokenRequest{}, 3).Tokens {
		x.as(t.PrincipalName)
		if a := roundTrip[*message.ExpireDelegationTokenResponse](x.env, &message.ExpireDelegationTokenRequest{Hmac: t.Hmac, ExpiryTimePeriodMs: -1}, 2); a.ErrorCode != wire.ErrNone {
			x.Fatalf("remove the token of %s: %v", t.PrincipalName, a.ErrorCode)
		}
		x.waitUntilApplied(t.Hmac, wire.ErrDelegationTokenNotFound)
	}
}

// replaceACLsOfCarol removes all ACLs, and creates ACLs that allow carol the given grants. It waits
// until the new ACLs are in force. If there are no grants, it only removes the ACLs.
func (x *tokenEnv) replaceACLsOfCarol(grants ...grant) {
	x.Helper()
	var acls []aclCreation
	for _, g := range grants {
		acl := g.acl(allow, "*")
		acl.Principal = "User:carol"
		acls = append(acls, acl)
	}
	x.withoutTranscript(func() {
		x.as("admin")
		x.replaceACLs(acls)
	})
}

func forOwner(kind, name *string) *message.CreateDelegationTokenRequest {
	return &message.CreateDelegationTokenRequest{OwnerPrincipalType: kind, OwnerPrincipalName: name, MaxLifetimeMs: -1}
}

func tokenOwnAndRenewers(x *tokenEnv) {
	x.as("alice")
	a := x.create(&message.CreateDelegationTokenRequest{Renewers: renewers("bob", "bob", "alice"), MaxLifetimeMs: -1})
	x.describe()
	x.describe("alice", "carol")
	x.describe("bob") // finds the token of alice, because bob is one of its renewers
	x.describe("carol")
	x.do(&message.DescribeDelegationTokenRequest{Owners: []message.DescribeDelegationTokenRequestOwner{}})
	x.renew(a.Hmac, -1)
	x.as("bob")
	x.describe()
	x.renew(a.Hmac, 1000)
	x.expire(a.Hmac, 5000)
	x.as("carol")
	x.describe()
	x.describe("alice")
	x.renew(a.Hmac, -1)
	x.expire(a.Hmac, -1)
	x.as("bob")
	x.expire(a.Hmac, -1)
	x.renew(a.Hmac, -1)
	x.expire(a.Hmac, -1)
	x.describe()
}

func tokenLifetimes(x *tokenEnv) {
	x.as("alice")
	// A token expires after a day at the latest, unless it is renewed. Renewals can extend its life
	// to a week, or to the requested lifetime if this is shorter. 100,000,000 ms is more than a day
	// and less than a week.
	for _, lifetime := range []int64{0, 1000, 100_000_000, 1 << 62} {
		x.create(&message.CreateDelegationTokenRequest{MaxLifetimeMs: lifetime})
	}
}

// awaitFirstRemoval keeps the cases from losing an expired token. A controller removes such tokens about a
// second after its start, and then once an hour. If the token stays, that first removal was earlier.
func awaitFirstRemoval(x *tokenEnv) {
	if x.level != lowest {
		return
	}
	x.as("alice")
	roundTrip[*message.CreateDelegationTokenResponse](x.env, &message.CreateDelegationTokenRequest{MaxLifetimeMs: 1}, 3)
	deadline := time.Now().Add(5 * time.Second)
	repeatUntil(x.env, &message.DescribeDelegationTokenRequest{}, 3, func(a *message.DescribeDelegationTokenResponse) bool {
		return len(a.Tokens) == 0 || time.Now().After(deadline)
	})
}

func tokenExpired(x *tokenEnv) {
	x.as("alice")
	a := x.create(&message.CreateDelegationTokenRequest{MaxLifetimeMs: 1})
	for time.Now().UnixMilli() <= a.MaxTimestampMs+1 {
		roundTrip[*message.DescribeDelegationTokenResponse](x.env, &message.DescribeDelegationTokenRequest{}, 3)
	}
	x.renew(a.Hmac, -1)
	x.expire(a.Hmac, 1000)
	x.describe()
	x.as("bob")
	x.renew(a.Hmac, -1)
	x.expire(a.Hmac, 1000)
	x.as("alice")
	x.expire(a.Hmac, -1)
}

func tokenUnknown(x *tokenEnv) {
	x.as("alice")
	for _, hmac := range []string{"", "x"} {
		x.renew([]byte(hmac), -1)
		x.expire([]byte(hmac), -1)
	}
}

func tokenInvalid(x *tokenEnv) {
	x.as("alice")
	x.create(&message.CreateDelegationTokenRequest{Renewers: []message.CreateDelegationTokenRequestRenewer{{PrincipalType: "Group", PrincipalName: "g"}}})
	x.create(&message.CreateDelegationTokenRequest{Renewers: []message.CreateDelegationTokenRequestRenewer{{PrincipalType: "user", PrincipalName: "g"}}})
	x.create(&message.CreateDelegationTokenRequest{Renewers: renewers("")})
	x.create(forOwner(nil, ptr("")))
	x.create(forOwner(ptr("Group"), ptr("")))
	x.create(forOwner(ptr("User"), nil))
}

func tokenNoOwnerType(x *tokenEnv) {
	x.as("admin")
	x.create(forOwner(nil, ptr("bob")))
}

func tokenForAnother(x *tokenEnv) {
	x.as("carol")
	x.create(forOwner(ptr("User"), ptr("bob")))
	x.create(forOwner(ptr("User"), ptr("carol")))
	x.create(forOwner(ptr("Group"), ptr("carol")))
	x.replaceACLsOfCarol(grant{aclUser, "User:bob", opCreateTokens})
	m := forOwner(ptr("User"), ptr("bob"))
	m.Renewers = renewers("alice")
	a := x.create(m)
	x.create(forOwner(ptr("User"), ptr("alice")))
	x.replaceACLsOfCarol()
	x.describe()
	x.describe("bob")
	x.renew(a.Hmac, -1)
	x.expire(a.Hmac, -1)
	x.as("bob")
	x.describe()
	x.describe("carol") // finds the token of bob, because carol has requested it
	x.renew(a.Hmac, -1)
}

func tokenDescribeByACL(x *tokenEnv) {
	x.as("alice")
	a := x.create(&message.CreateDelegationTokenRequest{})
	x.create(&message.CreateDelegationTokenRequest{})
	x.as("bob")
	x.create(&message.CreateDelegationTokenRequest{})
	x.as("carol")
	x.replaceACLsOfCarol(grant{aclDelegationToken, a.TokenID, opDescribe})
	x.describe()
	x.replaceACLsOfCarol(grant{aclUser, "User:alice", opDescribeTokens})
	x.describe()
	x.describe("bob")
	x.replaceACLsOfCarol(grant{aclUser, "User:alice", opDescribe})
	x.describe()
	x.replaceACLsOfCarol(grant{aclDelegationToken, "*", opAll})
	x.describe()
	x.replaceACLsOfCarol()
}

// A client that has logged in with a token may make no requests about tokens.
func tokenLogin(x *tokenEnv) {
	x.as("alice")
	a := x.create(&message.CreateDelegationTokenRequest{Renewers: renewers("alice"), MaxLifetimeMs: -1})
	login := scram.Auth{User: a.TokenID, Pass: base64.StdEncoding.EncodeToString(a.Hmac), IsToken: true}
	x.useConnection("token by SCRAM-SHA-256", login.AsSha256Mechanism())
	x.create(&message.CreateDelegationTokenRequest{MaxLifetimeMs: -1})
	x.create(forOwner(ptr("User"), ptr("bob")))
	x.describe()
	x.renew(a.Hmac, -1)
	x.expire(a.Hmac, -1)
	x.useConnection("token by SCRAM-SHA-512", login.AsSha512Mechanism())
	x.describe()
	attempt := func(what string, how sasl.Mechanism) {
		x.conn = nil
		x.connect()
		defer x.conn.Close()
		b := x.authenticate(how)
		x.note("%s: %v, the session has a lifetime: %t", what, b.ErrorCode, b.SessionLifetimeMs > 0)
	}
	attempt("token", login.AsSha256Mechanism())
	guess := login
	guess.Pass = "guess"
	attempt("wrong HMAC", guess.AsSha256Mechanism())
	user := login
	user.IsToken = false
	attempt("without tokenauth=true", user.AsSha256Mechanism())
	x.as("alice")
	x.expire(a.Hmac, -1)
	attempt("removed token", login.AsSha256Mechanism())
	x.as("alice")
}

var tokenCases = []tokenCase{
	{"own-and-renewers", tokenOwnAndRenewers},
	{"lifetimes", tokenLifetimes},
	{"expired", tokenExpired},
	{"unknown", tokenUnknown},
	{"invalid", tokenInvalid},
	{"no-owner-type", tokenNoOwnerType},
	{"for-another", tokenForAnother},
	{"describe-by-acl", tokenDescribeByACL},
	{"login", tokenLogin},
}

// withoutKeyCases are for a broker without delegation.token.secret.key.
var withoutKeyCases = []tokenCase{
	{"without-key", func(x *tokenEnv) {
		x.as("alice")
		x.create(&message.CreateDelegationTokenRequest{MaxLifetimeMs: -1})
		x.create(forOwner(ptr("User"), ptr("bob")))
		x.describe()
		x.renew([]byte("x"), -1)
		x.expire([]byte("x"), -1)
	}},
}

// runTokenCases runs cases against a broker. It adds their transcripts to the map transcripts, by
// CASE/LEVEL.
func runTokenCases(t *testing.T, address string, cases []tokenCase, transcripts map[string]string) {
	target := &target{address: address, runID: "n" + strconv.FormatInt(time.Now().UnixNano()%1e8, 36) + "x"}
	for _, c := range cases {
		for _, l := range []level{lowest, highest} {
			t.Run(c.name+"/"+l.String(), func(t *testing.T) {
				x := &tokenEnv{env: newEnv(t, target, "tokens", testcase{name: c.name}, l), connections: map[string]net.Conn{}}
				t.Cleanup(func() {
					for _, conn := range x.connections {
						conn.Close()
					}
				})
				c.run(x)
				transcripts[c.name+"/"+l.String()] = x.transcript.String()
				x.removeAll()
			})
		}
	}
}

// Kraftgo creates, renews, expires and lists delegation tokens like Kafka, and refuses the same
// requests.
func TestTokens(t *testing.T) {
	t.Parallel()
	if *record != "" || *recordAccess != "" {
		t.Skip("the responses for this test are recorded with -record-tokens")
	}
	addressWithKey, addressWithoutKey, isKafka := strings.Cut(*recordTokens, ",")
	if !isKafka {
		settings := tokenSettings(t)
		settings["delegation.token.secret.key"] = "cluster-wide-key"
		addressWithKey, addressWithoutKey = kraftgotest.Start(t, settings).Client(), kraftgotest.Start(t, tokenSettings(t)).Client()
		runTokenCases(t, addressWithKey, []tokenCase{{"first-removal", awaitFirstRemoval}}, map[string]string{})
	}
	transcripts := map[string]string{}
	runTokenCases(t, addressWithKey, tokenCases, transcripts)
	runTokenCases(t, addressWithoutKey, withoutKeyCases, transcripts)
	if isKafka {
		write(t, "tokens.kafka", transcripts)
		return
	}
	compareTokens(t, transcripts)
}

// compareTokens compares transcripts with testdata/tokens.kafka.
func compareTokens(t *testing.T, transcripts map[string]string) {
	t.Helper()
	kafka := read(t, "tokens.kafka")
	for _, name := range slices.Sorted(maps.Keys(transcripts)) {
		if transcripts[name] != kafka[name] {
			t.Errorf("%s differs from Kafka:\n%s", name, diff(kafka[name], transcripts[name]))
		}
	}
}

// A broker that relays the requests to the controller also responds like Kafka. The controller
// learns who the client is, and whether the client has logged in with a token.
func TestTokensThroughAnotherBroker(t *testing.T) {
	t.Parallel()
	if *record != "" || *recordAccess != "" || *recordTokens != "" {
		t.Skip("responses are recorded only from clusters of one broker")
	}
	settingsWithKey := func() map[string]string {
		settings := tokenSettings(t)
		settings["delegation.token.secret.key"] = "cluster-wide-key"
		return settings
	}
	broker := kraftgotest.Start(t, settingsWithKey()).Join(settingsWithKey())
	transcripts := map[string]string{}
	runTokenCases(t, broker.Client(), tokenCases, transcripts)
	compareTokens(t, transcripts)
}
