package disks

import (
	"syscall"

	"github.com/kraftgo/kraftgo/storage/segment"
)

// The logs keep files open in proportion to what the process may open. They do not keep more than
// maxLogFiles open, because each one takes about a kilobyte of memory.
const (
	minLogFiles = 256      // for the logs of each log directory
	maxLogFiles = 64 << 10 // for all logs together
)

// logFileLimit returns how many files the logs of one log directory may keep open. The parameter
// directories is the number of log directories that the node has. All logs together get three
// fifths of the process's limit. The rest is for connections, the metadata and the coordinators.
func logFileLimit(directories int) int {
	// At its start, Go raises the soft limit to the hard limit.
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return segment.DefaultOpenFiles / directories
	}
	return logFileLimitOf(limit.Cur, directories)
}

func logFileLimitOf(limit uint64, directories int) int {
	return max(int(min(limit/5*3, maxLogFiles))/directories, minLogFiles)
}
