package listen

import (
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/measure"
	"github.com/kraftgo/kraftgo/wire/message"
)

func dialFrom(t *testing.T, ip string, to net.Addr) net.Conn {
	t.Helper()
	tier.NeedsLinux(t, "loopback addresses other than 127.0.0.1")
	c, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(ip)}}).Dial("tcp", to.String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	_ = c.SetDeadline(time.Now().Add(time.Minute))
	return c
}

func wantServed(t *testing.T, c net.Conn) net.Conn {
	t.Helper()
	send(t, c, heartbeat(1, 1))
	if _, _, err := readResponse(c); err != nil {
		t.Fatalf("the client at %s got %v, want a response", c.LocalAddr(), err)
	}
	return c
}

func replyToShop(r *Request) {
	r.SetIdentity(Identity{Principal: auth.User("shop")})
	r.Reply(&message.HeartbeatResponse{})
}

// limiterWithFiles returns a limiter in a process that may open 32 files. Four of them stay free.
func limiterWithFiles(own *atomic.Int64) *Limiter {
	r := NewLimiter(Limits{})
	r.LimitFiles(func() (open, limit int) { return int(own.Load()) + r.roster.countOf("PLAINTEXT"), 32 })
	return r
}

func TestAtALimitTheLargestAddressIsRefused(t *testing.T) {
	var own atomic.Int64
	own.Store(32) // clients get only the four that are assured
	for i, limiter := range []*Limiter{limiterWithFiles(&own), NewLimiter(Limits{Connections: 4})} {
		l := startListener(t, Options{Limiter: limiter}, replyToShop)
		silent := dialFrom(t, "127.0.0.2", l.Addr())
		wait.Until(t, "the first connection counts", func() bool { return l.Connections() == 1 })
		var busy []net.Conn
		for range 3 {
			busy = append(busy, wantServed(t, dialFrom(t, "127.0.0.2", l.Addr())))
		}
		if use := limiter.Status().Uses[i]; use.IsRefusing {
			t.Errorf("got %+v before any refusal", use)
		}
		wantClosed(t, "a connection above the limit", dialFrom(t, "127.0.0.2", l.Addr()))
		operator := wantServed(t, dialFrom(t, "127.0.0.3", l.Addr()))
		wantClosed(t, "the most idle connection", silent)
		wantClosed(t, "its next attempt", dialFrom(t, "127.0.0.2", l.Addr()))
		for _, c := range append(busy, operator) {
			wantServed(t, c)
		}
		want := measure.ConnectionUse{
			Limit: []string{measure.LimitOfFiles, measure.LimitOfListener}[i],
			Open:  4, Max: 4, Listener: "PLAINTEXT", Address: "127.0.0.2", User: "User:shop", OpenOfAddress: 3, IsRefusing: true,
		}
		if s := limiter.Status(); s.Uses[i] != want || s.Refused != 2 || s.Evicted != 1 {
			t.Errorf("got %+v; want %+v, 2 refused and 1 evicted", s, want)
		}
	}
}

func TestTheRefusalOfAnAddressIsReportedUnlessItIsBanned(t *testing.T) {
	for ip, limit := range map[string]int{"127.0.0.2": 2, "127.0.0.3": 3, "127.0.0.4": 0} {
		limiter := NewLimiter(Limits{PerIP: 2, PerIPOverrides: map[string]int{"127.0.0.3": 3, "127.0.0.4": 0}})
		l := startListener(t, Options{Limiter: limiter}, replyToShop)
		for range limit {
			wantServed(t, dialFrom(t, ip, l.Addr()))
		}
		wantClosed(t, "a connection above the limit", dialFrom(t, ip, l.Addr()))
		use := limiter.Status().Uses[2]
		if want := limit > 0; use.IsRefusing != want || want && (use.Address != ip || use.Ratio() != 1) {
			t.Errorf("%s with the limit %d: got %+v, want it reported: %t", ip, limit, use, want)
		}
	}
}

func TestClientsGiveWayToTheFilesOfTheNode(t *testing.T) {
	var own atomic.Int64
	l := startListener(t, Options{Limiter: limiterWithFiles(&own)}, replyToShop)
	modest := wantServed(t, dialFrom(t, "127.0.0.3", l.Addr()))
	for range 20 {
		wantServed(t, dialFrom(t, "127.0.0.2", l.Addr()))
	}
	own.Store(18)
	wait.Until(t, "ten connections are left", func() bool { return l.Connections() == 10 })
	wantServed(t, modest)
	if uses := l.opts.Limiter.Status().Uses; !uses[0].IsRefusing || uses[1].IsRefusing {
		t.Errorf("got %+v, want only the limit of files to refuse", uses)
	}
}

func TestHTTPClientsShareTheFilesAndProbesGetIn(t *testing.T) {
	var own atomic.Int64
	own.Store(32)
	fillHTTPListener(t, limiterWithFiles(&own))
}

func TestHTTPClientsHaveALimitOfTheirOwn(t *testing.T) {
	limiter := NewLimiter(Limits{HTTP: assuredHTTPConnections})
	fillHTTPListener(t, limiter)
	for _, use := range limiter.Status().Uses {
		if use.IsRefusing != (use.Limit == measure.LimitOfHTTP) {
			t.Errorf("got %+v, want only the limit of HTTP to refuse", use)
		}
	}
}

// fillHTTPListener wants an address to get assuredHTTPConnections, and a probe from any address still to get in.
func fillHTTPListener(t *testing.T, limiter *Limiter) {
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l := limiter.LimitHTTP("admin", socket)
	defer l.Close()
	limiter.roster.files.isScheduled = true // only the admission is tested
	accept := func(ip string) net.Conn {
		dialFrom(t, ip, l.Addr())
		c, err := l.Accept()
		if err != nil || ipOf(c.RemoteAddr()) != ip {
			t.Fatalf("got %v, %v; want the connection from %s", c, err, ip)
		}
		return c
	}
	var open []net.Conn
	for range assuredHTTPConnections {
		open = append(open, accept("127.0.0.2"))
	}
	open = append(open, accept("127.0.0.2"), accept("127.0.0.3"))
	if got := limiter.roster.countOf("admin (HTTP)"); got != assuredHTTPConnections {
		t.Errorf("%d connections are open; want %d", got, assuredHTTPConnections)
	}
	for _, c := range open {
		c.Close()
	}
	if s := limiter.Status(); s.Uses[0].Open != 0 || s.Evicted != 2 {
		t.Errorf("got %+v; want no open connection, and 2 evicted", s)
	}
}

func TestShareOfFiles(t *testing.T) {
	for _, c := range []struct{ limit, own, open, wantShare, wantExcess int }{
		{20_000, 100, 15_000, 17_400, 0},
		{20_000, 12_000, 6000, 5500, 0},
		{20_000, 12_000, 8000, 5500, 2500},
		{1024, 1024, 128, 128, 0},
		{1 << 20, 0, 0, 1<<20 - maxSpareFiles, 0},
	} {
		f := fileShare{limit: c.limit, own: c.own}
		if f.forClients() != c.wantShare || f.excess(c.open) != c.wantExcess {
			t.Errorf("%+v: got the share %d and the excess %d", c, f.forClients(), f.excess(c.open))
		}
	}
}
