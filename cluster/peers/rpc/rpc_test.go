package rpc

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
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/peers/secrets"
	"github.com/kraftgo/kraftgo/wire"
)

var secret = []byte("all nodes know this")

// nodeOptions returns the options of a node. The parameter id becomes the id of its directory and
// of its broker. The function change may change the options; nil: no change.
func nodeOptions(id byte, change func(*Options)) Options {
	o := Options{
		Self: func() Identity {
			return Identity{Cluster: "c1", Directory: wire.UUID{id}, Broker: wire.BrokerID(id), Generation: 3, Nonce: 1000 + uint64(id)}
		},
		Secrets: secrets.NewRing(secret),
	}
	if change != nil {
		change(&o)
	}
	return o
}

// lockedText collects text that is written, such as a log. It may be read meanwhile.
type lockedText struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lockedText) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *lockedText) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// listen starts a listener, which is closed when the test ends. It also returns the log of the
// listener.
func listen(t testing.TB, o Options) (*Listener, *lockedText) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	log := &lockedText{}
	o.Log = slog.New(slog.NewTextHandler(log, nil))
	s := Listen(l, o)
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	return s, log
}

// Each side of a stream knows the identity of the other side, with and without a secret.
func TestBothSidesKnowEachOther(t *testing.T) {
	for _, s := range [][]byte{nil, secret} {
		setSecret := func(o *Options) { o.Secrets = secrets.NewRing(s) }
		l, _ := listen(t, nodeOptions(1, setSecret))
		c, err := Dial(t.Context(), nodeOptions(2, setSecret), l.Addr().String(), KindRaft, wire.UUID{1})
		if err != nil {
			t.Fatal(err)
		}
		in, err := l.Streams(KindRaft).Accept()
		if err != nil {
			t.Fatal(err)
		}
		if c.Peer != l.opts.Self() || in.(*Conn).Peer != nodeOptions(2, nil).Self() {
			t.Fatalf("the peers are %+v and %+v; want the identities of nodes 1 and 2", c.Peer, in.(*Conn).Peer)
		}
		if _, err := c.Write([]byte("hello")); err != nil {
			t.Fatal(err)
		}
		b := make([]byte, 5)
		if _, err := io.ReadFull(in, b); err != nil || string(b) != "hello" {
			t.Fatalf("read %q, %v; want hello", b, err)
		}
		if err := errors.Join(c.Close(), in.Close()); err != nil {
			t.Fatal(err)
		}
	}
}

// A node is refused if it is of another cluster, runs from another directory than was expected, has
// another secret, or fails a check. Both sides get the reason.
func TestRefusals(t *testing.T) {
	inOtherCluster := func(o *Options) {
		self := o.Self
		o.Self = func() Identity { i := self(); i.Cluster = "c2"; return i }
	}
	refuseAll := func(o *Options) {
		o.Check = func(p Identity) error { return fmt.Errorf("broker %d is an older copy", p.Broker) }
	}
	for name, c := range map[string]struct {
		acceptor, dialler func(*Options) // change the options; nil: no change
		expectedDirectory wire.UUID      // of the acceptor
		wantErr           error          // what Dial must return
		wantText          string         // a part of that error's text
		wantLog           string         // what the acceptor must log; "": not checked
	}{
		"another cluster":     {inOtherCluster, nil, wire.UUID{1}, ErrOtherCluster, "a seed of its own cluster", ""},
		"a wiped directory":   {nil, nil, wire.UUID{9}, ErrUnexpectedNode, "directory CQAAAAAAAAAAAAAAAAAAAA was expected, directory AQAAAAAAAAAAAAAAAAAAAA is there", "was expected"},
		"another secret":      {func(o *Options) { o.Secrets = secrets.NewRing([]byte("x")) }, nil, wire.UUID{1}, ErrSecret, "all nodes need the same --secret-file", "secret does not match"},
		"the acceptor checks": {refuseAll, nil, wire.UUID{1}, ErrRefused, "broker 2 is an older copy", "broker 2 is an older copy"},
		"the dialler checks":  {nil, refuseAll, wire.UUID{1}, ErrUnwanted, "broker 1 is an older copy", ""},
	} {
		t.Run(name, func(t *testing.T) {
			l, log := listen(t, nodeOptions(1, c.acceptor))
			_, err := Dial(t.Context(), nodeOptions(2, c.dialler), l.Addr().String(), KindRaft, c.expectedDirectory)
			if !errors.Is(err, c.wantErr) || !strings.Contains(err.Error(), c.wantText) {
				t.Fatalf("got error %v, want %v with %q", err, c.wantErr, c.wantText)
			}
			if c.wantLog != "" {
				wait.Until(t, "the acceptor logs "+c.wantLog, func() bool { return strings.Contains(log.String(), c.wantLog) })
			}
		})
	}
}

// If a dialled address is not that of an internal listener, the error says so.
func TestAnotherKindOfListenerIsRecognized(t *testing.T) {
	for name, response := range map[string]string{"it responds with HTTP": "HTTP/1.1 400 Bad Request\r\n\r\n", "it closes the connection": ""} {
		t.Run(name, func(t *testing.T) {
			l, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			defer l.Close()
			go func() {
				c, err := l.Accept()
				if err != nil {
					return
				}
				_, _ = c.Write([]byte(response))
				_ = c.Close()
			}()
			_, err = Dial(t.Context(), nodeOptions(2, nil), l.Addr().String(), KindRPC, wire.UUID{})
			if !errors.Is(err, ErrNotKraftgo) {
				t.Fatalf("got error %v, want %v", err, ErrNotKraftgo)
			}
		})
	}
}

// handshakeThrough runs a handshake, and returns the errors of both sides. It calls the function
// change for every byte that is on its way, and passes on the byte that the function returns.
//
// The function gets the direction of the byte, and the position of the byte in that direction.
func handshakeThrough(t *testing.T, change func(toAcceptor bool, position int, b byte) byte) (dialErr, acceptErr error) {
	t.Helper()
	dialler, left := net.Pipe()
	right, acceptor := net.Pipe()
	deadline := time.Now().Add(500 * time.Millisecond) // a side waits for more bytes if a length was changed
	for _, c := range []net.Conn{dialler, left, right, acceptor} {
		if err := c.SetDeadline(deadline); err != nil {
			t.Fatal(err)
		}
	}
	pass := func(from, to net.Conn, toAcceptor bool) {
		b := make([]byte, 1)
		for i := 0; ; i++ {
			if _, err := from.Read(b); err != nil {
				break
			}
			b[0] = change(toAcceptor, i, b[0])
			if _, err := to.Write(b); err != nil {
				break
			}
		}
		from.Close()
		to.Close()
	}
	go pass(left, right, true)
	go pass(right, left, false)
	accepted := make(chan error)
	go func() {
		o := nodeOptions(1, nil)
		_, _, err := o.acceptHandshake(acceptor, secret)
		acceptor.Close()
		accepted <- err
	}()
	o := nodeOptions(2, nil)
	_, dialErr = o.dialHandshake(dialler, secret, KindRaft, wire.UUID{1})
	dialler.Close()
	return dialErr, <-accepted
}

// If any byte of a handshake is changed on its way, the dialler gets an error, and the stream does
// not begin.
func TestEveryChangedByteIsNoticed(t *testing.T) {
	sizes := map[bool]int{} // how many bytes are sent; true: to the acceptor
	var mu sync.Mutex
	if d, a := handshakeThrough(t, func(toAcceptor bool, position int, b byte) byte {
		mu.Lock()
		defer mu.Unlock()
		sizes[toAcceptor] = max(sizes[toAcceptor], position+1)
		return b
	}); d != nil || a != nil {
		t.Fatalf("a handshake without a change: the dialler got %v, the acceptor %v; want no errors", d, a)
	}
	var all sync.WaitGroup
	slots := make(chan struct{}, 32)
	for _, toAcceptor := range []bool{true, false} {
		for changed := range sizes[toAcceptor] {
			slots <- struct{}{}
			all.Go(func() {
				defer func() { <-slots }()
				dialErr, acceptErr := handshakeThrough(t, func(to bool, position int, b byte) byte {
					if to == toAcceptor && position == changed {
						return b ^ 1
					}
					return b
				})
				// With its last byte the acceptor accepts the dialler. The acceptor cannot know
				// that this byte was changed.
				isLast := !toAcceptor && changed == sizes[false]-1
				if dialErr == nil || acceptErr == nil && !isLast {
					t.Errorf("byte %d (to the acceptor: %t) was changed: the dialler got %v, and the acceptor %v; want errors", changed, toAcceptor, dialErr, acceptErr)
				}
			})
		}
	}
	all.Wait()
}

// The bytes that a dialler has sent in one handshake do not open another stream.
func TestAReplayedHandshakeFails(t *testing.T) {
	var sent []byte
	var mu sync.Mutex
	if d, a := handshakeThrough(t, func(toAcceptor bool, _ int, b byte) byte {
		mu.Lock()
		defer mu.Unlock()
		if toAcceptor {
			sent = append(sent, b)
		}
		return b
	}); d != nil || a != nil {
		t.Fatalf("a handshake without a change: the dialler got %v, the acceptor %v; want no errors", d, a)
	}
	near, far := net.Pipe()
	defer near.Close()
	go func() { _, _ = near.Write(sent) }()
	go func() { _, _ = io.Copy(io.Discard, near) }()
	o := nodeOptions(1, nil)
	if _, _, err := o.acceptHandshake(far, secret); !errors.Is(err, ErrSecret) {
		t.Fatalf("got error %v, want %v", err, ErrSecret)
	}
}

// Connections that send random bytes, or nothing, do not keep nodes from connecting. This is
// because a listener bounds the number of connections that are in the handshake, and the time of
// each handshake.
func TestBadConnectionsDoNotKeepNodesOut(t *testing.T) {
	l, _ := listen(t, nodeOptions(1, func(o *Options) { o.HandshakeTimeout, o.MaxHandshakes = 300*time.Millisecond, 16 }))
	r := rand.New(rand.NewPCG(1, 2))
	for i := range 200 {
		c, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		b := make([]byte, r.IntN(400))
		for j := range b {
			b[j] = byte(r.Uint32())
		}
		if i%2 == 0 { // the beginning of a handshake, whose hello claims to have 0xffff bytes
			b = append([]byte{byte(KindRPC)}, append([]byte(handshakeMagic), append([]byte{handshakeVersion, 0xff, 0xff}, b...)...)...)
		}
		_, _ = c.Write(b[:len(b)*(i%3)/2]) // nothing, half of b, or all
	}
	wait.Until(t, "a node can connect", func() bool {
		c, err := Dial(t.Context(), nodeOptions(2, nil), l.Addr().String(), KindRPC, wire.UUID{1})
		return err == nil && c.Close() == nil
	})
}

func TestIdleConnectionsMakeRoomForANode(t *testing.T) {
	l, _ := listen(t, nodeOptions(1, func(o *Options) { o.HandshakeTimeout, o.MaxHandshakes = time.Hour, 16 }))
	for range 20 {
		idle, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer idle.Close()
	}
	c, err := Dial(t.Context(), nodeOptions(2, nil), l.Addr().String(), KindRPC, wire.UUID{1})
	if err != nil {
		t.Fatalf("got %v, want a stream at the first attempt", err)
	}
	c.Close()
}

func TestTimeoutsOfHandshakesAreLoggedOnce(t *testing.T) {
	l, _ := listen(t, nodeOptions(1, nil))
	for port, want := range []bool{true, false} {
		timeout := &net.OpError{Op: "read", Addr: &net.TCPAddr{Port: port}, Err: context.DeadlineExceeded}
		if got := l.shouldWarn(Identity{}, timeout); got != want {
			t.Errorf("port %d: shouldWarn returned %t, want %t", port, got, want)
		}
	}
}

// A hello that was decoded from any bytes is still the same after it was encoded and decoded again.
func FuzzHello(f *testing.F) {
	h := hello{identity: nodeOptions(1, nil).Self()}
	f.Add(h.appendTo(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		h, err := decodeHello(b)
		if err != nil {
			return
		}
		if redecoded, err := decodeHello(h.appendTo(nil)); err != nil || redecoded != h {
			t.Fatalf("decoded %+v, error %v; want the encoded %+v", redecoded, err, h)
		}
	})
}

// A frame that was read is written with the same bytes.
func FuzzFrame(f *testing.F) {
	x := frame{7, 1, []byte("body")}
	f.Add(x.appendTo(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		x, err := readFrame(bytes.NewReader(b))
		if err == nil && !bytes.HasPrefix(b, x.appendTo(nil)) {
			t.Fatalf("a frame was written as %x; want a prefix of the bytes it was read from, %x", x.appendTo(nil), b)
		}
	})
}

// handlerFunc is a handler of calls only.
type handlerFunc func(context.Context, Identity, Method, []byte) ([]byte, error)

func (f handlerFunc) HandleNotification(Identity, Method, []byte) error {
	return errors.New("this handler takes no notifications")
}

func (f handlerFunc) Handle(ctx context.Context, p Identity, m Method, b []byte) ([]byte, error) {
	return f(ctx, p, m, b)
}

// client returns a client of l. It is closed when the test ends.
func client(t *testing.T, o Options, l *Listener) *Client {
	t.Helper()
	c := NewClient(o, l.Addr().String(), wire.UUID{1})
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	return c
}

// Each of many calls on one connection gets its own response. The calls run at the same time, and
// their responses may be ready in any order.
func TestEveryCallGetsItsOwnResponse(t *testing.T) {
	l, _ := listen(t, nodeOptions(1, nil))
	var mu sync.Mutex
	waiting := map[string]chan struct{}{} // the calls that run, by their bodies
	l.Serve(handlerFunc(func(ctx context.Context, p Identity, m Method, b []byte) ([]byte, error) {
		if m == 2 {
			return nil, &Error{41, "of the handler"}
		}
		if m == 3 {
			return nil, errors.New("plain")
		}
		mu.Lock()
		release := make(chan struct{})
		waiting[string(b)] = release
		all := len(waiting) == 50 // no call returns before all of them run
		mu.Unlock()
		if all {
			mu.Lock()
			for _, w := range waiting {
				close(w)
			}
			mu.Unlock()
		}
		<-release
		return fmt.Appendf(nil, "%s for %d", b, p.Broker), nil
	}))
	c := client(t, nodeOptions(2, nil), l)
	var all sync.WaitGroup
	for i := range 50 {
		all.Go(func() {
			body := fmt.Appendf(bytes.Repeat([]byte("x"), i*5000), "%d", i)
			response, err := c.Call(t.Context(), 1, body)
			if err != nil || string(response) != string(body)+" for 2" {
				t.Errorf("call %d returned %d bytes that end with %q, %v; want its own body of %d bytes, and \" for 2\"", i, len(response), response[max(0, len(response)-10):], err, len(body))
			}
		})
	}
	all.Wait()
	var e *Error
	if _, err := c.Call(t.Context(), 2, nil); !errors.As(err, &e) || e.Code != 41 || e.Text != "of the handler" {
		t.Fatalf("got error %v, want code 41 and the text of the handler", err)
	}
	if _, err := c.Call(t.Context(), 3, nil); !errors.As(err, &e) || e.Code != -1 || e.Text != "plain" {
		t.Fatalf("got error %v, want code -1 and the text of the handler", err)
	}
}

// After a connection broke, its calls return an unknown outcome, and the next call connects again.
// When the last connection of a process has closed, the other side calls OnPeerDisconnected.
func TestCallsAfterTheConnectionBroke(t *testing.T) {
	closed := make(chan Identity, 10)
	l, _ := listen(t, nodeOptions(1, func(o *Options) { o.OnPeerDisconnected = func(p Identity) { closed <- p } }))
	started := make(chan struct{})
	l.Serve(handlerFunc(func(ctx context.Context, _ Identity, m Method, b []byte) ([]byte, error) {
		if m == 1 {
			started <- struct{}{}
			<-ctx.Done() // the connection of the caller has closed
		}
		return b, nil
	}))
	// Both clients have the same identity, like two connections of one process.
	c, second := client(t, nodeOptions(2, nil), l), client(t, nodeOptions(2, nil), l)
	if _, err := second.Call(t.Context(), 2, nil); err != nil {
		t.Fatal(err)
	}
	callErr := make(chan error)
	go func() {
		_, err := c.Call(t.Context(), 1, nil)
		callErr <- err
	}()
	<-started
	c.mu.Lock()
	broken := c.mu.stream.conn
	c.mu.Unlock()
	if err := broken.Close(); err != nil {
		t.Fatal(err)
	}
	if err := <-callErr; !errors.Is(err, ErrUnknownOutcome) {
		t.Fatalf("got error %v, want %v", err, ErrUnknownOutcome)
	}
	wait.Until(t, "the client connects again", func() bool {
		response, err := c.Call(t.Context(), 2, []byte("again"))
		if err != nil && !errors.Is(err, ErrNotSent) {
			t.Fatal(err)
		}
		return string(response) == "again"
	})
	select {
	case p := <-closed:
		t.Fatalf("OnPeerDisconnected was called for %+v, which still has a stream", p)
	default:
	}
	if err := errors.Join(c.Close(), second.Close()); err != nil {
		t.Fatal(err)
	}
	if p := <-closed; p.Broker != 2 {
		t.Fatalf("OnPeerDisconnected was called for %+v, want broker 2", p)
	}
	if _, err := c.Call(t.Context(), 2, nil); !errors.Is(err, ErrNotSent) {
		t.Fatalf("a closed client returned error %v, want %v", err, ErrNotSent)
	}
	noListener := NewClient(nodeOptions(2, nil), "127.0.0.1:1", wire.UUID{1})
	if _, err := noListener.Call(t.Context(), 2, nil); !errors.Is(err, ErrNotSent) {
		t.Fatalf("a client without a listener returned error %v, want %v", err, ErrNotSent)
	}
	ctx, cancel := context.WithCancel(t.Context())
	slow := client(t, nodeOptions(2, nil), l) // its call of method 1 ends only when it is cancelled
	go func() { <-started; cancel() }()
	if _, err := slow.Call(ctx, 1, nil); !errors.Is(err, ErrUnknownOutcome) || !errors.Is(err, context.Canceled) {
		t.Fatalf("a cancelled call returned error %v, want %v with %v", err, ErrUnknownOutcome, context.Canceled)
	}
}

// At most MaxCalls calls of a connection run at a time.
func TestCallsAreBounded(t *testing.T) {
	l, _ := listen(t, nodeOptions(1, func(o *Options) { o.MaxCalls = 3 }))
	var mu sync.Mutex
	running, highest := 0, 0
	l.Serve(handlerFunc(func(_ context.Context, _ Identity, _ Method, b []byte) ([]byte, error) {
		mu.Lock()
		running++
		highest = max(highest, running)
		mu.Unlock()
		runtime.Gosched()
		mu.Lock()
		running--
		mu.Unlock()
		return b, nil
	}))
	c := client(t, nodeOptions(2, nil), l)
	var all sync.WaitGroup
	for range 200 {
		all.Go(func() {
			if _, err := c.Call(t.Context(), 1, nil); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
	if highest > 3 {
		t.Fatalf("%d calls ran at the same time, want at most 3", highest)
	}
}

// After the listener and the client were closed, none of their goroutines runs.
func TestCloseEndsAllGoroutines(t *testing.T) {
	before := runtime.NumGoroutine()
	l, _ := listen(t, nodeOptions(1, nil))
	started := make(chan struct{}, 1)
	l.Serve(handlerFunc(func(ctx context.Context, _ Identity, _ Method, _ []byte) ([]byte, error) {
		started <- struct{}{}
		<-ctx.Done()
		return nil, ctx.Err()
	}))
	c := NewClient(nodeOptions(2, nil), l.Addr().String(), wire.UUID{})
	callErr := make(chan error)
	go func() {
		_, err := c.Call(t.Context(), 1, nil)
		callErr <- err
	}()
	<-started
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	if err := <-callErr; err == nil {
		t.Fatal("the call succeeded; want an error, since the listener has closed")
	}
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "all goroutines end", func() bool { return runtime.NumGoroutine() <= before })
}

// notificationHandler is a handler of notifications. It responds to calls with nothing.
type notificationHandler func(m Method, body []byte) error

func (h notificationHandler) HandleNotification(_ Identity, m Method, body []byte) error {
	return h(m, body)
}
func (h notificationHandler) Handle(context.Context, Identity, Method, []byte) ([]byte, error) {
	return nil, nil
}

// noSecret makes the connections plain. TryNotify sends nothing on an encrypted one.
func noSecret(o *Options) { o.Secrets = nil }

// Notifications arrive in the order in which they are sent, whatever their size, and whether
// TryNotify or Notify has sent them. Without a connection, TryNotify sends nothing.
func TestNotificationsArriveInOrder(t *testing.T) {
	l, _ := listen(t, nodeOptions(1, noSecret))
	received := make(chan int, 10_000)
	l.Serve(notificationHandler(func(_ Method, body []byte) error {
		received <- int(binary.BigEndian.Uint32(body))
		return nil
	}))
	c := client(t, nodeOptions(2, noSecret), l)
	onLost := func() { t.Error("onLost was called; want no call, since no notification was lost") }
	if c.TryNotify(1, []byte{0, 0, 0, 0}, onLost) {
		t.Fatal("TryNotify returned true without a connection; want false")
	}
	const n = 2000
	sentByTryNotify := 0
	for i := range n {
		body := binary.BigEndian.AppendUint32(nil, uint32(i))
		body = append(body, make([]byte, i%10*5000)...)
		if c.TryNotify(1, body, onLost) {
			sentByTryNotify++
		} else if err := c.Notify(t.Context(), 1, body, onLost); err != nil {
			t.Fatal(err)
		}
	}
	for i := range n {
		if got := <-received; got != i {
			t.Fatalf("received notification %d, want %d", got, i)
		}
	}
	if sentByTryNotify == 0 {
		t.Error("TryNotify has sent none of the notifications; want some")
	}
	c.mu.Lock()
	s := c.mu.stream
	c.mu.Unlock()
	s.mu.Lock()
	clear(s.onLost) // these functions would be called when the client closes
	s.mu.Unlock()
}

// The sender's function onLost is called when the other side could not handle a notification. When
// the connection breaks, it is called even for a notification that the other side has handled.
func TestLostNotificationsAreReported(t *testing.T) {
	l, _ := listen(t, nodeOptions(1, noSecret))
	received := make(chan Method, 10)
	l.Serve(notificationHandler(func(m Method, _ []byte) error {
		received <- m
		if m == 1 {
			return errors.New("too early")
		}
		return nil
	}))
	c := client(t, nodeOptions(2, noSecret), l)
	onLost := map[Method]chan struct{}{1: make(chan struct{}, 10), 2: make(chan struct{}, 10)}
	notify := func(m Method) {
		t.Helper()
		lost := func() { onLost[m] <- struct{}{} }
		if !c.TryNotify(m, nil, lost) {
			if err := c.Notify(t.Context(), m, nil, lost); err != nil {
				t.Fatal(err)
			}
		}
		if got := <-received; got != m {
			t.Fatalf("received method %d, want %d", got, m)
		}
	}
	notify(2)
	notify(1)
	<-onLost[1]
	if len(onLost[2]) != 0 {
		t.Fatal("the notification of method 2 was reported as lost; want only that of method 1")
	}
	c.mu.Lock()
	broken := c.mu.stream.conn
	c.mu.Unlock()
	if err := broken.Close(); err != nil {
		t.Fatal(err)
	}
	<-onLost[1]
	<-onLost[2]
	notify(2) // over a new connection
}

// When the function onLost is called after a connection broke, it can send over a new connection at
// once. This test sends with Notify. Other users must not do so in onLost, since Notify may block.
func TestALostNotificationIsSentAgain(t *testing.T) {
	l, _ := listen(t, nodeOptions(1, nil))
	received := make(chan Method, 10)
	l.Serve(notificationHandler(func(m Method, _ []byte) error {
		received <- m
		return nil
	}))
	c := client(t, nodeOptions(2, nil), l)
	resent := make(chan error, 1)
	if err := c.Notify(t.Context(), 1, nil, func() { resent <- c.Notify(t.Context(), 2, nil, func() {}) }); err != nil {
		t.Fatal(err)
	}
	<-received
	c.mu.Lock()
	broken := c.mu.stream.conn
	c.mu.Unlock()
	if err := broken.Close(); err != nil {
		t.Fatal(err)
	}
	if err := <-resent; err != nil {
		t.Fatalf("onLost could not send: %v; want no error", err)
	}
	if got := <-received; got != 2 {
		t.Fatalf("received method %d, want 2", got)
	}
}

// A node that closes its connection during the handshake was not refused.
func TestAnAbandonedHandshakeIsNoRefusal(t *testing.T) {
	l, log := listen(t, nodeOptions(1, nil))
	for _, sent := range []string{"", "\x81" + handshakeMagic, "GET / HTTP/1.1"} {
		c, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		if _, err := c.Write([]byte(sent)); err != nil {
			t.Fatal(err)
		}
		_ = c.(*net.TCPConn).CloseWrite() // fails if the listener has closed the connection already
		_, _ = io.ReadAll(c)              // ends when the listener has logged the failure and closed the connection
		c.Close()
	}
	if got := strings.Count(log.String(), "node refused"); got != 1 {
		t.Errorf("the log has %d refusals, want one, for the HTTP request:\n%s", got, log)
	}
}
