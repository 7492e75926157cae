package rpc

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"

	"github.com/kraftgo/kraftgo/cluster/host/socket"
	"github.com/kraftgo/kraftgo/cluster/peers/preauth"
)

// reasonPlain is the reason why a plain connection is refused. It is a part of the protocol: from
// this text, a joining node of release 0.7 knows that it must dial again with encryption.
const reasonPlain = "the nodes of this cluster encrypt their connections, which needs kraftgo 0.2 or newer"

var errPlain = errors.New("the connection is plain")

// firstByteTLS begins every TLS connection. No [Kind] has this value.
const firstByteTLS = 22

// alertNoApplicationProtocol is the TLS alert of a node that has none of the dialler's secrets.
const alertNoApplicationProtocol = 120

// encryptDialled makes the TLS handshake on a connection that this node has dialled. It returns the
// encrypted connection, and the secret on which both sides have agreed.
func (o *Options) encryptDialled(ctx context.Context, conn net.Conn) (net.Conn, []byte, error) {
	c := socket.TLSClient(conn, o.Secrets.ClientConfig())
	if err := c.HandshakeContext(ctx); err != nil {
		var plain tls.RecordHeaderError
		switch {
		case socket.ReceivedAlert(err, alertNoApplicationProtocol):
			return nil, nil, fmt.Errorf("%w: the other node has another secret; all nodes need the same --secret-file or KRAFTGO_CLUSTER_SECRET", ErrSecret)
		case errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET), errors.As(err, &plain):
			return nil, nil, fmt.Errorf("%w, or one that cannot encrypt: the node at this address has no --secret-file or runs a kraftgo before 0.2, or another program listens there", ErrNotKraftgo)
		}
		return nil, nil, fmt.Errorf("encrypt the connection: %w", err)
	}
	secret, err := o.Secrets.Negotiated(c.ConnectionState())
	if err != nil {
		return nil, nil, fmt.Errorf("%w: %w", ErrSecret, err)
	}
	return c, secret, nil
}

// accept makes the handshakes on an accepted connection. If the dialler begins a TLS handshake,
// accept makes that one first. Then it makes the handshake of this package. The returned stream is
// the encrypted connection, and secret is the secret on which both sides have agreed. If the
// connection is plain, stream is conn, and secret is nil.
func (o *Options) accept(ctx context.Context, conn net.Conn, guest *preauth.Guest) (stream net.Conn, secret []byte, k Kind, peer Identity, err error) {
	first, err := guest.ReadFirstByte()
	if err != nil {
		return nil, nil, 0, Identity{}, fmt.Errorf("handshake: %w", err)
	}
	peeked := socket.Unread(conn, first)
	if first != firstByteTLS {
		k, peer, err = o.acceptHandshake(peeked, nil)
		return conn, nil, k, peer, err
	}
	if o.Secrets == nil {
		return nil, nil, 0, Identity{}, errors.New("the other side begins a TLS handshake, and this node has no secret: the other side is another program, or a node with a --secret-file; all nodes need the same one, or none")
	}
	c := socket.TLSServer(peeked, o.Secrets.ServerConfig())
	if err := c.HandshakeContext(ctx); err != nil {
		return nil, nil, 0, Identity{}, fmt.Errorf("%w, or another program connects: %w", ErrSecret, err)
	}
	if secret, err = o.Secrets.Negotiated(c.ConnectionState()); err != nil {
		return nil, nil, 0, Identity{}, fmt.Errorf("%w: %w", ErrSecret, err)
	}
	k, peer, err = o.acceptHandshake(c, secret)
	return c, secret, k, peer, err
}
