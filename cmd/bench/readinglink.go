//go:build linux

package main

import (
	"encoding/binary"
	"io"
	"net"
	"sync/atomic"
	"time"
)

// distantLink relays the connections of clients to brokers. It delays the frames of Kafka's protocol, and counts
// them. Its bandwidth is that of loopback.
type distantLink struct {
	roundTrip               atomic.Int64 // in nanoseconds
	requests, responseBytes atomic.Int64
	listeners               []net.Listener
}

// relayTo returns the address at which the link accepts connections for a broker.
func (l *distantLink) relayTo(broker string) (string, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	l.listeners = append(l.listeners, listener)
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			go l.serve(client, broker)
		}
	}()
	return listener.Addr().String(), nil
}

func (l *distantLink) close() {
	for _, listener := range l.listeners {
		listener.Close()
	}
}

func (l *distantLink) serve(client net.Conn, broker string) {
	time.Sleep(time.Duration(l.roundTrip.Load())) // for the handshake of TCP
	server, err := net.Dial("tcp", broker)
	if err != nil {
		client.Close()
		return
	}
	go l.pass(server, client, func(int) { l.requests.Add(1) })
	l.pass(client, server, func(size int) { l.responseBytes.Add(int64(size)) })
}

// pass writes each frame after half a round trip. It closes to when from has ended.
func (l *distantLink) pass(to, from net.Conn, count func(size int)) {
	defer to.Close()
	type frame struct {
		bytes []byte
		due   time.Time
	}
	underWay := make(chan frame, 1024)
	go func() {
		defer close(underWay)
		for {
			var head [4]byte
			if _, err := io.ReadFull(from, head[:]); err != nil {
				return
			}
			bytes := append(head[:], make([]byte, binary.BigEndian.Uint32(head[:]))...)
			if _, err := io.ReadFull(from, bytes[len(head):]); err != nil {
				return
			}
			count(len(bytes))
			underWay <- frame{bytes, time.Now().Add(time.Duration(l.roundTrip.Load()) / 2)}
		}
	}()
	for f := range underWay {
		time.Sleep(time.Until(f.due))
		_, _ = to.Write(f.bytes) // if it fails, the other direction ends, and closes from
	}
}
