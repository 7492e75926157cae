package bundle

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/storage/base/requestlog"
)

// AdminLogin is the login for nodes whose admin listener asks for one. The user and the password
// are sent only over TLS.
type AdminLogin struct {
	TLS            *tls.Config // nil: Go's default, which trusts the authorities that this machine trusts
	User, Password string
}

// adminPaths are the paths that a bundle requests from each admin listener, with the names of the
// files for the responses. Profiles are served only to callers on the machine of the node.
var adminPaths = []struct {
	file, path string
	add        func(b *Bundle, name string, content []byte)
}{
	{"metrics.txt", "/metrics", (*Bundle).addMetrics},
	{"replicas.json", "/debug/replicas", (*Bundle).addData},
	{"metadata-hash.json", "/debug/metadata", (*Bundle).addData},
	{"goroutines.txt", "/debug/pprof/goroutine?debug=2", (*Bundle).addData},
	{"heap.pprof", "/debug/pprof/heap", (*Bundle).addBinary},
	{"cpu.pprof", "/debug/pprof/profile?seconds=3", (*Bundle).addBinary},
}

// maxAdminBytes bounds the response of an admin listener.
const maxAdminBytes = 64 << 20

// collect adds what the admin listener of a broker has, or why it is not reached.
func (l AdminLogin) collect(ctx context.Context, b *Bundle, broker *operate.Broker, settings map[string]string) {
	address, err := adminAddress(broker.Host, settings["admin.listener"])
	if err != nil {
		b.noteMissing(fmt.Sprintf("metrics and profiles of broker %d", broker.ID), err)
		return
	}
	scheme := "http"
	if settings["admin.security.protocol"] == "SASL_SSL" {
		scheme = "https"
	}
	transport := &http.Transport{TLSClientConfig: l.TLS, DialContext: (&net.Dialer{Timeout: 3 * time.Second}).DialContext}
	defer transport.CloseIdleConnections()
	client := &http.Client{Transport: requestlog.Transport(transport), CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	for _, p := range adminPaths {
		name := fmt.Sprintf("nodes/broker-%d/%s", broker.ID, p.file)
		content, err := l.get(ctx, client, scheme+"://"+address+p.path)
		if err != nil {
			b.noteMissing(name, err)
			continue
		}
		p.add(b, name, content)
	}
}

func (l AdminLogin) get(ctx context.Context, client *http.Client, url string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	if l.User != "" && request.URL.Scheme == "https" {
		request.SetBasicAuth(l.User, l.Password)
	}
	response, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	content, err := io.ReadAll(io.LimitReader(response.Body, maxAdminBytes))
	if err == nil && response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s answers %s: %s", url, response.Status, strings.TrimSpace(string(content[:min(len(content), 300)])))
	}
	return content, err
}

// adminAddress returns the address at which this machine reaches the admin listener of a broker.
// The parameter host is the broker's host, and listener is its value of admin.listener.
func adminAddress(host, listener string) (string, error) {
	if listener == "" {
		return "", errors.New("the broker has no admin listener, since it runs Apache Kafka, which serves metrics over JMX")
	}
	name, port, err := net.SplitHostPort(listener)
	if err != nil {
		return "", fmt.Errorf("admin.listener=%s: %w", listener, err)
	}
	ip := net.ParseIP(name)
	switch {
	case name == "" || ip != nil && ip.IsUnspecified():
		return net.JoinHostPort(host, port), nil
	case (name == "localhost" || ip != nil && ip.IsLoopback()) && !isThisMachine(host):
		return "", fmt.Errorf("admin.listener=%s is reached only from the broker's own machine: run the command on %s too", listener, host)
	}
	return listener, nil
}

// isThisMachine reports whether a host is this machine, by its addresses.
func isThisMachine(host string) bool {
	ips, err := net.LookupIP(host)
	if err != nil {
		return false
	}
	own, err := net.InterfaceAddrs()
	if err != nil {
		return false
	}
	for _, ip := range ips {
		if ip.IsLoopback() {
			return true
		}
		for _, a := range own {
			if n, ok := a.(*net.IPNet); ok && n.IP.Equal(ip) {
				return true
			}
		}
	}
	return false
}
