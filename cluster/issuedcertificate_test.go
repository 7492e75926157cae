package cluster

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/internal/wallclock"
)

func TestTheIssuedCertificateIsRenewedByTheWallClock(t *testing.T) {
	const day = 24 * time.Hour
	issuedAt := time.Now()
	for step, want := range map[time.Duration]bool{0: false, -time.Second: false, 29 * day: false, 30 * day: true, 400 * day: true, -2 * time.Hour: true} {
		if got := isRenewalDue(issuedAt, wallclock.Step(issuedAt, step)); got != want {
			t.Errorf("after a step of the clock by %s: renewal due is %t, want %t", step, got, want)
		}
	}
	if wrong := time.Unix(60, 0); wrong.Add(authorityLifetime+clockLag(wrong)).Year() < 2045 {
		t.Error("an authority that is made in 1970 expires before 2045, want it to outlast the correction of the clock")
	}
}

// Prometheus and 'cluster bundle' reach the admin listener by its own address, or by the name that
// clients get. The certificate has both, and the listener serves both.
func TestTheAdminListenerAcceptsTheNodesNames(t *testing.T) {
	n, err := Start(t.Context(), Config{Data: t.TempDir(), Found: true, Secure: true, Settings: map[string]string{
		"listeners": "SASL_SSL://127.0.0.1:0", "advertised.listeners": "SASL_SSL://kafka-1.test:9092",
		"admin.listener": "127.0.0.2:0", "internal.listener": "127.0.0.1:0", "gossip.listener": "127.0.0.1:0",
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Stop(context.Background())
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(n.security.authority.CertificatePEM())
	for _, c := range []struct {
		serverName, host string
		want             int
	}{{"127.0.0.2", "127.0.0.2", 200}, {"kafka-1.test", "KAFKA-1.test:9644", 200}, {"localhost", "other.test", 403}} {
		request, _ := http.NewRequest(http.MethodGet, "https://"+n.Address().Admin+"/healthz", nil)
		request.Host = c.host
		transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots, ServerName: c.serverName}, DisableKeepAlives: true}
		response, err := transport.RoundTrip(request)
		if err != nil {
			t.Errorf("%s: %v", c.serverName, err)
			continue
		}
		response.Body.Close()
		if response.StatusCode != c.want {
			t.Errorf("host %s: got status %d, want %d", c.host, response.StatusCode, c.want)
		}
	}
}
