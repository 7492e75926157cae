package sockets

import "testing"

func TestTheDefaultRegistryLeavesLoopbackOnlyAtItsFirstStart(t *testing.T) {
	for what, c := range map[string]struct {
		settings, addresses map[string]string
		isOnAllAddresses    bool
		want                string
	}{
		"a node on loopback":      {want: "127.0.0.1:9681"},
		"a node on all addresses": {isOnAllAddresses: true, want: ":9681"},
		"a later start":           {addresses: map[string]string{chosenRegistry: "127.0.0.1:9691"}, isOnAllAddresses: true, want: "127.0.0.1:9691"},
		"any port":                {settings: map[string]string{"admin.listener": "127.0.0.1:0"}, isOnAllAddresses: true, want: "127.0.0.1:0"},
	} {
		if got := defaultRegistryAddress(c.settings, c.addresses, c.isOnAllAddresses); got != c.want {
			t.Errorf("%s: got %s, want %s", what, got, c.want)
		}
	}
}
