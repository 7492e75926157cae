package calls

import (
	"encoding/binary"
	"fmt"
	"io"
	"syscall"
	"time"

	"github.com/kraftgo/kraftgo/cluster/host/socket"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/cluster/peers/rpc"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/wire/message"
)

// maxResponseBytes bounds the response to a fetch: the requested bytes of records, one batch beyond
// that, and the other fields.
const maxResponseBytes = 256 << 20

// firstReadBytes is the size of the buffer for the first read of a response. Most responses fit
// into it.
const firstReadBytes = 16 << 10

// link is a connection over which this broker, as a follower, fetches from a partition leader.
type link struct {
	conn              *rpc.Conn
	in                *socket.Reader
	raw               syscall.RawConn // nil: not a plain TCP connection
	lastCorrelationID int32           // the id of the last request
	request           []byte          // the last request; its memory is used again
	response          *listen.Buffer  // the last response; nil after Release
	// early has the bytes that were read behind the last response. In a stream, the next responses may
	// have arrived with it.
	early []byte
}

func newLink(c *rpc.Conn) *link {
	return &link{conn: c, in: socket.NewReader(c), raw: socket.RawIfPlain(c)}
}

// Fetch implements [replica.Link].
func (l *link) Fetch(m *message.FetchRequest) (*message.FetchResponse, error) {
	l.lastCorrelationID++
	header := &message.RequestHeader{Key: message.KeyFetch, Version: replica.FetchVersion, CorrelationID: l.lastCorrelationID}
	b := append(l.request[:0], 0, 0, 0, 0)
	b = header.AppendTo(b)
	b = m.AppendTo(b, replica.FetchVersion)
	binary.BigEndian.PutUint32(b, uint32(len(b)-4))
	l.request = b
	if err := l.write(b); err != nil {
		return nil, err
	}
	body, err := l.read()
	if err != nil {
		l.Release()
		return nil, err
	}
	response := m.NewResponse().(*message.FetchResponse)
	if err := response.Decode(body, replica.FetchVersion); err != nil {
		l.Release()
		return nil, fmt.Errorf("a leader's response: %w", err)
	}
	return response, nil
}

// Interrupt implements [replica.Link].
func (l *link) Interrupt() { _ = l.conn.SetDeadline(time.Unix(1, 0)) }

func (l *link) write(b []byte) (err error) {
	if l.raw != nil && len(b) <= socket.MaxSyscallBytes {
		_, err = socket.Write(l.raw, b, true)
	} else {
		_, err = l.conn.Write(b)
	}
	return err
}

// read reads a response into a pooled buffer, and returns its body. On a plain TCP connection, the
// buffer is taken from the pool only when the first bytes have arrived. So waiting for a response
// costs no memory.
func (l *link) read() ([]byte, error) {
	// The length, the correlation id, and the empty tags of a flexible response header.
	const headBytes = 4 + 4 + 1
	n, err := l.readFirst()
	if err != nil {
		return nil, err
	}
	first := l.response.B[:cap(l.response.B)]
	if n < headBytes {
		if _, err := io.ReadFull(l.in, first[n:headBytes]); err != nil {
			return nil, err
		}
		n = headBytes
	}
	size := int(binary.BigEndian.Uint32(first)) + 4
	switch {
	case size < headBytes || size > maxResponseBytes:
		return nil, fmt.Errorf("a leader's response has an invalid length: %d bytes", size)
	case int32(binary.BigEndian.Uint32(first[4:])) != l.lastCorrelationID || first[8] != 0:
		return nil, fmt.Errorf("a leader's response does not belong to the last request, or has an invalid header")
	}
	if size < n {
		l.early = append(l.early, first[size:n]...)
		n = size
	}
	if size > len(first) {
		whole := listen.GetBuffer(size)
		copy(whole.B[:n], first[:n])
		l.response.Release()
		l.response = whole
	}
	l.response.B = l.response.B[:size]
	if _, err := io.ReadFull(l.in, l.response.B[n:]); err != nil {
		return nil, err
	}
	return l.response.B[headBytes:], nil
}

// readFirst waits for a response, takes a buffer from the pool, and reads the first bytes into it.
// It returns how many it has read.
func (l *link) readFirst() (int, error) {
	get := func() []byte {
		l.response = listen.GetBuffer(firstReadBytes)
		return l.response.B[:firstReadBytes]
	}
	if len(l.early) > 0 {
		n := copy(get(), l.early)
		l.early = l.early[:0]
		return n, nil
	}
	if l.raw == nil {
		return l.conn.Read(get())
	}
	return socket.Read(l.raw, get, l.Release)
}

// Release implements [replica.Link].
func (l *link) Release() {
	if l.response != nil {
		l.response.Release()
		l.response = nil
	}
}

// Close implements [replica.Link].
func (l *link) Close() error {
	l.Release()
	return l.conn.Close()
}
