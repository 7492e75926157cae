package tlskeys

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"strings"
	"time"
)

// clockSkew is how long a new certificate has been valid already when it is issued. For example, a
// certificate that is issued at 12:00 is valid from 11:00. So machines whose clocks are slow accept
// it.
const clockSkew = time.Hour

// authorityName begins the name of each authority that NewAuthority makes.
const authorityName = "kraftgo CA "

// Authority issues certificates for the nodes and users of a cluster.
type Authority struct{ certificate tls.Certificate }

// Certificate is a certificate with its private key, an ECDSA key on the curve P-256.
type Certificate struct {
	name      string
	leaf      *x509.Certificate
	pkcs8     []byte
	authority *x509.Certificate
}

// NewAuthority returns an authority with a new key.
func NewAuthority(lifetime time.Duration) (*Authority, error) {
	now := time.Now()
	template := &x509.Certificate{
		// While one authority replaces another, a trust store has the certificates of both. The
		// date distinguishes their names.
		Subject:               pkix.Name{CommonName: authorityName + now.UTC().Format(time.DateOnly)},
		NotAfter:              now.Add(lifetime),
		KeyUsage:              x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
		BasicConstraintsValid: true, IsCA: true, MaxPathLenZero: true,
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	// Clients keep this certificate for years. It must stay valid if the clock of this machine is
	// ahead now, and is corrected later.
	template.NotBefore = time.Unix(0, 0)
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	leaf, err := x509.ParseCertificate(der)
	return &Authority{tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}}, err
}

// ReadAuthority returns the authority that has the given certificate and private key. Both are in
// PEM. It returns an error if the certificate is not valid now.
func ReadAuthority(certificate, key []byte) (*Authority, error) {
	s, err := readStore(JoinPEM(key, certificate), "", "")
	if err != nil {
		return nil, err
	}
	if len(s.keys) != 1 {
		return nil, fmt.Errorf("it has %d private keys, want 1", len(s.keys))
	}
	pair, err := s.keys[0].pair()
	if err != nil {
		return nil, err
	}
	if !pair.Leaf.IsCA {
		return nil, errors.New("its certificate is not that of a CA")
	}
	// No client would accept what a corrupt authority issues. Only our own are known to have signed themselves.
	leaf := pair.Leaf
	if isOwnAuthority(leaf) && leaf.CheckSignature(leaf.SignatureAlgorithm, leaf.RawTBSCertificate, leaf.Signature) != nil {
		return nil, errors.New("its certificate is corrupt: it does not match its own signature")
	}
	if fault := validityFault(pair.Leaf, time.Now()); fault != "" {
		return nil, errors.New("its certificate " + fault)
	}
	return &Authority{*pair}, nil
}

// isOwnAuthority reports whether NewAuthority has made a certificate, even if one of its names is corrupt.
// An operator's intermediate CA may have the same name, but then names the key that has signed it.
func isOwnAuthority(c *x509.Certificate) bool {
	isOwnName := func(name pkix.Name) bool {
		date, hasPrefix := strings.CutPrefix(name.CommonName, authorityName)
		_, err := time.Parse(time.DateOnly, date)
		return hasPrefix && err == nil
	}
	return len(c.AuthorityKeyId) == 0 && (isOwnName(c.Subject) || isOwnName(c.Issuer))
}

// CertificatePEM returns the authority's certificate, which every node and client must trust.
func (a *Authority) CertificatePEM() []byte { return certificatePEM(a.certificate.Leaf) }

// ChainPEM returns the certificates that a server shows after one that this authority has issued.
// These are none if the authority has signed its own certificate.
func (a *Authority) ChainPEM() (text []byte) {
	if leaf := a.certificate.Leaf; bytes.Equal(leaf.RawIssuer, leaf.RawSubject) {
		return nil
	}
	for _, der := range a.certificate.Certificate {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
	}
	return text
}

// KeyPEM returns the authority's private key.
func (a *Authority) KeyPEM() ([]byte, error) {
	pkcs8, err := x509.MarshalPKCS8PrivateKey(a.certificate.PrivateKey)
	return keyPEM(pkcs8), err
}

func certificatePEM(c *x509.Certificate) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})
}

func keyPEM(pkcs8 []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: pkcs8})
}

var hostName = regexp.MustCompile(`^(\*\.)?[A-Za-z0-9_]([A-Za-z0-9_-]*[A-Za-z0-9_])?(\.[A-Za-z0-9_]([A-Za-z0-9_-]*[A-Za-z0-9_])?)*\.?$`)

// Expires returns when the authority's certificate expires, and with it all that it has issued.
func (a *Authority) Expires() time.Time { return a.certificate.Leaf.NotAfter }

// IssueNode issues a certificate for a node. The parameter hosts has the DNS names and IP addresses
// under which the node is reached as a server. The node can also use the certificate as a client of
// other nodes.
func (a *Authority) IssueNode(name string, hosts []string, lifetime time.Duration) (*Certificate, error) {
	template := &x509.Certificate{ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}}
	for _, host := range hosts {
		if address, err := netip.ParseAddr(host); err == nil && address.Zone() == "" {
			template.IPAddresses = append(template.IPAddresses, address.AsSlice())
		} else if len(host) <= 253 && hostName.MatchString(host) {
			template.DNSNames = append(template.DNSNames, host)
		} else {
			return nil, fmt.Errorf("%q is neither a DNS name nor an IP address; give it without a port", host)
		}
	}
	return a.issue(name, template, lifetime)
}

// IssueUser issues a certificate for a client, whose principal is User:CN=NAME.
func (a *Authority) IssueUser(name string, lifetime time.Duration) (*Certificate, error) {
	return a.issue(name, &x509.Certificate{ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}, lifetime)
}

// issue makes a new key, and signs a certificate for it. The certificate has the fields of
// template, and expires no later than the authority's certificate.
func (a *Authority) issue(name string, template *x509.Certificate, lifetime time.Duration) (*Certificate, error) {
	authority, now := a.certificate.Leaf, time.Now()
	template.Subject = pkix.Name{CommonName: name}
	template.NotBefore, template.NotAfter = now.Add(-clockSkew), now.Add(lifetime)
	if template.NotAfter.After(authority.NotAfter) {
		template.NotAfter = authority.NotAfter
	}
	template.KeyUsage = x509.KeyUsageDigitalSignature
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	der, err := x509.CreateCertificate(rand.Reader, template, authority, key.Public(), a.certificate.PrivateKey)
	if err != nil {
		return nil, err
	}
	out := &Certificate{name: name, authority: authority}
	if out.pkcs8, err = x509.MarshalPKCS8PrivateKey(key); err != nil {
		return nil, err
	}
	out.leaf, err = x509.ParseCertificate(der)
	return out, err
}

// PEM returns the key and the certificate in PEM, as the content of a file for
// ssl.keystore.location.
func (c *Certificate) PEM() []byte { return append(keyPEM(c.pkcs8), certificatePEM(c.leaf)...) }

// PKCS12 returns a file for Java that is a key store and a trust store in one.
func (c *Certificate) PKCS12(password string) ([]byte, error) {
	return writePKCS12(c.name, c.pkcs8, c.leaf, c.authority, password)
}

// NotAfter returns when the certificate expires.
func (c *Certificate) NotAfter() time.Time { return c.leaf.NotAfter }

// Principal returns the distinguished name, which is the user's name in ACLs.
func (c *Certificate) Principal() string { return DistinguishedName(c.leaf.RawSubject) }
