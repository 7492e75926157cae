package disks

import "testing"

// All logs together may keep open three fifths of the files that the process may open. Each log
// directory gets an equal part of these files.
func TestLogFiles(t *testing.T) {
	for _, c := range []struct {
		limit             uint64
		directories, want int
	}{
		{20_000, 1, 12_000},
		{20_000, 3, 4000},
		{1024, 1, 612},
		{256, 2, minLogFiles},
		{1 << 62, 1, maxLogFiles},
	} {
		if got := logFileLimitOf(c.limit, c.directories); got != c.want {
			t.Errorf("with a limit of %d, each of %d directories gets %d files, want %d", c.limit, c.directories, got, c.want)
		}
	}
}
