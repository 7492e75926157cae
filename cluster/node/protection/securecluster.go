package protection

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"maps"
	"path/filepath"
	"time"

	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/cluster/node/sockets"
	"github.com/kraftgo/kraftgo/cluster/security/tlskeys"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/wire"
)

// A cluster that is founded with 'kraftgo init --secure' serves only clients that log in over TLS, and
// denies what no ACL allows. Its nodes have a certificate authority in common. The key of the
// authority is in the data directory of each node, and in the tokens with which further nodes join.
// With this key, each node issues the certificate that it shows to clients.

const (
	adminUser = "admin"
	// authorityLifetime is how long clients can trust the authority of a cluster.
	authorityLifetime = 20 * 365 * 24 * time.Hour
)

// NewSecret returns a random secret for a cluster.
func NewSecret() []byte { return []byte(rand.Text() + rand.Text()) }

// OpenAuthority makes or reads the authority of a secure cluster, and completes the settings of
// this node, whose map it changes. In other clusters it does nothing.
func (s *Security) OpenAuthority(dir *datadir.Dir) error {
	c := &s.opts
	authority, isNew, err := s.chooseAuthority()
	if err != nil {
		return err
	}
	if isNew {
		if err := dir.KeepAuthority(authority); err != nil {
			return err
		}
	}
	if authority == nil {
		return nil
	}
	if s.authority, err = tlskeys.ReadAuthority(authority, nil); err != nil {
		return fmt.Errorf("the CA of the cluster (authority.pem in %s): %w; copy the file of another node", c.Data, err)
	}
	maps.Copy(c.Settings, SecureSettings(c.Settings, c.Data))
	return nil
}

// chooseAuthority returns the authority of this node in PEM, or nil if its cluster is not a secure
// one. isNew is true if it replaces what the data directory has.
func (s *Security) chooseAuthority() (authority []byte, isNew bool, err error) {
	c := &s.opts
	switch {
	case (c.Found || c.Join) && c.RequireSecure && c.Authority != nil:
		return c.Authority, true, nil
	case c.Found && c.Secure, c.Join && c.RequireSecure:
		// A node with a certificate of its own issues none. It has an authority nevertheless, since
		// that file makes every later start a secure one.
		if authority, err = newAuthority(); err != nil {
			return nil, false, fmt.Errorf("make a CA for the cluster: %w", err)
		}
		return authority, true, nil
	case c.Join:
		return c.Authority, true, nil
	}
	switch authority, err = datadir.Authority(c.Data); {
	case err != nil:
		return nil, false, err
	case c.Found && authority != nil:
		return nil, false, fmt.Errorf("%s has the files of a secure cluster whose creation was interrupted: run 'kraftgo init --secure --data %s' again, or remove the directory", c.Data, escape.Word(c.Data))
	case c.RequireSecure && authority == nil:
		return nil, false, fmt.Errorf("data directory %s holds a node that did not begin as a secure one, and it would serve clients without logins. "+
			"Start it without --secure, the administrator's password and the CA, and see 'kraftgo manual securing'; or give an empty directory", c.Data)
	case c.RequireSecure && c.Authority != nil && !bytes.Equal(c.Authority, authority):
		c.Log.Info("the CA in the settings replaces the one in the data directory; clients must trust it")
		return c.Authority, true, nil
	}
	return authority, false, nil
}

// CheckClusterIsSecure returns an error if the node may serve only in a secure cluster, and its
// metadata is that of another kind. The node must have the metadata up to its registration.
func (s *Security) CheckClusterIsSecure(self wire.BrokerID) error {
	if acls, _ := control.Founded(s.opts.Image(), control.ACLsSetting); !s.opts.RequireSecure || acls == "enforced" {
		return nil
	}
	return fmt.Errorf("the cluster of the seeds was not created with --secure, so this node does not serve it. Take the node out with 'kraftgo node remove %d', and empty %s. "+
		"Then start it with the seeds of a secure cluster, or as the other nodes are started", self, s.opts.Data)
}

// newAuthority returns the certificate and key of a new authority, in PEM.
func newAuthority() ([]byte, error) {
	a, err := tlskeys.NewAuthority(authorityLifetime + clockLag(time.Now()))
	if err != nil {
		return nil, err
	}
	key, err := a.KeyPEM()
	return append(key, a.CertificatePEM()...), err
}

// SecureSettings returns the settings of a node in a secure cluster. These are the given ones. If a
// setting that protects the node is missing, it gets a safe default.
func SecureSettings(given map[string]string, dir string) map[string]string {
	s := maps.Clone(given)
	for _, name := range []string{"listeners", "advertised.listeners"} {
		if s[name] != "" {
			s[name] = sockets.NameAddresses(s[name], "SASL_SSL")
		}
	}
	if s["sasl.enabled.mechanisms"] == "" {
		s["sasl.enabled.mechanisms"] = "SCRAM-SHA-512,SCRAM-SHA-256"
	}
	if s["admin.security.protocol"] == "" {
		s["admin.security.protocol"] = "SASL_SSL"
	}
	if s["ssl.keystore.location"] == "" && s["ssl.keystore.key"] == "" {
		s["ssl.keystore.type"], s["ssl.keystore.location"] = "PEM", filepath.Join(dir, datadir.NodeCertificateName)
	}
	return s
}
