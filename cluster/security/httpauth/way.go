package httpauth

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"

	"github.com/kraftgo/kraftgo/cluster/security/sasl"
	"github.com/kraftgo/kraftgo/cluster/security/tlskeys"
)

// Way is one login that a door takes. At least one of its fields is set.
type Way struct {
	// Trust has the authorities of the certificate that the caller must show; nil: it needs none.
	Trust *tlskeys.ListenerKeys
	// Mechanism is PLAIN or OAUTHBEARER; nil: the certificate names the caller.
	Mechanism sasl.Mechanism
}

// byCertificate is the mechanism of a caller whose certificate names it.
const byCertificate = "SSL"

func (w Way) mechanismName() string {
	if w.Mechanism == nil {
		return byCertificate
	}
	return w.Mechanism.Name()
}

func hasCertificate(r *http.Request) bool { return r.TLS != nil && len(r.TLS.PeerCertificates) > 0 }

// checkCertificate does what the handshake of the way's listener would do. The door's own handshake
// cannot, since each listener may trust other authorities.
func (w Way) checkCertificate(r *http.Request) error {
	if w.Trust == nil {
		return nil
	}
	if !hasCertificate(r) {
		return errors.New("the caller has shown no certificate")
	}
	chain := r.TLS.PeerCertificates
	options := x509.VerifyOptions{Roots: w.Trust.Config().ClientCAs, Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}
	for _, c := range chain[1:] {
		options.Intermediates.AddCert(c)
	}
	if _, err := chain[0].Verify(options); err != nil {
		return fmt.Errorf("the caller's certificate (%.100s) is refused: %w", chain[0].Subject, err)
	}
	return nil
}

// AskForCertificates returns a configuration of TLS that asks callers for a certificate, if a way needs one.
func (d *Authenticator) AskForCertificates(own *tls.Config) *tls.Config {
	if own.ClientAuth == tls.RequireAndVerifyClientCert {
		return own
	}
	c := own.Clone()
	for _, w := range d.Ways {
		switch {
		case w.Trust == nil:
		case c.ClientAuth != tls.RequestClientCert:
			c.ClientAuth = tls.RequestClientCert
			c.ClientCAs = w.Trust.Config().ClientCAs // clients choose their certificate by these names
			c.SessionTicketsDisabled = true
		case !c.ClientCAs.Equal(w.Trust.Config().ClientCAs):
			c.ClientCAs = nil // the names of one listener would make the other's clients send nothing
		}
	}
	return c
}
