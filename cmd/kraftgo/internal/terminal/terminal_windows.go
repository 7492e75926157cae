package terminal

import (
	"os"

	"golang.org/x/sys/windows"
)

// isTerminalFile reports whether a file is a console.
func isTerminalFile(f *os.File) bool {
	var mode uint32
	return windows.GetConsoleMode(windows.Handle(f.Fd()), &mode) == nil
}

// hideTyping makes a console not show what is typed, until the caller calls show.
func hideTyping(console *os.File) (show func(), err error) {
	handle, shown := windows.Handle(console.Fd()), uint32(0)
	if err := windows.GetConsoleMode(handle, &shown); err != nil {
		return nil, err
	}
	hidden := shown&^windows.ENABLE_ECHO_INPUT | windows.ENABLE_LINE_INPUT | windows.ENABLE_PROCESSED_INPUT
	if err := windows.SetConsoleMode(handle, hidden); err != nil {
		return nil, err
	}
	// An error is ignored, since the console may be closed by now.
	return func() { _ = windows.SetConsoleMode(handle, shown) }, nil
}

// leadsProcessGroup returns true, since Windows does not say whether a script started this process.
// So commands ask for confirmation even in a script, if it runs in a console and does not give
// --yes.
func leadsProcessGroup() bool { return true }
