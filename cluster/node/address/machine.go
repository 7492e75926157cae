package address

import (
	"context"
	"encoding/hex"
	"net"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/storage/base/platform"
)

// lookupTimeout bounds the lookup of one name.
const lookupTimeout = 2 * time.Second

// ThisMachine returns the view of the machine, or the network namespace, in which the process runs.
func ThisMachine() (Machine, error) {
	interfaces, err := net.Interfaces()
	if err != nil {
		return Machine{}, err
	}
	table, _ := platform.ReadProc("net/if_inet6") // missing without IPv6
	passing := passingAddresses(string(table))
	m := Machine{Lookup: lookup, Source: source}
	m.HostName, _ = os.Hostname() // without a name, the other hints decide
	for _, i := range interfaces {
		addresses, err := i.Addrs()
		if err != nil {
			return Machine{}, err
		}
		for _, a := range addresses {
			if p, err := netip.ParsePrefix(a.String()); err == nil {
				m.Addresses = append(m.Addresses, Local{IP: p.Addr(), Interface: i.Name, IsIdle: i.Flags&net.FlagRunning == 0, IsPassing: passing[p.Addr()]})
			}
		}
	}
	return m, nil
}

// passingAddresses reads Linux's table of IPv6 addresses. A line has the address, three numbers, and the
// flags.
func passingAddresses(table string) map[netip.Addr]bool {
	const temporary, duplicate, deprecated = 0x01, 0x08, 0x20
	passing := map[netip.Addr]bool{}
	for line := range strings.Lines(table) {
		if fields := strings.Fields(line); len(fields) >= 5 {
			bytes, _ := hex.DecodeString(fields[0]) // AddrFromSlice refuses what is too short
			flags, _ := strconv.ParseUint(fields[4], 16, 32)
			if ip, ok := netip.AddrFromSlice(bytes); ok {
				passing[ip] = flags&(temporary|duplicate|deprecated) != 0
			}
		}
	}
	return passing
}

func lookup(ctx context.Context, host string) []netip.Addr {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	list, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", host) // a seed need not exist yet
	for i := range list {
		list[i] = list[i].Unmap()
	}
	return list
}

// source asks the kernel for the route. It sends nothing.
func source(to netip.Addr) netip.Addr {
	c, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(to, 9)))
	if err != nil {
		return netip.Addr{}
	}
	defer c.Close()
	return c.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap()
}
