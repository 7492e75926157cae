package datadir

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/room"
	"github.com/kraftgo/kraftgo/storage/vfs"
)

// minSecretBytes is the least length of a secret. 16 random bytes cannot be guessed.
const minSecretBytes = 16

// ReadSecret reads the file with the cluster's secret. Space around the secret is not part of it.
func ReadSecret(name string) ([]byte, error) {
	b, err := os.ReadFile(name)
	if errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("secret file %s does not exist; copy that of another node, or make one for a new cluster with: head -c 32 /dev/urandom | base64 > %s", name, name)
	}
	if err != nil {
		return nil, fmt.Errorf("secret file: %w", err)
	}
	info, err := os.Stat(name)
	if err != nil {
		return nil, fmt.Errorf("secret file: %w", err)
	}
	if needsChmod(name, info) {
		return nil, fmt.Errorf("secret file %s can be read by every user of this machine; run chmod o-rwx %s", name, name)
	}
	b = bytes.TrimSpace(b)
	if len(b) < minSecretBytes {
		return nil, fmt.Errorf("secret file %s holds %d bytes, and at least %d are needed; copy the file of another node, or make one for a new cluster with: head -c 32 /dev/urandom | base64 > %s", name, len(b), minSecretBytes, name)
	}
	return b, nil
}

// needsChmod reports whether a file with a secret is refused for its mode. On a read-only mount, others may
// read it: that is how Kubernetes and Docker give a secret to a container, and its mode cannot be changed there.
func needsChmod(name string, info os.FileInfo) bool {
	const othersMayWrite = 0o002
	if info.Mode().Perm()&0o007 == 0 {
		return false
	}
	mount, err := room.Stat(name)
	return !info.Mode().IsRegular() || info.Mode().Perm()&othersMayWrite != 0 || err != nil || !mount.IsReadOnly
}

// KeptSecret returns the secret that [Dir.KeepSecrets] has written into the directory, and nil if
// there is none in the directory.
func KeptSecret(dir string) ([]byte, error) {
	name := filepath.Join(dir, SecretName)
	if _, err := os.Stat(name); os.IsNotExist(err) {
		return nil, nil
	}
	return ReadSecret(name)
}

// Secrets are the secrets that a node knows, with the newest first.
type Secrets struct {
	Known [][]byte `json:"known"`
	// Gossip is the one with which the node encrypts its gossip.
	Gossip []byte `json:"gossip"`
}

// ReadSecrets returns the secrets of a node. The parameter given is the secret that the node is
// started with; nil: the one in its directory.
//
// If that secret is new, the cluster may be replacing its former secret by this one. The node then
// also needs the former secrets, until the other nodes have the new one.
func ReadSecrets(dir string, given []byte) (s Secrets, err error) {
	newest := given
	if len(given) == 0 {
		if newest, err = KeptSecret(dir); err != nil || len(newest) == 0 {
			return s, err
		}
	}
	name := filepath.Join(dir, knownSecretsName)
	b, err := readFile(name)
	if err == nil && len(b) > 0 {
		err = format.ParseJSON(b, &s)
	}
	if err != nil {
		return s, fmt.Errorf("read the secrets that the last start has kept: %w. Remove %s once all nodes have the same secret", err, name)
	}
	s.Known = append([][]byte{newest}, slices.DeleteFunc(s.Known, func(k []byte) bool { return bytes.Equal(k, newest) })...)
	if len(s.Gossip) == 0 {
		s.Gossip = newest
	}
	return s, nil
}

// KeepSecrets writes the secrets into the directory, for later starts. If the file [SecretName]
// exists, the newest secret is written into it only if replace is true: the operator may have put a
// newer secret there that this node has not read yet.
func (d *Dir) KeepSecrets(s Secrets, replace bool) error {
	if len(s.Known) == 0 {
		return nil
	}
	b, err := format.EncodeJSON(s)
	if err != nil {
		return fmt.Errorf("keep the cluster's secrets: %w", err)
	}
	for _, f := range []struct {
		name    string
		content []byte
		replace bool
	}{{knownSecretsName, bytes.TrimSpace(b), true}, {SecretName, s.Known[0], replace}} {
		name := filepath.Join(d.Path, f.name)
		kept, err := readFile(name)
		if err == nil && (bytes.Equal(bytes.TrimSpace(kept), f.content) || len(kept) > 0 && !f.replace) {
			continue
		}
		if err := vfs.WritePrivateFile(name, append(slices.Clone(f.content), '\n')); err != nil {
			return fmt.Errorf("keep the cluster's secrets: %w", err)
		}
	}
	return nil
}
