package main

import (
	"path/filepath"
	"strings"
	"testing"
)

// withExpiringCertificate returns the settings of a node with a second listener, whose certificate
// is valid for a day.
func withExpiringCertificate(t *testing.T) map[string]string {
	dir := t.TempDir()
	must(t, "", "cert", "ca", "--out", dir)
	must(t, "", "cert", "node", "localhost", "--days", "1", "--ca", dir)
	return map[string]string{"listeners": "PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0", "ssl.keystore.location": filepath.Join(dir, "localhost.pem")}
}

func TestHealthNamesACertificateThatExpiresSoon(t *testing.T) {
	startBroker(t, withExpiringCertificate(t))
	if got, want := must(t, "", "cluster", "health"), `"CN=localhost" of listener SSL on broker 1 expires on`; !strings.Contains(got, want) {
		t.Errorf("got %q, want a note with %q", got, want)
	}
}
