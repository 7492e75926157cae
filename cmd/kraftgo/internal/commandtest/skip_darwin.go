package commandtest

import (
	"os"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
)

// GetTermios is the request that reads the settings of a terminal.
const GetTermios = unix.TIOCGETA

// OpenTerminal skips the test.
func OpenTerminal(t *testing.T) (testEnd, commandEnd *os.File) {
	tier.NeedsLinux(t, "/dev/pts")
	return nil, nil
}

// MountReadOnly skips the test.
func MountReadOnly(t *testing.T, _ string) { tier.NeedsLinux(t, "mount namespaces") }
