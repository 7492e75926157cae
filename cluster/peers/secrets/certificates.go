package secrets

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"time"
)

const (
	// protocolPrefix is the first part of the name of the application protocol. The ID of a secret
	// is the second part.
	protocolPrefix = "kraftgo/"
	// NodeName is the host name in the certificate of every node, so a certificate does not say
	// which node has sent it. The nodes identify themselves after the TLS handshake, in the
	// handshake of package rpc.
	NodeName = "node.kraftgo.internal"
	// Two nodes can always connect if their clocks differ by at most maxClockSkew.
	maxClockSkew = 24 * time.Hour
	// renewAfter is how long a node uses a certificate before it issues a new one.
	renewAfter = 24 * time.Hour
)

// key is a secret, with what this node derives from it.
type key struct {
	secret    []byte
	protocol  string             // the application protocol that stands for the secret
	authority *x509.Certificate  // the same on every node that knows the secret
	signer    ed25519.PrivateKey // of the authority

	certificate *tls.Certificate // of this node; nil: none was needed yet
	issuedAt    time.Time        // by the wall clock alone, as the times in the certificate
}

func newKey(secret []byte) *key {
	k := &key{secret: secret, protocol: protocolPrefix + ID(secret)}
	k.signer = ed25519.NewKeyFromSeed(Derive(secret, "kraftgo node authority"))
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: k.protocol},
		NotBefore: time.Unix(0, 0), NotAfter: time.Date(9999, 12, 31, 0, 0, 0, 0, time.UTC),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	k.authority = sign(template, template, k.signer.Public(), k.signer)
	return k
}

// sign returns a certificate. The parameter signer is the key that signs it. Signing can only fail
// if the template is wrong.
func sign(template, parent *x509.Certificate, public any, signer ed25519.PrivateKey) *x509.Certificate {
	der, err := x509.CreateCertificate(rand.Reader, template, parent, public, signer)
	if err != nil {
		panic("secrets: sign a certificate: " + err.Error())
	}
	c, err := x509.ParseCertificate(der)
	if err != nil {
		panic("secrets: read a new certificate: " + err.Error())
	}
	return c
}

// currentCertificate returns this node's certificate, after issuing a new one if there is none or
// it is too old. Ring.mu must be locked.
func (k *key) currentCertificate(now time.Time) *tls.Certificate {
	// The monotonic clock stands still during a suspend, and does not follow a correction of the
	// time. Round removes its reading.
	now = now.Round(0)
	if k.certificate != nil && now.Sub(k.issuedAt).Abs() < renewAfter {
		return k.certificate
	}
	public, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		panic("secrets: no random bytes: " + err.Error())
	}
	leaf := sign(&x509.Certificate{
		SerialNumber: big.NewInt(now.UnixNano()), Subject: pkix.Name{CommonName: NodeName}, DNSNames: []string{NodeName},
		NotBefore: now.Add(-maxClockSkew), NotAfter: now.Add(renewAfter + maxClockSkew),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}, k.authority, public, k.signer)
	k.certificate, k.issuedAt = &tls.Certificate{Certificate: [][]byte{leaf.Raw}, PrivateKey: private, Leaf: leaf}, now
	return k.certificate
}

// ServerConfig returns the TLS configuration of the side that accepts a connection. Each handshake
// uses the secrets and certificates that the ring has at that time.
//
// The accepting side chooses a secret that both sides know. It then requests a certificate that is
// derived from this secret. So the two sides need not have their secrets in the same order.
func (r *Ring) ServerConfig() *tls.Config {
	return &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		r.mu.Lock()
		defer r.mu.Unlock()
		for _, k := range r.keys {
			if slices.Contains(hello.SupportedProtos, k.protocol) {
				c := r.configLocked([]*key{k})
				c.ClientAuth = tls.RequireAndVerifyClientCert
				return c, nil
			}
		}
		c := r.configLocked(r.keys) // the handshake fails with the alert for no common protocol
		return c, nil
	}}
}

// ClientConfig returns the TLS configuration of the side that dials. It has the present secrets and
// certificates, so each connection needs a new configuration.
func (r *Ring) ClientConfig() *tls.Config {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.configLocked(r.keys)
	c.ServerName = NodeName
	return c
}

// configLocked returns a configuration with the given secrets, and with the settings that are the
// same on both sides.
func (r *Ring) configLocked(keys []*key) *tls.Config {
	authorities := x509.NewCertPool()
	c := &tls.Config{
		MinVersion: tls.VersionTLS13, RootCAs: authorities, ClientCAs: authorities, Time: r.now,
		// A resumed session would not prove that the other side still knows the secret.
		SessionTicketsDisabled: true,
		// By default, the first TLS records of a connection are small. The same data costs more CPU
		// time in small records than in large ones.
		DynamicRecordSizingDisabled: true,
	}
	for _, k := range keys {
		authorities.AddCert(k.authority)
		c.Certificates = append(c.Certificates, *k.currentCertificate(r.now()))
		c.NextProtos = append(c.NextProtos, k.protocol)
	}
	return c
}

// Negotiated returns the secret on which both sides of a connection have agreed. It returns an
// error if the other side has not proved that it knows that secret.
func (r *Ring) Negotiated(s tls.ConnectionState) ([]byte, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, k := range r.keys {
		if k.protocol != s.NegotiatedProtocol {
			continue
		}
		if len(s.PeerCertificates) == 0 {
			return nil, errors.New("the other side has shown no certificate")
		}
		// Package tls accepts a certificate that is derived from any secret in the ring.
		if err := s.PeerCertificates[0].CheckSignatureFrom(k.authority); err != nil {
			return nil, fmt.Errorf("the other side's certificate is not derived from the secret that the connection names: %w", err)
		}
		return k.secret, nil
	}
	return nil, errors.New("this node has removed the secret of this connection meanwhile")
}
