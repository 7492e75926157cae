// Package platform has the system calls that only Linux has, each with a portable version.
//
// macOS gets the portable versions. The build tag "portable" selects them on Linux too, so that the
// code that a Mac runs is tested there. They are as durable, but slower: a hint does nothing, and a
// call that has a fallback returns ENOSYS, as an old Linux would.
package platform

import (
	"errors"
	"os"
	"strings"
)

// ReadProc returns the content of a file below /proc. Callers treat an error as "unknown".
func ReadProc(name string) ([]byte, error) {
	if !IsLinux {
		return nil, errors.ErrUnsupported
	}
	return os.ReadFile("/proc/" + name)
}

// BootID returns an id that changes with each start of the kernel; "": unknown. Two unknown ids
// must never count as equal, since the machine may have lost power in between.
func BootID() string {
	text, _ := ReadProc("sys/kernel/random/boot_id")
	return strings.TrimSpace(string(text))
}
