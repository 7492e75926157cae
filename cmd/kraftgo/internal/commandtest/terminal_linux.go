package commandtest

import (
	"fmt"
	"os"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// OpenTerminal opens a terminal, and returns its two ends. Each can be read and written, and what
// is written to one is read from the other. A command gets the end commandEnd.
func OpenTerminal(t *testing.T) (testEnd, commandEnd *os.File) {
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

// GetTermios is the request that reads the settings of a terminal.
const GetTermios = unix.TCGETS
