package protection

import (
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha512"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/cluster/internal/sockets"
	"github.com/kraftgo/kraftgo/cluster/security/escape"
	"github.com/kraftgo/kraftgo/cluster/security/sasl"
	"github.com/kraftgo/kraftgo/cluster/security/tlskeys"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/vfs"
)

// A cluster that is founded with 'kraftgo init --secure' serves only clients that log in over TLS, and
// denies what no ACL allows. Its nodes have a certificate authority in common. The key of the
// authority is in the data directory of each node, and in the tokens with which further nodes join.
// With this key, each node issues the certificate that it shows to clients.

const (
	adminUser = "admin"
	// authorityLifetime is how long clients can trust the authority of a cluster.
	authorityLifetime = 20 * 365 * 24 * time.Hour
	// adminIterations is the number of hash iterations for the administrator's password. The
	// password is random, so more iterations would not make it safer.
	adminIterations = 4096
)

// NewSecret returns a random secret for a cluster.
func NewSecret() []byte { return []byte(rand.Text() + rand.Text()) }

// OpenAuthority makes or reads the authority of a secure cluster, and completes the settings of
// this node, whose map it changes. In other clusters it does nothing.
func (s *Security) OpenAuthority(dir *datadir.Dir) (err error) {
	c := &s.opts
	authority := c.Authority
	switch {
	case c.Found && c.Secure:
		if authority, err = newAuthority(); err != nil {
			return fmt.Errorf("make an authority for the cluster: %w", err)
		}
	case !c.Join:
		if authority, err = datadir.Authority(c.Data); err != nil {
			return err
		}
		if c.Found && authority != nil {
			return fmt.Errorf("%s has the files of a secure cluster whose founding was interrupted: run 'kraftgo init --secure --data %s' again, or remove the directory", c.Data, escape.Word(c.Data))
		}
	}
	if c.Found || c.Join {
		if err := dir.KeepAuthority(authority); err != nil {
			return err
		}
	}
	if authority == nil {
		return nil
	}
	if s.authority, err = tlskeys.ReadAuthority(authority, nil); err != nil {
		return fmt.Errorf("the authority of the cluster (authority.pem in %s): %w; copy the file of another node", c.Data, err)
	}
	maps.Copy(c.Settings, SecureSettings(c.Settings, c.Data))
	return nil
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

// CreateAdministrator makes the administrator of a new secure cluster, and writes the file with
// which the administrator logs in. It returns the administrator's credential and the settings
// that make every node enforce ACLs, as records for the metadata. If the cluster is not a secure
// one, it does nothing, and returns no records.
func (s *Security) CreateAdministrator() ([]metadata.Record, error) {
	if !s.opts.Secure {
		return nil, nil
	}
	password, salt := rand.Text(), make([]byte, sasl.SaltBytes) // a salt of another form would show that this user exists
	rand.Read(salt)                                             // never fails
	salted, err := pbkdf2.Key(sha512.New, password, salt, adminIterations, sha512.Size)
	if err != nil {
		return nil, fmt.Errorf("hash the administrator's password: %w", err)
	}
	records, results := control.AlterCredentials(s.opts.Image(), nil, []control.CredentialUpsertion{
		{User: adminUser, Mechanism: metadata.ScramSHA512, Iterations: adminIterations, Salt: salt, SaltedPassword: salted},
	})
	if refusal := results[0].Refusal; refusal != nil {
		return nil, refusal
	}
	properties := config.FormatProperty("bootstrap.servers", s.opts.Sockets.Endpoints[0].Advertise) +
		config.FormatProperty("security.protocol", "SASL_SSL") +
		config.FormatProperty("sasl.mechanism", "SCRAM-SHA-512") +
		config.FormatProperty("sasl.jaas.config", `org.apache.kafka.common.scram.ScramLoginModule required username="`+adminUser+`" password="`+password+`";`)
	if s.usesIssuedCertificate() { // otherwise only the operator knows which authority clients have to trust
		properties += config.FormatProperty("ssl.truststore.type", "PEM") +
			config.FormatProperty("ssl.truststore.certificates", string(s.authority.CertificatePEM()))
	}
	name := filepath.Join(s.opts.Data, datadir.AdminPropertiesName)
	if err := vfs.WritePrivateFile(name, []byte(properties)); err != nil {
		return nil, fmt.Errorf("write the file with which the administrator logs in: %w", err)
	}
	return append(records, control.Protect(s.opts.Image(), FoundedSuperUsers)...), nil
}

// CheckFirstLogin returns an error if the administrator of a new secure cluster could not log in
// with the file that [security.CreateAdministrator] writes.
func (s *Security) CheckFirstLogin() error {
	if !s.opts.Secure {
		return nil
	}
	e := s.opts.Sockets.Endpoints[0]
	hasMechanism := slices.ContainsFunc(s.protections[0].Mechanisms, func(m sasl.Mechanism) bool { return m.Name() == sasl.ScramSHA512 })
	if e.Protocol != "SASL_SSL" || !hasMechanism {
		return fmt.Errorf("the administrator of a secure cluster could not log in: listener %s needs the protocol SASL_SSL and, in sasl.enabled.mechanisms, SCRAM-SHA-512", e.Name)
	}
	return nil
}
