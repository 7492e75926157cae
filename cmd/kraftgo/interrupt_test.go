package main

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
)

// waitForStderr waits until a command has printed the parameter text on its standard error.
func (r *runningCommand) waitForStderr(t *testing.T, text string) {
	t.Helper()
	for end := time.Now().Add(30 * time.Second); !strings.Contains(r.errs.String(), text); {
		if time.Now().After(end) {
			t.Fatalf("after 30 s standard error has no %q: %s", text, r.errs.String())
		}
	}
}

// Ctrl-C during --watch ends the command and not the moves. The command prints that the moves go
// on, and that the throttle and the cordon stay.
func TestWatchInterrupted(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	sh := newShell(t)
	one := sh.startBroker(t, nil)
	one.Join(nil)
	sh.must(t, "", "topic", "create", "t", "--partitions", "1", "--replicas", "1")
	sh.waitForTopic(t, "t")
	sh.must(t, strings.Repeat("some text\n", 500_000), "produce", "t", "--compression", "none")
	from := holders(t, sh, "t")[0]
	to := 3 - from // the brokers are 1 and 2
	plan := writeFile(t, fmt.Sprintf(`{"version":1,"partitions":[{"topic":"t","partition":0,"replicas":[%d]}]}`, to))
	const throttled = "the throttle of 1 B/s stays until 'kraftgo reassign unthrottle' takes it away\n"

	r := sh.start(t, "reassign", "apply", plan, "--watch", "--throttle", "1")
	r.waitForStderr(t, "0 of 1 partition moved, 1 under way")
	r.signal(t, os.Interrupt)
	r.waitForExit(t, interruptedExitCode)
	if stderr := r.errs.String(); !strings.Contains(stderr, throttled+"kraftgo: interrupted: 0 of 1 partition moved. What is under way goes on") {
		t.Errorf("want that the throttle stays and the moves go on, got\n%s", stderr)
	}
	r = sh.start(t, "node", "drain", fmt.Sprint(from), "--watch", "--throttle", "1")
	r.waitForStderr(t, "0 of 1 partition moved, 1 under way")
	r.signal(t, syscall.SIGTERM)
	r.waitForExit(t, interruptedExitCode)
	if stderr := r.errs.String(); !strings.Contains(stderr, throttled) || !strings.Contains(stderr, "The broker stays cordoned") {
		t.Errorf("want that the throttle stays and the broker stays cordoned, got\n%s", stderr)
	}
	sh.must(t, "", "reassign", "unthrottle")
	waitForMoves(t, sh)
	got := holders(t, sh, "t")
	// The controller is the first to know that the move is complete. For a moment, another broker
	// may still answer with both replicas.
	for end := time.Now().Add(20 * time.Second); len(got) > 1 && time.Now().Before(end); {
		got = holders(t, sh, "t")
	}
	if len(got) != 1 || got[0] == from {
		t.Errorf("the topic is held by %v, want only the broker to which it was moved", got)
	}
}
