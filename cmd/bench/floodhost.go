//go:build linux

package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/xdg-go/scram"
)

// floodHost is the careless clients of one address. They have a process of their own, so that they
// take neither the descriptors nor the scheduler of the well-behaved clients.
type floodHost struct {
	Load, Address       string
	Ports               []int // on 127.0.0.1, of the brokers 1 to 3
	Authority, Password string
	Clients             int
	Patience            time.Duration

	tls    *tls.Config   // nil: the cluster is not secure
	scram  *scram.Client // keeps the derived keys, which would otherwise take most of the CPU
	serial atomic.Int64
}

// floodHostVariable passes a floodHost to its process, as JSON.
const floodHostVariable = "BENCH_FLOOD_HOST"

// runHost runs the process of an address until ctx ends, and adds its outcomes to a tally.
func (c *floodCluster) runHost(ctx context.Context, load floodLoad, address string, tally *floodTally) {
	h := &floodHost{Load: load.name, Address: address, Authority: c.authority, Password: c.password, Clients: cmp.Or(c.clients, load.clients), Patience: c.patience}
	for _, seed := range c.seeds {
		if a, err := net.ResolveTCPAddr("tcp", seed); err == nil {
			h.Ports = append(h.Ports, a.Port)
		}
	}
	text, _ := json.Marshal(h) // it has only strings and numbers
	cmd := exec.CommandContext(ctx, "/proc/self/exe", "flood")
	cmd.Env = append(os.Environ(), floodHostVariable+"="+string(text))
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	for lines := json.NewDecoder(out); err == nil; {
		var counts map[string]int
		err = lines.Decode(&counts)
		for outcome, n := range counts {
			tally.add(outcome, n)
		}
	}
	if err := errors.Join(err, cmd.Wait()); ctx.Err() == nil {
		tally.add(fmt.Sprintf("the process has ended (%v)", err), 1)
	}
}

// runFloodHost runs the clients, and prints their outcomes for as long as these are read.
func runFloodHost(text string) (err error) {
	h := &floodHost{}
	if err := json.Unmarshal([]byte(text), h); err != nil {
		return err
	}
	if h.Authority != "" {
		if h.tls, err = tlsTrusting(h.Authority); err != nil {
			return err
		}
		h.tls.ServerName = "127.0.0.1"
		h.tls.ClientSessionCache = nil // each login is that of a new process
		if h.scram, err = scram.SHA512.NewClient(carelessUser, h.Password, ""); err != nil {
			return err
		}
	}
	tally := &floodTally{}
	for i := range h.Clients {
		c := &carelessClient{host: h, home: int32(i%len(h.Ports) + 1), conns: map[int32]*rawConn{}}
		go c.run(floodLoadNamed(h.Load), tally)
	}
	for err == nil {
		time.Sleep(100 * time.Millisecond)
		err = json.NewEncoder(os.Stdout).Encode(tally.take())
	}
	return err
}

const outcomeDone = "done"

// outcomeOf returns a name for the result of a step, without the ports that differ each time.
func outcomeOf(err error) string {
	var refusal *kerr.Error
	switch {
	case err == nil:
		return outcomeDone
	case errors.As(err, &refusal):
		return refusal.Message
	case errors.Is(err, io.EOF):
		return "connection closed"
	}
	text := err.Error()
	return strings.TrimSpace(text[strings.LastIndex(text, ":")+1:])
}

// floodTally counts the steps of a load by their outcome.
type floodTally struct {
	mu     sync.Mutex
	counts map[string]int
}

func (t *floodTally) add(outcome string, n int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.counts == nil {
		t.counts = map[string]int{}
	}
	t.counts[outcome] += n
}

func (t *floodTally) take() map[string]int {
	t.mu.Lock()
	defer t.mu.Unlock()
	counts := t.counts
	t.counts = nil
	return counts
}

func (t *floodTally) totals() (done, failed int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for outcome, n := range t.counts {
		if outcome != outcomeDone {
			failed += n
		}
	}
	return t.counts[outcomeDone], failed
}

func (t *floodTally) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	var parts []string
	for _, outcome := range slices.Sorted(maps.Keys(t.counts)) {
		parts = append(parts, fmt.Sprint(t.counts[outcome], " ", outcome))
	}
	return strings.Join(parts, ", ")
}
