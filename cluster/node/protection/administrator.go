package protection

import (
	"cmp"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/sha512"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/cluster/security/sasl"
	"github.com/kraftgo/kraftgo/cluster/security/tlskeys"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/vfs"
)

// This file has the first logins of a cluster.

// foundingIterations is the number of hash iterations for the passwords with which a cluster is
// founded. It is Kafka's default.
const foundingIterations = 4096

// CreateAdministrator makes the administrator of a new secure cluster, and writes the file with
// which the administrator logs in. It returns the administrator's credential and the settings
// that make every node enforce ACLs, as records for the metadata. If the cluster is not a secure
// one, it does nothing, and returns no records.
func (s *Security) CreateAdministrator() ([]metadata.Record, error) {
	if !s.opts.Secure {
		return nil, nil
	}
	password := cmp.Or(s.opts.AdminPassword, rand.Text())
	records, err := s.CreateUser(adminUser, password, sasl.ScramSHA512)
	if err != nil {
		return nil, err
	}
	if err := s.writeLogin(password); err != nil {
		return nil, err
	}
	return append(records, control.Protect(s.opts.Image(), FoundedSuperUsers)...), nil
}

// CreateUser returns the records that give a user of a new cluster a password for a SASL mechanism.
func (s *Security) CreateUser(user, password, mechanismName string) ([]metadata.Record, error) {
	hash, mechanism := sha512.New, metadata.ScramSHA512
	if mechanismName == sasl.ScramSHA256 {
		hash, mechanism = sha256.New, metadata.ScramSHA256
	} else if mechanismName != sasl.ScramSHA512 {
		return nil, fmt.Errorf("mechanism %q stores no passwords; want %s or %s", mechanismName, sasl.ScramSHA256, sasl.ScramSHA512)
	}
	salt := make([]byte, sasl.SaltBytes) // a salt of another form would show that this user exists
	rand.Read(salt)                      // never fails
	salted, err := pbkdf2.Key(hash, password, salt, foundingIterations, hash().Size())
	if err != nil {
		return nil, fmt.Errorf("hash the password of user %s: %w", user, err)
	}
	records, results := control.AlterCredentials(s.opts.Image(), nil, []control.CredentialUpsertion{
		{User: user, Mechanism: mechanism, Iterations: foundingIterations, Salt: salt, SaltedPassword: salted},
	})
	if refusal := results[0].Refusal; refusal != nil {
		return nil, refusal
	}
	return records, nil
}

// WriteGivenLogin writes the file with which the administrator logs in, if the node was given the
// password. Any node may have founded the cluster, so all of them have the file. The listeners must
// be bound.
func (s *Security) WriteGivenLogin() error {
	if s.opts.AdminPassword == "" || !s.IsSecure() || !s.servesAdministrator() {
		return nil
	}
	return s.writeLogin(s.opts.AdminPassword)
}

// writeLogin writes the file with which the administrator logs in at the first listener.
func (s *Security) writeLogin(password string) error {
	e := s.opts.Sockets.Endpoints[0]
	quoted := strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(password)
	properties := config.FormatProperty("bootstrap.servers", e.Advertise) +
		config.FormatProperty("security.protocol", "SASL_SSL") +
		config.FormatProperty("sasl.mechanism", "SCRAM-SHA-512") +
		config.FormatProperty("sasl.jaas.config", `org.apache.kafka.common.security.scram.ScramLoginModule required username="`+adminUser+`" password="`+quoted+`";`)
	trusted := s.authority.CertificatePEM()
	if !s.usesIssuedCertificate() {
		// Without a ca.crt, only the operator knows which authority clients have to trust.
		var err error
		if trusted, err = tlskeys.DirectoryAuthority(tlskeys.ForListener(s.opts.Settings, e.Name, e.Protocol)["ssl.keystore.location"]); err != nil {
			return fmt.Errorf("the CA for the administrator's file: %w", err)
		}
	}
	if trusted != nil {
		properties += config.FormatProperty("ssl.truststore.type", "PEM") + config.FormatProperty("ssl.truststore.certificates", string(trusted))
	}
	if err := vfs.WritePrivateFile(filepath.Join(s.opts.Data, datadir.AdminPropertiesName), []byte(properties)); err != nil {
		return fmt.Errorf("write the file with which the administrator logs in: %w", err)
	}
	return nil
}

// CheckFirstLogin returns an error if the administrator of a new secure cluster could not log in
// with the file that [security.CreateAdministrator] writes.
func (s *Security) CheckFirstLogin() error {
	// Nodes that begin together have the same settings, and all refuse what the founder would.
	if isNew := s.opts.Secure || s.opts.Join && s.opts.RequireSecure; isNew && !s.servesAdministrator() {
		return fmt.Errorf("the administrator of a secure cluster could not log in: listener %s needs the protocol SASL_SSL and, in sasl.enabled.mechanisms, SCRAM-SHA-512", s.opts.Sockets.Endpoints[0].Name)
	}
	return nil
}

// servesAdministrator reports whether the first listener takes the login of the administrator's file.
func (s *Security) servesAdministrator() bool {
	hasMechanism := slices.ContainsFunc(s.protections[0].Mechanisms, func(m sasl.Mechanism) bool { return m.Name() == sasl.ScramSHA512 })
	return s.opts.Sockets.Endpoints[0].Protocol == "SASL_SSL" && hasMechanism
}
