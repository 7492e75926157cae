package measure

import (
	"bytes"
	"strconv"

	"github.com/kraftgo/kraftgo/cluster/host/memory"
	"github.com/kraftgo/kraftgo/storage/base/platform"
)

// Process has the limits of a process, and how much the process uses. A number is 0 if it is not
// known.
type Process struct {
	OpenFiles      int64 `json:"open_files"`     // how many files and connections are open
	MaxOpenFiles   int64 `json:"max_open_files"` // how many files and connections the process may have open
	MaxMemoryBytes int64 `json:"memory_bytes"`   // how much memory the process may use
	SwappedBytes   int64 `json:"swapped_bytes"`  // how much of the process is swapped out
}

// ReadProcess returns the limits of this process.
func ReadProcess() Process {
	h := Process{MaxMemoryBytes: memory.Limit(), OpenFiles: openFiles(), MaxOpenFiles: maxOpenFiles()}
	if status, err := platform.ReadProc("self/status"); err == nil {
		h.SwappedBytes = readSwap(status)
	}
	return h
}

// readSwap returns how many bytes of a process are swapped out. The parameter status is the content
// of /proc/PID/status.
func readSwap(status []byte) int64 {
	_, rest, ok := bytes.Cut(status, []byte("VmSwap:"))
	fields := bytes.Fields(rest)
	if !ok || len(fields) == 0 {
		return 0
	}
	kb, _ := strconv.ParseInt(string(fields[0]), 10, 64) // 0 if it is no number
	return kb << 10
}
