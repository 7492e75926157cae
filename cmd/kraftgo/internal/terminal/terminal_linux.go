package terminal

import "golang.org/x/sys/unix"

const readTerminalState, writeTerminalState = unix.TCGETS, unix.TCSETS
