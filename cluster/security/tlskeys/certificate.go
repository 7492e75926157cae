package tlskeys

import (
	"bytes"
	"crypto/x509"
	"encoding/asn1"
	"errors"
	"fmt"
	"slices"
	"time"
)

// certificateOutline has the fields of a certificate that are needed to put it into a chain.
type certificateOutline struct {
	Signed struct {
		Version                   int `asn1:"optional,explicit,default:0,tag:0"`
		Serial, Algorithm, Issuer asn1.RawValue
		Validity                  struct{ NotBefore, NotAfter time.Time }
		Subject, PublicKey        asn1.RawValue
	}
}

// parseCertificate parses a certificate. Package x509 refuses some that Java reads, such as those
// with a Brainpool key or a malformed URI. One of them must not make a whole store unusable, and a
// listener can show it to its clients. So for these, the result has only names, times and the
// public key: see isPartial.
func parseCertificate(der []byte) (*x509.Certificate, error) {
	c, err := x509.ParseCertificate(der)
	if err == nil {
		return c, nil
	}
	var outline certificateOutline
	if unmarshal(der, &outline) != nil {
		return nil, fmt.Errorf("it has a corrupt certificate: %w", err)
	}
	s := &outline.Signed
	c = &x509.Certificate{Raw: der, RawIssuer: s.Issuer.FullBytes, RawSubject: s.Subject.FullBytes, NotBefore: s.Validity.NotBefore, NotAfter: s.Validity.NotAfter}
	// With an error, the key may be a typed nil pointer, with which a comparison would panic.
	if key, err := x509.ParsePKIXPublicKey(s.PublicKey.FullBytes); err == nil {
		c.PublicKey = key
	}
	return c, nil
}

// isPartial reports whether package x509 has refused a certificate of parseCertificate. Nothing can
// be verified with such a certificate.
func isPartial(c *x509.Certificate) bool { return c.RawTBSCertificate == nil }

// parseTrustedCertificate parses OpenSSL's TRUSTED CERTIFICATE, which is a certificate followed by
// the purposes for which it is trusted or rejected.
func parseTrustedCertificate(der []byte) (c *x509.Certificate, isRejected bool, err error) {
	var certificate asn1.RawValue
	var purposes struct {
		Trusted  []asn1.ObjectIdentifier `asn1:"optional"`
		Rejected []asn1.ObjectIdentifier `asn1:"optional,tag:0"`
	}
	rest, err := asn1.Unmarshal(der, &certificate)
	if err == nil && len(rest) > 0 {
		_, err = asn1.Unmarshal(rest, &purposes)
	}
	if err != nil {
		return nil, false, fmt.Errorf("it has a corrupt certificate: %w", err)
	}
	c, err = parseCertificate(certificate.FullBytes)
	isForOthers := len(purposes.Trusted) > 0 && !slices.ContainsFunc(purposes.Trusted, func(id asn1.ObjectIdentifier) bool { return slices.Contains(tlsPurposes, id.String()) })
	return c, len(purposes.Rejected) > 0 || isForOthers, err
}

// tlsPurposes are the object identifiers of serverAuth, clientAuth and anyExtendedKeyUsage.
var tlsPurposes = []string{"1.3.6.1.5.5.7.3.1", "1.3.6.1.5.5.7.3.2", "2.5.29.37.0"}

// mayHaveIssued reports whether parent is the issuer of c, as far as this program can tell. If it
// cannot check the signature, the name decides: the other side of a connection may be able to.
func mayHaveIssued(parent, c *x509.Certificate) bool {
	if !bytes.Equal(c.RawIssuer, parent.RawSubject) {
		return false
	}
	if isPartial(c) || isPartial(parent) || parent.PublicKey == nil {
		return true
	}
	err := parent.CheckSignature(c.SignatureAlgorithm, c.RawTBSCertificate, c.Signature)
	return err == nil || errors.Is(err, x509.ErrUnsupportedAlgorithm) || errors.As(err, new(x509.InsecureAlgorithmError))
}

// chainOf returns leaf and its issuers among the candidates, in order, and without the root.
func chainOf(leaf *x509.Certificate, candidates []*x509.Certificate) []*x509.Certificate {
	chain := []*x509.Certificate{leaf}
	for {
		next := slices.IndexFunc(candidates, func(parent *x509.Certificate) bool {
			return mayHaveIssued(parent, chain[len(chain)-1]) && !mayHaveIssued(parent, parent) && !slices.ContainsFunc(chain, parent.Equal)
		})
		if next < 0 {
			return chain
		}
		chain = append(chain, candidates[next])
	}
}
