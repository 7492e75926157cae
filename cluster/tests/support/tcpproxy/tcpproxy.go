// Package tcpproxy passes the TCP connections of a test on to one address. The test can delay, hold
// back or lose their bytes, close them, or change the responses of a Kafka broker.
package tcpproxy

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// Options say what a proxy does all the time. With the zero value it only passes bytes on.
type Options struct {
	RoundTrip time.Duration
	// Hold is the further delay of single responses. The proxy cannot read them, so it takes the bytes
	// of one read for a response. Later ones wait behind it.
	Hold time.Duration
	// CutsResponse reports whether a connection is closed in place of the response that has come.
	CutsResponse func() bool
	// Edit gets the frames of Kafka's protocol without their lengths. It returns the frame that the
	// client gets, or nil if it gets none. It excludes the other options, and all faults but Drop.
	Edit func(request, response []byte) []byte
}

// One of holdOdds responses is held, but none in the holdPause after another on its connection.
const (
	holdOdds  = 6
	holdPause = 3 * time.Second
)

// Proxy is a running proxy. Each of its methods causes a fault that lasts until undo is called.
type Proxy struct {
	Address, Target   string
	Connections, Held atomic.Int64 // the numbers of accepted connections and of held responses

	options                   Options
	isCut, isSilent, isOneWay atomic.Bool
	gate                      sync.RWMutex // locked for writing while the proxy hangs
	link                      atomic.Pointer[link]
}

// link is the time between two calls of Drop. Connections are closed when it ends.
type link struct {
	context.Context
	end context.CancelFunc
}

// Start serves on a free loopback port until the test ends.
func Start(t testing.TB, target string, o Options) *Proxy {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p := &Proxy{Address: listener.Addr().String(), Target: target, options: o}
	p.connect()
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			go p.serve(client, p.Connections.Add(1))
		}
	}()
	t.Cleanup(func() { listener.Close(); p.Drop() })
	return p
}

func (p *Proxy) connect() {
	ctx, cancel := context.WithCancel(context.Background())
	p.link.Store(&link{ctx, cancel})
}

// Drop closes all connections, and each new one.
func (p *Proxy) Drop() (undo func()) {
	p.link.Load().end()
	return p.connect
}

// Hang holds all bytes back. A request may therefore reach the server after its client has given up.
func (p *Proxy) Hang() (undo func()) {
	p.gate.Lock()
	return p.gate.Unlock
}

// Cut closes connections when they have bytes to pass on.
func (p *Proxy) Cut() (undo func()) { return raise(&p.isCut) }

// Silence loses all bytes. Connections stay open, and those that have lost bytes never pass on more.
func (p *Proxy) Silence() (undo func()) { return raise(&p.isSilent) }

// LoseResponses is like Silence, but requests still arrive.
func (p *Proxy) LoseResponses() (undo func()) { return raise(&p.isOneWay) }

func raise(flag *atomic.Bool) (undo func()) {
	flag.Store(true)
	return func() { flag.Store(false) }
}

func (p *Proxy) serve(client net.Conn, number int64) {
	defer client.Close()
	o := p.options
	time.Sleep(o.RoundTrip) // for the handshake of TCP
	link := p.link.Load()
	server, err := new(net.Dialer).DialContext(link, "tcp", p.Target)
	if err != nil {
		return
	}
	defer server.Close()
	defer context.AfterFunc(link, func() { client.Close(); server.Close() })()
	if o.Edit != nil {
		p.editFrames(client, server)
		return
	}
	var requests sync.WaitGroup
	requests.Go(func() { p.pass(server, client, false, func() time.Duration { return o.RoundTrip / 2 }) })
	random := rand.New(rand.NewPCG(uint64(number), 0))
	var heldAt time.Time
	p.pass(client, server, true, func() time.Duration {
		if o.Hold == 0 || random.IntN(holdOdds) > 0 || time.Since(heldAt) < o.Hold+holdPause {
			return o.RoundTrip / 2
		}
		heldAt = time.Now()
		p.Held.Add(1)
		return o.RoundTrip/2 + o.Hold
	})
	requests.Wait()
}

// pass writes the bytes of each read after a delay, and in order. It closes to when from has ended.
func (p *Proxy) pass(to, from net.Conn, isResponse bool, delay func() time.Duration) {
	type piece struct {
		bytes []byte
		due   time.Time
	}
	// Only a long link has many bytes under way. On a short one, a slow reader slows the writer.
	underWay := 0
	if p.options.RoundTrip+p.options.Hold > 0 {
		underWay = 1024
	}
	pieces := make(chan piece, underWay)
	go func() {
		defer close(pieces)
		for buffer, isLost := make([]byte, 64<<10), false; ; {
			n, err := from.Read(buffer)
			p.gate.RLock()
			content := bytes.Clone(buffer[:n])
			p.gate.RUnlock()
			if err != nil || p.isCut.Load() {
				return
			}
			if isResponse && p.options.CutsResponse != nil && p.options.CutsResponse() {
				return
			}
			isLost = isLost || p.isSilent.Load() || isResponse && p.isOneWay.Load()
			if !isLost {
				pieces <- piece{content, time.Now().Add(delay())}
			}
		}
	}()
	for next := range pieces {
		time.Sleep(time.Until(next.due))
		_, _ = to.Write(next.bytes) // if it fails, the other direction ends, and closes from
	}
	to.Close()
}

// editFrames passes on one request at a time, until a connection fails.
func (p *Proxy) editFrames(client, server net.Conn) {
	for {
		request, err := readFrame(client)
		if err != nil || writeFrame(server, request) != nil {
			return
		}
		response, err := readFrame(server)
		if err != nil {
			return
		}
		response = p.options.Edit(request, response)
		if response != nil && writeFrame(client, response) != nil {
			return
		}
	}
}

func readFrame(c net.Conn) ([]byte, error) {
	var size uint32
	if err := binary.Read(c, binary.BigEndian, &size); err != nil {
		return nil, err
	}
	frame := make([]byte, size)
	_, err := io.ReadFull(c, frame)
	return frame, err
}

func writeFrame(c net.Conn, frame []byte) error {
	_, err := c.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(frame))), frame...))
	return err
}
