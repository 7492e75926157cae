package memory

import (
	"os"
	"path/filepath"
	"testing"
)

// In version 1 and version 2 of cgroups, the limit of a cgroup is in different files. If the cgroup
// of a process and a cgroup above it both have a limit, the smaller limit applies.
func TestMemoryLimit(t *testing.T) {
	const meminfo = "MemTotal:       16000000 kB\nMemFree: 1 kB\n"
	for name, tc := range map[string]struct {
		files map[string]string // the content by name
		want  int64             // bytes
	}{
		"no cgroup": {map[string]string{"proc/meminfo": meminfo}, 16_000_000 << 10},
		"version 2": {map[string]string{"proc/meminfo": meminfo, "proc/self/cgroup": "0::/a/b\n", "sys/fs/cgroup/a/b/memory.max": "500000000\n"}, 500_000_000},
		"version 2, and only the parent cgroup has a limit": {map[string]string{
			"proc/meminfo": meminfo, "proc/self/cgroup": "0::/a/b\n", "sys/fs/cgroup/a/b/memory.max": "max\n", "sys/fs/cgroup/a/memory.max": "300000000\n",
		}, 300_000_000},
		"version 1": {map[string]string{
			"proc/meminfo": meminfo, "proc/self/cgroup": "9:name=systemd:/x\n5:memory:/docker/1\n", "sys/fs/cgroup/memory/docker/1/memory.limit_in_bytes": "400000000\n",
		}, 400_000_000},
		// /docker/1 is the container's cgroup on the machine. In the container, the files of this
		// cgroup are directly in sys/fs/cgroup/memory.
		"version 1 in a container": {map[string]string{
			"proc/meminfo": meminfo, "proc/self/cgroup": "5:cpu,memory:/docker/1\n", "sys/fs/cgroup/memory/memory.limit_in_bytes": "200000000\n",
		}, 200_000_000},
		"version 1 without a limit": {map[string]string{
			// With version 1, the kernel gives this number if there is no limit.
			"proc/meminfo": meminfo, "proc/self/cgroup": "5:memory:/\n", "sys/fs/cgroup/memory/memory.limit_in_bytes": "9223372036854771712\n",
		}, 16_000_000 << 10},
	} {
		root := t.TempDir()
		for file, text := range tc.files {
			file = filepath.Join(root, file)
			if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if got := limitIn(root); got != tc.want {
			t.Errorf("%s: %d bytes, want %d", name, got, tc.want)
		}
	}
}
