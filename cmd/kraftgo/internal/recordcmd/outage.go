package recordcmd

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
)

// outageReporter prints on standard error that the client cannot connect to a broker. It prints
// this at most once in ten seconds. The client itself tries again, and reports nothing.
type outageReporter struct {
	c *cli.Context

	mu struct {
		sync.Mutex // no other lock is taken while it is held
		lastReport time.Time
	}
}

// OnBrokerConnect implements kgo.HookBrokerConnect.
func (o *outageReporter) OnBrokerConnect(meta kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	if err == nil || errors.Is(err, context.Canceled) || errors.Is(err, kgo.ErrClientClosed) {
		return // the client has connected, or was closed while it was connecting
	}
	o.mu.Lock()
	now := time.Now()
	report := now.Sub(o.mu.lastReport) > 10*time.Second
	if report {
		o.mu.lastReport = now
	}
	o.mu.Unlock()
	if report {
		fmt.Fprintf(o.c.App.ErrWriter, "kraftgo: broker %s is away, trying again: %v\n", connection.HostPort(meta.Host, meta.Port), err)
	}
}
