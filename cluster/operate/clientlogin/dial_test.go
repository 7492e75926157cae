package clientlogin

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"
)

func TestACloseDuringTheHandshakeMeansNoTLSOnlyAtFirst(t *testing.T) {
	broker := httptest.NewTLSServer(nil)
	defer broker.Close()
	dial := withTLS(func(ctx context.Context, network, address string) (net.Conn, error) {
		if address != "closing:1" {
			return new(net.Dialer).DialContext(ctx, network, address)
		}
		client, balancer := net.Pipe()
		go func() {
			defer balancer.Close()
			_, _ = balancer.Read(make([]byte, 64<<10))
		}()
		return client, nil
	}, broker.Client().Transport.(*http.Transport).TLSClientConfig, time.Minute)
	if _, err := dial(t.Context(), "tcp", "closing:1"); !errors.Is(err, io.EOF) {
		t.Errorf("at first: %v, want EOF", err)
	}
	c, err := dial(t.Context(), "tcp", broker.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	c.Close()
	_, err = dial(t.Context(), "tcp", "closing:1")
	if failure, ok := errors.AsType[*net.OpError](err); !ok || failure.Op != "dial" || errors.Is(err, io.EOF) {
		t.Errorf("after a handshake has succeeded: %v, want a failed dial", err)
	}
}
