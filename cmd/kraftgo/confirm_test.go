package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// terminal opens a terminal, and returns its two ends. Each can be read and written, and what is
// written to one is read from the other. A command gets the end commandEnd.
func terminal(t *testing.T) (testEnd, commandEnd *os.File) {
	t.Helper()
	testEnd, err := os.OpenFile("/dev/ptmx", os.O_RDWR, 0)
	if err != nil {
		t.Skip("no terminals here:", err)
	}
	t.Cleanup(func() { testEnd.Close() })
	if err := unix.IoctlSetPointerInt(int(testEnd.Fd()), unix.TIOCSPTLCK, 0); err != nil {
		t.Fatal(err)
	}
	n, err := unix.IoctlGetInt(int(testEnd.Fd()), unix.TIOCGPTN)
	if err != nil {
		t.Fatal(err)
	}
	commandEnd, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", n), os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { commandEnd.Close() })
	return testEnd, commandEnd
}

// 'topic delete' asks for confirmation before it deletes an internal topic, if it was typed at a
// terminal. In a script it does not ask, even if the script runs in a terminal.
func TestDeletingAnInternalTopicNeedsConfirmationAtATerminal(t *testing.T) {
	t.Parallel()
	sh := newShell(t)
	sh.startBroker(t, nil)
	offsetsTopicExists := func() bool {
		return strings.Contains(sh.must(t, "", "topic", "list", "--internal"), "__consumer_offsets")
	}
	createOffsetsTopic := func() {
		t.Helper()
		sh.must(t, "", "topic", "create", "t", "--if-not-exists")
		sh.must(t, "", "consume", "t", "--group", "g", "--until", "end")
		if !offsetsTopicExists() {
			t.Fatal("want the internal topic __consumer_offsets after a group has consumed")
		}
	}
	// runInTerminal runs a command in a terminal, and types the text in the parameter answer there.
	runInTerminal := func(answer string, args ...string) (output string, code int) {
		t.Helper()
		testEnd, commandEnd := terminal(t)
		p := exec.Command(args[0], args[1:]...)
		var out bytes.Buffer
		p.Env = append(sh.processVariables(), "COMMAND="+os.Args[0])
		p.Stdin, p.Stdout, p.Stderr = commandEnd, &out, commandEnd
		p.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
		if _, err := testEnd.WriteString(answer); err != nil {
			t.Fatal(err)
		}
		if err := p.Start(); err != nil {
			t.Fatal(err)
		}
		// After this call, only the command has commandEnd open. So commandEnd is closed when the
		// command ends, and reading testEnd then returns the error EIO.
		commandEnd.Close()
		shown, err := io.ReadAll(testEnd)
		if !errors.Is(err, syscall.EIO) {
			t.Errorf("read what the terminal shows: %v, want %v at the end", err, syscall.EIO)
		}
		if err := p.Wait(); p.ProcessState == nil {
			t.Fatal(err)
		}
		return string(shown) + out.String(), p.ProcessState.ExitCode()
	}
	deletion := []string{os.Args[0], "topic", "delete", "__consumer_offsets"}
	createOffsetsTopic()
	if output, code := runInTerminal("no\n", deletion...); code != 1 || !strings.Contains(output, "offsets of all groups are lost") || !offsetsTopicExists() {
		t.Errorf("answered with no: exit %d, want 1, and the topic kept: %s", code, output)
	}
	if output, code := runInTerminal("__consumer_offsets\n", deletion...); code != 0 || !strings.Contains(output, "deleted topic") {
		t.Errorf("answered with the name: exit %d: %s", code, output)
	}
	createOffsetsTopic()
	if output, code := runInTerminal("no\n", "sh", "-c", `"$COMMAND" topic delete __consumer_offsets; exit $?`); code != 0 || !strings.Contains(output, "deleted topic") {
		t.Errorf("a script: exit %d, want 0, without a question: %s", code, output)
	}
}
