//go:build linux

package main

import (
	"context"
	"crypto/tls"
	"errors"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

// condition is something that 'bench sick' does to a cluster.
type condition struct {
	name string
	// apply keeps the condition up until ctx ends, and then undoes it.
	apply func(ctx context.Context, c *sickCluster) error
}

var conditions = []condition{
	{name: "sync-200ms", apply: slowSyncs(200 * time.Millisecond)},
	{name: "sync-2s", apply: slowSyncs(2 * time.Second)},
	{name: "hung-disk", apply: hangDisk},
	{name: "throttled", apply: throttleProcess},
	{name: "packet-loss", apply: badLink{loss: 0.2}.apply},
	{name: "blocked-log", apply: blockLog},
}

func slowSyncs(delay time.Duration) func(context.Context, *sickCluster) error {
	return func(ctx context.Context, c *sickCluster) error {
		c.victim.syncs.delay.Store(int64(delay))
		<-ctx.Done()
		c.victim.syncs.delay.Store(0)
		return nil
	}
}

// hangDisk lets no sync end. Writes to the page cache go on; 'bench failover' stops those too.
func hangDisk(ctx context.Context, c *sickCluster) error {
	c.victim.syncs.held.Lock()
	defer c.victim.syncs.held.Unlock()
	<-ctx.Done()
	return nil
}

// throttleProcess lets the victim run for 20 ms in every 500.
func throttleProcess(ctx context.Context, c *sickCluster) error {
	p := c.victim.process.Process
	for ctx.Err() == nil {
		stopErr := p.Signal(syscall.SIGSTOP)
		pause(480 * time.Millisecond)
		if err := errors.Join(stopErr, p.Signal(syscall.SIGCONT)); err != nil {
			return err
		}
		pause(20 * time.Millisecond)
	}
	return nil
}

// blockLog fills the pipe of the victim's log. A quiet broker would never notice that, so two
// everyday things follow that are logged: a client tries TLS at the plain listener, and a setting of
// the topic is changed. Their results do not matter, since the victim may hang in either.
func blockLog(ctx context.Context, c *sickCluster) error {
	m := c.victim
	m.logHeld.Lock()
	defer m.logHeld.Unlock()
	go func() { _, _ = m.logPipe.Write(make([]byte, 2<<20)) }() // ends when the pipe is read again
	pause(200 * time.Millisecond)
	go func() { _, _ = new(tls.Dialer).DialContext(ctx, "tcp", m.address(sickClientPort)) }()
	_, _ = kadm.NewClient(c.client).AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: "retention.ms", Value: new("86400000")}}, sickTopic)
	<-ctx.Done()
	return nil
}
