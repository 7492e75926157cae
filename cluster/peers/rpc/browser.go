package rpc

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"net/netip"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/wire"
)

// A stream of KindConsole begins with a length in two bytes, and a text of that length: a browser's
// address and port, a blank, and the name of a listener. Requests of Kafka's protocol follow.

const browserTimeout = 5 * time.Second

// DialForBrowser opens a stream of [KindConsole]. The other parameters are those of [Dial].
func DialForBrowser(ctx context.Context, o Options, address string, expectedDirectory wire.UUID, listener, browser string) (net.Conn, error) {
	c, err := Dial(ctx, o, address, KindConsole, expectedDirectory)
	if err != nil {
		return nil, err
	}
	text := browser + " " + listener
	if _, err := c.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(text))), text...)); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// ReadBrowser reads the beginning of a stream of [KindConsole]. The connection that it returns has the
// browser's address.
func ReadBrowser(ctx context.Context, stream net.Conn) (listener string, _ net.Conn, err error) {
	ctx, cancel := context.WithTimeout(ctx, browserTimeout)
	defer cancel()
	defer context.AfterFunc(ctx, func() { _ = stream.Close() })() // ends the reads
	var length [2]byte
	if _, err := io.ReadFull(stream, length[:]); err != nil {
		return "", nil, err
	}
	text := make([]byte, binary.BigEndian.Uint16(length[:]))
	if _, err := io.ReadFull(stream, text); err != nil {
		return "", nil, err
	}
	browser, listener, _ := strings.Cut(string(text), " ")
	address, err := netip.ParseAddrPort(browser)
	return listener, browserConn{stream, net.TCPAddrFromAddrPort(address)}, err
}

// browserConn has only the methods of net.Conn. With [Conn.PeerBroker], the browser would have the rights
// of a follower.
type browserConn struct {
	net.Conn
	browser net.Addr
}

func (c browserConn) RemoteAddr() net.Addr { return c.browser }
