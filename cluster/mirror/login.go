package mirror

import (
	"crypto/aes"
	"crypto/cipher"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/operate/clientlogin"
	"github.com/kraftgo/kraftgo/cluster/peers/secrets"
	"github.com/kraftgo/kraftgo/metadata"
)

// The login of a mirror is encrypted with the secret that this node uses for gossip, since all nodes know that
// one. While the cluster's secret is replaced, the controller encrypts the login again, and nodes keep the
// former secret until it has done so.

func loginCipher(secret []byte) cipher.AEAD {
	block, err := aes.NewCipher(secrets.Derive(secret, "kraftgo mirror login"))
	if err != nil {
		panic("mirror: " + err.Error()) // the key has 32 bytes
	}
	aead, err := cipher.NewGCMWithRandomNonce(block)
	if err != nil {
		panic("mirror: " + err.Error())
	}
	return aead
}

var errNoSecret = errors.New("this cluster has no secret with which to encrypt the source's password or key, and any host that reaches its nodes could read them. Stop all nodes and start them with the same --secret-file, or create a cluster with 'kraftgo init --secure'")

// sealLogin returns the stored form of the login of a mirror.
func sealLogin(ring *secrets.Ring, mirror string, login map[string]string) (string, error) {
	text, secret := toJSON(login), ring.ForGossip()
	switch {
	case len(login) == 0:
		return "", nil
	case len(text) > maxLoginBytes:
		return "", fmt.Errorf("the login has %d bytes with its certificates, and at most %d are stored: use a trust store with only the source's CA", len(text), maxLoginBytes)
	case secret == nil && clientlogin.HasSecret(login):
		return "", errNoSecret
	case secret == nil:
		return text, nil
	}
	return secrets.ID(secret) + ":" + base64.StdEncoding.EncodeToString(loginCipher(secret).Seal(nil, nil, []byte(text), []byte(mirror))), nil
}

// secretOf returns the secret with which a stored login is encrypted, or nil if the ring lacks it.
func secretOf(ring *secrets.Ring, stored string) []byte {
	all := ring.All()
	if i := slices.IndexFunc(all, func(s []byte) bool { return strings.HasPrefix(stored, secrets.ID(s)+":") }); i >= 0 {
		return all[i]
	}
	return nil
}

var errLoginUnreadable = errors.New("the login for the source is encrypted with a secret that this node does not have: give it again with 'kraftgo mirror alter' and --from-config")

// openLogin is the inverse of sealLogin.
func openLogin(ring *secrets.Ring, mirror, stored string) (login map[string]string, err error) {
	text := []byte(stored)
	if stored == "" {
		return map[string]string{}, nil
	}
	if stored[0] != '{' {
		secret := secretOf(ring, stored)
		if secret == nil {
			return nil, errLoginUnreadable
		}
		if text, err = base64.StdEncoding.DecodeString(stored[strings.IndexByte(stored, ':')+1:]); err == nil {
			text, err = loginCipher(secret).Open(nil, nil, text, []byte(mirror))
		}
	}
	if err != nil || json.Unmarshal(text, &login) != nil {
		return nil, errLoginUnreadable
	}
	return login, nil
}

// hasFormerSecret reports whether a stored login is encrypted with a secret of the ring that is not its newest.
func hasFormerSecret(ring *secrets.Ring, stored string) bool {
	secret := secretOf(ring, stored)
	return secret != nil && !slices.Equal(secret, ring.Newest())
}

// NeedsFormerSecret returns the name of a mirror whose login could not be read if the ring kept only its
// newest secret, or "".
func NeedsFormerSecret(m *metadata.Image, ring *secrets.Ring) string {
	for _, name := range m.ConfigResources(metadata.ResourceMirror) {
		if hasFormerSecret(ring, m.Config(mirrorResource(name))[loginKey]) {
			return name
		}
	}
	return ""
}

// resealRecords plans that the login of a mirror is encrypted with the newest secret, once all nodes have that.
func resealRecords(m *metadata.Image, ring *secrets.Ring, mirror string) []metadata.Record {
	stored := m.Config(mirrorResource(mirror))[loginKey]
	if !hasFormerSecret(ring, stored) || !slices.Equal(ring.ForGossip(), ring.Newest()) {
		return nil
	}
	login, err := openLogin(ring, mirror, stored)
	if err == nil {
		stored, err = sealLogin(ring, mirror, login)
	}
	if err != nil {
		return nil // the status reports a login that cannot be read
	}
	return setValues(m, mirrorResource(mirror), map[string]string{loginKey: stored})
}
