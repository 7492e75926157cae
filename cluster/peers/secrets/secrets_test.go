package secrets

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/tests/support/wallclock"
)

var (
	first  = []byte("the first secret of the cluster")
	second = []byte("the second secret of the cluster")
	third  = []byte("the third secret of the cluster")
)

// connect makes a TLS connection between two nodes. For each of them, it returns the secret that
// Negotiated has returned, and the error.
func connect(dialler, acceptor *Ring) (dialSecret, acceptSecret []byte, dialErr, acceptErr error) {
	a, b := net.Pipe()
	defer a.Close()
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer b.Close()
		server := tls.Server(b, acceptor.ServerConfig())
		if acceptErr = server.Handshake(); acceptErr == nil {
			acceptSecret, acceptErr = acceptor.Negotiated(server.ConnectionState())
			_, err := server.Write([]byte("x"))
			acceptErr = errors.Join(acceptErr, err)
		}
	}()
	client := tls.Client(a, dialler.ClientConfig())
	if dialErr = client.Handshake(); dialErr == nil {
		// In TLS 1.3, the client's handshake returns before the server has checked the client's
		// certificate. The next read shows whether the server has accepted it.
		_, dialErr = io.ReadFull(client, make([]byte, 1))
	}
	if dialErr == nil {
		dialSecret, dialErr = dialler.Negotiated(client.ConnectionState())
	}
	a.Close()
	<-done
	return dialSecret, acceptSecret, dialErr, acceptErr
}

// Two nodes connect if they have a secret in common, and both then know which one it is.
func TestNodesFindACommonSecret(t *testing.T) {
	for _, c := range []struct {
		name              string
		dialler, acceptor *Ring
		want              []byte // nil: they cannot connect
	}{
		{"one secret", NewRing(first), NewRing(first), first},
		{"the acceptor has a newer one too", NewRing(first), NewRing(second, first), first},
		{"the dialler has a newer one too", NewRing(second, first), NewRing(first), first},
		{"both have the same two", NewRing(second, first), NewRing(second, first), second},
		{"both have the same two, and the acceptor's newest is not the dialler's", NewRing(first, second), NewRing(second, first), second},
		{"the acceptor has removed the former one", NewRing(second, first), NewRing(second), second},
		{"the dialler has removed the former one", NewRing(second), NewRing(second, first), second},
		{"the dialler has three, the acceptor two", NewRing(third, second, first), NewRing(second, first), second},
		{"none in common", NewRing(second), NewRing(first), nil},
	} {
		dialSecret, acceptSecret, dialErr, acceptErr := connect(c.dialler, c.acceptor)
		if string(dialSecret) != string(c.want) || string(acceptSecret) != string(c.want) || (dialErr == nil) != (c.want != nil) || (acceptErr == nil) != (c.want != nil) {
			t.Errorf("%s: the dialler has negotiated %q (%v), the acceptor %q (%v); want %q, and errors only if that is empty", c.name, dialSecret, dialErr, acceptSecret, acceptErr, c.want)
		}
	}
}

// A node that knows only the ID of a secret cannot connect, neither as the dialler nor as the
// acceptor.
func TestTheIDOfASecretIsNotEnough(t *testing.T) {
	impostor := NewRing(second)
	impostor.keys[0].protocol = protocolPrefix + ID(first)
	if _, _, _, err := connect(impostor, NewRing(first)); err == nil {
		t.Error("a node accepted a dialler that does not know the secret; want an error")
	}
	if _, _, err, _ := connect(NewRing(first), impostor); err == nil {
		t.Error("a dialler accepted a node that does not know the secret; want an error")
	}
	// This impostor knows a former secret, and claims to know the newest.
	impostor = NewRing(first)
	impostor.keys[0].protocol = protocolPrefix + ID(second)
	if _, _, _, err := connect(impostor, NewRing(second, first)); err == nil {
		t.Error("a node accepted a dialler that knows only a former secret, and claims to know the newest; want an error")
	}
	if _, _, err, _ := connect(NewRing(second, first), impostor); err == nil {
		t.Error("a dialler accepted a node that knows only a former secret, and claims to know the newest; want an error")
	}
}

// Nodes renew their certificates, so they can still connect after a long time. They always connect
// if their clocks differ by at most 24 hours. If the clocks differ by more than 48 hours, each node
// rejects the other's certificate. In between, it depends on the age of the certificates.
func TestCertificatesAreRenewed(t *testing.T) {
	start := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	now := start
	a, b := NewRing(first), NewRing(first)
	a.now = func() time.Time { return now }
	for _, c := range []struct {
		passed, skew time.Duration // since the start; between the clocks of the two nodes
		wantSuccess  bool
	}{
		{0, 0, true},
		{0, 23 * time.Hour, true},
		{0, -23 * time.Hour, true},
		{23 * time.Hour, 23 * time.Hour, true},
		{1000 * time.Hour, 0, true},
		{1001 * time.Hour, 49 * time.Hour, false},
		{1001 * time.Hour, -49 * time.Hour, false},
	} {
		now = start.Add(c.passed)
		b.now = func() time.Time { return now.Add(c.skew) }
		if _, _, err, _ := connect(a, b); (err == nil) != c.wantSuccess {
			t.Errorf("after %s, with clocks %s apart: got error %v; want success: %t", c.passed, c.skew, err, c.wantSuccess)
		}
	}
}

// Add makes a secret the newest one, and KeepNewest removes all others.
func TestAddAndKeepNewest(t *testing.T) {
	// names returns the second word of each secret in the ring: "first", "second" or "third".
	names := func(r *Ring) string {
		var out []string
		for _, s := range r.All() {
			out = append(out, strings.Fields(string(s))[1])
		}
		return strings.Join(out, " ")
	}
	r := NewRing(first, first, nil)
	for _, step := range []struct {
		change func()
		want   string
	}{
		{func() {}, "first"},
		{func() { r.Add(second) }, "second first"},
		{func() { r.Add(third) }, "third second first"},
		{func() { r.Add(first) }, "first third second"},
		{r.KeepNewest, "first"},
	} {
		if step.change(); names(r) != step.want {
			t.Errorf("the ring has the secrets %q, want %q", names(r), step.want)
		}
	}
	if r := NewRing(nil); r != nil || r.Newest() != nil || r.All() != nil {
		t.Errorf("NewRing without a secret returned %v, want nil; its All and Newest must return nil too", r)
	}
}

// A node whose clock was stepped, as after a suspend, connects with one that has just started.
func TestCertificatesFollowTheWallClock(t *testing.T) {
	for _, step := range []time.Duration{72 * time.Hour, -72 * time.Hour} {
		now := time.Now()
		running, started := NewRing(first), NewRing(first)
		running.now = func() time.Time { return now }
		started.now = running.now
		running.ClientConfig() // issues a certificate
		now = wallclock.Step(now, step)
		if _, _, dialErr, acceptErr := connect(started, running); dialErr != nil || acceptErr != nil {
			t.Errorf("after a step of %s: got the errors %v and %v, want a connection", step, dialErr, acceptErr)
		}
	}
}
