package protocol

import (
	"bytes"
	"compress/flate"
	"encoding/base64"
	"errors"
	"io"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/node/hooks"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

const tokenKey = auth.TokenKey("cluster-wide-key")

// tokenSettings are the settings of a node that lets alice log in, and that supports delegation
// tokens.
func tokenSettings(t *testing.T) map[string]string {
	return map[string]string{
		"listeners": "SASL_PLAINTEXT://" + port.Reserve(t), "listener.security.protocol.map": "SASL_PLAINTEXT:SASL_PLAINTEXT",
		"sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256", "connection.failed.authentication.delay.ms": "1",
		"sasl.jaas.config":            `org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="a";`,
		"delegation.token.secret.key": string(tokenKey), "delegation.token.expiry.check.interval.ms": "10",
	}
}

// A client gets a token from any broker, and logs in with it on every broker. A client that has
// logged in with a token gets no other token. The controller removes the token when it has expired.
func TestTokensOfACluster(t *testing.T) {
	t.Parallel()
	first := kraftgotest.Start(t, tokenSettings(t))
	second := first.Join(tokenSettings(t))
	alice := kgo.SASL(plain.Auth{User: "alice", Pass: "a"}.AsMechanism())
	for _, n := range []*kraftgotest.Node{first, second} { // one of them relays the request to the other
		admin := kadm.NewClient(nodetest.Client(t, n, alice))
		token, err := admin.CreateDelegationToken(nodetest.Context(t), kadm.CreateDelegationToken{MaxLifetime: -1})
		if err != nil {
			t.Fatalf("create a token through broker %d: %v", n.Broker(), err)
		}
		login := kgo.SASL(scram.Auth{User: token.TokenID, Pass: base64.StdEncoding.EncodeToString(token.HMAC), IsToken: true}.AsSha256Mechanism())
		for _, other := range []*kraftgotest.Node{first, second} {
			wait.Until(t, "the client logs in with its token", func() bool { // a broker may see the token a little later
				return nodetest.Client(t, other, login).Ping(nodetest.Context(t)) == nil
			})
			if _, err := kadm.NewClient(nodetest.Client(t, other, login)).CreateDelegationToken(nodetest.Context(t), kadm.CreateDelegationToken{}); !errors.Is(err, kerr.DelegationTokenRequestNotAllowed) {
				t.Errorf("create a token through broker %d after a login with a token: got error %v, want DELEGATION_TOKEN_REQUEST_NOT_ALLOWED", other.Broker(), err)
			}
		}
		admin = kadm.NewClient(nodetest.Client(t, n, alice))
		if _, err := admin.ExpireDelegationToken(nodetest.Context(t), token.HMAC, time.Millisecond); err != nil {
			t.Fatalf("expire the token: %v", err)
		}
		wait.Until(t, "the controller removes the expired token", func() bool {
			tokens, err := admin.DescribeDelegationTokens(nodetest.Context(t))
			return err == nil && len(tokens) == 0
		})
	}
}

// The metadata keeps the response to a request for a token, for the case that a broker sends the
// request again. The stored response has no HMAC, so a reader of the metadata cannot log in with
// the token. But each response that is sent has the HMAC, also the one to a repeated request, since
// the HMAC is computed anew each time.
func TestTheMetadataHasNoHMACsOfTokens(t *testing.T) {
	t.Parallel()
	n := kraftgotest.Start(t, tokenSettings(t))
	caller := auth.Caller{Principal: auth.User("alice"), Listener: "SASL_PLAINTEXT", Mechanism: "PLAIN"}
	id := wire.UUID{1}
	create := func() ([]byte, *message.CreateDelegationTokenResponse) {
		t.Helper()
		frame, err := nodetest.RelayFor(nodetest.Context(t), n, id, caller, nodetest.RequestFrame(&message.CreateDelegationTokenRequest{MaxLifetimeMs: -1}, 3))
		if err != nil {
			t.Fatal(err)
		}
		_, body, err := message.SplitResponse(frame, message.KeyCreateDelegationToken, 3)
		a := &message.CreateDelegationTokenResponse{}
		if err = errors.Join(err, a.Decode(body, 3)); err != nil {
			t.Fatal(err)
		}
		return frame, a
	}
	frame, a := create()
	hmac := tokenKey.HMAC(a.TokenID)
	if a.ErrorCode != wire.ErrNone || !bytes.Equal(a.Hmac, hmac) {
		t.Fatalf("got %+v, want a token with its HMAC", a)
	}
	if repeated, _ := create(); !bytes.Equal(repeated, frame) {
		t.Errorf("the repeated request got %x, want the first response, %x", repeated, frame)
	}
	stored, ok := hooks.PartsOf(n.Node()).Quorum().Reply(id)
	if !ok {
		t.Fatal("the metadata has no response for the request")
	}
	text, err := io.ReadAll(flate.NewReader(bytes.NewReader(stored)))
	if err != nil || !bytes.Contains(text, []byte(a.TokenID)) || bytes.Contains(text, hmac) {
		t.Errorf("the metadata has the response %q, %v; want one with the token's id, and without its HMAC", text, err)
	}
}

// A user who is removed loses the tokens that it owns or has requested, and their sessions end. The
// tokens of other users stay, and so do all tokens while the user has another password.
func TestTheTokensOfARemovedUserAreRemoved(t *testing.T) {
	t.Parallel()
	n := kraftgotest.Start(t, tokenSettings(t))
	ctx := nodetest.Context(t)
	alice := kadm.NewClient(nodetest.Client(t, n, kgo.SASL(plain.Auth{User: "alice", Pass: "a"}.AsMechanism())))
	mechanisms := []kadm.ScramMechanism{kadm.ScramSha512, kadm.ScramSha256}
	for _, m := range mechanisms {
		if _, err := alice.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{{User: "bob", Mechanism: m, Iterations: 4096, Password: "b"}}); err != nil {
			t.Fatal(err)
		}
	}
	bob := kadm.NewClient(nodetest.Client(t, n, kgo.SASL(scram.Auth{User: "bob", Pass: "b"}.AsSha256Mechanism())))
	create := func(by *kadm.Client, owner string) kadm.DelegationToken {
		token, err := by.CreateDelegationToken(ctx, kadm.CreateDelegationToken{Owner: &kadm.Principal{Type: "User", Name: owner}, MaxLifetime: -1})
		if err != nil {
			t.Fatal(err)
		}
		return token
	}
	token := create(alice, "bob")
	create(bob, "carol")
	create(alice, "alice")
	session := nodetest.Client(t, n, kgo.SASL(scram.Auth{User: token.TokenID, Pass: base64.StdEncoding.EncodeToString(token.HMAC), IsToken: true}.AsSha256Mechanism()))
	for i, wantTokens := range []int{3, 1} {
		if err := session.Ping(ctx); err != nil {
			t.Fatalf("the token of a user who exists is refused: %v", err)
		}
		if _, err := alice.AlterUserSCRAMs(ctx, []kadm.DeleteSCRAM{{User: "bob", Mechanism: mechanisms[i]}}, nil); err != nil {
			t.Fatal(err)
		}
		if tokens, err := alice.DescribeDelegationTokens(ctx); err != nil || len(tokens) != wantTokens {
			t.Fatalf("after %d passwords were removed: got %d tokens and the error %v, want %d", i+1, len(tokens), err, wantTokens)
		}
	}
	wait.Until(t, "the session of the token ends, and its next login fails", func() bool { return errors.Is(session.Ping(ctx), kerr.SaslAuthenticationFailed) })

	late := auth.Caller{Principal: auth.User("bob"), Listener: "SASL_PLAINTEXT", Mechanism: "SCRAM-SHA-256"}
	if _, err := nodetest.RelayFor(ctx, n, wire.UUID{1}, late, nodetest.RequestFrame(&message.CreateDelegationTokenRequest{MaxLifetimeMs: -1}, 3)); err != nil {
		t.Fatal(err)
	}
	if tokens, err := alice.DescribeDelegationTokens(ctx); err != nil || len(tokens) != 1 {
		t.Errorf("after a late request of the removed user: got %d tokens and the error %v, want 1", len(tokens), err)
	}
}
