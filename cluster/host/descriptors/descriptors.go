// Package descriptors finds out how many files and sockets this process may have open, and has.
package descriptors

import (
	"errors"
	"math"
	"os"
	"syscall"

	"github.com/kraftgo/kraftgo/storage/base/platform"
)

// Limit returns how many descriptors the process may have; 0: not known.
func Limit() int {
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) != nil {
		return 0
	}
	return int(min(limit.Cur, math.MaxInt32))
}

// Open returns how many descriptors the process has; 0: not known.
func Open() int {
	list := "/dev/fd"
	if platform.IsLinux {
		list = "/proc/self/fd"
	}
	// From Linux 6.2 on, the size of the directory is the number of its entries.
	if info, err := os.Stat(list); platform.IsLinux && err == nil && info.Size() > 0 {
		return int(info.Size())
	}
	dir, err := os.Open(list)
	if errors.Is(err, syscall.EMFILE) {
		return Limit()
	}
	if err != nil {
		return 0
	}
	defer dir.Close()
	count := 0
	for err == nil {
		var names []string
		names, err = dir.Readdirnames(1024)
		count += len(names)
	}
	return count
}
