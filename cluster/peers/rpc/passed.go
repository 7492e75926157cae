package rpc

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/cluster/host/socket"
	"github.com/kraftgo/kraftgo/wire"
)

// A stream of KindClient carries the TLS connection of a client from the broker that has accepted it to
// the one that the client wants.
//
//	dialler  -> a length in two bytes; the client's address and port, a blank, and the name of a listener
//	acceptor -> status
//
// Then both sides leave the encryption of the stream, and the bytes of the client and of the listener
// travel on the TCP connection as they are. They are encrypted already. Neither side sends before it has
// read all that the other has sent, so no byte stays behind in a buffer of the TLS library.

// maxIntroductionBytes bounds the text that names the client and the listener.
const maxIntroductionBytes = 1024

// DialForClient opens a stream of [KindClient], and returns its TCP connection. The other parameters are
// those of [Dial].
func DialForClient(ctx context.Context, o Options, address string, expectedDirectory wire.UUID, listener string, client net.Addr) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, o.withDefaults().HandshakeTimeout)
	defer cancel()
	c, err := Dial(ctx, o, address, KindClient, expectedDirectory)
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { _ = c.Close() })() // ends the read
	if _, err = c.Write(appendSized(nil, []byte(client.String()+" "+listener))); err == nil {
		err = readStatus(c)
	}
	if raw := socket.RawTCP(c.socket); err == nil && raw != nil {
		// A broker reads nothing from a client that is over its quota, and that must not break the connection.
		err = setUserTimeout(raw, 0)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("node at %s: %w", address, err), c.Close())
	}
	return c.socket, nil
}

// AdmitClient serves a client that another broker passes on, or closes its connection. It returns when the
// connection counts for the limits of the listener for clients.
type AdmitClient func(c net.Conn, client net.Addr)

// ServeClients sets the function that returns the AdmitClient of a listener, or nil if that listener takes no
// passed clients. Before ServeClients is called, all streams of [KindClient] are refused.
func (s *Listener) ServeClients(find func(listener string) AdmitClient) { s.findListener.Store(&find) }

// serveClient reads the beginning of a stream of [KindClient], and hands its connection over. From then on
// the connection does not count for [Options.MaxConnections], so that clients cannot crowd out brokers.
func (s *Listener) serveClient(c *Conn) error {
	if err := c.SetDeadline(time.Now().Add(s.opts.HandshakeTimeout)); err != nil {
		return err
	}
	text, err := readSized(c, maxIntroductionBytes)
	if err != nil {
		return err
	}
	address, listener, _ := strings.Cut(string(text), " ")
	client, err := netip.ParseAddrPort(address)
	if err != nil {
		return refuse(c, refused, "the address of the client is malformed")
	}
	var admit AdmitClient
	if find := s.findListener.Load(); find != nil {
		admit = (*find)(listener)
	}
	if admit == nil {
		return refuse(c, refused, "the broker does not serve clients now, or its listener "+listener+" is not in advertised.domain")
	}
	if _, err := c.Write([]byte{byte(accepted)}); err != nil {
		return err
	}
	if err := c.SetDeadline(time.Time{}); err != nil {
		return err
	}
	s.removeConn(c.socket)
	admit(c.socket, net.TCPAddrFromAddrPort(client))
	return nil
}
