package servecmd

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/launch"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

// nodeProcess starts a command that runs a node in a process of its own, and waits until the node
// is ready. The process writes its standard error to errs, and its temporary files to dir.
func nodeProcess(t *testing.T, sh *commandtest.Shell, errs *os.File, dir string, args ...string) *launch.Process {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	for _, listener := range []string{"--client", "--internal", "--gossip", "--admin"} {
		args = append(args, listener, "127.0.0.1:0")
	}
	cmd := exec.Command(self, args...)
	cmd.Env = append(sh.ProcessVariables(), "TMPDIR="+dir)
	cmd.Stderr = errs
	p := launch.ForTest(t, "the node", cmd)
	// A node that does not react is killed. That ends every wait for its log or its exit.
	go p.AwaitExit(commandtest.ProcessLimit) //nolint:errcheck // the tests check the exit code
	if _, err := p.AwaitReady(commandtest.ProcessLimit); err != nil {
		t.Fatal(err)
	}
	return p
}

func send(t *testing.T, p *exec.Cmd, s os.Signal) {
	t.Helper()
	if err := p.Process.Signal(s); err != nil {
		t.Fatal(err)
	}
}

// A node goes on when the reader of its log ends, as when a log collector restarts.
func TestANodeOutlivesTheReaderOfItsLog(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	read, write, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	p := nodeProcess(t, sh, write, t.TempDir(), "dev")
	write.Close()
	read.Close()
	send(t, p.Cmd, syscall.SIGTERM) // the node then logs that it stops, and gets SIGPIPE
	<-p.Exited
	if !p.Cmd.ProcessState.Success() {
		t.Errorf("the node ended with %v, want code 0", p.Cmd.ProcessState)
	}
}

// A closed terminal stops a node as Ctrl-C does. SIGQUIT only prints the stacks of its goroutines.
func TestHangupStopsANodeAndQuitDoesNot(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	// Under nohup the node would inherit that SIGHUP is ignored. It does not if this process has a
	// handler for the signal.
	if signal.Ignored(syscall.SIGHUP) {
		signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP)
		defer signal.Ignore(syscall.SIGHUP)
	}
	read, write, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer read.Close()
	dir := t.TempDir()
	p := nodeProcess(t, sh, write, dir, "dev")
	write.Close()
	send(t, p.Cmd, syscall.SIGQUIT)
	lines := bufio.NewScanner(read)
	for lines.Scan() && !strings.Contains(lines.Text(), "goroutine ") {
	}
	if !strings.Contains(lines.Text(), "goroutine ") {
		t.Fatal("the node ended without the stacks of its goroutines")
	}
	send(t, p.Cmd, syscall.SIGHUP)
	for lines.Scan() { // read until the node ends
	}
	<-p.Exited
	if !p.Cmd.ProcessState.Success() {
		t.Errorf("the node ended with %v, want code 0", p.Cmd.ProcessState)
	}
	if remaining, err := os.ReadDir(dir); err != nil || len(remaining) > 0 {
		t.Errorf("the node left %v behind (%v), want nothing", remaining, err)
	}
}

// A node that was started by nohup ignores SIGHUP, which it gets when the terminal is closed. Here
// SIGTERM begins its shutdown, and not the SIGHUP before. SIGINT ends the process, and not the
// second SIGHUP.
func TestNohupIgnoresHangup(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	// With asBlockedNode, the test binary runs as a node that never finishes its shutdown. So the
	// process ends only by a signal.
	if signal.Ignored(syscall.SIGINT) { // as in a background job; the node must not inherit that
		signal.Notify(make(chan os.Signal, 1), syscall.SIGINT)
		defer signal.Ignore(syscall.SIGINT)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	p := exec.CommandContext(ctx, "sh", "-c", `trap "" HUP; exec "$0"`, self)
	p.Env = append(sh.Env().Variables, asBlockedNode+"=1")
	out, err := p.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	errs, err := p.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	if line, err := bufio.NewReader(out).ReadString('\n'); err != nil || line != "ready\n" {
		t.Fatalf("the node printed %q (error %v), want ready", line, err)
	}
	send(t, p, syscall.SIGHUP)
	send(t, p, syscall.SIGTERM)
	if line, err := bufio.NewReader(errs).ReadString('\n'); err != nil || !strings.Contains(line, "another signal ends the process") || !strings.Contains(line, "signal=terminated") {
		t.Fatalf("the node logged %q (error %v), want that it is still stopping because of SIGTERM", line, err)
	}
	send(t, p, syscall.SIGHUP)
	send(t, p, syscall.SIGINT)
	var ended *exec.ExitError
	if err := p.Wait(); !errors.As(err, &ended) || ended.Sys().(syscall.WaitStatus).Signal() != syscall.SIGINT {
		t.Errorf("the node ended with %v, want interrupt", err)
	}
}

// asBlockedNode is an environment variable. If it is set, the test binary runs as a node that never
// finishes its shutdown.
const asBlockedNode = "TEST_AS_BLOCKED_NODE"

// BlockIfAsked runs a node that does not stop if asBlockedNode is set. TestMain calls it.
func BlockIfAsked() {
	if os.Getenv(asBlockedNode) != "" {
		ctx, _ := handleStopSignals(slog.New(slog.NewTextHandler(os.Stderr, nil)))
		fmt.Println("ready")
		<-ctx.Done()
		select {}
	}
}
