//go:build !portable

package port

import (
	"errors"
	"net"
	"testing"

	"golang.org/x/sys/unix"
)

// When a socket binds to port 0, the system never chooses a reserved port for it. The test itself
// can listen on a reserved port, stop, and listen again.
func TestReserve(t *testing.T) {
	reserved := map[string]bool{}
	for range 200 {
		reserved[Reserve(t)] = true
	}
	if len(reserved) != 200 {
		t.Fatalf("200 reservations have %d different ports, want 200", len(reserved))
	}
	listen := func(address string) net.Listener {
		t.Helper()
		l, err := net.Listen("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		return l
	}
	for range 2 {
		for address := range reserved {
			if c, err := net.Dial("tcp", address); !errors.Is(err, unix.ECONNREFUSED) {
				t.Fatalf("dial %s, on which no socket listens: got connection %v and error %v, want ECONNREFUSED", address, c, err)
			}
			l := listen(address)
			c, err := net.Dial("tcp", address)
			if err != nil {
				t.Fatal(err)
			}
			c.Close()
			l.Close()
		}
	}
	// Linux chooses from 28,000 ports. Without the reservation, more than a hundred of these
	// listeners would get one of the 200.
	for range 20_000 {
		l := listen("127.0.0.1:0")
		if reserved[l.Addr().String()] {
			t.Fatalf("a listener on port 0 got %s, which is reserved; want another port", l.Addr())
		}
		l.Close()
	}
}
