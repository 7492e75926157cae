//go:build linux

package main

import (
	"encoding/binary"
	"io"
	"net"
	"slices"
	"sync/atomic"
	"time"
)

// distantLink relays connections to brokers, and delays their bytes. Its bandwidth is that of loopback.
type distantLink struct {
	countsFrames            bool         // the connections have Kafka's protocol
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

// pass writes each piece after half a round trip. It closes to when from has ended.
func (l *distantLink) pass(to, from net.Conn, count func(size int)) {
	defer to.Close()
	type piece struct {
		bytes []byte
		due   time.Time
	}
	underWay := make(chan piece, 1024)
	go func() {
		defer close(underWay)
		buffer := make([]byte, 256<<10)
		for {
			bytes, err := l.readPiece(from, buffer)
			if err != nil {
				return
			}
			count(len(bytes))
			underWay <- piece{bytes, time.Now().Add(time.Duration(l.roundTrip.Load()) / 2)}
		}
	}()
	for p := range underWay {
		pause(time.Until(p.due))
		_, _ = to.Write(p.bytes) // if it fails, the other direction ends, and closes from
	}
}

// readPiece returns the next frame if the link counts frames, and otherwise the bytes that have arrived.
func (l *distantLink) readPiece(from net.Conn, buffer []byte) ([]byte, error) {
	if !l.countsFrames {
		n, err := from.Read(buffer)
		return slices.Clone(buffer[:n]), err
	}
	head := buffer[:4]
	if _, err := io.ReadFull(from, head); err != nil {
		return nil, err
	}
	frame := slices.Concat(head, make([]byte, binary.BigEndian.Uint32(head)))
	_, err := io.ReadFull(from, frame[len(head):])
	return frame, err
}
