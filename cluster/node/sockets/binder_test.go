package sockets

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
)

// If default ports are in use, the node listens on other ports instead. One log line has all of
// these changes.
func TestMovedPortsAreLoggedInOneLine(t *testing.T) {
	var output bytes.Buffer
	b := binder{
		sockets:   &Sockets{Endpoints: []Endpoint{{Name: "PLAINTEXT", Bind: "127.0.0.1:9092"}, {Name: "OWN", Bind: "127.0.0.1:7", isPortFixed: true}}},
		Addresses: map[string]string{"admin": "127.0.0.1:9654"}, // from an earlier start, so this is no default port
	}
	log, defaults := slog.New(slog.NewTextHandler(&output, nil)), b.DefaultAddresses()
	b.Addresses = map[string]string{
		"client.PLAINTEXT": "127.0.0.1:9102", "client.OWN": "127.0.0.1:7", "internal": "127.0.0.1:9093", "gossip": "127.0.0.1:9104", "admin": "127.0.0.1:9654",
	}
	b.LogMovedPorts(log, defaults)
	const want = `listeners="client 127.0.0.1:9102 instead of 127.0.0.1:9092, gossip 127.0.0.1:9104 instead of 127.0.0.1:9094"`
	if got := output.String(); strings.Count(got, "\n") != 1 || !strings.Contains(got, want) {
		t.Errorf("the log has %q, want one line with %s", got, want)
	}
	output.Reset()
	b.Addresses = map[string]string{"client.PLAINTEXT": "127.0.0.1:9092", "internal": "127.0.0.1:9093", "gossip": "127.0.0.1:9094"}
	if b.LogMovedPorts(log, defaults); output.Len() > 0 {
		t.Errorf("no port has moved, and the log has %q, want no line", output.String())
	}
}
