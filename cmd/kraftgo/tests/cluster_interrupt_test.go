package tests

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
)

// Ctrl-C during --watch ends the command and not the moves. The command prints that the moves go
// on, and that the throttle and the cordon stay.
func TestWatchInterrupted(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	one := sh.StartBroker(t, nil)
	one.Join(nil)
	sh.Must(t, "", "topic", "create", "t", "--partitions", "1", "--replicas", "1")
	sh.WaitForTopic(t, "t")
	sh.Must(t, strings.Repeat("some text\n", 500_000), "produce", "t", "--compression", "none")
	from := holders(t, sh, "t")[0]
	to := 3 - from // the brokers are 1 and 2
	plan := commandtest.WriteFile(t, fmt.Sprintf(`{"version":1,"partitions":[{"topic":"t","partition":0,"replicas":[%d]}]}`, to))
	const throttled = "the throttle of 1 B/s stays until 'kraftgo reassign unthrottle' takes it away\n"

	r := sh.Start(t, "reassign", "apply", plan, "--watch", "--throttle", "1")
	r.WaitForStderr(t, "0 of 1 partition moved, 1 under way")
	r.Signal(t, os.Interrupt)
	r.WaitForExit(t, exit.CodeInterrupted)
	if stderr := r.Errs.String(); !strings.Contains(stderr, throttled+"kraftgo: interrupted: 0 of 1 partition moved. What is under way goes on") {
		t.Errorf("want that the throttle stays and the moves go on, got\n%s", stderr)
	}
	r = sh.Start(t, "node", "drain", fmt.Sprint(from), "--watch", "--throttle", "1")
	r.WaitForStderr(t, "0 of 1 partition moved, 1 under way")
	r.Signal(t, syscall.SIGTERM)
	r.WaitForExit(t, exit.CodeInterrupted)
	if stderr := r.Errs.String(); !strings.Contains(stderr, throttled) || !strings.Contains(stderr, "The broker stays cordoned") {
		t.Errorf("want that the throttle stays and the broker stays cordoned, got\n%s", stderr)
	}
	sh.Must(t, "", "reassign", "unthrottle")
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
