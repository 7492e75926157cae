// Package socket reads from and writes to plain TCP connections with system calls that never wait
// in the kernel.
//
// These system calls are made with RawSyscall, so the Go runtime is not notified of them. This
// saves work: at the first ordinary system call after the process was idle, the runtime wakes its
// monitor thread, which then runs every few dozen microseconds. At low rates, the process is idle
// before every record, and the monitor thread is a large part of what a record costs. But until
// such a call returns, its processor can run no other goroutine. So the calls must be short, and
// code that moves much data uses the methods of the connection instead.
//
// An encrypted connection cannot use these calls. For such a connection there is [TLSConn], which
// sends and receives long messages with few system calls.
//
// # Who may call what
//
// Any goroutine may call the functions, as with the connection's own methods. If several goroutines
// write to a connection at the same time, their bytes may mix.
package socket

import (
	"crypto/tls"
	"io"
	"net"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// MaxSyscallBytes is how many bytes one system call should move at most. Until the call returns,
// its processor can run no other goroutine. To copy so few bytes takes only microseconds.
const MaxSyscallBytes = 32 << 10

// RawIfPlain returns the raw connection of c, for Read and Write of this package. It returns nil if
// c encrypts, or is no TCP connection. If c wraps a plain TCP connection, it returns the raw
// connection of that one. The wrapper must have a method NetConn.
func RawIfPlain(c net.Conn) syscall.RawConn {
	switch c.(type) {
	case *tls.Conn, *TLSConn:
		return nil
	}
	if w, ok := c.(interface{ NetConn() net.Conn }); ok {
		return RawIfPlain(w.NetConn())
	}
	if t, ok := c.(*net.TCPConn); ok {
		if raw, err := t.SyscallConn(); err == nil {
			return raw
		}
	}
	return nil
}

// RawTCP returns the raw connection of the TCP connection below c. Unlike RawIfPlain, it does so
// also if c encrypts. It returns nil if there is no TCP connection, or if a wrapper has no method
// NetConn. The result is for questions to the system, such as how many of the sent bytes the other
// side has acknowledged. To read and write, use RawIfPlain.
func RawTCP(c net.Conn) syscall.RawConn {
	switch c := c.(type) {
	case *TLSConn:
		return RawTCP(c.records.Conn)
	case interface{ NetConn() net.Conn }:
		return RawTCP(c.NetConn())
	}
	return RawIfPlain(c)
}

// Write writes b. If wait is false, it writes only as many bytes as the socket has room for now. It
// returns the number of bytes that it has written.
func Write(raw syscall.RawConn, b []byte, wait bool) (n int, err error) {
	var failed error
	err = raw.Write(func(fd uintptr) bool {
		for n < len(b) {
			rest := b[n:min(n+MaxSyscallBytes, len(b))]
			k, errno := write(fd, rest)
			switch errno {
			case 0:
				n += k
			case unix.EINTR:
			case unix.EAGAIN:
				return !wait
			default:
				failed = os.NewSyscallError("sendto", errno)
				return true
			}
		}
		return true
	})
	if err == nil {
		err = failed
	}
	return n, err
}

// Read waits until bytes have arrived, and reads some of them. It calls get for a buffer, and tries
// to read into it. If no bytes have arrived, it calls drop, waits, and then calls get again. So the
// caller can release the buffer during the wait.
func Read(raw syscall.RawConn, get func() []byte, drop func()) (n int, err error) {
	var failed error
	err = raw.Read(func(fd uintptr) bool {
		b := get()
		for {
			k, errno := read(fd, b[:min(len(b), MaxSyscallBytes)])
			switch errno {
			case 0:
				if n = k; n == 0 {
					failed = io.EOF
				}
				return true
			case unix.EINTR:
			case unix.EAGAIN:
				drop()
				return false
			default:
				failed = os.NewSyscallError("recvfrom", errno)
				return true
			}
		}
	})
	if err == nil {
		err = failed
	}
	return n, err
}

// Reader reads from a connection. It uses [Read] of this package if the connection is plain TCP and
// the buffer is small.
type Reader struct {
	conn   net.Conn
	raw    syscall.RawConn
	buffer []byte
}

// NewReader returns a reader from c. Only one goroutine may use it.
func NewReader(c net.Conn) *Reader { return &Reader{conn: c, raw: RawIfPlain(c)} }

// Read implements [io.Reader].
func (r *Reader) Read(p []byte) (int, error) {
	if r.raw == nil || len(p) == 0 || len(p) > MaxSyscallBytes {
		return r.conn.Read(p)
	}
	r.buffer = p
	return Read(r.raw, r.get, nothing)
}

func (r *Reader) get() []byte { return r.buffer }

func nothing() {}
