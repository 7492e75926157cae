package clientlogin

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"sync/atomic"
	"syscall"
	"time"
)

// commandDialTimeout bounds the connect and the TLS handshake of a client that has [Options].
const commandDialTimeout = 5 * time.Second

// withTLS returns a Dial that does a TLS handshake on the connections of dial, both within a timeout.
//
// Behind a load balancer, the connection to a broker that is down is closed or reset during the handshake.
// franz-go takes a close for a broker without TLS, and gives up. After a reset it tries again, but never
// asks who coordinates or controls now. So once a handshake has succeeded, the Dial reports both as a failed dial.
func withTLS(dial Dial, config *tls.Config, timeout time.Duration) Dial {
	var hasSucceeded atomic.Bool
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		host, _, err := net.SplitHostPort(address)
		if err != nil {
			return nil, err
		}
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		plain, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		forHost := config.Clone()
		forHost.ServerName = host
		conn := tls.Client(plain, forHost)
		if err := conn.HandshakeContext(ctx); err != nil {
			_ = plain.Close() // the handshake's error says more
			if hasEnded := errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET); hasEnded && hasSucceeded.Load() {
				err = &net.OpError{Op: "dial", Net: network, Addr: plain.RemoteAddr(), Err: os.NewSyscallError("TLS handshake", syscall.ECONNRESET)}
			}
			return nil, err
		}
		hasSucceeded.Store(true)
		return conn, nil
	}
}
