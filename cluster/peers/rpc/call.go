package rpc

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/kraftgo/kraftgo/cluster/host/socket"
	"github.com/kraftgo/kraftgo/wire"
)

// Method says what a call or a notification asks for. The users of this package choose the numbers.
type Method byte

// Handler serves calls.
type Handler interface {
	// Handle executes a call, and returns the response. If it returns an [*Error], the caller gets
	// that error. Of any other error, the caller gets the text.
	//
	// ctx ends when the listener closes, or finds that the connection of the caller has closed. The
	// listener can find this out only while it reads the connection. It does not read while
	// [Options.MaxCalls] calls of the connection run and one more call waits.
	Handle(ctx context.Context, peer Identity, m Method, body []byte) ([]byte, error)
	// HandleNotification handles a message that has no response. If it returns an error, the sender
	// is notified that the message was lost. The goroutine that reads the connection calls
	// HandleNotification for one message after the other, so it must not block. The slice body is
	// valid until HandleNotification returns.
	HandleNotification(peer Identity, m Method, body []byte) error
}

// Error is the error of a handler, as the caller gets it. The handler chooses the code. If it
// returned an error of another type, the code is -1.
type Error struct {
	Code int16
	Text string
}

// Error returns the text.
func (e *Error) Error() string { return e.Text }

var (
	// ErrNotSent means that a call was certainly not executed.
	ErrNotSent = errors.New("the call was not sent")
	// ErrUnknownOutcome means that a call may have been executed, or not.
	ErrUnknownOutcome = errors.New("the connection broke, or time ran out, before the response came")
	errClientClosed   = errors.New("the client was closed")
)

const (
	frameHeadBytes = 4 + 8 + 1 // the length of the body, the id, and the tag
	// readBufferBytes is the size of the buffer through which a connection is read. One read can
	// return several small frames.
	readBufferBytes = 4 << 10
	// maxBodyBytes bounds the body of a frame. Metadata is sent in parts of at most 8 MiB.
	maxBodyBytes = 16 << 20
	// tagError is the tag of a response that is an error. The tag of any other response is 0.
	tagError = 1
	// notificationID is the id of every notification. If the other side cannot handle a
	// notification, it sends a frame with this id and with the tag of the notification.
	notificationID = 0
)

// frame is a call, a notification or a response. The tag of a call or a notification is its method.
// The tag of a response is 0 or tagError.
type frame struct {
	id   uint64
	tag  byte
	body []byte
}

func (f *frame) appendTo(b []byte) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(len(f.body)))
	b = binary.BigEndian.AppendUint64(b, f.id)
	b = append(b, f.tag)
	return append(b, f.body...)
}

// readFrame reads a frame. Its buffer grows with the bytes that arrive. So a frame that is shorter
// than it claims costs little memory.
func readFrame(r io.Reader) (f frame, err error) {
	var head [frameHeadBytes]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return f, err
	}
	n := int(binary.BigEndian.Uint32(head[:]))
	f.id, f.tag = binary.BigEndian.Uint64(head[4:]), head[12]
	if n > maxBodyBytes {
		return f, fmt.Errorf("a frame with a body of %d bytes, at most %d are allowed", n, maxBodyBytes)
	}
	for len(f.body) < n {
		have := len(f.body)
		f.body = append(f.body, make([]byte, min(n-have, max(have, 64<<10)))...)
		if _, err := io.ReadFull(r, f.body[have:]); err != nil {
			return f, err
		}
	}
	return f, nil
}

// frameWriter writes whole frames to a connection. Any goroutine may use it. When the connection
// has no room, a write waits for at most the timeout, and then fails.
type frameWriter struct {
	mu      sync.Mutex
	conn    net.Conn
	raw     syscall.RawConn // nil: not a plain TCP connection
	timeout time.Duration
}

func newFrameWriter(c net.Conn, timeout time.Duration) *frameWriter {
	return &frameWriter{conn: c, raw: socket.RawIfPlain(c), timeout: timeout}
}

func (w *frameWriter) write(f frame) error {
	b := f.appendTo(make([]byte, 0, frameHeadBytes+len(f.body)))
	w.mu.Lock()
	defer w.mu.Unlock()
	// A frame that one system call can write is first written with such a call, as far as the
	// socket has room.
	if w.raw != nil && len(b) <= socket.MaxSyscallBytes {
		n, err := socket.Write(w.raw, b, false)
		if err != nil || n == len(b) {
			return err
		}
		b = b[n:]
	}
	return w.finishLocked(b)
}

// finishLocked writes the bytes of a frame that are not written yet. It waits until the connection
// has taken them, or the timeout has passed.
func (w *frameWriter) finishLocked(b []byte) error {
	if err := w.conn.SetWriteDeadline(time.Now().Add(w.timeout)); err != nil {
		return err
	}
	_, err := w.conn.Write(b)
	if err == nil {
		// If the deadline stayed, socket.Write would fail for every frame after that time.
		err = w.conn.SetWriteDeadline(time.Time{})
	}
	return err
}

// tryWrite writes a frame if it can do so without blocking. It returns false if nothing was
// written. On an encrypted connection, it never writes anything. If only a part was written, a new
// goroutine writes the rest. The parameter running counts that goroutine. The function onError is
// called if the rest cannot be written.
func (w *frameWriter) tryWrite(f frame, running *sync.WaitGroup, onError func()) bool {
	if w.raw == nil || !w.mu.TryLock() {
		return false
	}
	b := f.appendTo(make([]byte, 0, frameHeadBytes+len(f.body)))
	n, err := socket.Write(w.raw, b, false)
	if err != nil || n == 0 || n == len(b) {
		w.mu.Unlock()
		if err != nil && n > 0 {
			onError() // the next frame would follow a part of this one
		}
		return n > 0
	}
	running.Add(1)
	go func() {
		defer running.Done()
		defer w.mu.Unlock()
		if err := w.finishLocked(b[n:]); err != nil {
			onError()
		}
	}()
	return true
}

// serveCalls serves the calls and notifications that arrive on the connection c, until c closes.
func (s *Listener) serveCalls(c *Conn) {
	defer s.trackCallStream(c.Peer)()
	ctx, cancel := context.WithCancel(s.ctx)
	defer cancel()
	var calls sync.WaitGroup
	defer calls.Wait()
	defer c.Close()
	s.mu.Lock()
	ready := s.mu.ready
	s.mu.Unlock()
	select {
	case <-ready:
	case <-s.stop:
		return
	}
	s.mu.Lock()
	h := s.mu.handler
	s.mu.Unlock()
	w := newFrameWriter(c, s.opts.WriteTimeout)
	slots := make(chan struct{}, s.opts.MaxCalls)
	in := bufio.NewReaderSize(socket.NewReader(c), readBufferBytes)
	for {
		f, err := readFrame(in)
		if err != nil {
			if !errors.Is(err, io.EOF) && !errors.Is(err, net.ErrClosed) {
				s.opts.Log.Debug("connection of a node lost", "listener", "internal", "broker", c.Peer.Broker, "error", err)
			}
			cancel()
			return
		}
		if f.id == notificationID {
			err := h.HandleNotification(c.Peer, Method(f.tag), f.body)
			if err == nil {
				continue
			}
			s.opts.Log.Debug("could not handle a notification of a node", "listener", "internal", "broker", c.Peer.Broker, "method", f.tag, "error", err)
			f.body = nil
		}
		select {
		case slots <- struct{}{}:
		case <-ctx.Done():
			return
		}
		calls.Go(func() {
			defer func() { <-slots }()
			response := f // a notification that was lost is sent back without its body
			if f.id != notificationID {
				response = newResponse(h.Handle(ctx, c.Peer, Method(f.tag), f.body))
				response.id = f.id
			}
			if err := w.write(response); err != nil {
				_ = c.Close() // readFrame then fails, which ends the loop
			}
		})
	}
}

// newResponse returns the frame of a response, or of an error if err is not nil. The caller sets
// its id.
func newResponse(body []byte, err error) frame {
	if err == nil && len(body) > maxBodyBytes {
		err = fmt.Errorf("a response of %d bytes, at most %d are allowed", len(body), maxBodyBytes)
	}
	if err == nil {
		return frame{body: body}
	}
	e := &Error{-1, err.Error()}
	errors.As(err, &e)
	return frame{tag: tagError, body: append(wire.AppendInt16(nil, e.Code), e.Text...)}
}

// Client calls one node. It connects when it is first used, and again when it is used after the
// connection broke.
type Client struct {
	opts              Options
	address           string
	expectedDirectory wire.UUID       // the data directory of the node; zero: any
	ctx               context.Context // ends when the client closes
	cancel            context.CancelFunc
	running           sync.WaitGroup // the goroutines that Close waits for

	dialing chan struct{} // has a token while a goroutine connects
	mu      struct {
		sync.Mutex
		stream *stream // nil: not connected
		closed bool
	}
}

// stream is one connection of a client, with the calls that wait for their responses on it.
type stream struct {
	conn *Conn
	w    *frameWriter

	mu         sync.Mutex
	lastCallID uint64
	// waiting has the channels for the responses of calls, by the id of the call; nil: the stream
	// has ended.
	waiting map[uint64]chan frame
	onLost  map[Method]func() // called when notifications of the method may be lost
}

// NewClient returns a client of the node at an address. The parameter expectedDirectory is the id
// of the data directory that the node must have; zero: any node of the cluster.
func NewClient(o Options, address string, expectedDirectory wire.UUID) *Client {
	c := &Client{opts: o.withDefaults(), address: address, expectedDirectory: expectedDirectory, dialing: make(chan struct{}, 1)}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	return c
}

// Close closes the connection, and returns when all goroutines of the client have ended. Calls and
// notifications fail from then on.
func (c *Client) Close() error {
	c.mu.Lock()
	c.mu.closed = true
	s := c.mu.stream
	c.mu.Unlock()
	c.cancel()
	if s != nil {
		_ = s.conn.Close() // the client is closing
	}
	c.running.Wait()
	return nil
}

// PeerNonce returns the [Identity.Nonce] of the process to which the client is connected; 0: none.
func (c *Client) PeerNonce() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.stream == nil {
		return 0
	}
	return c.mu.stream.conn.Peer.Nonce
}

// Call sends a call, and returns the response. If the node's handler returned an error, Call
// returns an [*Error]. Any other error is an [ErrNotSent] or an [ErrUnknownOutcome].
func (c *Client) Call(ctx context.Context, m Method, body []byte) ([]byte, error) {
	if len(body) > maxBodyBytes {
		return nil, fmt.Errorf("%w: a call of %d bytes, at most %d are allowed", ErrNotSent, len(body), maxBodyBytes)
	}
	s, err := c.openStream(ctx)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNotSent, err)
	}
	id, response, ok := s.addCall()
	if !ok {
		return nil, fmt.Errorf("%w: the connection to %s broke", ErrNotSent, c.address)
	}
	defer s.removeCall(id)
	if err := s.w.write(frame{id, byte(m), body}); err != nil {
		// A part of the frame may have been written, so the stream cannot be used any more.
		_ = s.conn.Close()
		return nil, fmt.Errorf("%w: %w", ErrUnknownOutcome, err)
	}
	select {
	case f, ok := <-response:
		switch {
		case !ok:
			return nil, fmt.Errorf("%w: the connection to %s broke", ErrUnknownOutcome, c.address)
		case f.tag == 0:
			return f.body, nil
		case len(f.body) < 2:
			return nil, &Error{-1, "an error without a text"}
		}
		return nil, &Error{int16(binary.BigEndian.Uint16(f.body)), string(f.body[2:])}
	case <-ctx.Done():
		return nil, fmt.Errorf("%w: %w", ErrUnknownOutcome, ctx.Err())
	}
}

// TryNotify sends a notification if it can do so without blocking. It returns false if nothing was
// sent: there is no connection, or the connection is encrypted, or has no room now. The caller may
// then use [Client.Notify].
//
// The function onLost is called when the connection has closed, or when the other side could not
// handle a notification of this method. All notifications of the method that were sent on the
// connection until then may be lost, and the caller must send them again. The function onLost may
// be called more than once, and must not block. It replaces the function of earlier notifications
// of the method.
func (c *Client) TryNotify(m Method, body []byte, onLost func()) bool {
	c.mu.Lock()
	s := c.mu.stream
	if c.mu.closed || s == nil {
		c.mu.Unlock()
		return false
	}
	c.running.Add(1)
	c.mu.Unlock()
	defer c.running.Done()
	return s.setOnLost(m, onLost) && s.w.tryWrite(frame{notificationID, byte(m), body}, &c.running, func() { _ = s.conn.Close() })
}

// Notify sends a notification like [Client.TryNotify], but it may block. If there is no connection,
// it opens one, unless ctx ends first. If the connection has no room, it waits for at most
// [Options.WriteTimeout].
func (c *Client) Notify(ctx context.Context, m Method, body []byte, onLost func()) error {
	s, err := c.openStream(ctx)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrNotSent, err)
	}
	if !s.setOnLost(m, onLost) {
		return fmt.Errorf("%w: the connection to %s broke", ErrNotSent, c.address)
	}
	if err := s.w.write(frame{notificationID, byte(m), body}); err != nil {
		// A part of the frame may have been written, so the stream cannot be used any more.
		_ = s.conn.Close()
		return fmt.Errorf("%w: %w", ErrUnknownOutcome, err)
	}
	return nil
}

// setOnLost sets the function that is called when notifications of a method may be lost. The caller
// must set this function before it sends such a notification. setOnLost returns false if the stream
// has ended.
func (s *stream) setOnLost(m Method, onLost func()) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.waiting == nil {
		return false
	}
	s.onLost[m] = onLost
	return true
}

// openStream returns the stream of the client, and connects if there is none. If another goroutine
// is connecting, it waits for that goroutine.
func (c *Client) openStream(ctx context.Context) (*stream, error) {
	current := func() (*stream, error) {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.mu.closed {
			return nil, errClientClosed
		}
		return c.mu.stream, nil
	}
	if s, err := current(); s != nil || err != nil {
		return s, err
	}
	select {
	case c.dialing <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-c.ctx.Done():
		return nil, errClientClosed
	}
	defer func() { <-c.dialing }()
	if s, err := current(); s != nil || err != nil {
		return s, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(c.ctx, cancel)()
	conn, err := Dial(ctx, c.opts, c.address, KindRPC, c.expectedDirectory)
	if err != nil {
		return nil, err
	}
	s := &stream{conn: conn, w: newFrameWriter(conn, c.opts.WriteTimeout), waiting: map[uint64]chan frame{}, onLost: map[Method]func(){}}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.closed {
		return nil, errors.Join(errClientClosed, conn.Close())
	}
	c.mu.stream = s
	c.running.Add(1)
	go func() {
		defer c.running.Done()
		s.read()
		c.mu.Lock()
		c.mu.stream = nil
		c.mu.Unlock()
		// This comes last. When a call fails here, its goroutine can call again at once, and gets a
		// new stream.
		s.end()
	}()
	return s, nil
}

// addCall registers a call. It returns the id of the call, and the channel that gets the response.
// The channel is closed if the stream ends first. ok is false if the stream has ended already.
func (s *stream) addCall() (id uint64, response chan frame, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.waiting == nil {
		return 0, nil, false
	}
	s.lastCallID++
	response = make(chan frame, 1)
	s.waiting[s.lastCallID] = response
	return s.lastCallID, response, true
}

func (s *stream) removeCall(id uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.waiting, id)
}

// read passes responses to the goroutines that wait for them, until the connection breaks. It calls
// onLost for a notification that the other side could not handle.
func (s *stream) read() {
	in := bufio.NewReaderSize(socket.NewReader(s.conn), readBufferBytes)
	for {
		f, err := readFrame(in)
		if err != nil {
			break
		}
		s.mu.Lock()
		response := s.waiting[f.id]
		delete(s.waiting, f.id)
		onLost := s.onLost[Method(f.tag)]
		s.mu.Unlock()
		if f.id == notificationID && onLost != nil {
			onLost()
		}
		if response != nil {
			response <- f
		}
	}
	_ = s.conn.Close() // the connection is broken
}

// end fails all calls that wait for a response, and calls onLost for every method.
func (s *stream) end() {
	s.mu.Lock()
	for _, response := range s.waiting {
		close(response)
	}
	s.waiting = nil
	onLost := s.onLost
	s.mu.Unlock()
	for _, callOnLost := range onLost {
		callOnLost()
	}
}
