package rpc

import (
	"net"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
)

// When a network drops packets without an error, a connection breaks if sent bytes are not
// acknowledged within the write timeout. With the system's own timeouts, it would break only after
// minutes.
func TestDialledConnectionsHaveAUserTimeout(t *testing.T) {
	tier.NeedsLinux(t, "TCP_USER_TIMEOUT")
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	c, err := Options{WriteTimeout: 7 * time.Second}.withDefaults().Dial(t.Context(), l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	raw, err := c.(syscall.Conn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	timeoutMs := 0
	if controlErr := raw.Control(func(fd uintptr) {
		timeoutMs, err = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT)
	}); controlErr != nil || err != nil {
		t.Fatalf("read TCP_USER_TIMEOUT: %v, %v; want no errors", controlErr, err)
	}
	if timeoutMs != 7000 {
		t.Errorf("TCP_USER_TIMEOUT is %d ms, want 7000", timeoutMs)
	}
}
