//go:build !portable

package port

import (
	"errors"
	"net/netip"
	"os"

	"golang.org/x/sys/unix"
)

// reserve binds a socket to a free port, and does not listen on it. This socket has SO_REUSEADDR,
// and so have the sockets of net.Listen. So Linux lets the test bind to the same port, and listen
// on it. But Linux does not choose this port for a socket that binds to port 0, or for one that
// connects. The function release closes the socket.
func reserve() (address string, release func(), err error) {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return "", nil, os.NewSyscallError("socket", err)
	}
	release = func() { _ = unix.Close(fd) } // nothing was written to it
	defer func() {
		if err != nil {
			release()
		}
	}()
	if err := unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1); err != nil {
		return "", nil, os.NewSyscallError("setsockopt", err)
	}
	if err := unix.Bind(fd, &unix.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}); err != nil {
		return "", nil, os.NewSyscallError("bind", err)
	}
	bound, err := unix.Getsockname(fd)
	if err != nil {
		return "", nil, os.NewSyscallError("getsockname", err)
	}
	in, ok := bound.(*unix.SockaddrInet4)
	if !ok {
		return "", nil, errors.New("the socket has no IPv4 address")
	}
	return netip.AddrPortFrom(netip.AddrFrom4(in.Addr), uint16(in.Port)).String(), release, nil
}
