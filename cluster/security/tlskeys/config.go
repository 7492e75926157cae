package tlskeys

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"
)

// storeFile is the result of reading the file of a key store or trust store.
type storeFile struct {
	data []byte
	mode fs.FileMode
	err  error // why the file could not be read
}

func readFile(name string) storeFile {
	f, err := os.Open(name)
	if err != nil {
		return storeFile{err: err}
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return storeFile{err: err}
	}
	data, err := io.ReadAll(io.LimitReader(f, maxStoreBytes+1))
	if err == nil && len(data) > maxStoreBytes {
		err = fmt.Errorf("%s has more than %d bytes, too many for a store of keys", name, maxStoreBytes)
	}
	return storeFile{data, info.Mode(), err}
}

// configBuilder builds a TLS configuration from settings.
type configBuilder struct {
	settings Settings
	// read returns the content of a file. A [ListenerKeys] reads its files itself, to find out
	// whether they have changed. So it sets read to a function that returns the content it already
	// has.
	read  func(name string) storeFile
	now   time.Time
	notes []string // the warnings for the operator or user
}

func (b *configBuilder) note(format string, args ...any) {
	b.notes = append(b.notes, fmt.Sprintf(format, args...))
}

// ClientConfig returns the configuration of a client, and notes, which are warnings for its user.
// Without a trust store, the client trusts the authorities that the machine trusts.
func ClientConfig(s Settings) (config *tls.Config, notes []string, err error) {
	b := &configBuilder{settings: s, read: readFile, now: time.Now()}
	config, err = b.clientConfig()
	return config, b.notes, err
}

// TrustedPEM returns the certificates of a client's trust store in PEM, or nil if it has none.
func TrustedPEM(s Settings) (text []byte, err error) {
	trusted, err := (&configBuilder{settings: s, read: readFile, now: time.Now()}).trustStore()
	for _, c := range trusted {
		text = append(text, certificatePEM(c)...)
	}
	return text, err
}

func (b *configBuilder) clientConfig() (*tls.Config, error) {
	c, pairs, err := b.commonConfig()
	if err != nil {
		return nil, err
	}
	c.RootCAs = c.ClientCAs
	c.ClientCAs = nil
	for _, pair := range pairs {
		if fault := validityFault(pair.Leaf, b.now); fault != "" {
			b.note("the certificate in %s %s: brokers will refuse it", b.keySetting(), fault)
		}
	}
	// Other settings have their default value if they are missing or empty. But if this setting is
	// empty, the host name is not checked. It has its default value only if it is missing.
	switch algorithm, given := b.settings["ssl.endpoint.identification.algorithm"]; {
	case !given || strings.EqualFold(algorithm, "https"):
	case algorithm == "":
		roots := c.RootCAs
		c.InsecureSkipVerify = true // skips the check of the host name; VerifyConnection verifies the chain
		c.VerifyConnection = func(state tls.ConnectionState) error { return verifyChain(state, roots, "") }
	default:
		return nil, fmt.Errorf("ssl.endpoint.identification.algorithm=%s: want https, or nothing", algorithm)
	}
	return c, nil
}

// verifyChain verifies the server's certificate chain, and the host name unless it is "". If roots
// is nil, the machine's authorities are trusted.
func verifyChain(state tls.ConnectionState, roots *x509.CertPool, host string) error {
	options := x509.VerifyOptions{DNSName: host, Roots: roots, Intermediates: x509.NewCertPool()}
	for _, c := range state.PeerCertificates[1:] {
		options.Intermediates.AddCert(c)
	}
	_, err := state.PeerCertificates[0].Verify(options)
	return err
}

// clientAuth has the values of ssl.client.auth. With the value "requested", a client may connect
// without a certificate, but a certificate that it sends must be trusted.
var clientAuth = map[string]tls.ClientAuthType{
	"none": tls.NoClientCert, "requested": tls.VerifyClientCertIfGiven, "required": tls.RequireAndVerifyClientCert,
}

func (b *configBuilder) serverConfig() (*tls.Config, error) {
	c, pairs, err := b.commonConfig()
	if err != nil {
		return nil, err
	}
	if len(pairs) == 0 {
		return nil, errors.New("ssl.keystore.location is missing: a listener with TLS needs a private key and its certificate; 'kraftgo cert' makes them")
	}
	for _, pair := range pairs {
		if fault := validityFault(pair.Leaf, b.now); fault != "" {
			return nil, fmt.Errorf("the certificate in %s %s; replace it, or set the machine's clock", b.keySetting(), fault)
		}
		if !isPartial(pair.Leaf) && len(pair.Leaf.DNSNames) == 0 && len(pair.Leaf.IPAddresses) == 0 {
			b.note("the certificate in %s has no subject alternative name, without which many clients refuse it", b.keySetting())
		}
	}
	auth := b.settings.value("ssl.client.auth")
	var known bool
	if c.ClientAuth, known = clientAuth[strings.ToLower(auth)]; !known {
		return nil, fmt.Errorf("ssl.client.auth=%s: want none, requested or required", auth)
	}
	if c.ClientAuth != tls.NoClientCert && c.ClientCAs == nil {
		return nil, fmt.Errorf("ssl.client.auth=%s needs ssl.truststore.location: otherwise a certificate of any public CA would do", auth)
	}
	// Otherwise a connection would begin with small TLS records, which take more writes.
	c.DynamicRecordSizingDisabled = true
	return c, nil
}

// commonConfig returns a configuration with the settings that servers and clients share, and the
// pairs of keys and certificates in the key store. The trusted certificates are in ClientCAs.
func (b *configBuilder) commonConfig() (*tls.Config, []*tls.Certificate, error) {
	c := &tls.Config{}
	for _, set := range []func(*tls.Config) ([]string, error){b.settings.setVersions, b.settings.setCiphers} {
		notes, err := set(c)
		if err != nil {
			return nil, nil, err
		}
		b.notes = append(b.notes, notes...)
	}
	trusted, err := b.trustStore()
	if err != nil {
		return nil, nil, err
	}
	if trusted != nil {
		c.ClientCAs = x509.NewCertPool()
		for _, authority := range trusted {
			c.ClientCAs.AddCert(authority)
		}
	}
	pairs, err := b.keyStore()
	for _, pair := range pairs {
		c.Certificates = append(c.Certificates, *pair)
	}
	return c, pairs, err
}

// keySetting returns the name of the setting that has the certificate of the private key. If the
// certificate is in a file, the result has the file's name, too: ssl.keystore.location=FILE.
func (b *configBuilder) keySetting() string {
	if b.settings["ssl.keystore.key"] != "" {
		return "ssl.keystore.certificate.chain"
	}
	return "ssl.keystore.location=" + b.settings["ssl.keystore.location"]
}

// keyStore returns the private keys in the key store, with their certificate chains. Without a key
// store it returns nil.
func (b *configBuilder) keyStore() ([]*tls.Certificate, error) {
	key, chain, location := b.settings["ssl.keystore.key"], b.settings["ssl.keystore.certificate.chain"], b.settings["ssl.keystore.location"]
	var content []byte
	switch {
	case key == "" && chain == "" && location == "":
		return nil, nil
	case key == "" && chain != "":
		return nil, errors.New("ssl.keystore.key is missing beside ssl.keystore.certificate.chain")
	case key != "" && chain == "":
		return nil, errors.New("ssl.keystore.certificate.chain is missing beside ssl.keystore.key")
	case key != "" && location != "":
		return nil, errors.New("ssl.keystore.location and ssl.keystore.key are both set; remove one")
	case key != "":
		content = append(append(pemLines(key), '\n'), pemLines(chain)...)
	default:
		file := b.read(location)
		if file.err != nil {
			return nil, fmt.Errorf("ssl.keystore.location: %w", file.err)
		}
		if file.mode.IsRegular() && file.mode&0o004 != 0 {
			b.note("every user of this machine can read the private key in %s; run 'chmod o-r' on it", location)
		}
		content = file.data
	}
	s, err := b.parseStore("ssl.keystore", content)
	if err != nil {
		return nil, err
	}
	if len(s.keys) == 0 {
		return nil, fmt.Errorf("%s has no private key; give the store that has both the private key and its certificate", b.keySetting())
	}
	var out []*tls.Certificate
	for _, entry := range s.keys {
		pair, err := entry.pair()
		if errors.Is(err, errKeyKind) {
			continue
		}
		if err != nil {
			return nil, b.explain("ssl.keystore", b.keySetting(), err)
		}
		out = append(out, pair)
	}
	if len(out) == 0 {
		return nil, fmt.Errorf("%s: %w", b.keySetting(), errKeyKind)
	}
	if len(out) < len(s.keys) {
		b.note("%s: %d of its %d private keys are left out, since they are not RSA, ECDSA or Ed25519 keys", b.keySetting(), len(s.keys)-len(out), len(s.keys))
	}
	return out, nil
}

// trustStore returns the trusted certificates in the trust store. Without a trust store it returns
// nil.
func (b *configBuilder) trustStore() ([]*x509.Certificate, error) {
	source := "ssl.truststore.certificates"
	content := pemLines(b.settings[source])
	if location := b.settings["ssl.truststore.location"]; location != "" {
		if len(content) > 0 {
			return nil, errors.New("ssl.truststore.location and ssl.truststore.certificates are both set; remove one")
		}
		file := b.read(location)
		if file.err != nil {
			return nil, fmt.Errorf("ssl.truststore.location: %w", file.err)
		}
		source, content = "ssl.truststore.location="+location, file.data
	} else if len(content) == 0 {
		return nil, nil
	}
	s, err := b.parseStore("ssl.truststore", content)
	if err != nil {
		return nil, err
	}
	var unusable []string
	out := slices.DeleteFunc(s.trustedCertificates(), func(c *x509.Certificate) bool {
		if isPartial(c) {
			_, reason := x509.ParseCertificate(c.Raw)
			unusable = append(unusable, fmt.Sprintf("%s: the certificate %s is left out: %v", source, DistinguishedName(c.RawSubject), reason))
		}
		return isPartial(c)
	})
	if len(out) == 0 && len(unusable) > 0 {
		return nil, errors.New(unusable[0] + "; the store has no other certificate that can be used")
	}
	b.notes = append(b.notes, unusable...)
	if len(out) == 0 {
		return nil, fmt.Errorf("%s has no trusted certificate; import the CA's with 'keytool -importcert'", source)
	}
	for _, c := range out {
		if fault := validityFault(c, b.now); fault != "" {
			b.note("%s: the certificate %s %s", source, DistinguishedName(c.RawSubject), fault)
		}
	}
	return out, nil
}

// parseStore parses the content of a key store or trust store. The parameter prefix is the
// beginning of the names of its settings: ssl.keystore or ssl.truststore.
func (b *configBuilder) parseStore(prefix string, content []byte) (*store, error) {
	source, location := prefix+".certificates", b.settings[prefix+".location"]
	if prefix == "ssl.keystore" {
		source = b.keySetting()
	} else if location != "" {
		source = prefix + ".location=" + location
	}
	if location == "" && storeKind(content) != "PEM" {
		return nil, fmt.Errorf("%s holds no PEM certificate", source)
	}
	keyPassword := ""
	if prefix == "ssl.keystore" {
		keyPassword = b.settings["ssl.key.password"]
	}
	s, err := readStore(content, b.settings[prefix+".password"], keyPassword)
	if err != nil {
		return nil, b.explain(prefix, source, err)
	}
	for _, text := range s.leftOut {
		b.note("%s: %s", source, text)
	}
	if kind := b.settings[prefix+".type"]; kind != "" && location != "" && !strings.EqualFold(kind, s.kind) {
		b.note("%s is of type %s, not %s as %s.type says; the type in the setting is ignored", source, s.kind, kind, prefix)
	}
	return s, nil
}

// explain returns an error that names the setting which caused err, and how to correct it. The
// parameter prefix is the same as in parseStore, and source is the setting that the store comes
// from.
func (b *configBuilder) explain(prefix, source string, err error) error {
	switch {
	case errors.Is(err, errKeyPassword) && b.settings["ssl.key.password"] == "":
		return fmt.Errorf("%s: the private key has a password of its own; set ssl.key.password", source)
	case errors.Is(err, errKeyPassword):
		return fmt.Errorf("%s: ssl.key.password does not open the private key", source)
	case errors.Is(err, errPassword) && b.settings[prefix+".password"] == "":
		return fmt.Errorf("%s: the store has a password; set %s.password", source, prefix)
	case errors.Is(err, errPassword):
		return fmt.Errorf("%s: %s.password does not open the store", source, prefix)
	}
	return fmt.Errorf("%s: %w", source, err)
}

// validityFault returns why a certificate is not valid at the time now, or "" if it is valid.
func validityFault(c *x509.Certificate, now time.Time) string {
	switch {
	case now.After(c.NotAfter):
		return "has expired on " + c.NotAfter.UTC().Format(time.DateTime) + " UTC"
	case now.Before(c.NotBefore):
		return "is not valid before " + c.NotBefore.UTC().Format(time.DateTime) + " UTC"
	}
	return ""
}
