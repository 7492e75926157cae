package commandtest

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
)

// asCommand is an environment variable. If it is set, the test binary runs as the command, in a
// process that can get signals.
const asCommand = "TEST_AS_KRAFTGO"

// RunningCommand is a command that runs in a process of its own, so that it can get signals.
type RunningCommand struct {
	Process *exec.Cmd
	In      io.WriteCloser
	Out     *bufio.Reader
	Errs    LockedBuffer
}

// Start starts a command in a process of its own. The process is killed at the end of the test if
// it still runs.
func (sh *Shell) Start(t *testing.T, args ...string) *RunningCommand {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	r := &RunningCommand{Process: exec.Command(self, args...)}
	r.Process.Env = sh.ProcessVariables()
	r.Process.Stderr = &r.Errs
	out, err := r.Process.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if r.In, err = r.Process.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	if err := r.Process.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if r.Process.ProcessState == nil {
			r.Process.Process.Kill() //nolint:errcheck // the test has failed already
			r.Process.Wait()         //nolint:errcheck // likewise
		}
		if t.Failed() {
			t.Logf("standard error of kraftgo %q:\n%s", args, &r.Errs)
		}
	})
	r.Out = bufio.NewReader(out)
	return r
}

// Expect reads the next line of the command's output, and checks that it is want.
func (r *RunningCommand) Expect(t *testing.T, want string) {
	t.Helper()
	if line, err := r.Out.ReadString('\n'); err != nil || line != want {
		t.Fatalf("the command printed %q (error %v), want %q; standard error: %s", line, err, want, r.Errs.String())
	}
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
	if err := r.Process.Process.Signal(s); err != nil {
		t.Fatal(err)
	}
}

// WaitForExit waits until the command has ended, and checks its exit code.
func (r *RunningCommand) WaitForExit(t *testing.T, code int) {
	t.Helper()
	io.Copy(io.Discard, r.Out) //nolint:errcheck // the exit code shows a failure
	r.Process.Wait()           //nolint:errcheck // likewise
	if got := r.Process.ProcessState.ExitCode(); got != code {
		t.Errorf("exit %d, want %d: %s", got, code, r.Errs.String())
	}
}

// ReadUntil reads the output of the command up to the first line that contains the parameter text.
func (r *RunningCommand) ReadUntil(t *testing.T, text string) {
	t.Helper()
	for {
		line, err := r.Out.ReadString('\n')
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
	line, err := r.Out.ReadString('\n')
	if err != nil || !strings.HasPrefix(line, "ready ") {
		t.Fatalf("the node printed %q (error %v), want its ready line; standard error: %s", line, err, r.Errs.String())
	}
	fields := map[string]string{}
	for _, field := range strings.Fields(line) {
		name, value, _ := strings.Cut(field, "=")
		fields[name] = value
	}
	return fields
}
