package tcpproxy

import (
	"io"
	"net"
	"testing"
	"time"
)

// connect returns a new proxy, and the two ends of a connection through it.
func connect(t *testing.T, o Options) (p *Proxy, client, server net.Conn) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	keep := func(c net.Conn, err error) net.Conn {
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		c.SetDeadline(time.Now().Add(time.Minute))
		return c
	}
	p = Start(t, listener.Addr().String(), o)
	return p, keep(net.Dial("tcp", p.Address)), keep(listener.Accept())
}

// send returns what arrives of a text, after which the sender closes its connection.
func send(from, to net.Conn, text string) string {
	io.WriteString(from, text)
	from.Close()
	got, _ := io.ReadAll(to) // a fault may reset the connection
	return string(got)
}

func TestFaultsLoseBytesInTheirDirections(t *testing.T) {
	for name, c := range map[string]struct {
		cause func(*Proxy) func()
		want  string
	}{
		"undone":  {func(p *Proxy) func() { p.Cut()(); return nil }, "request,response"},
		"cut":     {(*Proxy).Cut, ","},
		"silence": {(*Proxy).Silence, ","},
		"one way": {(*Proxy).LoseResponses, "request,"},
	} {
		p, client, server := connect(t, Options{})
		c.cause(p)
		got := send(client, server, "request") + ","
		p, client, server = connect(t, Options{})
		c.cause(p)
		got += send(server, client, "response")
		if got != c.want {
			t.Errorf("%s: %q has arrived, want %q", name, got, c.want)
		}
	}
}

func TestDropClosesIdleConnections(t *testing.T) {
	p, client, _ := connect(t, Options{})
	p.Drop()
	if _, err := client.Read(make([]byte, 1)); err != io.EOF {
		t.Errorf("a read gives %v, want EOF", err)
	}
}

func TestDelayedBytesArriveAfterTheirSenderHasLeft(t *testing.T) {
	const delay = 30 * time.Millisecond
	for _, o := range []Options{{RoundTrip: 2 * delay}, {}} {
		p, client, server := connect(t, o)
		begin := time.Now()
		if o.RoundTrip == 0 {
			time.AfterFunc(delay, p.Hang())
		}
		if got := send(client, server, "late"); got != "late" || time.Since(begin) < delay {
			t.Errorf("%+v: got %q after %s, want it whole after at least %s", o, got, time.Since(begin), delay)
		}
	}
}
