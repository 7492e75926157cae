package address

import (
	"context"
	"net/netip"
	"strings"
	"testing"
)

// machineWith returns a machine whose addresses are words such as eth0=10.0.0.5. A trailing ? marks an
// idle interface, and a trailing ~ a passing address. The machine reaches the /24 or /64 of each, and
// "host" is its name.
func machineWith(addresses string, names map[string]string) Machine {
	m := Machine{HostName: "host"}
	for word := range strings.FieldsSeq("lo=127.0.0.1 eth0=fe80::1 " + addresses) {
		name, ip, _ := strings.Cut(word, "=")
		m.Addresses = append(m.Addresses, Local{netip.MustParseAddr(strings.TrimRight(ip, "?~")), name, strings.HasSuffix(ip, "?"), strings.HasSuffix(ip, "~")})
	}
	m.Lookup = func(_ context.Context, host string) (list []netip.Addr) {
		for ip := range strings.FieldsSeq(names[host]) {
			list = append(list, netip.MustParseAddr(ip))
		}
		return list
	}
	m.Source = func(to netip.Addr) netip.Addr {
		for _, l := range m.Addresses {
			if netip.PrefixFrom(l.IP, min(l.IP.BitLen()-8, 64)).Masked().Contains(to) {
				return l.IP
			}
		}
		return netip.Addr{}
	}
	return m
}

func TestChoose(t *testing.T) {
	const two = "eth0=10.0.0.5 tun0=10.8.0.2"
	type names = map[string]string
	for name, c := range map[string]struct {
		addresses  string
		names      names
		own, peers string
		want       string // the address, or a part of the error
	}{
		"one address":                    {addresses: "eth0=10.0.0.5 eth0=2001:db8::5", want: "10.0.0.5"},
		"one address without a carrier":  {addresses: "eth0=10.0.0.5?", want: "10.0.0.5"},
		"the last start":                 {addresses: two, own: "10.8.0.2:9094", peers: "10.0.0.6:9094", want: "10.8.0.2"},
		"a pod with a new address":       {addresses: two, own: "10.0.0.77:9094", peers: "10.8.0.9:9094", want: "10.8.0.2"},
		"a seed's name has this machine": {addresses: two, names: names{"all": "10.0.0.6 10.8.0.2"}, peers: "all:9094", want: "10.8.0.2"},
		"a seed without an address yet":  {addresses: two, names: names{"b": "10.0.0.6"}, peers: "a:9094 b:9094", want: "10.0.0.5"},
		"the host name":                  {addresses: two, names: names{"host": "10.8.0.2"}, peers: "127.0.0.1:9094", want: "10.8.0.2"},
		"a host name for all addresses":  {addresses: "docker0=172.17.0.1 eth0=10.0.0.5", names: names{"host": "172.17.0.1 10.0.0.5"}, want: "10.0.0.5"},
		"Docker, and Debian's host name": {addresses: "docker0=172.17.0.1 eth0=10.0.0.5 br-1f=172.18.0.1", names: names{"host": "127.0.1.1"}, want: "10.0.0.5"},
		"an idle interface":              {addresses: "eth1=192.168.0.1? eth0=10.0.0.5", want: "10.0.0.5"},
		"a virtual IP on loopback":       {addresses: "lo=198.51.100.1 eth0=10.0.0.5", want: "10.0.0.5"},
		"only IPv6":                      {addresses: "eth0=2001:db8::5 eth0=fd00::5", want: "2001:db8::5"},
		"IPv6 and Docker":                {addresses: "docker0=172.17.0.1 eth0=2001:db8::5", want: "2001:db8::5"},
		"an IPv6 pod with IPv4 egress":   {addresses: "v4if0=169.254.172.2 eth0=2001:db8::5", want: "2001:db8::5"},
		"a temporary IPv6 address":       {addresses: "eth0=2001:db8::77~ eth0=2001:db8::5 tun0=10.8.0.2", peers: "[2001:db8::6]:9094", want: "2001:db8::5"},
		"seeds of both families":         {addresses: "eth0=2001:db8::5 eth0=10.0.0.5", names: names{"all": "2001:db8::6 10.0.0.6"}, peers: "all:9094", want: "10.0.0.5"},
		"a link-local network":           {addresses: "eth0=169.254.1.5", peers: "169.254.1.6:9094", want: "169.254.1.5"},
		"no network":                     {own: "127.0.0.1:9094", want: "127.0.0.1"},
		"the network is not up yet":      {own: "10.0.0.5:9094", want: "may not be up yet"},
		"a container in two networks":    {addresses: two, names: names{"host": "10.0.0.5 10.8.0.2", "kafka": "10.8.0.2"}, want: "10.8.0.2"},
		"nothing settles it":             {addresses: two, want: "[10.0.0.5 10.8.0.2], and neither"},
	} {
		ip, by, err := machineWith(c.addresses, c.names).Choose(t.Context(), Hints{strings.Fields(c.own), strings.Fields(c.peers), []string{"kafka"}})
		if err == nil && ip.String() != c.want || err != nil && (!strings.Contains(c.want, " ") || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: got %v by %s, error %v; want %s", name, ip, by, err, c.want)
		}
	}
}

func TestPassingAddresses(t *testing.T) {
	got := passingAddresses("20010db8000000000000000000000005 02 40 00 80 eth0\n20010db8000000000000000000000077 02 40 00 01 eth0\nshort\n")
	if got[netip.MustParseAddr("2001:db8::5")] || !got[netip.MustParseAddr("2001:db8::77")] {
		t.Errorf("got %v, want only 2001:db8::77 as passing", got)
	}
}

func TestThisMachineHasLoopback(t *testing.T) {
	m, err := ThisMachine()
	if loopback := netip.MustParseAddr("127.0.0.1"); err != nil || m.find(loopback).IP != loopback || m.Source(loopback) != loopback {
		t.Errorf("got the addresses %v, error %v; want 127.0.0.1, with a route from itself", m.Addresses, err)
	}
}
