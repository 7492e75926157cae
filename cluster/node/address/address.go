// Package address finds the IP address at which other nodes reach this machine, for listeners that are
// bound to all of its addresses. Machines have more than one: those of bridges for containers, of VPNs,
// of IPv6, and of services that Kubernetes routes through them.
package address

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
)

// Hints are what a node knows about its address. Each has the form HOST:PORT.
type Hints struct {
	// Own are the addresses that the node has advertised at its last start, or that it is given for its
	// other listeners.
	Own []string
	// Peers are its seeds, and the other nodes that it knows.
	Peers []string
	// Names are hosts without a port. Any of their addresses will do, if nothing else chooses one.
	Names []string
}

// Local is an address of this machine.
type Local struct {
	IP        netip.Addr
	Interface string
	// IsIdle says that the interface is down, or has no carrier.
	IsIdle bool
	// IsPassing says that this is an IPv6 address that is temporary, deprecated or a duplicate.
	IsPassing bool
}

// Machine is a machine's view of the network.
type Machine struct {
	Addresses []Local
	HostName  string
	// Lookup returns the addresses of a name; none if it has none.
	Lookup func(ctx context.Context, host string) []netip.Addr
	// Source returns the address from which the machine would send to an IP; the zero value if it has no
	// route there.
	Source func(to netip.Addr) netip.Addr
}

// Choose returns the machine's address, and what it was chosen by. The first of these that gives an
// address of the machine counts: the hints about its own address, a seed that is the machine itself,
// the route to the peers, its only IPv4 address, its host name, the only address that is left
// without those of bridges and idle interfaces, and the names in the hints. A machine without a network
// gets the loopback address, if no hint names another one.
func (m Machine) Choose(ctx context.Context, h Hints) (ip netip.Addr, by string, err error) {
	var own []netip.Addr
	for _, a := range h.Own {
		if ip, err := netip.ParseAddr(hostOf(a)); err == nil && !ip.IsLoopback() && !ip.IsUnspecified() {
			own = append(own, ip.Unmap())
		}
	}
	if ip, ok := m.firstOwn(own); ok {
		return ip, "the last start, or another listener", nil
	}
	peers := m.resolve(ctx, h.Peers)
	if ip, ok := m.firstOwn(peers); ok {
		return ip, "the seeds, which name it", nil
	}
	for _, peer := range peers {
		if ip, ok := m.stable(m.Source(peer)); ok && (ip.IsGlobalUnicast() || ip.Is4() && peer.IsLinkLocalUnicast()) {
			return ip, "the route to " + peer.String(), nil
		}
	}
	global := m.filter(func(l Local) bool { return l.IP.IsGlobalUnicast() && !l.IsPassing })
	plain := m.filter(func(l Local) bool { return slices.Contains(global, l.IP) && !l.IsIdle && !isForContainers(l.Interface) })
	if v4 := only4(global); len(v4) == 1 && (slices.Contains(plain, v4[0]) || len(plain) == 0) {
		return v4[0], "being the only one of IPv4", nil
	}
	named := slices.DeleteFunc(m.resolve(ctx, []string{m.HostName}), func(ip netip.Addr) bool { return !slices.Contains(global, ip) })
	if both := slices.DeleteFunc(slices.Clone(named), func(ip netip.Addr) bool { return !slices.Contains(plain, ip) }); len(both) > 0 {
		named = both // systemd answers for the machine's own name with all its addresses
	}
	if ip, ok := m.single(named); ok {
		return ip, "the host name", nil
	}
	if ip, ok := m.single(plain); ok {
		return ip, "being the only one outside of bridges and idle interfaces", nil
	}
	if ip, ok := m.firstOwn(m.resolve(ctx, h.Names)); ok {
		return ip, "the name by which others know it", nil
	}
	switch {
	case len(global) > 0:
		return ip, "", fmt.Errorf("this machine has the addresses %v, and neither its last start, nor the route to a seed, nor its name %q chooses one", global, m.HostName)
	case len(own) > 0 || len(h.Peers) > 0:
		return ip, "", errors.New("this machine has no address but that of loopback; its network may not be up yet")
	}
	return netip.AddrFrom4([4]byte{127, 0, 0, 1}), "the lack of a network", nil
}

// single returns the one IPv4 address of a list. Without any, it returns an IPv6 address if all are on
// one interface, where several are usual.
func (m Machine) single(list []netip.Addr) (ip netip.Addr, ok bool) {
	if v4 := only4(list); len(v4) > 0 {
		return v4[0], len(v4) == 1
	}
	if len(list) == 0 {
		return ip, false
	}
	first := m.find(list[0]).Interface
	return list[0], !slices.ContainsFunc(list, func(ip netip.Addr) bool { return m.find(ip).Interface != first })
}

// firstOwn returns the first IP of a list that the machine has, and that other machines could use.
func (m Machine) firstOwn(list []netip.Addr) (netip.Addr, bool) {
	for _, ip := range list {
		if l := m.find(ip); l.IP.IsValid() && !l.IsPassing && (ip.IsGlobalUnicast() || ip.Is4() && ip.IsLinkLocalUnicast()) {
			return ip, true
		}
	}
	return netip.Addr{}, false
}

// stable returns an address of the machine, or in place of a passing one, a lasting one of its interface.
func (m Machine) stable(ip netip.Addr) (netip.Addr, bool) {
	l := m.find(ip)
	if !l.IsPassing {
		return ip, l.IP.IsValid()
	}
	lasting := m.filter(func(o Local) bool {
		return o.Interface == l.Interface && !o.IsPassing && o.IP.Is6() && o.IP.IsGlobalUnicast() && o.IP.IsPrivate() == ip.IsPrivate()
	})
	return append(lasting, ip)[0], true
}

// find returns the zero value if the machine does not have the IP.
func (m Machine) find(ip netip.Addr) Local {
	if i := slices.IndexFunc(m.Addresses, func(l Local) bool { return l.IP == ip }); i >= 0 {
		return m.Addresses[i]
	}
	return Local{}
}

func (m Machine) filter(keep func(Local) bool) (list []netip.Addr) {
	for _, l := range m.Addresses {
		if keep(l) && !slices.Contains(list, l.IP) {
			list = append(list, l.IP)
		}
	}
	return list
}

// resolve returns the IPs of the addresses, without loopback. Those of IPv4 come first.
func (m Machine) resolve(ctx context.Context, addresses []string) (list []netip.Addr) {
	for _, a := range addresses {
		if ip, err := netip.ParseAddr(hostOf(a)); err == nil {
			list = append(list, ip.Unmap())
		} else if hostOf(a) != "" {
			list = append(list, m.Lookup(ctx, hostOf(a))...)
		}
	}
	list = slices.DeleteFunc(list, func(ip netip.Addr) bool { return ip.IsLoopback() || ip.IsUnspecified() })
	slices.SortStableFunc(list, func(a, b netip.Addr) int { return a.BitLen() - b.BitLen() })
	return slices.Compact(list)
}

func only4(list []netip.Addr) []netip.Addr {
	return slices.DeleteFunc(slices.Clone(list), netip.Addr.Is6)
}

// hostOf returns the host of HOST:PORT, or of a host alone.
func hostOf(address string) string {
	if host, _, err := net.SplitHostPort(address); err == nil {
		return host
	}
	return address
}

// isForContainers reports whether an interface has the name of one that only leads to the containers,
// virtual machines or services of this machine.
func isForContainers(name string) bool {
	return name == "lo" || slices.ContainsFunc([]string{"docker", "br-", "podman", "virbr", "lxcbr", "lxdbr", "incusbr", "vboxnet", "vmnet", "cni", "flannel", "cali",
		"cilium", "tunl", "vxlan.calico", "weave", "kube-", "nodelocaldns"}, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}
