package recordcmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/urfave/cli/v2"
)

// OnBrokerConnect reports that an attempt to connect has failed. It does not report an attempt that
// ended because the client was closed.
func TestAClosedClientReportsNoOutage(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		err     error
		reports bool
	}{
		{nil, false}, {context.Canceled, false}, {fmt.Errorf("dial: %w", kgo.ErrClientClosed), false}, {errors.New("connection refused"), true},
	} {
		var out strings.Builder
		o := &outageReporter{c: cli.NewContext(&cli.App{ErrWriter: &out}, nil, nil)}
		o.OnBrokerConnect(kgo.BrokerMetadata{Host: "h", Port: 1}, 0, nil, c.err)
		if got := out.Len() > 0; got != c.reports {
			t.Errorf("error %v: reported %t (%q), want %t", c.err, got, out.String(), c.reports)
		}
	}
}

// The test above passes errors that it has made itself. This test passes errors of real attempts to
// connect. OnBrokerConnect reports that a broker refuses a connection. It does not report an
// attempt whose context was canceled, as when a consumer is closed.
func TestACanceledConnectionReportsNoOutage(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	addr := l.Addr().String()
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	printed := &bytes.Buffer{}
	o := &outageReporter{c: cli.NewContext(&cli.App{ErrWriter: printed}, nil, nil)}
	dial := func(ctx context.Context) {
		c, err := (&net.Dialer{}).DialContext(ctx, "tcp", addr)
		if err == nil {
			_ = c.Close()
			t.Fatalf("connected to %s; want an error, since its listener is closed", addr)
		}
		o.OnBrokerConnect(kgo.BrokerMetadata{Host: "127.0.0.1", Port: 9092}, 0, nil, fmt.Errorf("unable to dial: %w", err))
	}
	ended, end := context.WithCancel(t.Context())
	end()
	dial(ended)
	if printed.Len() > 0 {
		t.Errorf("for a connection that was canceled, got the text %q, want none", printed)
	}
	dial(t.Context())
	if !strings.Contains(printed.String(), "broker 127.0.0.1:9092 is away") {
		t.Errorf("for a broker that refuses connections, got the text %q; want that the broker is away", printed)
	}
}
