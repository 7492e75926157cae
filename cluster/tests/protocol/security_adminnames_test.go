package protocol

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"testing"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
)

// Prometheus and 'cluster bundle' reach the admin listener by its own address, or by the name that
// clients get. The certificate has both, and the listener asks for a login under both.
func TestTheAdminListenerAcceptsTheNodesNames(t *testing.T) {
	tier.NeedsLinux(t, "loopback addresses other than 127.0.0.1")
	dir := t.TempDir()
	n, err := cluster.Start(t.Context(), cluster.Config{Data: dir, Found: true, Secure: true, Settings: map[string]string{
		"listeners": "SASL_SSL://127.0.0.1:0", "advertised.listeners": "SASL_SSL://kafka-1.test:9092",
		"admin.listener": "127.0.0.2:0", "internal.listener": "127.0.0.1:0", "gossip.listener": "127.0.0.1:0",
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Stop(context.Background())
	authority, err := datadir.Authority(dir)
	roots := x509.NewCertPool()
	if err != nil || !roots.AppendCertsFromPEM(authority) {
		t.Fatalf("the directory has no CA (%v)", err)
	}
	for _, c := range []struct {
		serverName, host string
		want             int
	}{{"127.0.0.2", "127.0.0.2", 401}, {"kafka-1.test", "KAFKA-1.test:9644", 401}, {"localhost", "other.test", 403}} {
		request, _ := http.NewRequest(http.MethodGet, "https://"+n.Address().Admin+"/metrics", nil)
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
