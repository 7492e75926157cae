//go:build linux

package main

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// rawConn is a connection to a broker without a client library, so that thousands of them cost
// little.
type rawConn struct {
	conn net.Conn
	sent int32  // requests so far, and the correlation id of the last one
	body []byte // of the last response

	clientID string    // "": bench
	deadline time.Time // of requests; zero: each has five minutes
}

func dialRaw(addr string) (*rawConn, error) {
	conn, err := net.DialTimeout("tcp", addr, 30*time.Second)
	if err != nil {
		return nil, err
	}
	return &rawConn{conn: conn}, nil
}

// request sends a request, and waits for the response. Byte slices in the response are valid until
// the next request. If a is nil, the response is not decoded.
func (l *rawConn) request(q kmsg.Request, a kmsg.Response) error {
	l.sent++
	if err := l.conn.SetDeadline(cmp.Or(l.deadline, time.Now().Add(5*time.Minute))); err != nil {
		return err
	}
	if _, err := l.conn.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID(cmp.Or(l.clientID, "bench"))).AppendRequest(nil, q, l.sent)); err != nil {
		return err
	}
	var head [8]byte
	if _, err := io.ReadFull(l.conn, head[:]); err != nil {
		return err
	}
	if id := int32(binary.BigEndian.Uint32(head[4:])); id != l.sent {
		return fmt.Errorf("got the response to request %d, want the response to request %d", id, l.sent)
	}
	size := int(binary.BigEndian.Uint32(head[:]) - 4)
	l.body = slices.Grow(l.body[:0], size)
	body := l.body[:size]
	if _, err := io.ReadFull(l.conn, body); err != nil || a == nil {
		return err
	}
	if q.IsFlexible() {
		body = body[1:] // the header has no tagged fields
	}
	a.SetVersion(q.GetVersion())
	return a.ReadFrom(body)
}

// inLoops calls loop on n goroutines, each with its number and a connection of its own.
func inLoops(addr string, n int, loop func(i int, c *rawConn) error) error {
	errs := make([]error, n)
	var running sync.WaitGroup
	for i := range n {
		c, err := dialRaw(addr)
		if errs[i] = err; err == nil {
			running.Go(func() { errs[i] = errors.Join(loop(i, c), c.conn.Close()) })
		}
	}
	running.Wait()
	return cmp.Or(errs...)
}
