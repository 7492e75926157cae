package listen

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

func TestMain(m *testing.M) {
	poisonReleased = true
	m.Run()
}

type handlerFunc func(*Request)

func (f handlerFunc) Handle(r *Request) { f(r) }

func startListener(t *testing.T, o Options, h func(*Request)) *Listener {
	t.Helper()
	n, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return serve(t, n, o, h)
}

// serve serves connections that n accepts, until the test ends. By default, requests with one key overlap.
func serve(t *testing.T, n net.Listener, o Options, h func(*Request)) *Listener {
	t.Helper()
	if o.MayOverlap == nil {
		o.MayOverlap = func(previous, key wire.APIKey) bool { return previous == key }
	}
	l := Serve(n, handlerFunc(h), o)
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		if err := l.Close(ctx); err != nil {
			t.Error(err)
		}
	})
	return l
}

func dial(t *testing.T, l *Listener) net.Conn {
	t.Helper()
	c, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	if err := c.SetDeadline(time.Now().Add(20 * time.Second)); err != nil {
		t.Fatal(err)
	}
	return c
}

// heartbeat returns a frame of Heartbeat v0 with a correlation id, and a group id of n bytes.
func heartbeat(id int32, n int) []byte {
	h := message.RequestHeader{Key: message.KeyHeartbeat, CorrelationID: id, ClientID: new(string)}
	b := h.AppendTo(make([]byte, 4))
	b = (&message.HeartbeatRequest{GroupID: strings.Repeat("g", n)}).AppendTo(b, 0)
	binary.BigEndian.PutUint32(b, uint32(len(b)-4))
	return b
}

// readResponse returns the correlation id of the next response, and what follows the id.
func readResponse(c io.Reader) (id int32, body []byte, err error) {
	var head [4]byte
	if _, err := io.ReadFull(c, head[:]); err != nil {
		return 0, nil, err
	}
	body = make([]byte, binary.BigEndian.Uint32(head[:]))
	if _, err := io.ReadFull(c, body); err != nil {
		return 0, nil, err
	}
	return int32(binary.BigEndian.Uint32(body)), body[4:], nil
}

// The responses of one connection are in the order of the requests. It does not matter which
// response is ready first, how large they are, and how the network splits the bytes.
func TestResponsesAreInTheOrderOfTheRequests(t *testing.T) {
	var wg sync.WaitGroup
	l := startListener(t, Options{}, func(r *Request) {
		var m message.HeartbeatRequest
		if err := m.Decode(r.Body, 0); err != nil {
			t.Error(err)
		}
		answer := &message.HeartbeatResponse{ErrorCode: wire.ErrorCode(len(m.GroupID) % 100)}
		if len(m.GroupID)%3 == 0 {
			r.Reply(answer)
			return
		}
		wg.Add(1)
		go func() {
			defer wg.Done()
			r.Reply(answer)
		}()
	})
	c := dial(t, l)
	const n = 3000
	rng := rand.New(rand.NewPCG(1, 2))
	sizes := make([]int, n)
	go func() {
		var out []byte
		for i := range sizes {
			sizes[i] = rng.IntN(200)
			if rng.IntN(20) == 0 {
				sizes[i] = rng.IntN(32000)
			}
			out = append(out, heartbeat(int32(i), sizes[i])...)
		}
		for len(out) > 0 {
			k := min(len(out), 1+rng.IntN(50000))
			if _, err := c.Write(out[:k]); err != nil {
				t.Error(err)
				return
			}
			out = out[k:]
		}
	}()
	for i := range n {
		id, body, err := readResponse(c)
		if err != nil {
			t.Fatal(err)
		}
		if id != int32(i) || int(binary.BigEndian.Uint16(body)) != sizes[i]%100 {
			t.Fatalf("response %d: got id %d and body %d; want id %d and error code %d", i, id, body, i, sizes[i]%100)
		}
	}
	wg.Wait()
}

func TestBadFramesCloseTheConnectionWithALogLine(t *testing.T) {
	// After its length, a frame has two bytes for the API key (0, 12: Heartbeat; 0, 0: Produce),
	// two for the version, and four for the correlation id.
	frame := func(size int32, rest ...byte) []byte { return append(wire.AppendInt32(nil, size), rest...) }
	good := heartbeat(1, 3)
	for _, tc := range []struct {
		name, wantInLog string
		bytes           []byte
	}{
		{"negative", "too short", frame(-5, 0, 0)},
		{"too short", "too short", frame(3, 0, 0, 0)},
		{"too long", "allowed are 8 to 1000", frame(100_000, 0, 12, 0, 0)},
		{"produce too long", "allowed are 8 to 2000", frame(2001, 0, 0, 0, 0)},
		{"unknown key", "unknown API key", frame(8, 0x11, 0x11, 0, 0, 0, 0, 0, 1)},
		{"unknown version", "unsupported version of Heartbeat", frame(8, 0, 12, 0, 99, 0, 0, 0, 1)},
		{"header cut", "malformed", frame(9, 0, 12, 0, 0, 0, 0, 0, 1, 0)},
		{"ends within", "ended within a request", good[:len(good)-2]},
	} {
		t.Run(tc.name, func(t *testing.T) {
			var mu sync.Mutex
			var log bytes.Buffer
			l := startListener(t, Options{MaxProduceFrame: 2000, MaxOtherFrame: 1000, Log: slog.New(slog.NewTextHandler(lockedWriter{&mu, &log}, nil))}, func(r *Request) {
				t.Error("a bad frame reached the handler")
				r.NoReply()
			})
			c := dial(t, l)
			if _, err := c.Write(tc.bytes); err != nil {
				t.Fatal(err)
			}
			if err := c.(*net.TCPConn).CloseWrite(); err != nil {
				t.Fatal(err)
			}
			if n, err := c.Read(make([]byte, 1)); err == nil {
				t.Fatalf("read %d bytes; want the connection closed", n)
			}
			mu.Lock()
			defer mu.Unlock()
			if !strings.Contains(log.String(), tc.wantInLog) || !strings.Contains(log.String(), "peer=") {
				t.Fatalf("log is %q; want it to have %q and the client's address", log.String(), tc.wantInLog)
			}
		})
	}
}

type lockedWriter struct {
	mu *sync.Mutex
	w  io.Writer
}

func (l lockedWriter) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.w.Write(p)
}

// Half-sent frames that hold the whole budget are dropped after PartialTimeout. Another client's
// requests are served meanwhile.
func TestHalfSentFramesDoNotStarveOthers(t *testing.T) {
	l := startListener(t, Options{Budget: NewBudget(256 << 10), BudgetWait: 50 * time.Millisecond, PartialTimeout: 200 * time.Millisecond}, func(r *Request) {
		r.Reply(&message.HeartbeatResponse{})
	})
	var bad []net.Conn
	for range 40 {
		c := dial(t, l)
		bad = append(bad, c)
		b := wire.AppendInt32(nil, 1<<20)
		b = append(b, make([]byte, 60<<10)...) // Produce v0, the first 60 KiB of 1 MiB
		if _, err := c.Write(b); err != nil {
			t.Fatal(err)
		}
	}
	c := dial(t, l)
	for i := range 50 {
		if _, err := c.Write(heartbeat(int32(i), 30)); err != nil {
			t.Fatal(err)
		}
		if id, _, err := readResponse(c); err != nil || id != int32(i) {
			t.Fatalf("response %d: got id %d and error %v, want id %d", i, id, err, i)
		}
	}
	for i, b := range bad {
		if _, err := b.Read(make([]byte, 1)); err == nil {
			t.Fatalf("half-sent frame %d was answered; want its connection closed", i)
		}
	}
	free := func() int64 {
		b := l.opts.Budget
		b.mu.Lock()
		defer b.mu.Unlock()
		return b.mu.free
	}
	deadline := time.Now().Add(5 * time.Second)
	for free() != 256<<10 {
		if time.Now().After(deadline) {
			t.Fatalf("budget has %d bytes free in the end, want %d", free(), 256<<10)
		}
	}
}

// If a client hangs up while its frame waits for the budget, its connection is closed. This is so
// even if the client has sent bytes that were not read yet. Otherwise such connections would count
// against the limits until the wait ends, and keep other clients out.
func TestAClientThatHangsUpWhileItWaitsForMemoryIsNoticed(t *testing.T) {
	l := startListener(t, Options{Budget: NewBudget(64 << 10), BudgetWait: time.Hour}, func(r *Request) { r.Reply(&message.HeartbeatResponse{}) })
	half := append(wire.AppendInt32(nil, 100<<10), make([]byte, 60<<10)...) // Produce v0, most of it
	holder := dial(t, l)
	if _, err := holder.Write(half); err != nil {
		t.Fatal(err)
	}
	waiting := func() int {
		b := l.opts.Budget
		b.mu.Lock()
		defer b.mu.Unlock()
		return len(b.mu.waiters)
	}
	until := func(what string, done func() bool) {
		t.Helper()
		for deadline := time.Now().Add(10 * time.Second); !done(); {
			if time.Now().After(deadline) {
				t.Fatalf("got %d connections, of which %d wait for memory, after 10 s; want that %s", l.Connections(), waiting(), what)
			}
		}
	}
	awaitBudget(t, l, 0, 0) // the first frame holds the whole budget
	var more []net.Conn
	for range 20 {
		c := dial(t, l)
		more = append(more, c)
		if _, err := c.Write(half[:40<<10]); err != nil {
			t.Fatal(err)
		}
	}
	until("20 connections wait for memory", func() bool { return waiting() == 20 })
	for _, c := range more {
		c.Close()
	}
	until("these 20 connections are gone", func() bool { return waiting() == 0 && l.Connections() == 1 })
}

// The response to a request that another broker relays has the same bytes as the response to a
// client of this broker.
func TestRelayReturnsTheSameBytes(t *testing.T) {
	handler := handlerFunc(func(r *Request) {
		if r.RemoteIP() != "10.1.2.3" && r.relayed != nil || r.relayed != nil && r.RelayID() != (wire.UUID{7}) || r.Listener() != "INSIDE" {
			r.Abort("unexpected peer, id or listener")
			return
		}
		if want := (auth.Caller{Principal: auth.User("alice"), Host: "10.1.2.3", Listener: "INSIDE", ClientID: r.Caller().ClientID}); r.relayed != nil && r.Caller() != want {
			r.Abort("unexpected caller")
			return
		}
		go r.Reply(&message.HeartbeatResponse{ErrorCode: wire.ErrNotController})
	})
	l := startListener(t, Options{Name: "INSIDE"}, handler)
	c := dial(t, l)
	request := heartbeat(77, 10)
	if _, err := c.Write(request); err != nil {
		t.Fatal(err)
	}
	id, want, err := readResponse(c)
	if err != nil || id != 77 {
		t.Fatalf("response: got id %d and error %v, want id 77", id, err)
	}
	got, err := ServeRelayed(t.Context(), handler, Options{}, wire.UUID{7}, auth.Caller{Principal: auth.User("alice"), Listener: "INSIDE"}, "10.1.2.3:5", request[4:])
	if err != nil || !bytes.Equal(got[4:], want) || binary.BigEndian.Uint32(got) != 77 {
		t.Fatalf("ServeRelayed: got %x and error %v, want id 77 and %x", got, err, want)
	}
	if _, err := ServeRelayed(t.Context(), handler, Options{}, wire.UUID{7}, auth.Caller{Listener: "OUTSIDE"}, "10.1.2.3:5", request[4:]); err == nil {
		t.Fatal("ServeRelayed returned a response for an aborted request; want an error")
	}
	if _, err := ServeRelayed(t.Context(), handler, Options{}, wire.UUID{7}, auth.Caller{}, "10.1.2.3:5", []byte{0, 200, 0, 0, 0, 0, 0, 0}); err == nil {
		t.Fatal("ServeRelayed returned a response for an unknown API key; want an error")
	}
}

// A graceful stop answers the requests that were read, and closes the connection after the last.
func TestCloseAnswersWhatWasRead(t *testing.T) {
	release := make(chan struct{})
	arrived := make(chan struct{}, 10)
	l := startListener(t, Options{}, func(r *Request) {
		arrived <- struct{}{}
		go func() {
			<-release
			r.Reply(&message.HeartbeatResponse{})
		}()
	})
	c := dial(t, l)
	for i := range 3 {
		if _, err := c.Write(heartbeat(int32(i), 1)); err != nil {
			t.Fatal(err)
		}
	}
	for range 3 {
		<-arrived
	}
	closed := make(chan error)
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		closed <- l.Close(ctx)
	}()
	close(release)
	for i := range 3 {
		if id, _, err := readResponse(c); err != nil || id != int32(i) {
			t.Fatalf("response %d: got id %d and error %v, want id %d", i, id, err, i)
		}
	}
	if _, err := c.Read(make([]byte, 1)); err != io.EOF {
		t.Fatalf("read after the last response: %v, want EOF", err)
	}
	if err := <-closed; err != nil {
		t.Fatal(err)
	}
}

func TestConnectionLimits(t *testing.T) {
	l := startListener(t, Options{Limiter: NewLimiter(Limits{PerIP: 2})}, func(r *Request) { r.Reply(&message.HeartbeatResponse{}) })
	for i := range 2 {
		c := dial(t, l)
		if _, err := c.Write(heartbeat(int32(i), 1)); err != nil {
			t.Fatal(err)
		}
		if _, _, err := readResponse(c); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := dial(t, l).Read(make([]byte, 1)); err == nil {
		t.Fatal("a third connection from one address was served; want it closed")
	}
}

// A connection that has to wait for its turn is served afterwards. One that is refused closes
// without a response.
func TestConnectionsOfAnAddressWait(t *testing.T) {
	const wait = 50 * time.Millisecond
	isRefused := false
	limiter := NewLimiter(Limits{})
	limiter.LimitAddresses(func(_ time.Time, ip string) (time.Duration, bool) {
		if ip != "127.0.0.1" {
			t.Errorf("the address is %q, want that of the client", ip)
		}
		defer func() { isRefused = true }() // from the second connection on
		return wait, !isRefused
	})
	l := startListener(t, Options{Limiter: limiter, SetupTimeout: wait / 2}, func(r *Request) { r.Reply(&message.HeartbeatResponse{}) })
	for i, wantErr := range []bool{false, true} {
		begun := time.Now()
		c := dial(t, l)
		if _, err := c.Write(heartbeat(int32(i), 1)); err != nil {
			t.Fatal(err)
		}
		if _, _, err := readResponse(c); (err != nil) != wantErr || time.Since(begun) < wait {
			t.Errorf("connection %d: got error %v after %s, want an error: %v, after %s", i, err, time.Since(begun), wantErr, wait)
		}
	}
}

func TestIdleConnectionsClose(t *testing.T) {
	l := startListener(t, Options{IdleTimeout: 100 * time.Millisecond}, func(r *Request) { r.NoReply() })
	if _, err := dial(t, l).Read(make([]byte, 1)); err != io.EOF {
		t.Fatalf("read of an idle connection: got error %v, want EOF", err)
	}
}

// fakeRange is a file range in memory. It has all methods of [FileRange] except SendTo. The types
// that embed fakeRange add this method.
type fakeRange struct {
	b          []byte
	unreleased *atomic.Int64 // how many ranges are not released yet
}

func (f fakeRange) Len() int                                   { return len(f.b) }
func (f fakeRange) ReadAt(b []byte, offset int64) (int, error) { return copy(b, f.b[offset:]), nil }
func (f fakeRange) Release()                                   { f.unreleased.Add(-1) }

// A response of many pieces arrives unchanged, and every file range is released, also when the
// client has disconnected.
func TestPiecesAreJoinedAndReleased(t *testing.T) {
	var ranges atomic.Int64
	want := []byte{}
	rng := rand.New(rand.NewPCG(3, 4))
	var parts [][]byte
	for range 2000 {
		p := make([]byte, rng.IntN(12000))
		for i := range p {
			p[i] = byte(rng.Uint32())
		}
		parts = append(parts, p)
		want = append(want, p...)
	}
	l := startListener(t, Options{}, func(r *Request) {
		pieces := []Piece{{Bytes: wire.AppendInt32(nil, int32(len(want)+4))}, {Bytes: wire.AppendInt32(nil, r.Header.CorrelationID)}}
		for i, p := range parts {
			if i%2 == 0 {
				pieces = append(pieces, Piece{Bytes: p})
				continue
			}
			ranges.Add(1)
			pieces = append(pieces, Piece{File: noSendfile{fakeRange{p, &ranges}}})
		}
		r.ReplyPieces(pieces, nil)
	})
	c := dial(t, l)
	for i := range 3 {
		if _, err := c.Write(heartbeat(int32(i), 1)); err != nil {
			t.Fatal(err)
		}
		_, body, err := readResponse(c)
		if err != nil || !bytes.Equal(body, want) {
			t.Fatalf("response %d: got %d bytes and error %v, want the %d bytes of the pieces", i, len(body), err, len(want))
		}
	}
	if _, err := c.Write(heartbeat(9, 1)); err != nil {
		t.Fatal(err)
	}
	c.Close()
	deadline := time.Now().Add(10 * time.Second)
	for l.Connections() > 0 || ranges.Load() != 0 {
		if time.Now().After(deadline) {
			t.Fatalf("%d ranges are not released and %d connections are open after 10 s, want none", ranges.Load(), l.Connections())
		}
	}
}

// noSendfile is a file range whose SendTo must not be called, because the range is too short for
// sendfile, or the connection encrypts.
type noSendfile struct{ fakeRange }

func (noSendfile) SendTo(c syscall.RawConn) (int64, error) {
	return 0, fmt.Errorf("SendTo was called; want ReadAt for ranges below %d bytes, and for all on TLS connections", minSendfileBytes)
}

// A goroutine that completes a request does not wait for a client that does not read. That client
// gets all responses in order when it reads.
func TestReplyDoesNotWaitForASlowClient(t *testing.T) {
	const n = 400
	requests := make(chan *Request, n)
	l := startListener(t, Options{MaxPipelined: n}, func(r *Request) { requests <- r })
	c := dial(t, l)
	var out []byte
	for i := range n {
		out = append(out, heartbeat(int32(i), 1)...)
	}
	if _, err := c.Write(out); err != nil {
		t.Fatal(err)
	}
	body := func(i int32) []byte { return bytes.Repeat([]byte{byte(i), byte(i >> 8)}, 1000+int(i)*50) }
	var ranges atomic.Int64
	// The requests are answered after all of them are read. If one were answered before Handle
	// returns, the reader would write the response, and may wait for the client.
	var all []*Request
	for range n {
		all = append(all, <-requests)
	}
	// All responses together are far more than the socket's buffers hold.
	for _, r := range all {
		b := body(r.Header.CorrelationID)
		head := wire.AppendInt32(wire.AppendInt32(nil, int32(4+len(b))), r.Header.CorrelationID)
		ranges.Add(1)
		r.ReplyPieces([]Piece{{Bytes: head}, {File: sendable{fakeRange{b, &ranges}}}}, nil)
	}
	for i := range int32(n) {
		id, got, err := readResponse(c)
		if err != nil || id != i || !bytes.Equal(got, body(i)) {
			t.Fatalf("response %d: got id %d, error %v and a body that is equal: %t; want id %d and an equal body", i, id, err, bytes.Equal(got, body(i)), i)
		}
	}
	deadline := time.Now().Add(10 * time.Second)
	for ranges.Load() != 0 {
		if time.Now().After(deadline) {
			t.Fatalf("%d ranges were not released", ranges.Load())
		}
	}
}

// sendable is a file range whose SendTo writes its bytes.
type sendable struct{ fakeRange }

func (r sendable) SendTo(c syscall.RawConn) (n int64, err error) {
	left := r.b
	return int64(len(r.b)), errors.Join(c.Write(func(fd uintptr) bool {
		for len(left) > 0 {
			k, e := unix.Write(int(fd), left)
			if e == unix.EAGAIN {
				return false
			}
			if err = e; e != nil {
				return true
			}
			left = left[k:]
		}
		return true
	}), err)
}

// The handler may only block the reader goroutine if the client waits for no other response. IsLast
// reports whether this is so.
func TestIsLast(t *testing.T) {
	last := make(chan bool, 4)
	l := startListener(t, Options{}, func(r *Request) {
		last <- r.IsLast()
		r.Reply(&message.HeartbeatResponse{})
	})
	c := dial(t, l)
	for _, test := range []struct {
		name   string
		frames []byte
		want   []bool
	}{
		{"one", heartbeat(1, 10), []bool{true}},
		{"two at once", append(heartbeat(2, 10), heartbeat(3, 10)...), []bool{false, true}},
		{"a long one, after which the reader does not look for more", heartbeat(4, 30000), []bool{false}},
	} {
		if _, err := c.Write(test.frames); err != nil {
			t.Fatal(err)
		}
		for i, want := range test.want {
			if _, _, err := readResponse(c); err != nil {
				t.Fatal(err)
			}
			if got := <-last; got != want {
				t.Errorf("%s: IsLast of request %d is %t, want the opposite", test.name, i, got)
			}
		}
	}
}
