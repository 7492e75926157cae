package tlskeys

import (
	"crypto/tls"
	"crypto/x509"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
)

// The machine's authorities are trusted for the issuer although the client has a trust store, and
// only for the right name. A process reads them once, so the test runs in one of its own.
func TestTheMachinesAuthoritiesAreTrustedForTheIssuer(t *testing.T) {
	tier.NeedsLinux(t, "SSL_CERT_FILE")
	const marker = "TLSKEYS_TEST_CHILD"
	if os.Getenv(marker) == "" {
		child := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
		child.Env = append(os.Environ(), marker+"=1")
		if out, err := child.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		return
	}
	public := newAuthority(t)
	t.Setenv("SSL_CERT_FILE", writeFile(t, filepath.Join(t.TempDir(), "ca.pem"), public.CertificatePEM()))
	state := tls.ConnectionState{PeerCertificates: []*x509.Certificate{issueNode(t, public, "issuer").leaf}}
	forBrokers := Settings{"ssl.truststore.certificates": string(newAuthority(t).CertificatePEM()), "ssl.endpoint.identification.algorithm": ""}
	for host, want := range map[string]bool{"issuer": true, "other": false} {
		c, err := IssuerConfig(forBrokers, host)
		if err != nil {
			t.Fatal(err)
		}
		if err := c.VerifyConnection(state); (err == nil) != want {
			t.Errorf("the certificate of issuer at the host %s: got the error %v; want it accepted: %t", host, err, want)
		}
	}
}
