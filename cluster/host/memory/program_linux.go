package memory

import (
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// UnmapProgram takes the program's code and constants out of the memory of this process. They stay in the page cache,
// and each part is mapped again when it is used. A start touches most of the program once, and the kernel maps the
// pages around each such place too, while a running node needs much less.
func UnmapProgram() {
	program, err := os.Executable()
	if err != nil {
		return
	}
	mappings, _ := os.ReadFile("/proc/self/smaps")
	for _, r := range unchangedRanges(string(mappings), program) {
		_, _, _ = unix.Syscall(unix.SYS_MADVISE, r.start, r.end-r.start, unix.MADV_DONTNEED) // after a failure the pages stay
	}
}

type addressRange struct{ start, end uintptr }

// unchangedRanges returns the read-only mappings of a file in the text of /proc/self/smaps. It leaves out those with
// pages that differ from the file, as after relocations or with breakpoints, because these changes would be lost.
func unchangedRanges(mappings, file string) (out []addressRange) {
	var r addressRange
	isUnchanged := false
	for line := range strings.Lines(mappings) {
		switch fields := strings.Fields(line); {
		case len(fields) < 2:
		case !strings.HasSuffix(fields[0], ":"):
			_, err := fmt.Sscanf(fields[0], "%x-%x", &r.start, &r.end)
			isUnchanged = err == nil && !strings.Contains(fields[1], "w") && strings.HasSuffix(line, " "+file+"\n")
		case fields[0] == "Anonymous:":
			isUnchanged = isUnchanged && fields[1] == "0"
		case fields[0] == "Swap:" && isUnchanged && fields[1] == "0": // it follows Anonymous
			out = append(out, r)
		}
	}
	return out
}
