package kafkaimage

import (
	"crypto/pbkdf2"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/security/sasl"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// secretIterations makes it slow to guess a password from what nodes send each other. Nodes of all
// releases must derive the same secret, so neither it nor the salt may change.
const secretIterations = 100_000

// Secret returns the secret that the nodes derive from what they have in common, or nil if
// SecretSource is "".
func (n *Node) Secret() ([]byte, error) {
	if n.SecretSource == "" {
		return nil, nil
	}
	key, err := pbkdf2.Key(sha256.New, n.secretMaterial, []byte("kraftgo secret of cluster "+n.ClusterID), secretIterations, sha256.Size)
	if err != nil {
		return nil, fmt.Errorf("derive the secret of the nodes: %w", err)
	}
	return []byte(hex.EncodeToString(key)), nil
}

// isProtected reports whether any listener has logins or TLS. A node that is only a broker has no
// listener for controllers, and finds that one in the map of protocols, or by its name.
func (t *translation) isProtected() bool {
	if slices.ContainsFunc([]string{"SSL", "SASL_PLAINTEXT", "SASL_SSL"}, t.isControllerName) {
		return true
	}
	for _, pair := range config.SplitList(strings.ToUpper(t.node.Settings["listener.security.protocol.map"])) {
		if name, protocol, _ := strings.Cut(pair, ":"); t.isControllerName(strings.TrimSpace(name)) && strings.TrimSpace(protocol) != "PLAINTEXT" {
			return true
		}
	}
	return slices.ContainsFunc(t.listeners, func(l listener) bool { return l.protocol != "PLAINTEXT" })
}

// chooseSecret finds what the secret of the nodes is derived from, unless one is given.
func (t *translation) chooseSecret(isOnNetwork bool) error {
	n := &t.node
	if n.Settings["cluster.secret"] != "" || n.Settings["cluster.secret.file"] != "" {
		return nil
	}
	if !t.isProtected() {
		n.SecretSource = "the id of the cluster"
		if isOnNetwork {
			n.Warnings = append(n.Warnings, "all listeners are PLAINTEXT, and the secret of the nodes follows from the id of the cluster, so any program in this network can join as a node; KRAFTGO_CLUSTER_SECRET gives them a real one")
		}
		return nil
	}
	// The listener between brokers comes first: its password is the most likely to be the same for all.
	listeners := slices.Clone(t.listeners)
	if i := slices.IndexFunc(listeners, func(l listener) bool { return l.isInterBroker }); i > 0 {
		listeners[0], listeners[i] = listeners[i], listeners[0]
	}
	for _, find := range []func(listener) (material, source string){t.findOwnPassword, t.findOwnKey} {
		for _, l := range listeners {
			if material, source := find(l); material != "" {
				n.secretMaterial, n.SecretSource = material, source
				return nil
			}
		}
	}
	return errors.New("the nodes need a secret, and this cluster has logins or TLS, but no password or key of the brokers' own to derive one from. " +
		"Give every node the same KRAFTGO_CLUSTER_SECRET or KRAFTGO_CLUSTER_SECRET_FILE; make the value with: head -c 32 /dev/urandom | base64")
}

// isPrivate reports whether a value is not known to everybody, as a default, the id of the cluster
// and a reference to a config provider are.
func (t *translation) isPrivate(value string) bool {
	return value != "" && value != bitnamiPassword && value != t.node.ClusterID && !strings.Contains(value, "${")
}

// findOwnPassword returns the password with which a broker would log in at a listener of another.
func (t *translation) findOwnPassword(l listener) (password, source string) {
	for _, mechanism := range sasl.Mechanisms {
		login, err := sasl.ParseJAAS(t.node.Settings[t.listenerSetting(l, mechanism+".sasl.jaas.config")])
		if password = login.Options["password"]; err == nil && l.hasLogins() && t.isPrivate(password) {
			return password, "the brokers' password for listener " + l.name
		}
	}
	return "", ""
}

// findOwnKey returns the private key of a listener, or its whole key store.
func (t *translation) findOwnKey(l listener) (key, source string) {
	if !l.hasTLS() {
		return "", ""
	}
	if key = t.valueFor(l, "ssl.keystore.key"); t.isPrivate(key) {
		return key, "the private key of listener " + l.name
	}
	name := t.valueFor(l, "ssl.keystore.location")
	if name == "" {
		return "", ""
	}
	content, _, _ := t.ReadFile(name) // the listener reports a store that cannot be read
	return string(content), "the key store " + name
}
