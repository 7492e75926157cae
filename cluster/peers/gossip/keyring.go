package gossip

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/hashicorp/memberlist"

	"github.com/kraftgo/kraftgo/cluster/peers/secrets"
)

// newKeyring returns memberlist's keys, which are made from the secrets; nil: there are none.
func newKeyring(ring *secrets.Ring) (*memberlist.Keyring, error) {
	if ring == nil {
		return nil, nil
	}
	var keys [][]byte
	for _, secret := range ring.All() {
		keys = append(keys, gossipKey(secret))
	}
	return memberlist.NewKeyring(keys, gossipKey(ring.ForGossip()))
}

func gossipKey(secret []byte) []byte { return secrets.Derive(secret, "kraftgo gossip") }

// UpdateSecrets must be called after a change of [Options.Secrets]. From then on, this node
// decrypts with the secrets that the ring has now, and with no others.
func (g *Gossip) UpdateSecrets() error {
	var wanted [][]byte
	for _, secret := range g.opts.Secrets.All() {
		key := gossipKey(secret)
		wanted = append(wanted, key)
		if err := g.keyring.AddKey(key); err != nil {
			return fmt.Errorf("gossip: %w", err)
		}
	}
	if err := g.keyring.UseKey(gossipKey(g.opts.Secrets.ForGossip())); err != nil {
		return fmt.Errorf("gossip: %w", err)
	}
	// When RemoveKey removes a key from the list, it moves the keys that come after it. memberlist
	// may be reading the list at that time. So remove the last key first. Then no key is moved:
	// secrets are removed only by [secrets.Ring.KeepNewest], which leaves the newest one, and the
	// key of the newest one is the first in the list.
	for _, key := range slices.Backward(g.keyring.GetKeys()) {
		if slices.ContainsFunc(wanted, func(w []byte) bool { return bytes.Equal(w, key) }) {
			continue
		}
		if err := g.keyring.RemoveKey(key); err != nil {
			return fmt.Errorf("gossip: %w", err)
		}
	}
	return nil
}
