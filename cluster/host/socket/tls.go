package socket

import (
	"crypto/tls"
	"net"
	"sync"
	"sync/atomic"
)

const (
	// maxRecordBytes is how much data one TLS record holds at most.
	maxRecordBytes = 16 << 10
	// maxGatheredBytes is how many encrypted bytes are written together: those of eight full
	// records.
	maxGatheredBytes = 8*maxRecordBytes + 1<<10
	// maxAheadBytes is how many encrypted bytes are read together at most while a long message
	// arrives.
	maxAheadBytes = 64 << 10
	// minAheadBytes is how many encrypted bytes are read ahead at least. If Read may read ahead
	// only fewer bytes, it reads none ahead, since so few are not worth a buffer of maxAheadBytes.
	minAheadBytes = 32 << 10
)

// TLSConn is a TLS connection that sends and receives long messages with few system calls. A
// [tls.Conn] alone makes a separate system call for each TLS record, which has at most 16 KiB of
// data.
type TLSConn struct {
	*tls.Conn
	records     *recordSocket
	longWriteMu sync.Mutex // held while a message of several records is written
}

// TLSServer returns the server's side of a TLS connection over c.
func TLSServer(c net.Conn, config *tls.Config) *TLSConn {
	s := &recordSocket{Conn: c}
	return &TLSConn{Conn: tls.Server(s, config), records: s}
}

// TLSClient returns the client's side of a TLS connection over c.
func TLSClient(c net.Conn, config *tls.Config) *TLSConn {
	s := &recordSocket{Conn: c}
	return &TLSConn{Conn: tls.Client(s, config), records: s}
}

// Write implements [net.Conn].
func (c *TLSConn) Write(b []byte) (int, error) {
	if len(b) <= maxRecordBytes {
		return c.Conn.Write(b)
	}
	// The handshake must end before records are gathered. Otherwise its messages would be gathered,
	// too, and the other side would wait for them.
	if err := c.Handshake(); err != nil {
		return 0, err
	}
	c.longWriteMu.Lock()
	defer c.longWriteMu.Unlock()
	c.records.startGathering()
	n, err := c.Conn.Write(b)
	if flushErr := c.records.stopGathering(); err == nil && flushErr != nil {
		return 0, flushErr
	}
	return n, err
}

// Read implements [net.Conn].
func (c *TLSConn) Read(b []byte) (int, error) {
	c.records.wanted.Store(int64(len(b)))
	return c.Conn.Read(b)
}

// recordSocket is the connection below a TLS connection. Between startGathering and stopGathering
// it gathers TLS records, to write them together. While a long message arrives, it reads several
// records at once.
//
// It reads ahead only what the caller of [TLSConn.Read] has asked for. Otherwise a buffer could
// stay in use when the caller stops reading, for example until memory for a request is free. The
// limits of the caller do not count this buffer. A thousand such connections would hold 64 MiB.
type recordSocket struct {
	net.Conn
	// mu is needed because a goroutine that reads may write too: in Read, the TLS library answers
	// the other side's key updates.
	mu       sync.Mutex
	gathered *[]byte // nil: records are written at once
	failed   error   // why gathered records could not be written; Write had returned no error for them

	// The TLS library lets only one goroutine read at a time, so no lock guards what follows.
	ahead       []byte  // was read and not yet returned; lies in aheadBuffer
	aheadBuffer *[]byte // nil: ahead is empty
	expectsMore bool    // the last read filled its buffer, so more bytes have probably arrived

	wanted atomic.Int64 // bytes that the caller of TLSConn.Read has asked for
}

var gatheredBuffers = sync.Pool{New: func() any {
	b := make([]byte, 0, maxGatheredBytes)
	return &b
}}

// Write implements [net.Conn].
func (s *recordSocket) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.failed != nil {
		return 0, s.failed
	}
	if s.gathered == nil {
		return s.Conn.Write(b)
	}
	if len(*s.gathered)+len(b) > cap(*s.gathered) {
		if err := s.flushLocked(); err != nil {
			return 0, err
		}
	}
	*s.gathered = append(*s.gathered, b...)
	return len(b), nil
}

func (s *recordSocket) startGathering() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.gathered = gatheredBuffers.Get().(*[]byte)
	*s.gathered = (*s.gathered)[:0]
}

// stopGathering writes the gathered records. Later ones are written at once.
func (s *recordSocket) stopGathering() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.flushLocked()
	gatheredBuffers.Put(s.gathered)
	s.gathered = nil
	return err
}

func (s *recordSocket) flushLocked() error {
	if len(*s.gathered) == 0 || s.failed != nil {
		return s.failed
	}
	_, s.failed = s.Conn.Write(*s.gathered)
	*s.gathered = (*s.gathered)[:0]
	return s.failed
}

var aheadBuffers = sync.Pool{New: func() any {
	b := make([]byte, maxAheadBytes)
	return &b
}}

// Read implements [net.Conn].
func (s *recordSocket) Read(b []byte) (int, error) {
	if s.aheadBuffer == nil {
		// The TLS library may already have a part of what the caller wants, at most one record. So
		// one record less is read ahead. Otherwise more could be read ahead than the caller wants.
		size := min(maxAheadBytes, int(s.wanted.Load())-maxRecordBytes)
		if !s.expectsMore || size < minAheadBytes || len(b) >= size {
			n, err := s.Conn.Read(b)
			s.expectsMore = n == len(b)
			return n, err
		}
		buffer := aheadBuffers.Get().(*[]byte)
		n, err := s.Conn.Read((*buffer)[:size])
		s.expectsMore = n == size
		if n == 0 {
			aheadBuffers.Put(buffer)
			return 0, err
		}
		// If an error came with these bytes, it is dropped here. The connection returns it again at
		// the next Read.
		s.ahead, s.aheadBuffer = (*buffer)[:n], buffer
	}
	n := copy(b, s.ahead)
	if s.ahead = s.ahead[n:]; len(s.ahead) == 0 {
		aheadBuffers.Put(s.aheadBuffer)
		s.ahead, s.aheadBuffer = nil, nil
	}
	return n, nil
}
