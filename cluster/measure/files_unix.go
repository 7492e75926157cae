//go:build unix

package measure

import (
	"golang.org/x/sys/unix"

	"github.com/kraftgo/kraftgo/cluster/host/descriptors"
)

// maxOpenFiles returns how many files and connections this process may have open; 0: not known.
func maxOpenFiles() int64 {
	var files unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_NOFILE, &files) != nil {
		return 0
	}
	return int64(min(files.Cur, 1<<62))
}

func openFiles() int64 { return int64(descriptors.Open()) }
