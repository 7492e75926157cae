package sasl

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"encoding/base64"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
)

// maxTokenCredentials is how many credentials of delegation tokens are kept. With some 300 bytes
// each, they take a few MiB.
const maxTokenCredentials = 10_000

// delegationTokens makes the credentials of delegation tokens. The metadata has the tokens, but not
// their credentials. To derive a credential is slow by design, so it is kept for the next login.
type delegationTokens struct {
	key  auth.TokenKey
	find func(id string) *metadata.DelegationToken

	mu          sync.Mutex // no other lock is taken while it is held
	credentials map[credentialKey]*metadata.Credential
}

type credentialKey struct {
	id        string
	mechanism metadata.ScramMechanism
}

// DelegationTokens returns the function for [Sources.Token]. The parameter find returns the token
// with an id, or nil. The result is nil if the key is empty: then there are no delegation tokens.
func DelegationTokens(key auth.TokenKey, find func(id string) *metadata.DelegationToken) func(id string, mechanism metadata.ScramMechanism) *Token {
	if key == "" {
		return nil
	}
	d := &delegationTokens{key: key, find: find, credentials: map[credentialKey]*metadata.Credential{}}
	return d.token
}

func (d *delegationTokens) token(id string, mechanism metadata.ScramMechanism) *Token {
	// A credential is derived only for tokens that exist, so the response for an unknown id comes
	// sooner. This shows which ids exist, but ids are random and not secret.
	t := d.find(id)
	if t == nil {
		return nil
	}
	return &Token{Owner: auth.Principal(t.Owner), Credential: d.credential(id, mechanism), Expires: time.UnixMilli(min(t.ExpiresAt, t.MaxExpiresAt))}
}

func (d *delegationTokens) credential(id string, mechanism metadata.ScramMechanism) *metadata.Credential {
	key := credentialKey{id, mechanism}
	d.mu.Lock()
	c := d.credentials[key]
	d.mu.Unlock()
	if c != nil {
		return c
	}
	c = d.derive(id, mechanism)
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.credentials) >= maxTokenCredentials {
		for old := range d.credentials { // any of them
			delete(d.credentials, old)
			break
		}
	}
	d.credentials[key] = c
	return c
}

// derive returns the credential of a token. The credential of a user is made from the user's
// password. In place of a password, a token has its HMAC in base64. The salt is the same on all
// brokers.
func (d *delegationTokens) derive(id string, mechanism metadata.ScramMechanism) *metadata.Credential {
	password := d.key.HMAC(id)
	saltMAC := hmac.New(sha256.New, password)
	saltMAC.Write([]byte{byte(mechanism)})
	salt := saltMAC.Sum(nil)[:SaltBytes]
	newHash := newHash(mechanism)
	salted, err := pbkdf2.Key(newHash, base64.StdEncoding.EncodeToString(password), salt, minIterations, newHash().Size())
	if err != nil {
		panic("sasl: the standard library refuses fixed parameters: " + err.Error())
	}
	stored, server := control.ScramKeys(newHash, salted)
	return &metadata.Credential{User: id, Mechanism: mechanism, Iterations: minIterations, Salt: salt, StoredKey: stored, ServerKey: server}
}
