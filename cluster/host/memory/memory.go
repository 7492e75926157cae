// Package memory finds out how much memory this process may use, and how much it uses. In a container, the limit may be less
// than the memory of the machine.
package memory

import (
	"bytes"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/kraftgo/kraftgo/storage/base/platform"
)

// Limit returns how many bytes this process may use: the memory of the machine, or the smallest
// limit of its cgroup and the cgroups above it, whichever is less. 0 means that none of them is
// known.
func Limit() int64 {
	if !platform.IsLinux {
		return 0
	}
	return limitIn("/")
}

// limitIn is Limit, but reads the files of the kernel (proc and sys) below the directory root.
func limitIn(root string) int64 {
	limit := int64(0)
	lowerLimitTo := func(n int64) {
		if n > 0 && (limit == 0 || n < limit) {
			limit = n
		}
	}
	if b, err := os.ReadFile(path.Join(root, "proc/meminfo")); err == nil {
		if _, rest, ok := bytes.Cut(b, []byte("MemTotal:")); ok {
			if fields := bytes.Fields(rest); len(fields) > 0 {
				kb, _ := strconv.ParseInt(string(fields[0]), 10, 64)
				lowerLimitTo(kb << 10)
			}
		}
	}
	b, err := os.ReadFile(path.Join(root, "proc/self/cgroup"))
	if err != nil {
		return limit
	}
	for _, line := range strings.Split(string(b), "\n") {
		parts := strings.SplitN(line, ":", 3)
		if len(parts) < 3 {
			continue
		}
		mounted, file := path.Join(root, "sys/fs/cgroup"), "memory.max"
		if parts[1] != "" { // version 1 of cgroups has a hierarchy for each controller
			if !slices.Contains(strings.Split(parts[1], ","), "memory") {
				continue
			}
			mounted, file = path.Join(mounted, "memory"), "memory.limit_in_bytes"
		}
		// In a container, parts[2] can be the path that the cgroup has on the machine, such as
		// /docker/1. But in the container, the files of this cgroup are directly in the mounted
		// directory. Then only the last pass of the loop, with "/", finds the file.
		for group := path.Clean("/" + parts[2]); ; group = path.Dir(group) {
			lowerLimitTo(readNumber(path.Join(mounted, group, file)))
			if group == "/" {
				break
			}
		}
	}
	return limit
}

// readNumber returns the number in a file; 0 if there is no file or no number ("max" means no
// limit).
func readNumber(name string) int64 {
	b, err := os.ReadFile(name)
	if err != nil {
		return 0
	}
	n, err := strconv.ParseInt(strings.TrimSpace(string(b)), 10, 64)
	if err != nil {
		return 0
	}
	return n
}
