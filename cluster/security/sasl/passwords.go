package sasl

import (
	"context"
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/binary"
	"errors"
	"hash"
	"math/big"
	"runtime"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/kraftgo/kraftgo/metadata"
)

const (
	// Bounds of a credential's iterations (KIP-554). Clients refuse credentials with fewer than
	// minIterations.
	minIterations = 4096
	maxIterations = 16384

	// maxVerified is how many right passwords are remembered. The map with their hashes, of 32
	// bytes each, takes a few hundred KiB.
	maxVerified = 4096

	// maxTurnWait is how long a login waits at most until it may derive keys. A longer wait would
	// be of no use, since a connection closes if its client has not authenticated after the same
	// time.
	maxTurnWait = 10 * time.Second
)

// errNoTurn is the error for a password that could not be checked in time.
var errNoTurn = errors.New("the password was not checked in time: too many other logins were waiting, or the client has disconnected")

// passwords checks passwords against stored SCRAM credentials. To derive keys from a password is
// slow by design. So only a few derivations run at one time, and keyed hashes of right passwords
// are remembered.
type passwords struct {
	sources  Sources
	unknown  unknownUsers
	deriving chan struct{} // holds a value for each derivation that runs

	// hashKey is the key of the hashes in verified. It is random, so the hashes are worth nothing
	// outside this process. Each hash covers the credential's stored key too. So if a credential is
	// changed or removed, the hash of the old password is not found any more.
	hashKey []byte

	mu       sync.Mutex // guards verified
	verified map[[sha256.Size]byte]struct{}
}

// maxDeriving is fixed at the start of the process, before it has spare processors.
var maxDeriving = max(1, runtime.GOMAXPROCS(0)/2)

func newPasswords(sources Sources) *passwords {
	return &passwords{
		sources: sources, unknown: newUnknownUsers(sources.Secret), hashKey: randomBytes(32),
		deriving: make(chan struct{}, maxDeriving), verified: map[[sha256.Size]byte]struct{}{},
	}
}

func randomBytes(n int) []byte {
	b := make([]byte, n)
	rand.Read(b) // never fails
	return b
}

// checkPassword reports whether one of the user's credentials was made from a password. It returns
// [errNoTurn] if the password could not be checked in time.
func (p *passwords) checkPassword(ctx context.Context, user, password string) (bool, error) {
	return p.compare(ctx, user, password, p.sources.Credential)
}

// checkUnknown does the work that checkPassword would do if the user had no credentials. This takes
// as long as the check of a wrong password against credentials. So a client cannot find out from
// the time which users exist.
func (p *passwords) checkUnknown(ctx context.Context, user, password string) error {
	_, err := p.compare(ctx, user, password, func(string, metadata.ScramMechanism) *metadata.Credential { return nil })
	return err
}

// awaitTurn waits until the caller may derive keys. If it returns nil, the caller must receive from
// p.deriving after the derivation.
func (p *passwords) awaitTurn(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, maxTurnWait)
	defer cancel()
	select {
	case p.deriving <- struct{}{}:
		return nil
	case <-ctx.Done():
		return errNoTurn
	}
}

// compare derives the password's keys for both SCRAM mechanisms, and compares them with the user's
// credentials. If the user has no credential for a mechanism, compare derives the keys for a
// made-up credential. Otherwise the time of a refusal would show which credentials exist.
func (p *passwords) compare(ctx context.Context, user, password string, find func(string, metadata.ScramMechanism) *metadata.Credential) (bool, error) {
	mechanisms := [...]metadata.ScramMechanism{metadata.ScramSHA512, metadata.ScramSHA256}
	var stored [len(mechanisms)]*metadata.Credential
	for i, m := range mechanisms {
		// A credential with more than maxIterations counts as missing. Otherwise one login could
		// take any amount of CPU time.
		if c := find(user, m); c != nil && c.Iterations <= maxIterations {
			if stored[i] = c; p.remembers(p.fingerprint(c, password)) {
				return true, nil
			}
		}
	}
	if err := p.awaitTurn(ctx); err != nil {
		return false, err
	}
	defer func() { <-p.deriving }()
	for i, m := range mechanisms {
		c := stored[i]
		if c == nil {
			isPasswordOf(p.unknown.credential(user, m, nil), password)
			continue
		}
		// Several clients may log in with the same user and password at the same time, such as the
		// copies of an application. One of them may have been accepted while this client waited for
		// its turn. Then the password is remembered, and no keys need be derived.
		fingerprint := p.fingerprint(c, password)
		if p.remembers(fingerprint) {
			return true, nil
		}
		if isPasswordOf(c, password) {
			p.remember(fingerprint)
			return true, nil
		}
	}
	return false, nil
}

func (p *passwords) remember(fingerprint [sha256.Size]byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.verified) >= maxVerified {
		for arbitrary := range p.verified {
			delete(p.verified, arbitrary)
			break
		}
	}
	p.verified[fingerprint] = struct{}{}
}

func (p *passwords) remembers(fingerprint [sha256.Size]byte) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	_, ok := p.verified[fingerprint]
	return ok
}

// fingerprint returns the keyed hash of a password together with a credential.
func (p *passwords) fingerprint(c *metadata.Credential, password string) (out [sha256.Size]byte) {
	h := hmac.New(sha256.New, p.hashKey)
	for _, part := range []string{c.User, string(c.StoredKey), password} {
		h.Write(binary.BigEndian.AppendUint32(nil, uint32(len(part))))
		h.Write([]byte(part))
	}
	h.Sum(out[:0])
	return out
}

func newHash(m metadata.ScramMechanism) func() hash.Hash {
	if m == metadata.ScramSHA512 {
		return sha512.New
	}
	return sha256.New
}

// isPasswordOf reports whether a credential was made from a password. It derives the client key
// from the password, and compares the hash of that key with the stored key of the credential (RFC
// 5802, section 3).
func isPasswordOf(c *metadata.Credential, password string) bool {
	newHash := newHash(c.Mechanism)
	h := newHash()
	salted, err := pbkdf2.Key(newHash, password, c.Salt, int(c.Iterations), h.Size())
	if err != nil {
		return false // the standard library refuses the parameters
	}
	mac := hmac.New(newHash, salted)
	mac.Write([]byte("Client Key"))
	h.Write(mac.Sum(nil))
	return hmac.Equal(h.Sum(nil), c.StoredKey)
}

// unknownUsers makes up credentials for users that do not exist. A name always gets the same
// credential: a salt that changes would show that there is no such user.
type unknownUsers struct{ secret []byte }

func newUnknownUsers(secret []byte) unknownUsers {
	if len(secret) == 0 {
		secret = randomBytes(32)
	}
	return unknownUsers{secret}
}

const (
	// saltBits is the size of the random number that Kafka's tools write in base 36 as a salt.
	saltBits = 130
	// SaltBytes is the size of the salts that kraftgo makes. They are random bytes.
	SaltBytes = 24
)

// credential returns a credential that no password fits. It looks as if Kafka's tools or 'kraftgo
// user' had made it. The two differ in the form of their salts. The salts of an existing user have
// the same form for all mechanisms. So if the user has a credential for the other mechanism, which
// is the parameter other, the made-up salt has the form of that one. Otherwise its form depends
// only on the user's name, and not on the mechanism.
func (u unknownUsers) credential(user string, m metadata.ScramMechanism, other *metadata.Credential) *metadata.Credential {
	salt := u.hash(m, "salt", user)
	isText := u.hash(0, "form", user)[0]&1 == 0
	if other != nil {
		isText = utf8.Valid(other.Salt)
	}
	if isText {
		number := new(big.Int).SetBytes(salt)
		number.Rsh(number, sha512.Size*8-saltBits)
		salt = []byte(number.Text(36))
	} else {
		salt = salt[:SaltBytes]
	}
	size := newHash(m)().Size()
	return &metadata.Credential{
		User: user, Mechanism: m, Iterations: minIterations, Salt: salt,
		StoredKey: u.hash(m, "stored", user)[:size], ServerKey: u.hash(m, "server", user)[:size],
	}
}

// hash returns bytes that depend on the secret, a mechanism, a purpose and a user.
func (u unknownUsers) hash(m metadata.ScramMechanism, purpose, user string) []byte {
	h := hmac.New(sha512.New, u.secret)
	h.Write([]byte{byte(m)})
	h.Write([]byte(purpose + user))
	return h.Sum(nil)
}
