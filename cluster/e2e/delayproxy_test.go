package e2e

import (
	"context"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// delayProxy passes TCP connections on to one address, as a long link does.
type delayProxy struct {
	roundTrip time.Duration
	// hold is the further delay of single responses. The proxy cannot read them, so it takes the bytes
	// of one read for a response. Later ones wait behind it.
	hold time.Duration

	connections, held atomic.Int64
}

// One of holdOdds responses is held, but none in the holdPause after another on its connection.
const (
	holdOdds  = 6
	holdPause = 3 * time.Second
)

// start serves until the test ends, and returns the proxy's address.
func (p *delayProxy) start(t *testing.T, target string) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	running.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			random := rand.New(rand.NewPCG(uint64(p.connections.Add(1)), 0))
			running.Go(func() { p.serve(t.Context(), client, target, random) })
		}
	})
	t.Cleanup(func() { listener.Close(); running.Wait() })
	return listener.Addr().String()
}

func (p *delayProxy) serve(ctx context.Context, client net.Conn, target string, random *rand.Rand) {
	defer client.Close()
	<-time.After(p.roundTrip) // for the handshake of TCP
	server, err := net.Dial("tcp", target)
	if err != nil {
		return
	}
	defer server.Close()
	defer context.AfterFunc(ctx, func() { client.Close(); server.Close() })()
	var requests sync.WaitGroup
	requests.Go(func() { copyLate(server, client, func() time.Duration { return p.roundTrip / 2 }) })
	var heldAt time.Time
	copyLate(client, server, func() time.Duration {
		if p.hold == 0 || random.IntN(holdOdds) > 0 || time.Since(heldAt) < p.hold+holdPause {
			return p.roundTrip / 2
		}
		heldAt = time.Now()
		p.held.Add(1)
		return p.roundTrip/2 + p.hold
	})
	requests.Wait()
}

// copyLate writes the bytes of each read after a delay, and in order. It closes to when from has ended.
func copyLate(to, from net.Conn, delay func() time.Duration) {
	type piece struct {
		bytes []byte
		due   time.Time
	}
	pieces := make(chan piece, 1024)
	go func() {
		defer close(pieces)
		for buffer := make([]byte, 64<<10); ; {
			n, err := from.Read(buffer)
			if err != nil {
				return
			}
			pieces <- piece{append([]byte(nil), buffer[:n]...), time.Now().Add(delay())}
		}
	}()
	for p := range pieces {
		<-time.After(time.Until(p.due))
		_, _ = to.Write(p.bytes) // if it fails, the other direction ends, and closes from
	}
	to.Close()
}
