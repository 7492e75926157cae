package listen

import (
	"fmt"
	"io"
	"net"
	"os"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/kraftgo/kraftgo/storage/base/platform"
)

// Piece is a part of a response: bytes, or a range of a file.
type Piece struct {
	Bytes []byte
	File  FileRange // nil: the piece is Bytes
}

// FileRange is a range of a file that is part of a response. Release is called once, after the
// response was written or dropped.
type FileRange interface {
	Len() int
	// ReadAt fills b with the bytes from an offset in the range, or returns an error.
	ReadAt(b []byte, offset int64) (int, error)
	// SendTo sends the whole range with sendfile.
	SendTo(conn syscall.RawConn) (int64, error)
	Release()
}

const (
	// minSendfileBytes is the size from which a file range is sent with sendfile. A smaller range
	// is read into memory, and written with the other pieces. For such a range, the extra system
	// call of sendfile costs more than the copy.
	minSendfileBytes = 16 << 10
	// maxCopiedPiece is the size up to which pieces are copied together. Longer ones are passed to
	// writev as they are.
	maxCopiedPiece = 8 << 10
)

// responseWriter queues pieces, and writes them to a plain TCP connection with as few calls as
// possible.
type responseWriter struct {
	conn        *Conn
	queue       net.Buffers // what is to be written, in order
	buffers     []*Buffer   // memory of the queue, released after the write
	queuedBytes int         // the length of the queue
}

// add queues a piece. A file range that is large enough is sent at once, with sendfile.
func (g *responseWriter) add(p *Piece) error {
	if p.File == nil {
		g.addBytes(p.Bytes)
	} else if n := p.File.Len(); n >= minSendfileBytes {
		if err := g.write(true); err != nil {
			return err
		}
		sent, err := p.File.SendTo(g.conn.plainSocket)
		if err == nil && sent != int64(n) {
			err = io.ErrShortWrite
		}
		if err != nil {
			return fmt.Errorf("send %d bytes of a log: %w", n, err)
		}
	} else {
		b := GetBuffer(n)
		g.buffers = append(g.buffers, b)
		if _, err := p.File.ReadAt(b.B[:n], 0); err != nil {
			return fmt.Errorf("read %d bytes of a log: %w", n, err)
		}
		g.addBytes(b.B[:n])
	}
	if g.queuedBytes >= 1<<20 || len(g.queue) >= 512 {
		return g.write(false)
	}
	return nil
}

func (g *responseWriter) addBytes(b []byte) {
	if len(b) == 0 {
		return
	}
	g.queuedBytes += len(b)
	if len(b) > maxCopiedPiece {
		g.queue = append(g.queue, b)
		return
	}
	// Append b to the last queued slice, if that is the content of the last buffer, and the buffer
	// has room.
	if k := len(g.buffers) - 1; k >= 0 && len(g.queue) > 0 {
		last := g.queue[len(g.queue)-1]
		h := g.buffers[k]
		if len(h.B) > 0 && len(last) > 0 && &last[0] == &h.B[0] && len(last) == len(h.B) && cap(h.B)-len(h.B) >= len(b) {
			h.B = append(h.B, b...)
			g.queue[len(g.queue)-1] = h.B
			return
		}
	}
	if len(g.queue) == 0 {
		g.queue = append(g.queue, b)
		return
	}
	h := GetBuffer(4 * maxCopiedPiece)
	h.B = append(h.B, b...)
	g.buffers = append(g.buffers, h)
	g.queue = append(g.queue, h.B)
}

// write writes what was queued. The parameter fileFollows is true if a file range is written next.
func (g *responseWriter) write(fileFollows bool) error {
	if len(g.queue) == 0 {
		return nil
	}
	err := g.writeQueue(fileFollows)
	g.queue, g.queuedBytes = g.queue[:0], 0
	for _, h := range g.buffers {
		h.Release()
	}
	g.buffers = g.buffers[:0]
	return err
}

func (g *responseWriter) writeQueue(fileFollows bool) (err error) {
	if fileFollows {
		return g.sendMore()
	}
	if len(g.queue) == 1 {
		_, err = g.conn.net.Write(g.queue[0])
		return err
	}
	list := g.queue // WriteTo consumes its receiver
	_, err = list.WriteTo(g.conn.net)
	return err
}

// sendMore writes with MSG_MORE, so that the header of a fetch response is sent in one packet with
// the first bytes of the file.
func (g *responseWriter) sendMore() error {
	list := [][]byte(g.queue)
	var sendErr error
	err := g.conn.plainSocket.Write(func(fd uintptr) bool {
		for len(list) > 0 {
			n, err := unix.SendmsgBuffers(int(fd), list, nil, nil, platform.SendMore)
			switch err {
			case nil:
			case unix.EINTR:
				continue
			case unix.EAGAIN:
				return false
			default:
				sendErr = os.NewSyscallError("sendmsg", err)
				return true
			}
			for n > 0 && len(list) > 0 {
				k := min(n, len(list[0]))
				list[0] = list[0][k:]
				n -= k
				if len(list[0]) == 0 {
					list = list[1:]
				}
			}
		}
		return true
	})
	if err == nil {
		err = sendErr
	}
	return err
}

// flush writes what was queued, and releases the memory of the queue. It must be the last call.
func (g *responseWriter) flush() error {
	err := g.write(false)
	for _, h := range g.buffers {
		h.Release()
	}
	g.buffers = nil
	return err
}
