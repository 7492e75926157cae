package listen

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/host/socket"
)

// startTLS puts TLS over the connection. The reader goroutine makes the handshake.
func (c *Conn) startTLS() {
	c.belowTLS = &handshakeSocket{Conn: c.net, client: c}
	c.tls = socket.TLSServer(c.belowTLS, c.listener.opts.TLS())
	c.plainSocket = nil
	c.net = c.tls
}

// handshake makes the TLS handshake. If the client has a certificate, and the listener does not
// authenticate clients by SASL, the certificate gives the principal.
func (c *Conn) handshake() error {
	ctx, cancel := context.WithTimeout(c.ctx, c.listener.opts.SetupTimeout)
	defer cancel()
	if err := c.belowTLS.runHandshake(ctx); err != nil {
		var plain tls.RecordHeaderError
		switch {
		case errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET):
			return err // the client hung up, as the health checks of load balancers do
		case errors.Is(err, context.Canceled):
			return err // this node has closed the connection
		case errors.As(err, &plain) && beginsProxyHeader(plain.RecordHeader[:]):
			return &setupError{unexpectedProxyHeader}
		case errors.As(err, &plain) && plain.Conn != nil:
			return &setupError{"the client does not speak TLS, and this listener does: set security.protocol on the client"}
		case errors.Is(err, context.DeadlineExceeded):
			return &setupError{fmt.Sprintf("no TLS handshake within %s", c.listener.opts.SetupTimeout)}
		}
		return &setupError{handshakeFault(err)}
	}
	chain := c.tls.ConnectionState().PeerCertificates
	if len(chain) == 0 || c.authentication != nil {
		return nil // with SASL, the certificate only lets the client connect
	}
	principal := auth.User(chain[0].Subject.String())
	if principalOf := c.listener.opts.CertificatePrincipal; principalOf != nil {
		var err error
		if principal, err = principalOf(chain[0]); err != nil {
			return &setupError{err.Error()}
		}
	}
	c.SetIdentity(Identity{Principal: principal, Mechanism: "SSL"})
	return nil
}

// These are numbers in IANA's registry of TLS alerts: bad_record_mac, and all about certificates.
const alertBadRecordMAC = 20

var certificateAlerts = []tls.AlertError{42, 43, 44, 45, 46, 48, 111, 113, 114, 116}

// handshakeFault returns why a TLS handshake failed, and what an operator can do about it. The
// errors of the TLS library do not say whose certificate was refused.
func handshakeFault(err error) string {
	var unverified *tls.CertificateVerificationError
	if errors.As(err, &unverified) && len(unverified.UnverifiedCertificates) > 0 {
		return fmt.Sprintf("the client's certificate (%.100s) is refused: %v; ssl.truststore.location has the CAs that this listener trusts",
			unverified.UnverifiedCertificates[0].Subject, unverified.Err)
	}
	// A client reports with an alert why it ends the handshake. OpenSSL sends it before it begins
	// to encrypt, and the TLS library reports that as a damaged record.
	var alert *net.OpError
	if errors.As(err, &alert) && (socket.ReceivedAlert(err, certificateAlerts...) || socket.SentAlert(err, alertBadRecordMAC)) {
		return "the client refuses the certificate of this listener (" + alert.Err.Error() + "): it must trust the CA that issued the certificate, and connect by a name that the certificate has"
	}
	return "TLS handshake failed: " + err.Error()
}
