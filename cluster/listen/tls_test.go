package listen

import (
	"crypto/tls"
	"log/slog"
	"strings"
	"sync"
	"testing"
)

// A client that is set up for TLS fails at once at a listener without it. Otherwise it would retry
// until its own timeout.
func TestATLSClientIsRefusedAtOnce(t *testing.T) {
	var mu sync.Mutex
	var log strings.Builder
	l := startListener(t, Options{Log: slog.New(slog.NewTextHandler(lockedWriter{&mu, &log}, nil))}, func(r *Request) { t.Error("a TLS handshake reached the handler as a request") })
	for range 20 {
		err := tls.Client(dial(t, l), &tls.Config{ServerName: "broker"}).Handshake()
		if err == nil || !strings.Contains(err.Error(), "tls: handshake failure") {
			t.Fatalf("handshake returned %v, want the alert for a handshake failure", err)
		}
	}
	mu.Lock()
	defer mu.Unlock()
	if !strings.Contains(log.String(), "speaks TLS") {
		t.Errorf("log %q, want it to say that the client speaks TLS", log.String())
	}
}
