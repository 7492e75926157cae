// Package secrets has the secrets that the nodes of a cluster share. It also has the TLS
// certificates with which nodes prove to each other that they know a secret.
//
// A cluster has one secret, except while a new secret replaces it. During that time, a node knows
// the new secret and the former ones, and accepts all of them. Two nodes can connect if they have
// one secret in common. So the new secret can reach one node after the other, and all nodes can
// connect to each other all the time. [State.Next] says when a node can remove the former secrets.
//
// # Certificates
//
// No certificate is stored or configured. Every node derives the same certificate authority from a
// secret, and issues its own certificate with it. Only a node that knows the secret can do that.
// The application protocol that TLS negotiates (ALPN) is named after the [ID] of a secret. So the
// two sides find a secret that both know.
//
// Any goroutine may use a [Ring].
package secrets

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"sync"
	"time"
)

// Ring has the secrets that a node knows, at least one. A nil Ring has none: only All, Newest,
// ForGossip, UseForGossip and State may be called on it.
type Ring struct {
	now func() time.Time

	mu     sync.Mutex
	keys   []*key // the newest secret first
	gossip []byte // the secret with which this node encrypts its gossip; one of keys
}

// NewRing returns a ring with the given secrets, the newest first. It leaves out empty ones. If
// none is left, it returns nil.
func NewRing(newestFirst ...[]byte) *Ring {
	r := &Ring{now: time.Now}
	for _, secret := range newestFirst {
		if len(secret) > 0 && r.find(secret) < 0 {
			r.keys = append(r.keys, newKey(secret))
		}
	}
	if len(r.keys) == 0 {
		return nil
	}
	r.gossip = r.keys[0].secret
	return r
}

// find returns the position of a secret in keys; -1: the ring does not have it.
func (r *Ring) find(secret []byte) int {
	return slices.IndexFunc(r.keys, func(k *key) bool { return bytes.Equal(k.secret, secret) })
}

// All returns the secrets, the newest first.
func (r *Ring) All() [][]byte {
	if r == nil {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	out := make([][]byte, len(r.keys))
	for i, k := range r.keys {
		out[i] = k.secret
	}
	return out
}

// Newest returns the newest secret; nil: there is none.
func (r *Ring) Newest() []byte {
	if r == nil {
		return nil
	}
	return r.All()[0]
}

// ForGossip returns the secret with which this node encrypts its gossip; nil: there is none. While
// a new secret replaces a former one, this is the former one until all nodes have the new one.
func (r *Ring) ForGossip() []byte {
	if r == nil {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.gossip
}

// UseForGossip makes this node encrypt its gossip with a secret, if the ring has it.
func (r *Ring) UseForGossip(secret []byte) {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.find(secret) >= 0 {
		r.gossip = secret
	}
}

// State returns what this node reports of its secrets to the other nodes.
func (r *Ring) State() (s State) {
	for _, secret := range r.All() {
		s.Known = append(s.Known, ID(secret))
	}
	if r != nil {
		s.Gossip = ID(r.ForGossip())
	}
	return s
}

// Add makes a secret the newest one. The ring keeps its other secrets.
func (r *Ring) Add(secret []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	k := newKey(secret)
	if i := r.find(secret); i >= 0 {
		k = r.keys[i]
		r.keys = slices.Delete(slices.Clone(r.keys), i, i+1)
	}
	r.keys = append([]*key{k}, r.keys...)
}

// KeepNewest removes all secrets but the newest one.
func (r *Ring) KeepNewest() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.keys, r.gossip = r.keys[:1:1], r.keys[0].secret
}

// ID returns a name for a secret. The secret cannot be computed from that name.
func ID(secret []byte) string { return hex.EncodeToString(Derive(secret, "kraftgo secret id")[:8]) }

// Derive returns 32 bytes for one use of a secret. Different uses get independent bytes.
func Derive(secret []byte, use string) []byte {
	mac := hmac.New(sha256.New, secret)
	mac.Write([]byte(use))
	return mac.Sum(nil)
}
