//go:build unix

package terminal

import (
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// isTerminalFile reports whether a file is a terminal.
func isTerminalFile(f *os.File) bool {
	_, err := unix.IoctlGetTermios(int(f.Fd()), readTerminalState)
	return err == nil
}

// hideTyping makes a terminal not show what is typed, until the caller calls show.
func hideTyping(terminal *os.File) (show func(), err error) {
	fd := int(terminal.Fd())
	shown, err := unix.IoctlGetTermios(fd, readTerminalState)
	if err != nil {
		return nil, err
	}
	hidden := *shown
	hidden.Lflag = hidden.Lflag&^unix.ECHO | unix.ICANON | unix.ISIG
	if err := unix.IoctlSetTermios(fd, writeTerminalState, &hidden); err != nil {
		return nil, err
	}
	// An error is ignored, since the terminal may be closed by now.
	return func() { _ = unix.IoctlSetTermios(fd, writeTerminalState, shown) }, nil
}

// leadsProcessGroup reports whether this process was started by an interactive shell. Only such a
// shell makes each command the leader of a process group of its own.
func leadsProcessGroup() bool { return syscall.Getpgrp() == os.Getpid() }
