package ports

import (
	"errors"
	"net"
	"syscall"
	"testing"
)

func TestAnAnsweredLoopbackAddressCountsAsInUse(t *testing.T) {
	other, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	address := other.Addr().String()
	errBound := errors.New("bound")
	bindAsMacOS := func(string, string) (net.Listener, error) { return nil, errBound }
	if _, err := listen(address, true, bindAsMacOS); !errors.Is(err, syscall.EADDRINUSE) {
		t.Errorf("beside another listener: got %v, want EADDRINUSE", err)
	}
	if _, err := listen("127.0.0.1:0", true, bindAsMacOS); err != errBound {
		t.Errorf("for any port: got %v, want the address bound", err)
	}
	// Another test may take a port that was closed, so the free one is that of a connection.
	c, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := listen(c.LocalAddr().String(), true, bindAsMacOS); err != errBound {
		t.Errorf("where nothing listens: got %v, want the address bound", err)
	}
}
