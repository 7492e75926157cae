package listen

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/cluster/host/socket"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/storage/base/burst"
)

// Listener accepts client connections on one address.
type Listener struct {
	opts         Options
	net          net.Listener
	handler      Handler
	running      sync.WaitGroup // every goroutine of the listener, and every open connection
	stop         chan struct{}
	stopOnce     sync.Once
	started      time.Time
	directWrites burst.Limiter // limits the responses that are written by the goroutines that complete requests
	writers      sharedWriters

	warnedSecond, warnings atomic.Int64 // see warnOfLimit

	mu struct {
		sync.Mutex
		conns    map[*Conn]struct{}
		arrivals map[*arrival]struct{}
		byIP     map[string]int // of conns and arrivals
		closed   bool
	}
}

// Serve starts to accept connections on l. The handler may be called before Serve returns. The
// caller must call [Listener.Close] at the end.
func Serve(l net.Listener, h Handler, o Options) *Listener {
	s := &Listener{opts: o.withDefaults(), net: l, handler: h, stop: make(chan struct{}), started: time.Now()}
	s.mu.conns = map[*Conn]struct{}{}
	s.mu.arrivals = map[*arrival]struct{}{}
	s.mu.byIP = map[string]int{}
	s.running.Add(2)
	go s.accept()
	go s.sweep()
	return s
}

// Addr returns the address on which the listener accepts connections.
func (s *Listener) Addr() net.Addr { return s.net.Addr() }

// Name returns the listener's name.
func (s *Listener) Name() string { return s.opts.Name }

// Connections returns how many connections are open.
func (s *Listener) Connections() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.countLocked()
}

func (s *Listener) countLocked() int { return len(s.mu.conns) + len(s.mu.arrivals) }

func (s *Listener) accept() {
	defer s.running.Done()
	pause := time.Duration(0)
	for {
		c, err := s.net.Accept()
		if err != nil {
			if errors.Is(err, net.ErrClosed) {
				return
			}
			// Most likely the process is out of file descriptors, and will close some.
			s.opts.Log.Error("accept failed", "listener", s.opts.Name, "error", err)
			pause = backoff.Double(pause, 5*time.Millisecond, time.Second)
			select {
			case <-time.After(pause):
				continue
			case <-s.stop:
				return
			}
		}
		pause = 0
		// Further clients wait in the kernel's queue meanwhile.
		if wait := s.opts.Limiter.scheduleAdmission(time.Now()); wait > 0 {
			select {
			case <-time.After(wait):
			case <-s.stop:
			}
		}
		if s.opts.Route != nil || len(s.opts.Proxies) > 0 && s.isProxy(c.RemoteAddr()) {
			s.enter(c)
		} else {
			s.admit(c, s.opts.TLS != nil)
		}
	}
}

// AdmitEncrypted serves a connection that was accepted elsewhere, and needs no TLS of this listener. The
// listener's limits and authentication apply.
func (s *Listener) AdmitEncrypted(c net.Conn) { s.admit(c, false) }

// admit starts to serve a connection. It closes the connection instead if there are too many, or if
// the listener is closed.
func (s *Listener) admit(n net.Conn, usesTLS bool) {
	c := &Conn{listener: s, number: lastConnNumber.Add(1), net: n, accepted: n, done: make(chan struct{}), wake: make(chan struct{}, 1)}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.session, c.endSession = c.ctx, c.cancel
	if s.opts.Authenticate != nil {
		c.session, c.endSession = context.WithCancel(c.ctx)
	}
	c.mu.queueShrunk = sync.NewCond(&c.mu.Mutex)
	c.lastActive.Store(time.Now().UnixNano())
	c.ip, _, _ = net.SplitHostPort(n.RemoteAddr().String())
	c.plainSocket = socket.RawIfPlain(n)
	c.socket = socket.RawTCP(n)
	c.setupBeginsAt = time.Now()
	if admitIP := s.opts.Limiter.admitIP; admitIP != nil {
		if wait, ok := admitIP(c.setupBeginsAt, c.ip); wait > 0 || !ok {
			c.setupBeginsAt, c.isRefused = c.setupBeginsAt.Add(wait), !ok
			c.Throttle(c.setupBeginsAt)
		}
	}
	c.entry = entry{lastActive: &c.lastActive, identity: &c.identity, close: c.closeEvicted}
	s.mu.Lock()
	victim, reason := s.enrollLocked(&c.entry, c.ip)
	if reason != "" {
		s.mu.Unlock()
		s.warnOfLimit("connection refused", n.RemoteAddr(), reason)
		c.cancel()
		// Close sends no reset if the first bytes were read. Conn.close says why a shutdown needs one.
		if _, wasRead := n.(*introducedConn); wasRead || s.isStopping() {
			reset(n)
		}
		n.Close()
		return
	}
	if s.opts.Authenticate != nil {
		c.authentication = s.opts.Authenticate(c)
	}
	if usesTLS {
		c.startTLS()
	}
	s.mu.conns[c] = struct{}{}
	s.mu.byIP[c.ip]++
	s.observeLocked()
	// Two are added to running: one for the reader goroutine, and one for the connection. The
	// second one counts until the connection is closed, because the writer goroutine may start
	// after the reader has ended.
	s.running.Add(2)
	s.mu.Unlock()
	closeVictim(victim)
	go func() {
		defer s.running.Done()
		c.read()
	}()
}

// mayWriteDirectly reports whether the goroutine that completes a request may write the response.
// This is cheaper than to wake another goroutine for the write, perhaps on another thread. If there
// are many responses, they are left to other goroutines (see sharedWriters). Otherwise the
// writes would delay the goroutine that completes the requests, for example one that moves a high
// watermark.
func (s *Listener) mayWriteDirectly() bool { return s.directWrites.Allow(time.Since(s.started)) }

func (s *Listener) observeLocked() {
	if s.opts.ObserveConnection != nil {
		s.opts.ObserveConnection(s.countLocked())
	}
}

func (s *Listener) removeConn(c *Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.mu.conns, c)
	s.opts.Limiter.roster.remove(&c.entry)
	s.uncountLocked(c.ip)
}

// uncountLocked is called when a connection from an address was removed.
func (s *Listener) uncountLocked(ip string) {
	if s.mu.byIP[ip]--; s.mu.byIP[ip] <= 0 {
		delete(s.mu.byIP, ip)
	}
	s.observeLocked()
}

// sweep checks all connections now and then on one goroutine, so that none of them needs a timer.
// It closes a connection if the client
//
//   - authenticates too slowly;
//   - sends a frame too slowly;
//   - does not read its responses;
//   - is idle;
//   - has disconnected, which the reader does not notice while it waits.
func (s *Listener) sweep() {
	defer s.running.Done()
	period := func() time.Duration {
		return max(min(s.opts.idleTimeout(), s.opts.WriteTimeout, s.opts.PartialTimeout, s.opts.SetupTimeout, 10*time.Second)/10, 10*time.Millisecond)
	}
	tick := time.NewTicker(period())
	defer tick.Stop()
	for {
		select {
		case <-s.stop:
			return
		case now := <-tick.C:
			tick.Reset(period())
			for _, c := range s.openConns() {
				if c.isAbandoned() {
					c.close()
				} else if reason := c.timeoutReason(now); reason != "" {
					s.opts.Log.Warn("connection closed", "listener", s.opts.Name, "peer", c.RemoteAddr(), "reason", reason)
					c.close()
				}
			}
		}
	}
}

// timeoutReason returns why the connection must be closed, or "" if none of its timeouts has
// passed.
func (c *Conn) timeoutReason(now time.Time) string {
	o := &c.listener.opts
	if !c.isKnown() && now.Sub(c.setupBeginsAt) > o.SetupTimeout {
		return fmt.Sprintf("the client did not authenticate within %s", o.SetupTimeout)
	}
	if c.writing.hasStalled(c.writeBegunAt.Load(), now, o.WriteTimeout, c.ackedBytes) {
		return "the client does not read its responses"
	}
	if c.receiving.hasStalled(c.frameBegunAt.Load(), now, o.PartialTimeout, c.receivedBytes) {
		return "a request did not arrive completely in time"
	}
	c.mu.Lock()
	busy := c.hasPendingLocked()
	c.mu.Unlock()
	if !busy && now.Sub(time.Unix(0, c.lastActive.Load())) > o.idleTimeout() {
		return "idle (connections.max.idle.ms)"
	}
	return ""
}

func (s *Listener) openConns() []*Conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := make([]*Conn, 0, len(s.mu.conns))
	for c := range s.mu.conns {
		out = append(out, c)
	}
	return out
}

// StopAccepting closes the listening socket, if it is open. Connections that were accepted stay
// open.
func (s *Listener) StopAccepting() error {
	s.mu.Lock()
	s.mu.closed = true
	s.mu.Unlock()
	if err := s.net.Close(); !errors.Is(err, net.ErrClosed) {
		return err
	}
	return nil
}

// isStopping reports whether StopAccepting was called.
func (s *Listener) isStopping() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.closed
}

// Abort closes the listener and all connections at once. Requests in work get no response.
func (s *Listener) Abort() error {
	err := s.StopAccepting()
	s.closeArrivals()
	for _, c := range s.openConns() {
		c.close()
	}
	return err
}

// Close stops gracefully. It closes each connection after the responses to all requests that were
// read from it. When ctx ends, it closes the rest at once. Close returns when all goroutines of the
// listener have ended.
func (s *Listener) Close(ctx context.Context) error {
	err := s.StopAccepting()
	s.closeArrivals()
	for _, c := range s.openConns() {
		c.closeAfterResponses()
	}
	ended := make(chan struct{})
	go func() {
		s.running.Wait()
		close(ended)
	}()
	s.stopOnce.Do(func() { close(s.stop) })
	select {
	case <-ended:
	case <-ctx.Done():
		for _, c := range s.openConns() {
			c.close()
		}
		<-ended
	}
	return err
}
