package sockets

import (
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
)

// The addresses to bind and to advertise come from the settings of listeners, and from an earlier
// start. An address that clients could not connect to is an error.
func TestListenersAreRead(t *testing.T) {
	for _, tc := range []struct {
		settings, remembered map[string]string
		want                 string // the endpoint's name, bind, advertise and isPortFixed; or a part of the error
	}{
		{nil, nil, "PLAINTEXT 127.0.0.1:9092  false"},
		{map[string]string{"listeners": "localhost:0"}, nil, "PLAINTEXT localhost:0  true"},
		{map[string]string{"listeners": "plaintext://127.0.0.1:1", "advertised.listeners": "Plaintext://h:2"}, nil, "PLAINTEXT 127.0.0.1:1 h:2 true"},
		// A name becomes upper case, unless the map of protocols has it in lower case too.
		{map[string]string{"listeners": "a://127.0.0.1:1", "listener.security.protocol.map": "A:plaintext"}, nil, "A 127.0.0.1:1  true"},
		{map[string]string{"listeners": "a://127.0.0.1:1", "listener.security.protocol.map": "a:PLAINTEXT", "advertised.listeners": "a://h:2"}, nil, "a 127.0.0.1:1 h:2 true"},
		{map[string]string{"listeners": "PLAINTEXT://:9092"}, nil, "PLAINTEXT :9092  true"},
		{map[string]string{"listeners": "PLAINTEXT://::1:9092"}, nil, "PLAINTEXT [::1]:9092  true"},
		// Listeners of Kafka's controllers are left out.
		{map[string]string{"listeners": "PLAINTEXT://:9092,CONTROLLER://:9093", "controller.listener.names": "CONTROLLER", "advertised.listeners": "PLAINTEXT://h:1,CONTROLLER://h:2"}, nil, "PLAINTEXT :9092 h:1 true"},
		{map[string]string{"listeners": "CONTROLLER://:9093", "controller.listener.names": "CONTROLLER"}, nil, "at least one for clients"},
		{map[string]string{"listeners": "[::]:9092"}, nil, "clients need a single one"},
		{map[string]string{"listeners": ":9092", "advertised.listeners": "0.0.0.0:9092"}, nil, "stands for every address"},
		{map[string]string{"listeners": ":9092", "advertised.listeners": "PLAINTEXT://[::]:9092"}, nil, "stands for every address"},
		{map[string]string{"listeners": "SSL://127.0.0.1:1"}, nil, "SSL 127.0.0.1:1  true"},
		{map[string]string{"listeners": "A://127.0.0.1:1", "listener.security.protocol.map": "A:PLAINTEXT", "advertised.listeners": "A://h:2"}, nil, "A 127.0.0.1:1 h:2 true"},
		// A remembered listener is used again if it has a protocol, and if no setting has others.
		{nil, map[string]string{"client.PLAINTEXT": "127.0.0.1:9102", "advertise.PLAINTEXT": "h:7"}, "PLAINTEXT 127.0.0.1:9102 h:7 true"},
		{nil, map[string]string{"client.PLAINTEXT": "127.0.0.1:9102", "client.LOCAL": "127.0.0.1:9", "advertise.LOCAL": "h:9"}, "PLAINTEXT 127.0.0.1:9102  true"},
		{nil, map[string]string{"client.LOCAL": "127.0.0.1:9"}, "LOCAL has no protocol"},
		{map[string]string{"listeners": "127.0.0.1:3"}, map[string]string{"client.PLAINTEXT": "127.0.0.1:9102", "advertise.PLAINTEXT": "h:7"}, "PLAINTEXT 127.0.0.1:3  true"},
		{map[string]string{"listeners": "0.0.0.0:9092"}, nil, "clients need a single one"},
		{map[string]string{"listeners": "A://127.0.0.1:1"}, nil, "has no protocol"},
		{map[string]string{"listeners": "A://127.0.0.1:1", "listener.security.protocol.map": "A:TLS"}, nil, "there is no such protocol"},
		{map[string]string{"listeners": "127.0.0.1:1,127.0.0.1:2"}, nil, "there twice"},
		{map[string]string{"listeners": "127.0.0.1"}, nil, "not of the form"},
		{map[string]string{"listeners": "127.0.0.1:99999"}, nil, "no valid port"},
		{map[string]string{"advertised.listeners": "B://h:1"}, nil, "there is no listener B"},
	} {
		list, err := Endpoints(tc.settings, tc.remembered, false)
		got := ""
		if err != nil {
			got = err.Error()
		} else {
			e := list[0]
			got = e.Name + " " + e.Bind + " " + e.Advertise + " " + map[bool]string{true: "true", false: "false"}[e.isPortFixed]
		}
		if err == nil && got != tc.want || err != nil && !strings.Contains(got, tc.want) {
			t.Errorf("settings %v, remembered %v: got %q, want %q", tc.settings, tc.remembered, got, tc.want)
		}
	}
}

// As with Kafka, clients get the machine's name for a listener without a host, and never an address
// that they cannot connect to.
func TestClientsGetAnAddressThatTheyCanReach(t *testing.T) {
	named := func() (string, error) { return "kafka-1.example.org", nil }
	for _, tc := range []struct{ advertise, bound, want string }{
		{"", "127.0.0.1:9092", "127.0.0.1:9092"},
		{"h:1", "127.0.0.1:9092", "h:1"},
		{"", ":9092", "kafka-1.example.org:9092"},
		{":1", ":9092", "kafka-1.example.org:1"},
		{"", "[::1]:9092", "[::1]:9092"},
	} {
		e := Endpoint{Name: "PLAINTEXT", Advertise: tc.advertise}
		if got, err := e.advertisedAddress(tc.bound, named); err != nil || got != tc.want {
			t.Errorf("advertised %q, bound to %q: got the address %q and error %v, want %q", tc.advertise, tc.bound, got, err, tc.want)
		}
	}
	e := Endpoint{Name: "PLAINTEXT"}
	_, err := e.advertisedAddress(":9092", func() (string, error) { return "", errors.New("no such host") })
	if err == nil || !strings.Contains(err.Error(), "advertised.listeners") {
		t.Errorf("a machine without a name: got error %v, want one that names advertised.listeners", err)
	}
}

// If two listeners of a node are given the same port, the error names both, whether clients or
// nodes use them. Listeners on different addresses may have the same port.
func TestListenersWithTheSamePortAreNamed(t *testing.T) {
	for _, tc := range []struct {
		settings map[string]string
		want     []string // parts of the error; none: no error
	}{
		{map[string]string{"listeners": "A://127.0.0.1:9092,B://127.0.0.1:9092"}, []string{"client A (127.0.0.1:9092)", "client B (127.0.0.1:9092)"}},
		{map[string]string{"listeners": "A://:9092,B://127.0.0.1:9092"}, []string{"client A (:9092)", "client B (127.0.0.1:9092)"}},
		{map[string]string{"listeners": "A://localhost:9092,B://127.0.0.1:9092"}, []string{"client A (localhost:9092)", "client B"}},
		{map[string]string{"listeners": "A://127.0.0.1:9092", "admin.listener": "127.0.0.1:9092"}, []string{"admin (127.0.0.1:9092)", "client A"}},
		{map[string]string{"listeners": "A://127.0.0.1:9092,B://127.0.0.2:9092,C://127.0.0.1:9092"}, []string{"client A", "client C"}},
		{map[string]string{"listeners": "A://127.0.0.1:9092,B://127.0.0.2:9092"}, nil},
		{map[string]string{"listeners": "A://127.0.0.1:0,B://127.0.0.1:0"}, nil},
	} {
		tc.settings["listener.security.protocol.map"] = "A:PLAINTEXT,B:PLAINTEXT,C:PLAINTEXT"
		list, err := Endpoints(tc.settings, nil, false)
		if err != nil {
			t.Fatal(err)
		}
		b := binder{sockets: &Sockets{Endpoints: list}, settings: tc.settings}
		_, err = b.collectClaims()
		if (err != nil) != (tc.want != nil) {
			t.Errorf("%v: got error %v, want one with %q", tc.settings, err, tc.want)
		}
		for _, want := range tc.want {
			if err != nil && !strings.Contains(err.Error(), want) {
				t.Errorf("%v: got error %v, want one with %q", tc.settings, err, want)
			}
		}
	}
}

func TestAFixedPortIsAwaitedForAMoment(t *testing.T) {
	for _, network := range []string{"tcp", "udp"} {
		synctest.Test(t, func(t *testing.T) {
			address := port.Reserve(t)
			tcp, udp, err := claims{}.bindBoth("gossip", address, true)
			if err != nil {
				t.Fatal(err)
			}
			held, other := io.Closer(tcp), io.Closer(udp)
			if network == "udp" {
				held, other = other, held
			}
			other.Close()
			if _, _, err := (claims{}).bindBoth("gossip", address, true); err == nil {
				t.Fatalf("%s: a port that stays in use was bound", network)
			}
			time.AfterFunc(portPatience/2, func() { held.Close() })
			if tcp, udp, err = (claims{}).bindBoth("gossip", address, true); err != nil {
				t.Fatalf("%s: a port that is released soon: %v", network, err)
			}
			tcp.Close()
			udp.Close()
		})
	}
}
