package protocol

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// startSecureNode starts a node of a secure cluster. Its ports are free ones.
func startSecureNode(t *testing.T, c cluster.Config) *cluster.Node {
	t.Helper()
	c.Settings = map[string]string{"listeners": "127.0.0.1:0", "internal.listener": "127.0.0.1:0", "gossip.listener": "127.0.0.1:0", "admin.listener": "127.0.0.1:0"}
	n, err := cluster.Start(nodetest.Context(t), c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { nodetest.StopNode(t, n) })
	return n
}

// A cluster that is founded with Secure serves only clients that log in over TLS. With the file
// that the founder wrote, the administrator can log in to every node. Another node needs the token
// to join.
func TestASecureCluster(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	first := startSecureNode(t, cluster.Config{Data: dir, Found: true, Secure: true})
	token, err := datadir.MakeToken(dir, nil)
	if err != nil {
		t.Fatal(err)
	}
	join := cluster.Config{Join: true, Seeds: token.Seeds, Secret: token.Secret, Authority: token.Authority}
	join.Data = t.TempDir()
	second := startSecureNode(t, join)

	name := filepath.Join(dir, datadir.AdminPropertiesName)
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(name); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the administrator's file has mode %v (%v), want 0600", info.Mode(), err)
	}
	properties, err := config.ParseProperties(text)
	if err != nil {
		t.Fatal(err)
	}
	if module, _, _ := strings.Cut(properties["sasl.jaas.config"], " "); module != "org.apache.kafka.common.security.scram.ScramLoginModule" {
		t.Errorf("the administrator's file names the login module %s, want the class that Kafka's tools have", module)
	}
	password := regexp.MustCompile(`password="([^"]+)"`).FindStringSubmatch(properties["sasl.jaas.config"])[1]
	trusted := x509.NewCertPool()
	if !trusted.AppendCertsFromPEM([]byte(properties["ssl.truststore.certificates"])) {
		t.Fatalf("no certificate in %q", properties["ssl.truststore.certificates"])
	}
	login := []kgo.Opt{kgo.DialTLSConfig(&tls.Config{RootCAs: trusted}), kgo.SASL(scram.Auth{User: "admin", Pass: password}.AsSha512Mechanism())}
	for _, n := range []*cluster.Node{first, second} {
		admin := kadm.NewClient(nodetest.ManualClient(t, []string{n.Address().Client}, login...))
		wait.Until(t, "the administrator sees both brokers", func() bool {
			brokers, err := admin.ListBrokers(nodetest.Context(t))
			return err == nil && len(brokers) == 2
		})
	}
	plain := nodetest.ManualClient(t, []string{first.Address().Client}, kgo.RequestRetries(0))
	if err := plain.Ping(nodetest.Context(t)); err == nil {
		t.Error("a client without TLS and login is served, want an error")
	}

	// The admin listener speaks HTTPS, and asks for the same login. A user needs the right to
	// describe the cluster.
	users := kadm.NewClient(nodetest.ManualClient(t, []string{first.Address().Client}, login...))
	if _, err := users.AlterUserSCRAMs(nodetest.Context(t), nil, []kadm.UpsertSCRAM{{User: "alice", Mechanism: kadm.ScramSha512, Iterations: 4096, Password: "of alice"}}); err != nil {
		t.Fatal(err)
	}
	browser := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: trusted}}}
	defer browser.CloseIdleConnections()
	for _, c := range []struct {
		path, user, password string
		status               int
	}{
		{"/healthz", "", "", 200},
		{"/metrics", "", "", 401},
		{"/metrics", "admin", "guessed", 401},
		{"/metrics", "nobody", password, 401},
		{"/metrics", "alice", "of alice", 401},
		{"/metrics", "admin", password, 200},
		{"/debug/metadata", "", "", 401},
	} {
		request, err := http.NewRequestWithContext(nodetest.Context(t), http.MethodGet, "https://"+first.Address().Admin+c.path, nil)
		if err != nil {
			t.Fatal(err)
		}
		if c.user != "" {
			request.SetBasicAuth(c.user, c.password)
		}
		response, err := browser.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(response.Body)
		response.Body.Close()
		if response.StatusCode != c.status || c.user == "alice" && !strings.Contains(string(body), "may not describe") {
			t.Errorf("GET %s as %q: status %d (%s), want %d", c.path, c.user, response.StatusCode, body, c.status)
		}
	}

	nodetest.WantStartError(t, cluster.Config{Data: t.TempDir(), Found: true, Secure: true, Settings: map[string]string{"sasl.enabled.mechanisms": "PLAIN"}}, "administrator", "SCRAM-SHA-512")

	// Without the authority, a joining node has no certificate, and so no listener that the clients
	// of a secure cluster can use. The controller refuses such a node.
	join.Data, join.Authority = t.TempDir(), nil
	join.Settings = nodetest.LoopbackSettings()
	nodetest.WantStartError(t, join, "created with --secure", "kraftgo cluster token")
}

// If the founding of a secure cluster was interrupted, a later start without Secure fails.
// Otherwise the new cluster in that directory would be open to every client.
func TestAnInterruptedSecureFoundingStaysSecure(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	n, err := cluster.Start(nodetest.Context(t), cluster.Config{Data: dir, Found: true, Secure: true, Settings: nodetest.LoopbackSettings()})
	if err != nil {
		t.Fatal(err)
	}
	nodetest.StopNode(t, n)
	nodetest.EditMetaJSON(t, dir, func(m map[string]any) { m["founded"] = false })
	nodetest.WantStartError(t, cluster.Config{Data: dir, Found: true}, "half-created", "init --secure")
	if err := os.Remove(filepath.Join(dir, "meta.json")); err != nil {
		t.Fatal(err)
	}
	if err := os.RemoveAll(filepath.Join(dir, "metadata")); err != nil {
		t.Fatal(err)
	}
	nodetest.WantStartError(t, cluster.Config{Data: dir, Found: true}, "secure cluster whose creation was interrupted")
}

// The admin listener on a loopback address serves only requests whose Host header names this
// machine. This keeps out web pages that are open in a browser on this machine: they could make the
// browser send requests to the listener (DNS rebinding), but the Host header of these requests
// names the host of the page.
func TestTheAdminListenerChecksTheHost(t *testing.T) {
	t.Parallel()
	n, err := nodetest.StartNode(t.TempDir(), true, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer nodetest.StopNode(t, n)
	for host, want := range map[string]int{"": 200, "localhost:9644": 200, "[::1]:9644": 200, "attacker.example:9644": 403} {
		request, err := http.NewRequestWithContext(nodetest.Context(t), http.MethodGet, "http://"+n.Address().Admin+"/metrics", nil)
		if err != nil {
			t.Fatal(err)
		}
		request.Host = host
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(response.Body)
		response.Body.Close()
		if response.StatusCode != want || want == 403 && !strings.Contains(string(body), "localhost") {
			t.Errorf("host %q: status %d (%.100s), want %d", host, response.StatusCode, body, want)
		}
	}
}
