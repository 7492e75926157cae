package rpc

import (
	"bytes"
	"context"
	"net"
	"sync"

	"github.com/kraftgo/kraftgo/cluster/peers/preauth"
	"github.com/kraftgo/kraftgo/cluster/peers/secrets"
)

// AwaitCaller accepts connections on l until one comes from a node, or ctx ends. It returns the
// address of that node, or nil, and closes l. It answers nothing. The node is only recognised, and
// not authenticated: the caller may not have the secret of its cluster.
func AwaitCaller(ctx context.Context, l net.Listener) net.Addr {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { _ = l.Close() }) // ends the loop below
	var running sync.WaitGroup
	found := make(chan net.Addr, 1)
	// Without a bound, idle connections could use up the descriptors, which would end the wait early.
	pending := preauth.New(defaultMaxHandshakes)
	for {
		c, err := l.Accept()
		if err != nil {
			break
		}
		guest := pending.Enter(c)
		if guest == nil {
			continue
		}
		running.Go(func() {
			defer guest.Leave()
			defer c.Close()
			defer context.AfterFunc(ctx, func() { _ = c.Close() })()
			if isFromNode(c) {
				select {
				case found <- c.RemoteAddr():
				default:
				}
				cancel()
			}
		})
	}
	cancel()
	_ = l.Close() // the port must be free when this function returns
	running.Wait()
	select {
	case caller := <-found:
		return caller
	default:
		return nil
	}
}

// maxOpeningBytes is more than the first message of a TLS client has.
const maxOpeningBytes = 8 << 10

// isFromNode reports whether a connection begins as those of nodes do: with the magic of the
// handshake, or with a TLS hello that asks for the name in the certificates of nodes.
func isFromNode(c net.Conn) bool {
	b := make([]byte, 0, maxOpeningBytes)
	for len(b) < cap(b) {
		n, err := c.Read(b[len(b):cap(b)])
		b = b[:len(b)+n]
		if len(b) > 0 && bytes.HasPrefix(b[1:], []byte(handshakeMagic)) || bytes.Contains(b, []byte(secrets.NodeName)) {
			return true
		}
		if err != nil {
			break
		}
	}
	return false
}
