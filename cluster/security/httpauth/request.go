package httpauth

import (
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/security/proxy"
)

func addressOf(r *http.Request) netip.Addr {
	peer, _ := netip.ParseAddrPort(r.RemoteAddr) // the zero value is not local, and matches no ACL's host
	return peer.Addr().Unmap().WithZone("")
}

// isLocal reports whether a request is from this machine, and not passed on by a proxy on it.
func isLocal(r *http.Request) bool { return addressOf(r).IsLoopback() && !proxy.HasHeader(r) }

// IsKnownHost reports whether a Host header has an IP address, or one of the names. A web page can
// reach a node under a foreign name that resolves to the node's address (DNS rebinding).
func IsKnownHost(header string, names []string) bool {
	host, _, err := net.SplitHostPort(header)
	if err != nil {
		host = header
	}
	if _, err := netip.ParseAddr(strings.Trim(host, "[]")); err == nil {
		return true
	}
	return host != "" && slices.ContainsFunc(names, func(name string) bool { return strings.EqualFold(name, host) })
}
