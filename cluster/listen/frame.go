package listen

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kraftgo/kraftgo/cluster/host/socket"
	"github.com/kraftgo/kraftgo/wire"
)

// stageSize is how many bytes are read before the length of a frame is known.
const stageSize = 4 << 10

// frameSource cuts the bytes of a connection into frames.
//
// Bytes are first read into a buffer, the stage. On a plain TCP connection the stage is taken from
// the pool only when bytes have arrived, so that an idle connection holds no buffer. A frame that
// arrived alone keeps the stage as its buffer. A frame longer than the stage gets a buffer of its
// own, whose size depends on the bytes that have arrived and on the last long frame of the
// connection. Such a frame is read to its end, and no bytes after it.
type frameSource struct {
	conn          *Conn
	stage         *Buffer // nil: nothing staged
	consumed      int     // bytes of stage that were returned as frames
	longFrameHint int     // how large the first buffer of the next long frame should be at least
}

// frame is one request with the memory that holds it.
type frame struct {
	buffer *Buffer
	bytes  []byte // without the length
	share  share
	isLast bool // see [Request.IsLast]
}

// release releases the memory of the frame.
func (f *frame) release() {
	if f.buffer != nil {
		f.buffer.Release()
	}
	f.share.release()
	*f = frame{}
}

// next returns the next frame. io.EOF means that the client closed the connection between two
// frames. It returns only when it is the turn of that request: see [Conn.awaitTurn].
func (s *frameSource) next() (frame, error) {
	hasTurn := false
	for {
		have := s.staged()
		size, ok, err := s.frameSize(have)
		if ok && !hasTurn {
			hasTurn = true
			err = s.conn.awaitTurn(s.key(have))
		}
		switch {
		case err != nil:
			return frame{}, err
		case ok && len(have) >= 4+size:
			return s.cutFrame(4 + size), nil
		case ok && 4+size > stageSize:
			return s.readLongFrame(have, 4+size)
		}
		if len(have) > 0 {
			s.conn.noteFrameBegun()
			if s.consumed > 0 {
				s.stage.B = s.stage.B[:copy(s.stage.B, have)]
				s.consumed = 0
			}
		}
		if err := s.fillStage(); err != nil {
			if errors.Is(err, io.EOF) && len(have) > 0 {
				return frame{}, &frameError{-1, -1, "the connection ended within a request"}
			}
			return frame{}, err
		}
		if len(have) == 0 {
			// The response to an earlier request may have throttled the connection while the reader
			// waited for these bytes.
			if err := s.conn.awaitThrottle(true); err != nil {
				return frame{}, err
			}
		}
	}
}

// maxSetupFrame bounds the requests of a client that is not authenticated. The largest that are
// needed have a Kerberos ticket or a token of up to 64 KiB.
const maxSetupFrame = 66 << 10

// staged returns the bytes of the stage that are not returned as frames yet.
func (s *frameSource) staged() []byte {
	if s.stage == nil {
		return nil
	}
	return s.stage.B[s.consumed:]
}

// frameSize returns the length of a frame without its length field, and checks it against the limit
// of its API key. The parameter have has the first bytes of the frame. The result ok is false if
// they are too few to know the length.
func (s *frameSource) frameSize(have []byte) (size int, ok bool, err error) {
	if len(have) < 4 {
		return 0, false, nil
	}
	size = int(int32(binary.BigEndian.Uint32(have)))
	if s.conn.expectsSASLMessage { // there is no request header; see [Conn.ExpectSASLMessage]
		if size < 0 || size > maxSetupFrame {
			return 0, false, &frameError{-1, -1, fmt.Sprintf("a SASL message of %d bytes, allowed are 0 to %d", size, maxSetupFrame)}
		}
		return size, true, nil
	}
	if len(have) < 8 {
		if size < 4 {
			return 0, false, &frameError{-1, -1, fmt.Sprintf("a request of %d bytes is too short for its header", size)}
		}
		return 0, false, nil
	}
	limit := s.conn.listener.opts.MaxOtherFrame
	if s.isProduce(have) {
		limit = s.conn.listener.opts.maxProduceFrame()
	}
	if !s.conn.isKnown() {
		limit = min(limit, maxSetupFrame)
	}
	if size > limit && have[0] == tlsHandshake && have[1] == tlsMajor {
		return 0, false, errTLS
	}
	if size > limit && beginsProxyHeader(have[:4]) {
		return 0, false, &setupError{unexpectedProxyHeader}
	}
	if size < 8 || size > limit {
		return 0, false, s.newFrameError(have, fmt.Sprintf("a request of %d bytes, allowed are 8 to %d", size, limit))
	}
	return size, true, nil
}

// isProduce reports whether a frame is a Produce request. The parameter have has its first bytes.
func (s *frameSource) isProduce(have []byte) bool {
	return s.key(have) == s.conn.listener.opts.ProduceKey
}

// key returns the API key of a frame. The parameter have has its first bytes.
func (s *frameSource) key(have []byte) wire.APIKey {
	if s.conn.expectsSASLMessage {
		return noKey
	}
	return wire.APIKey(binary.BigEndian.Uint16(have[4:]))
}

// newFrameError returns an error about a frame. The parameter have has its first bytes.
func (s *frameSource) newFrameError(have []byte, reason string) error {
	if s.conn.expectsSASLMessage {
		return &frameError{-1, -1, reason}
	}
	return &frameError{int16(binary.BigEndian.Uint16(have[4:])), int16(binary.BigEndian.Uint16(have[6:])), reason}
}

// cutFrame returns the first n staged bytes as a frame.
func (s *frameSource) cutFrame(n int) frame {
	s.conn.frameBegunAt.Store(0)
	have := s.staged()
	if s.consumed == 0 && len(have) == n {
		b := s.stage
		s.stage = nil
		return frame{buffer: b, bytes: b.B[4:], isLast: true}
	}
	b := GetBuffer(n)
	b.B = append(b.B, have[:n]...)
	if s.consumed += n; s.consumed == len(s.stage.B) {
		s.stage.Release()
		s.stage, s.consumed = nil, 0
	}
	return frame{buffer: b, bytes: b.B[4:], isLast: s.stage == nil}
}

// readLongFrame reads the rest of a frame that does not fit the stage. The frame has n bytes with
// its length field. The parameter have has its first bytes.
func (s *frameSource) readLongFrame(have []byte, n int) (f frame, err error) {
	s.conn.noteFrameBegun()
	o := &s.conn.listener.opts
	f.share = s.conn.newShare()
	defer func() {
		s.conn.frameBegunAt.Store(0)
		if err != nil {
			f.release()
		}
	}()
	for filled := 0; ; {
		// The size of the buffer depends on the bytes that have arrived, and on the client's last
		// long frame. The length that the frame claims to have is not trusted.
		want := min(n, max(4*max(filled, len(have)), s.longFrameHint))
		if !f.share.budget.grow(s.conn.ctx, &f.share, s.budgetCost(have, want, n), o.BudgetWait, s.conn.hasHungUp) {
			return f, s.newFrameError(have, "request memory did not come free in time, or the client has disconnected")
		}
		b := GetBuffer(want)
		if f.buffer == nil {
			b.B = append(b.B, have...)
			s.stage.Release()
			s.stage, s.consumed = nil, 0
		} else {
			b.B = append(b.B, f.buffer.B...)
			f.buffer.Release()
		}
		have, f.buffer = b.B, b
		limit := min(n, cap(b.B))
		for len(b.B) < limit {
			read, err := s.conn.readSome(b.B[len(b.B):limit])
			if err != nil {
				if errors.Is(err, io.EOF) {
					err = s.newFrameError(b.B, fmt.Sprintf("the connection ended after %d of %d bytes of a request", len(b.B), n))
				}
				return f, err
			}
			b.B = b.B[:len(b.B)+read]
		}
		if filled = len(b.B); filled == n {
			// The hint is the size of the next long frame's first buffer. It must be small, because
			// the reader waits until all of that memory is free.
			s.longFrameHint = min(n, 1<<20, int(o.Budget.total/16))
			f.bytes = b.B[4:]
			return f, nil
		}
	}
}

// decodedFactor is how much memory a request and the work on it take at most, divided by the length
// of its frame. It was measured with requests that name a hundred thousand topics or groups: their
// short names are decoded into strings and structures, looked up in maps, and copied into a
// response.
const decodedFactor = 16

// budgetCost returns how many bytes of the budget a frame takes. The parameter have has its first
// bytes, bufferSize is the size of its buffer, and frameSize the length of the whole frame.
//
// The records of a Produce request are used in the buffer, and so is a SASL message. Such a frame
// costs the size of its buffer. Any other request is decoded, and costs [decodedFactor] times the
// size of its buffer.
//
// A frame up to [Options.SmallFrame] costs nothing if it is used in the buffer, or if the client is
// not authenticated yet. A frame above this limit always takes bytes of the budget, and does so as
// soon as it begins to arrive. Otherwise ten thousand unknown clients could each send only the
// beginning of such a frame, and no budget would limit the memory of their buffers.
func (s *frameSource) budgetCost(have []byte, bufferSize, frameSize int) int64 {
	isUsedInPlace := s.conn.expectsSASLMessage || s.isProduce(have)
	switch {
	case frameSize <= s.conn.listener.opts.SmallFrame && (isUsedInPlace || !s.conn.isKnown()):
		return 0
	case isUsedInPlace:
		return int64(bufferSize)
	}
	return decodedFactor * int64(bufferSize)
}

// fillStage reads more bytes into the stage.
func (s *frameSource) fillStage() error {
	if s.stage != nil {
		n, err := s.conn.readSome(s.stage.B[len(s.stage.B):cap(s.stage.B)])
		s.stage.B = s.stage.B[:len(s.stage.B)+n]
		return err
	}
	b, err := s.conn.readFirst()
	s.stage, s.consumed = b, 0
	return err
}

// releaseStage releases the stage with the bytes in it.
func (s *frameSource) releaseStage() {
	if s.stage != nil {
		s.stage.Release()
		s.stage = nil
	}
}

// noteFrameBegun stores the current time as the time at which the arriving frame began, unless that
// is stored already. Listener.sweep uses it to find frames that arrive too slowly (see
// [Options.PartialTimeout]).
func (c *Conn) noteFrameBegun() {
	if c.frameBegunAt.Load() == 0 {
		c.frameBegunAt.Store(time.Now().UnixNano())
	}
}

// readSome waits for bytes, and reads as many as have arrived and fit p.
func (c *Conn) readSome(p []byte) (int, error) {
	n, err := c.net.Read(p)
	if n > 0 {
		c.lastActive.Store(time.Now().UnixNano())
		return n, nil
	}
	return 0, err
}

// readFirst waits for bytes and reads them into a new stage. On a plain TCP connection the stage is
// taken from the pool only when bytes have arrived.
func (c *Conn) readFirst() (*Buffer, error) {
	if c.plainSocket == nil {
		b := GetBuffer(stageSize)
		n, err := c.readSome(b.B[:cap(b.B)])
		if err != nil {
			b.Release()
			return nil, err
		}
		b.B = b.B[:n]
		return b, nil
	}
	var b *Buffer
	get := func() []byte {
		b = GetBuffer(stageSize)
		return b.B[:cap(b.B)]
	}
	drop := func() {
		b.Release()
		b = nil
	}
	n, err := socket.Read(c.plainSocket, get, drop)
	if err != nil {
		if b != nil {
			b.Release()
		}
		return nil, err
	}
	c.lastActive.Store(time.Now().UnixNano())
	b.B = b.B[:n]
	return b, nil
}

// hasHungUp reports whether the client has closed its end of the connection. It polls the socket,
// because the reader reads nothing while it waits for request memory. And a read would report the
// end only after all bytes before it.
func (c *Conn) hasHungUp() bool {
	occurred, err := c.poll(hangUpEvent)
	return occurred || err != nil
}

// hasUnread reports whether bytes have arrived that were not read from the socket yet. If that is
// not known, it returns true.
func (c *Conn) hasUnread() bool {
	unread := 1
	if c.socket != nil {
		err := c.socket.Control(func(fd uintptr) {
			if n, err := unreadBytes(int(fd)); err == nil {
				unread = n
			}
		})
		return err != nil || unread > 0
	}
	return true
}

// canWrite reports whether the socket takes more bytes at once. If it does not, the client reads
// too slowly, or not at all. Without a socket, canWrite returns true.
func (c *Conn) canWrite() bool {
	occurred, err := c.poll(unix.POLLOUT)
	return occurred && err == nil || c.socket == nil
}

// poll returns whether an event has occurred on the socket, and does not wait for the event. It
// returns false if the connection has no socket.
func (c *Conn) poll(event int16) (occurred bool, err error) {
	if c.socket == nil {
		return false, nil
	}
	err = c.socket.Control(func(fd uintptr) {
		p := []unix.PollFd{{Fd: int32(fd), Events: event}}
		n, err := unix.Poll(p, 0)
		occurred = err == nil && n > 0 && p[0].Revents != 0
	})
	return occurred, err
}
