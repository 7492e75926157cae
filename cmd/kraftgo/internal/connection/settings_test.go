package connection

import (
	"net"
	"strings"
	"testing"
)

// --bootstrap-server takes several addresses, with or without ports.
func TestServerList(t *testing.T) {
	t.Parallel()
	for list, want := range map[string]string{
		"a:1": "a:1", "a": "a:9092", "a:1, b:2 ,": "a:1 b:2", "::1": "[::1]:9092", "[::1]:5": "[::1]:5", "[::1]": "[::1]:9092",
		"SASL_SSL://a:1, plaintext://b,my-listener://[::1]:5": "a:1 b:9092 [::1]:5",
	} {
		if got, err := ServerList(list); err != nil || strings.Join(got, " ") != want {
			t.Errorf("%s: got the servers %q and the error %v, want %s", list, got, err, want)
		}
	}
	for _, list := range []string{"", ",", "a:b:c", "http://a:1/", "https://a:1", "SSL://", "a:", "a:0", "a:kafka", "a:65536", "a:1,b:"} {
		if got, err := ServerList(list); err == nil {
			t.Errorf("%q was read as the servers %q, want an error", list, got)
		}
	}
}

// --bootstrap-server accepts the addresses that commands print.
func TestPrintedAddressesAreAccepted(t *testing.T) {
	t.Parallel()
	for _, host := range []string{"::1", "127.0.0.1", "kafka-1.example.org"} {
		address := HostPort(host, 9093)
		got, err := ServerList(address)
		if err != nil || len(got) != 1 || got[0] != address {
			t.Errorf("the printed address %s was read as %q, %v; want the same address", address, got, err)
		}
		if h, port, err := net.SplitHostPort(address); err != nil || h != host || port != "9093" {
			t.Errorf("the printed address %s has host %s and port %s (%v), want %s and 9093", address, h, port, err, host)
		}
	}
}
