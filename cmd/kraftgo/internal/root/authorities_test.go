package root

import (
	"crypto/x509"
	"os"
	"os/exec"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
)

// The program knows public authorities on a system that has none. The test runs itself there, since
// a process reads them only once.
func TestPublicAuthoritiesWithoutASystemThatHasThem(t *testing.T) {
	tier.NeedsLinux(t, "SSL_CERT_FILE")
	tier.Second(t)
	t.Parallel()
	if os.Getenv("SSL_CERT_FILE") == os.DevNull {
		if pool, err := x509.SystemCertPool(); err != nil || pool.Equal(x509.NewCertPool()) {
			t.Fatalf("there is no CA (%v), want the built-in ones", err)
		}
		return
	}
	p := exec.Command(os.Args[0], "-test.run", "^"+t.Name()+"$")
	p.Env = append(os.Environ(), "SSL_CERT_FILE="+os.DevNull, "SSL_CERT_DIR="+t.TempDir())
	if out, err := p.CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}
