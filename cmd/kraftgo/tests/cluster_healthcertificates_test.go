package tests

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

// withExpiringCertificate returns the settings of a node with a second listener, whose certificate
// is valid for a day.
func withExpiringCertificate(t *testing.T, sh *commandtest.Shell) map[string]string {
	dir := t.TempDir()
	sh.Must(t, "", "cert", "ca", "--out", dir)
	sh.Must(t, "", "cert", "node", "localhost", "--days", "1", "--ca", dir)
	return map[string]string{"listeners": "PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0", "ssl.keystore.location": filepath.Join(dir, "localhost.pem")}
}

func TestHealthNamesACertificateThatExpiresSoon(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, withExpiringCertificate(t, sh))
	if got, want := sh.Must(t, "", "cluster", "health"), `"CN=localhost" of listener SSL on broker 1 expires on`; !strings.Contains(got, want) {
		t.Errorf("got %q, want a note with %q", got, want)
	}
}
