// Package launch runs nodes and other programs as child processes of tests and benchmarks. Every
// wait has a time limit, and on Linux no child outlives its parent.
package launch

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/storage/base/platform"
)

// Process is a child process. Callers must not call Cmd.Wait.
type Process struct {
	Cmd    *exec.Cmd
	Exited chan struct{} // closed when Cmd.ProcessState is set, and Cmd.Stderr has all output
	Out    *bufio.Reader // the standard output; empty if the command has its own Stdout
	pipe   *os.File      // what Out reads
}

// Start starts a command. It does not inherit the namespaces of a caller that is locked to a thread.
func Start(cmd *exec.Cmd) (*Process, error) {
	// Unlike cmd.StdoutPipe, this pipe can still be read after the exit.
	read, write, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer write.Close()
	if cmd.Stdout == nil {
		cmd.Stdout = write
	}
	cmd.SysProcAttr = platform.DieWithParent()
	p := &Process{Cmd: cmd, Exited: make(chan struct{}), Out: bufio.NewReader(read), pipe: read}
	started := make(chan error)
	go func() {
		// The kernel sends Pdeathsig when the starting thread ends, so no other goroutine may end it.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		started <- cmd.Start()
		_ = cmd.Wait() // ProcessState has the result
		close(p.Exited)
	}()
	if err := <-started; err != nil {
		read.Close()
		return nil, err
	}
	return p, nil
}

// ForTest starts a command, and kills it when the test ends. If cmd.Stderr is a buffer, a failed
// test logs it under the given name.
func ForTest(t testing.TB, name string, cmd *exec.Cmd) *Process {
	t.Helper()
	p, err := Start(cmd)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := p.Kill(); err != nil {
			t.Error(err)
		}
		if log, ok := cmd.Stderr.(fmt.Stringer); ok && t.Failed() {
			t.Logf("%s wrote:\n%s", name, log)
		}
	})
	return p
}

// ReadLine returns the next line of the standard output, with its newline.
func (p *Process) ReadLine(limit time.Duration) (string, error) {
	if err := p.pipe.SetReadDeadline(time.Now().Add(limit)); err != nil {
		return "", err
	}
	defer p.pipe.SetReadDeadline(time.Time{}) //nolint:errcheck // fails only for a closed pipe
	return p.Out.ReadString('\n')
}

// AwaitReady returns the ready line, which must be a node's next output. Otherwise it kills the node.
func (p *Process) AwaitReady(limit time.Duration) (string, error) {
	line, err := p.ReadLine(limit)
	if err == nil && strings.HasPrefix(line, "ready ") {
		return line, nil
	}
	_ = p.Kill() // the missing line is the more useful error
	return "", fmt.Errorf("%s printed %q (error %v), want its ready line within %s", p.Cmd, line, err, limit)
}

// Fields returns the fields of a ready line, by name.
func Fields(readyLine string) map[string]string {
	fields := map[string]string{}
	for field := range strings.FieldsSeq(readyLine) {
		name, value, _ := strings.Cut(field, "=")
		fields[name] = value
	}
	return fields
}

// AwaitExit waits until the process has ended, with any exit code. After the limit it kills the
// process, and returns an error.
func (p *Process) AwaitExit(limit time.Duration) error {
	select {
	case <-p.Exited:
		return nil
	case <-time.After(limit):
		_ = p.Cmd.Process.Kill() // it may have ended just now
		return fmt.Errorf("%s still runs after %s, want it to end", p.Cmd, limit)
	}
}

// Stop sends a signal, and calls AwaitExit. It returns os.ErrProcessDone if the process had ended before.
func (p *Process) Stop(s os.Signal, limit time.Duration) error {
	if err := p.Cmd.Process.Signal(s); err != nil {
		return err
	}
	return p.AwaitExit(limit)
}

// Kill ends the process if it still runs, and closes Out. It can fail if the process waits for a hung disk.
func (p *Process) Kill() error {
	defer p.pipe.Close()
	_ = p.Cmd.Process.Kill() // it may have ended
	return p.AwaitExit(5 * time.Minute)
}
