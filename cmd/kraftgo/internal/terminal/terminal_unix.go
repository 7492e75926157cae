//go:build unix

package terminal

import (
	"os"
	"syscall"
)

// leadsProcessGroup reports whether this process was started by an interactive shell. Only such a
// shell makes each command the leader of a process group of its own.
func leadsProcessGroup() bool { return syscall.Getpgrp() == os.Getpid() }
