package sasl

import (
	"encoding/base64"
	"fmt"
	"testing"
	"time"

	clientsasl "github.com/twmb/franz-go/pkg/sasl"
	clientscram "github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/metadata"
)

// A client that knows the HMAC of a token logs in as the owner of the token, with both mechanisms
// of SCRAM, until the token is removed.
func TestClientsLogInWithTokensOfTheMetadata(t *testing.T) {
	const key, id = auth.TokenKey("secret"), "token-id"
	expires := time.UnixMilli(time.Now().Add(time.Hour).UnixMilli())
	tokens := map[string]*metadata.DelegationToken{id: {ID: id, Owner: metadata.Principal{Type: "User", Name: "carol"}, ExpiresAt: expires.UnixMilli(), MaxExpiresAt: expires.Add(time.Hour).UnixMilli()}}
	sources := Sources{Token: DelegationTokens(key, func(id string) *metadata.DelegationToken { return tokens[id] })}
	password := base64.StdEncoding.EncodeToString(key.HMAC(id))
	for name, client := range map[string]func(clientscram.Auth) clientsasl.Mechanism{
		ScramSHA256: clientscram.Auth.AsSha256Mechanism, ScramSHA512: clientscram.Auth.AsSha512Mechanism,
	} {
		m, err := New(name, func(string) string { return "" }, sources)
		if err != nil {
			t.Fatal(err)
		}
		want := Identity{Principal: auth.User("carol"), Mechanism: name, Expires: expires, UsesDelegationToken: true, TokenID: id}
		for range 2 { // the second time with the credential that was kept
			if got, err := authenticate(t, m, client(clientscram.Auth{User: id, Pass: password, IsToken: true})); err != nil || got != want {
				t.Errorf("%s: got %+v, error %v; want %+v", name, got, err, want)
			}
		}
		if got, err := authenticate(t, m, client(clientscram.Auth{User: id, Pass: "guess", IsToken: true})); err == nil {
			t.Errorf("%s: a client with a wrong HMAC was accepted as %+v", name, got)
		}
		delete(tokens, id)
		if got, err := authenticate(t, m, client(clientscram.Auth{User: id, Pass: password, IsToken: true})); err == nil {
			t.Errorf("%s: a client with a removed token was accepted as %+v", name, got)
		}
		tokens[id] = &metadata.DelegationToken{ID: id, Owner: metadata.Principal{Type: "User", Name: "carol"}, ExpiresAt: expires.UnixMilli(), MaxExpiresAt: expires.UnixMilli()}
	}
}

func TestWithoutAKeyThereAreNoTokens(t *testing.T) {
	if f := DelegationTokens("", func(string) *metadata.DelegationToken { return &metadata.DelegationToken{} }); f != nil {
		t.Error("got a function that finds tokens, want nil")
	}
}

// However many tokens clients log in with, at most maxTokenCredentials credentials are kept.
func TestFewCredentialsOfTokensAreKept(t *testing.T) {
	d := &delegationTokens{key: "k", credentials: map[credentialKey]*metadata.Credential{}}
	for i := range maxTokenCredentials {
		d.credentials[credentialKey{fmt.Sprint(i), metadata.ScramSHA256}] = &metadata.Credential{}
	}
	if c := d.credential("new", metadata.ScramSHA256); c.User != "new" || d.credential("new", metadata.ScramSHA256) != c {
		t.Errorf("got a credential of user %q, or a different one from the next call; want that of user \"new\" from both calls", c.User)
	}
	if n := len(d.credentials); n != maxTokenCredentials {
		t.Errorf("%d credentials are kept, want %d", n, maxTokenCredentials)
	}
}
