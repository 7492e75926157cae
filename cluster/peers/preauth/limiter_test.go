package preauth

import (
	"net"
	"strings"
	"testing"
)

type namedConn struct {
	net.Conn
	name   string
	closed *[]string
}

func (c namedConn) RemoteAddr() net.Addr       { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, c.name[0])} }
func (c namedConn) Read(p []byte) (int, error) { return len(p), nil }

func (c namedConn) Close() error {
	*c.closed = append(*c.closed, c.name)
	return nil
}

// The letter of a guest is its address. With "+" it speaks, and with "-" it leaves.
func TestWhichConnectionMakesRoom(t *testing.T) {
	for guests, want := range map[string]string{
		"a1- a2 a3 a4":    "",
		"a1+ a2 a3 a4 a5": "a2 a3",
		"b1 a1 a2 a3 c1":  "a1 a2",
		"a1 b1 c1 d1":     "a1",
		"a1+ a2+ a3+ a4":  "a4",
		"a1+ a2+ a3+ b1":  "a1+",
		"a1+ a2+ b1 a3":   "a3",
	} {
		l := &Limiter{size: 3, byIP: map[string]int{}}
		var closed []string
		var entered []*Guest
		for name := range strings.FieldsSeq(guests) {
			g := l.Enter(namedConn{name: name, closed: &closed})
			switch {
			case g == nil:
				continue
			case strings.HasSuffix(name, "+"):
				_, _ = g.ReadFirstByte()
			case strings.HasSuffix(name, "-"):
				g.Leave()
			}
			entered = append(entered, g)
		}
		for _, g := range entered {
			g.Leave()
		}
		if got := strings.Join(closed, " "); got != want || len(l.guests)+len(l.byIP) > 0 {
			t.Errorf("%s: %q were closed and %v are left, want %q and none", guests, got, l.byIP, want)
		}
	}
}

func TestTheSizeFitsTheFiles(t *testing.T) {
	for files, want := range map[int]int{0: 256, 8: 1, 1024: 64, 1 << 20: 256} {
		if got := fitSize(256, files); got != want {
			t.Errorf("with %d files the size is %d, want %d", files, got, want)
		}
	}
}
