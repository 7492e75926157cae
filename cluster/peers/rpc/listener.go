package rpc

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/kraftgo/kraftgo/cluster/peers/preauth"
	"github.com/kraftgo/kraftgo/cluster/peers/secrets"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/storage/base/platform"
	"github.com/kraftgo/kraftgo/wire"
)

// Options are those of a listener or a client. A field that is zero has the default in brackets.
type Options struct {
	// Self returns what this node says of itself in a handshake.
	Self func() Identity
	// Secrets are those of the cluster; nil: it has none. Then no node can prove its identity, so
	// the node must listen on loopback only.
	Secrets *secrets.Ring
	Dial    func(ctx context.Context, address string) (net.Conn, error) // [TCP]
	// Check is called after the other node has proved that it knows the secret. It returns an error
	// to refuse that node, which gets the text of the error.
	Check func(peer Identity) error
	// OnPeerDisconnected is called when the last stream of calls from one process of another node
	// has closed, since that process may have died. While the listener closes, OnPeerDisconnected
	// is not called.
	OnPeerDisconnected func(peer Identity)
	HandshakeTimeout   time.Duration // [5 s]
	WriteTimeout       time.Duration // for one frame [10 s]
	MaxConnections     int           // accepted and open at a time [4096]
	MaxHandshakes      int           // connections that are in the handshake; see [preauth.New] [256]
	MaxCalls           int           // calls of one connection that run at a time [128]
	Log                *slog.Logger  // [discard]
}

const defaultMaxHandshakes = 256

func (o Options) withDefaults() Options {
	setDefault(&o.HandshakeTimeout, 5*time.Second)
	setDefault(&o.WriteTimeout, 10*time.Second)
	setDefault(&o.MaxConnections, 4096)
	setDefault(&o.MaxHandshakes, defaultMaxHandshakes)
	setDefault(&o.MaxCalls, 128)
	if o.Dial == nil {
		o.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			return (&net.Dialer{KeepAlive: 15 * time.Second, Control: func(_, _ string, c syscall.RawConn) error {
				return setUserTimeout(c, o.WriteTimeout)
			}}).DialContext(ctx, "tcp", address)
		}
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	return o
}

// setUserTimeout makes the system break a connection when sent bytes have not been acknowledged
// within the timeout. Where a network drops packets without an error, the system would otherwise
// retry less and less often, up to every two minutes. All that time the connection would still be
// used.
func setUserTimeout(c syscall.RawConn, timeout time.Duration) error {
	var err error
	return errors.Join(c.Control(func(fd uintptr) {
		err = platform.SetUserTimeout(int(fd), timeout)
	}), err)
}

// setDefault gives *p the value v if *p is zero.
func setDefault[T comparable](p *T, v T) {
	var zero T
	if *p == zero {
		*p = v
	}
}

// Conn is a stream after its handshake.
type Conn struct {
	net.Conn
	Peer    Identity // of the node at the other end
	socket  net.Conn // the TCP connection: below Conn if that is encrypted, else Conn itself
	onClose func()   // called by the first Close; nil: nothing is called
	once    sync.Once
}

// PeerBroker returns the id of the broker at the other end; NoBroker if that node is not registered
// yet.
func (c *Conn) PeerBroker() wire.BrokerID { return c.Peer.Broker }

// NetConn returns the connection that c wraps. Package socket needs it for system calls.
func (c *Conn) NetConn() net.Conn { return c.Conn }

// Close closes the stream.
func (c *Conn) Close() error {
	c.once.Do(func() {
		if c.onClose != nil {
			c.onClose()
		}
	})
	// The TLS connection is not closed, since that would write an alert, which can block for
	// seconds. The other side does not need the alert: it knows the length of every message.
	return c.socket.Close()
}

// Dial opens a stream to the node at an address. The parameter expectedDirectory is the id of the
// data directory that the node must have; zero: any node of the cluster. Dial takes at most
// [Options.HandshakeTimeout].
func Dial(ctx context.Context, o Options, address string, k Kind, expectedDirectory wire.UUID) (*Conn, error) {
	o = o.withDefaults()
	ctx, cancel := context.WithTimeout(ctx, o.HandshakeTimeout)
	defer cancel()
	socket, err := o.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	// When ctx ends, the deadline in the past makes the handshake fail at once.
	stop := context.AfterFunc(ctx, func() { _ = socket.SetDeadline(time.Unix(1, 0)) })
	c := socket
	var secret []byte
	if o.Secrets != nil {
		c, secret, err = o.encryptDialled(ctx, socket)
	}
	var peer Identity
	if err == nil {
		peer, err = o.dialHandshake(c, secret, k, expectedDirectory)
	}
	if !stop() && err == nil {
		err = ctx.Err()
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("node at %s: %w", address, err), socket.Close())
	}
	return &Conn{Conn: c, Peer: peer, socket: socket}, nil
}

// Listener accepts the streams of other nodes.
type Listener struct {
	opts    Options
	net     net.Listener
	stop    chan struct{}   // closed when the listener closes
	running sync.WaitGroup  // the goroutines that Close waits for
	ctx     context.Context // ends when the listener closes
	cancel  context.CancelFunc
	lobby   *preauth.Limiter // has the connections that are in the handshake

	findListener atomic.Pointer[func(listener string) AdmitClient] // see ServeClients

	mu struct {
		sync.Mutex
		conns          map[net.Conn]string // the open connections, each with the ID of the secret that encrypts it; "": it is plain, or in the handshake
		callStreams    map[incarnation]int // how many streams of calls each process has open
		handler        Handler
		ready          chan struct{} // closed when there is a handler
		closed         bool
		loggedRefusals map[string]time.Time // when a refusal was last logged, by directory and reason
	}
	streams map[Kind]chan *Conn // by these channels, Accept gets the streams of each kind except KindRPC and KindClient
}

// incarnation identifies one process of a node.
type incarnation struct {
	directory wire.UUID
	nonce     uint64
}

// Listen starts to accept connections on l. Calls wait until [Listener.Serve] is called.
func Listen(l net.Listener, o Options) *Listener {
	s := &Listener{opts: o.withDefaults(), net: l, stop: make(chan struct{}), streams: map[Kind]chan *Conn{}}
	for _, k := range []Kind{KindRaft, KindFetch, KindConsole, KindConsoleRelay} {
		s.streams[k] = make(chan *Conn)
	}
	s.lobby = preauth.New(s.opts.MaxHandshakes)
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.mu.conns, s.mu.callStreams, s.mu.ready, s.mu.loggedRefusals = map[net.Conn]string{}, map[incarnation]int{}, make(chan struct{}), map[string]time.Time{}
	s.running.Add(1)
	go s.accept()
	return s
}

// Serve sets the handler of all calls and notifications. It must be called only once.
func (s *Listener) Serve(h Handler) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.handler = h
	close(s.mu.ready)
}

// Addr returns the address on which the listener accepts connections.
func (s *Listener) Addr() net.Addr { return s.net.Addr() }

// Streams returns a listener for the streams of one kind, which is neither KindRPC nor KindClient. Its Accept
// returns [net.ErrClosed] when it or the Listener is closed.
func (s *Listener) Streams(k Kind) net.Listener {
	return &kindListener{listener: s, in: s.streams[k], closed: make(chan struct{})}
}

type kindListener struct {
	listener *Listener
	in       chan *Conn
	closed   chan struct{}
	once     sync.Once
}

func (k *kindListener) Accept() (net.Conn, error) {
	select {
	case c := <-k.in:
		return c, nil
	case <-k.closed:
	case <-k.listener.stop:
	}
	return nil, net.ErrClosed
}

func (k *kindListener) Close() error {
	k.once.Do(func() { close(k.closed) })
	return nil
}

func (k *kindListener) Addr() net.Addr { return k.listener.Addr() }

// Close closes all streams, and returns when all goroutines of the listener have ended.
func (s *Listener) Close() error {
	s.mu.Lock()
	if s.mu.closed {
		s.mu.Unlock()
		return nil
	}
	s.mu.closed = true
	conns := s.mu.conns
	s.mu.conns = nil
	s.mu.Unlock()
	close(s.stop)
	s.cancel()
	err := s.net.Close()
	for c := range conns {
		_ = c.Close() // an error would change nothing
	}
	s.running.Wait()
	return err
}

func (s *Listener) accept() {
	defer s.running.Done()
	pause := time.Duration(0)
	for {
		c, err := s.net.Accept()
		if err != nil {
			if errors.Is(err, net.ErrClosed) {
				return
			}
			s.opts.Log.Error("accept failed", "listener", "internal", "error", err)
			pause = backoff.Double(pause, 5*time.Millisecond, time.Second)
			select {
			case <-time.After(pause):
				continue
			case <-s.stop:
				return
			}
		}
		pause = 0
		guest := s.lobby.Enter(c)
		if guest == nil {
			continue
		}
		if !s.admit(c) {
			guest.Leave()
			_ = c.Close() // there are too many connections, or the listener is closing
			continue
		}
		go func() {
			defer s.running.Done()
			s.handshakeAndServe(c, guest)
		}()
	}
}

// admit counts an accepted connection as open. It returns false if there are too many, or if the
// listener is closing.
func (s *Listener) admit(c net.Conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.closed || len(s.mu.conns) >= s.opts.MaxConnections {
		return false
	}
	s.mu.conns[c] = ""
	s.running.Add(1)
	return true
}

// removeConn removes a connection from those that are open.
func (s *Listener) removeConn(c net.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.mu.conns, c)
}

// setSecret records the secret that encrypts an open connection; nil: it is plain.
func (s *Listener) setSecret(c net.Conn, secret []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, open := s.mu.conns[c]; open && secret != nil {
		s.mu.conns[c] = secrets.ID(secret)
	}
}

// CloseOutdated closes all connections that are encrypted with a secret that the node has removed.
// The other nodes then connect again.
func (s *Listener) CloseOutdated() {
	known := s.opts.Secrets.State().Known
	s.mu.Lock()
	defer s.mu.Unlock()
	for c, secret := range s.mu.conns {
		if secret != "" && !slices.Contains(known, secret) {
			_ = c.Close() // an error would change nothing
		}
	}
}

// handshakeAndServe does the handshake of an accepted connection. It serves a stream of calls until
// the stream ends, and passes any other stream to the Accept of its kind.
func (s *Listener) handshakeAndServe(c net.Conn, guest *preauth.Guest) {
	err := c.SetDeadline(time.Now().Add(s.opts.HandshakeTimeout))
	var k Kind
	var peer Identity
	stream := c
	var secret []byte
	if err == nil {
		stream, secret, k, peer, err = s.opts.accept(s.ctx, c, guest)
	}
	if err == nil {
		err = c.SetDeadline(time.Time{})
	}
	guest.Leave()
	if err != nil {
		level, message := slog.LevelDebug, "node refused"
		// The refusal of a plain connection is not worth a warning. A joining node of release 0.7
		// dials again with encryption, and a node without a secret logs the reason itself.
		if isAbandoned(err) {
			message = "connection closed during the handshake"
		} else if !errors.Is(err, errPlain) && s.shouldWarn(peer, err) {
			level = slog.LevelWarn
		}
		s.opts.Log.Log(s.ctx, level, message, "listener", "internal", "peer", c.RemoteAddr(), "broker", peer.Broker, "reason", err)
		s.removeConn(c)
		_ = c.Close() // the other side has the reason
		return
	}
	s.setSecret(c, secret)
	conn := &Conn{Conn: stream, Peer: peer, socket: c, onClose: func() { s.removeConn(c) }}
	if k == KindRPC {
		s.serveCalls(conn)
		return
	}
	if k == KindClient {
		if err := s.serveClient(conn); err != nil {
			s.opts.Log.Debug("passed connection refused", "listener", "internal", "broker", peer.Broker, "reason", err)
			_ = conn.Close() // the other side logs the reason
		}
		return
	}
	select {
	case s.streams[k] <- conn:
	case <-s.stop:
		_ = conn.Close() // the listener is closing
	}
}

// refusalLogInterval is the time between two log lines for the same refusal. A node that is refused
// keeps trying.
const refusalLogInterval = 30 * time.Second

// maxLoggedRefusals bounds the size of loggedRefusals.
const maxLoggedRefusals = 1000

// shouldWarn reports whether a refusal is worth a warning: the same one was not logged within
// refusalLogInterval. It records the refusal as logged.
func (s *Listener) shouldWarn(peer Identity, refusal error) bool {
	// The text of a network error has the port of the other side, which differs each time.
	var ofNetwork *net.OpError
	if errors.As(refusal, &ofNetwork) {
		refusal = ofNetwork.Err
	}
	key := peer.Directory.String() + refusal.Error()
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	if now.Sub(s.mu.loggedRefusals[key]) < refusalLogInterval {
		return false
	}
	if len(s.mu.loggedRefusals) > maxLoggedRefusals {
		clear(s.mu.loggedRefusals)
	}
	s.mu.loggedRefusals[key] = now
	return true
}

// trackCallStream counts a stream of calls as open until the returned function is called. If this
// was the last open stream of its process, the returned function also calls
// [Options.OnPeerDisconnected].
func (s *Listener) trackCallStream(peer Identity) func() {
	caller := incarnation{peer.Directory, peer.Nonce}
	s.mu.Lock()
	s.mu.callStreams[caller]++
	s.mu.Unlock()
	return func() {
		s.mu.Lock()
		s.mu.callStreams[caller]--
		last := s.mu.callStreams[caller] == 0
		if last {
			delete(s.mu.callStreams, caller)
		}
		closing := s.mu.closed
		s.mu.Unlock()
		if last && !closing && s.opts.OnPeerDisconnected != nil {
			s.opts.OnPeerDisconnected(peer)
		}
	}
}
