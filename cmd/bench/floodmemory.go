//go:build linux

package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/storage/base/backoff"
)

// memoryWatch samples the memory of three nodes.
type memoryWatch struct {
	mu                 sync.Mutex
	pids               [3]int
	peakMiB, recentMiB [3]int // the most since follow, and since takeRecent
}

// follow begins to watch a new process of a node.
func (w *memoryWatch) follow(node, pid int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.pids[node] = pid
	w.peakMiB[node] = 0
}

func (w *memoryWatch) run(ctx context.Context) {
	for ; ctx.Err() == nil; backoff.Sleep(ctx, 100*time.Millisecond) {
		w.mu.Lock()
		for i, pid := range w.pids {
			now := anonymousMiB(pid)
			w.peakMiB[i] = max(w.peakMiB[i], now)
			w.recentMiB[i] = max(w.recentMiB[i], now)
		}
		w.mu.Unlock()
	}
}

// takeRecent returns the most MiB of each node since the last call.
func (w *memoryWatch) takeRecent() [3]int {
	w.mu.Lock()
	defer w.mu.Unlock()
	recent := w.recentMiB
	clear(w.recentMiB[:])
	return recent
}

// check prints the peaks. It returns an error if a node has ended, or has passed the limit.
func (w *memoryWatch) check(when string, limitMiB int) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	fmt.Printf("most MiB of each node %s: %v\n", when, w.peakMiB)
	for i, pid := range w.pids {
		if anonymousMiB(pid) == 0 {
			return fmt.Errorf("node %d has ended %s", i+1, when)
		}
	}
	if most := slices.Max(w.peakMiB[:]); most > limitMiB {
		return fmt.Errorf("a node with %d MiB took %d MiB %s", limitMiB, most, when)
	}
	return nil
}

// anonymousMiB returns the memory of a process that the kernel cannot take back; 0: it has ended.
func anonymousMiB(pid int) int {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	_, rest, _ := strings.Cut(string(status), "RssAnon:")
	var kiB int
	_, _ = fmt.Sscan(rest, &kiB)
	return kiB >> 10
}
