package commandtest

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/launch"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
)

// asCommand is an environment variable. If it is set, the test binary runs as the command, in a
// process that can get signals.
const asCommand = "TEST_AS_KRAFTGO"

// ProcessLimit is how long a test waits for the output or the exit of a process.
const ProcessLimit = 2 * time.Minute

// RunningCommand is a command that runs in a process of its own, so that it can get signals.
type RunningCommand struct {
	*launch.Process
	In   io.WriteCloser
	Errs LockedBuffer
}

// Start starts a command in a process of its own. The process is killed at the end of the test if
// it still runs.
func (sh *Shell) Start(t *testing.T, args ...string) *RunningCommand {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	r := &RunningCommand{}
	cmd := exec.Command(self, args...)
	cmd.Env = sh.ProcessVariables()
	cmd.Stderr = &r.Errs
	if r.In, err = cmd.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	r.Process = launch.ForTest(t, fmt.Sprintf("kraftgo %q", args), cmd)
	return r
}

// Expect reads the next line of the command's output, and checks that it is want.
func (r *RunningCommand) Expect(t *testing.T, want string) {
	t.Helper()
	if line, err := r.ReadLine(ProcessLimit); err != nil || line != want {
		t.Fatalf("the command printed %q (error %v), want %q; standard error: %s", line, err, want, r.Errs.String())
	}
}

// ReadInBackground reads the next line of the command's output while the test goes on. The line is "" if none comes.
func (r *RunningCommand) ReadInBackground() <-chan string {
	lines := make(chan string, 1)
	go func() {
		line, _ := r.ReadLine(ProcessLimit)
		lines <- line
	}()
	return lines
}

// Send writes to the command's input.
func (r *RunningCommand) Send(t *testing.T, text string) {
	t.Helper()
	if _, err := io.WriteString(r.In, text); err != nil {
		t.Fatal(err)
	}
}

// Signal sends a signal to the command. A command that has just started does not catch signals yet.
// So before the test calls signal, it must have seen that the command works. For example, it has
// read output of the command, or a record that the command has produced.
func (r *RunningCommand) Signal(t *testing.T, s os.Signal) {
	t.Helper()
	if err := r.Cmd.Process.Signal(s); err != nil {
		t.Fatal(err)
	}
}

// WaitForExit waits until the command has ended, and checks its exit code.
func (r *RunningCommand) WaitForExit(t *testing.T, code int) {
	t.Helper()
	go io.Copy(io.Discard, r.Out) //nolint:errcheck // the exit code shows a failure
	if err := r.AwaitExit(ProcessLimit); err != nil {
		t.Fatal(err)
	}
	if got := r.Cmd.ProcessState.ExitCode(); got != code {
		t.Errorf("exit %d, want %d: %s", got, code, r.Errs.String())
	}
}

// ReadUntil reads the output of the command up to the first line that contains the parameter text.
func (r *RunningCommand) ReadUntil(t *testing.T, text string) {
	t.Helper()
	for deadline := time.Now().Add(ProcessLimit); ; {
		line, err := r.ReadLine(time.Until(deadline))
		if err != nil {
			t.Fatalf("the output ends without a line with %q (%v); standard error: %s", text, err, r.Errs.String())
		}
		if strings.Contains(line, text) {
			return
		}
	}
}

// WaitForStderr waits until a command has printed the parameter text on its standard error.
func (r *RunningCommand) WaitForStderr(t *testing.T, text string) {
	t.Helper()
	wait.Until(t, "standard error has "+text, func() bool { return strings.Contains(r.Errs.String(), text) })
}

// ReadReady returns the fields of a node's ready line, by name.
func ReadReady(t *testing.T, r *RunningCommand) map[string]string {
	t.Helper()
	line, err := r.AwaitReady(ProcessLimit)
	if err != nil {
		t.Fatal(err)
	}
	return launch.Fields(line)
}
