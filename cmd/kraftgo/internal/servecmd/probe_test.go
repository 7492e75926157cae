package servecmd

import (
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/http/httptest"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kraftgo/kraftgo/cluster/admin"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

// 'node probe' has the exit code 0 for yes and 2 for no, whether the admin listener speaks HTTP or
// HTTPS.
func TestProbe(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	secure := httptest.NewTLSServer(nil) // only for its certificate
	secure.Close()
	for name, protection := range map[string]admin.Protection{
		"http": {}, "https": {TLS: &tls.Config{Certificates: secure.TLS.Certificates}},
	} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		s := admin.Serve(l, prometheus.NewRegistry(), slog.New(slog.DiscardHandler), protection)
		defer s.Close(t.Context())
		t.Log(name)
		sh.Must(t, "", "node", "probe", "--alive", "--admin", s.Addr())
		sh.Fails(t, 2, "the node is starting or stopping", "node", "probe", "--admin", s.Addr())
		// The first function says whether all of the cluster is ready, and the second one whether
		// this node is.
		s.SetReady(func() error { return errors.New("broker 2 is missing") }, func() error { return nil }, func() error { return errors.New("not copied yet") }, nil)
		sh.Must(t, "", "node", "probe", "--admin", s.Addr())
		sh.Fails(t, 2, "not copied yet", "node", "probe", "--synced", "--admin", s.Addr())
		sh.Fails(t, 2, "broker 2 is missing", "node", "probe", "--restart", "--admin", s.Addr())
	}
}

// With --wait, the command ends as soon as the answer is yes.
func TestProbeWaits(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := admin.Serve(l, prometheus.NewRegistry(), slog.New(slog.DiscardHandler), admin.Protection{})
	defer s.Close(t.Context())
	asked := 0
	s.SetReady(func() error {
		if asked++; asked < 2 {
			return errors.New("not yet")
		}
		return nil
	}, nil, nil, nil)
	sh.Setenv("KRAFTGO_ADMIN_LISTENER", s.Addr())
	sh.Must(t, "", "node", "probe", "--restart", "--wait", "1h")
	if asked != 2 {
		t.Errorf("the node was asked %d times, want 2", asked)
	}
}

func TestWrongUseOfProbe(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	free := port.Reserve(t)
	sh.Fails(t, 2, "no node answers at "+free, "node", "probe", "--admin", free)
	sh.Fails(t, 1, "give either --alive or --restart", "node", "probe", "--alive", "--restart")
	sh.Fails(t, 1, "give only one of", "node", "probe", "--synced", "--restart")
	sh.Fails(t, 1, "want HOST:PORT", "node", "probe", "--admin", "9644")
	sh.Fails(t, 1, `"" is no port`, "node", "probe", "--admin", "127.0.0.1:")
	sh.Fails(t, 1, `"99999" is no port`, "node", "probe", "--admin", "127.0.0.1:99999")
	sh.Fails(t, 1, "is left over", "node", "probe", "3")
	sh.Fails(t, 1, "want a time above 0", "node", "probe", "--wait", "-1s")
}
