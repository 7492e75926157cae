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
// A load balancer that finds no broker closes the connection during the handshake. franz-go takes that
// for a broker without TLS, and gives up. So once a handshake has succeeded, the Dial reports such an
// end as a reset, after which franz-go tries again.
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
			if errors.Is(err, io.EOF) && hasSucceeded.Load() {
				err = os.NewSyscallError("TLS handshake", syscall.ECONNRESET)
			}
			return nil, err
		}
		hasSucceeded.Store(true)
		return conn, nil
	}
}
