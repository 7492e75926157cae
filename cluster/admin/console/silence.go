package console

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Many requests go to any broker. If one is suspended or cut off, each of them could wait for it in turn, and a
// page would run out of time. So a broker that leaves a new connection unanswered for greetingTimeout is not
// dialled for silentFor. The client library then takes another one at once.
const (
	greetingTimeout = 2500 * time.Millisecond
	silentFor       = 8 * time.Second
)

type dialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// silenceGuard dials the brokers of a session.
type silenceGuard struct {
	inner  dialFunc
	exempt []string // addresses
	since  sync.Map // time.Time by address
}

// avoidingSilent returns options with a dialer that avoids silent brokers. If the seed is the console's own node,
// hasOwnSeed exempts it.
func avoidingSilent(options []kgo.Opt, hasOwnSeed bool) ([]kgo.Opt, error) {
	plain, err := kgo.NewClient(options...) // makes the dialer for TLS, and connects to nothing
	if err != nil {
		return nil, err
	}
	defer plain.Close()
	g := &silenceGuard{inner: plain.OptValue(kgo.Dialer).(dialFunc)}
	if hasOwnSeed {
		g.exempt = plain.OptValue(kgo.SeedBrokers).([]string)
	}
	return append(slices.Clip(options), kgo.DialTLSConfig(nil), kgo.Dialer(g.dial)), nil
}

func (g *silenceGuard) dial(ctx context.Context, network, address string) (net.Conn, error) {
	if slices.Contains(g.exempt, address) {
		return g.inner(ctx, network, address)
	}
	silent := &net.OpError{Op: "dial", Net: address, Err: errors.New("the broker has not answered in the last seconds")}
	if since, ok := g.since.Load(address); ok && time.Since(since.(time.Time)) < silentFor {
		return nil, silent
	}
	limited, cancel := context.WithTimeout(ctx, greetingTimeout)
	defer cancel()
	c, err := g.inner(limited, network, address)
	if err != nil && limited.Err() != nil && ctx.Err() == nil {
		g.since.Store(address, time.Now())
		return nil, silent
	}
	if err != nil {
		return nil, err
	}
	return greetedConn{c, time.AfterFunc(greetingTimeout, func() {
		g.since.Store(address, time.Now())
		_ = c.Close() // ends the wait for the first response
	})}, nil
}

// greetedConn stops its timer when the first read or the connection ends.
type greetedConn struct {
	net.Conn
	timer *time.Timer
}

func (c greetedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.timer.Stop()
	return n, err
}

func (c greetedConn) Close() error {
	c.timer.Stop()
	return c.Conn.Close()
}
