//go:build darwin || dragonfly || freebsd || netbsd || openbsd

package terminal

import "golang.org/x/sys/unix"

const readTerminalState, writeTerminalState = unix.TIOCGETA, unix.TIOCSETA
