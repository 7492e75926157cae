// Package ports binds TCP ports in the same way on all systems.
package ports

import (
	"net"
	"net/netip"
	"runtime"
	"syscall"
	"time"
)

// probeTimeout is far above the time of a connection on loopback.
const probeTimeout = time.Second

// Listen is [net.Listen] for TCP, but never takes the clients of another process. macOS lets a
// process bind a loopback address while another one has the same port on all addresses, as Docker
// does, and then gives the connections to the new one. There, a loopback address at which something
// answers counts as in use.
func Listen(address string) (net.Listener, error) {
	return listen(address, runtime.GOOS == "darwin", net.Listen)
}

func listen(address string, mustProbe bool, bind func(network, address string) (net.Listener, error)) (net.Listener, error) {
	if mustProbe && isAnsweredOnLoopback(address) {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Err: syscall.EADDRINUSE}
	}
	return bind("tcp", address)
}

func isAnsweredOnLoopback(address string) bool {
	host, port, err := net.SplitHostPort(address)
	ip, _ := netip.ParseAddr(host) // a name is no loopback address
	if err != nil || port == "0" || !ip.IsLoopback() && host != "localhost" {
		return false
	}
	c, err := net.DialTimeout("tcp", address, probeTimeout)
	if err != nil {
		return false
	}
	defer c.Close()
	// The system may choose the free port itself as the source, and so connect the socket to itself.
	return c.LocalAddr().String() != c.RemoteAddr().String()
}
