//go:build linux

package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kraftgo/kraftgo/storage/base/backoff"
)

// condition is something that 'bench sick' does to a cluster.
type condition struct {
	name       string
	isHarmless bool // no node may be set aside for it
	isForAll   bool // it has no victim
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
	{name: "full-load", isHarmless: true, isForAll: true, apply: loadFully},
	{name: "shared-stalls", isHarmless: true, isForAll: true, apply: stallAllDisks},
	{name: "distant", isHarmless: true, apply: badLink{delay: 35 * time.Millisecond}.apply},
	{name: "rolling-restart", isHarmless: true, isForAll: true, apply: restartInTurn},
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

// loadFully writes as fast as the cluster can, beside a busy loop for each processor. The topics are
// deleted in turn, or the disk would fill up.
func loadFully(ctx context.Context, c *sickCluster) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	for range runtime.NumCPU() {
		if err := exec.CommandContext(ctx, "sh", "-c", "while :; do :; done").Start(); err != nil { // killed when ctx ends
			return err
		}
	}
	for round := 0; ; round++ {
		topic := fmt.Sprint("load", round)
		out, err := exec.CommandContext(ctx, self, "produce", "-b", strings.Join(c.seeds, ","), "-topic", topic, "-replicas", "3", "-records", "3000000").CombinedOutput()
		if err == nil {
			_, err = kadm.NewClient(c.client).DeleteTopic(ctx, topic)
		}
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return fmt.Errorf("load the cluster: %w: %s", err, out)
		}
	}
}

// stallAllDisks holds the syncs of all machines at the same times, as storage does that they share.
func stallAllDisks(ctx context.Context, c *sickCluster) error {
	stalls := []time.Duration{500 * time.Millisecond, 2 * time.Second, 8 * time.Second}
	for i := 0; ctx.Err() == nil; i++ {
		for _, m := range c.machines {
			m.syncs.held.Lock()
		}
		backoff.Sleep(ctx, stalls[i%len(stalls)])
		for _, m := range c.machines {
			m.syncs.held.Unlock()
		}
		backoff.Sleep(ctx, 4*time.Second)
	}
	return nil
}

// restartInTurn restarts one node after the other. Each is away for long enough to have records to
// catch up on, and the next follows when the cluster is well.
func restartInTurn(ctx context.Context, c *sickCluster) error {
	for i := 0; ctx.Err() == nil; i++ {
		m := c.machines[i%len(c.machines)]
		if err := errors.Join(m.process.Process.Signal(syscall.SIGTERM), m.process.Wait()); err != nil {
			return fmt.Errorf("stop node %d: %w", m.id, err)
		}
		backoff.Sleep(ctx, 3*time.Second)
		if err := c.startNode(m, "start"); err != nil {
			return err
		}
		if err := c.awaitHealth(); err != nil {
			return err
		}
		backoff.Sleep(ctx, 5*time.Second)
	}
	return nil
}
