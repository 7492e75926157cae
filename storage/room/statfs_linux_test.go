package room

import (
	"math"
	"testing"

	"golang.org/x/sys/unix"
)

func TestOddNumbersOfAFileSystemDoNotMakeItFull(t *testing.T) {
	const efs, largest = 1<<43 - 1, math.MaxUint64
	for name, c := range map[string]struct {
		reported unix.Statfs_t
		wantFree int64
	}{
		"8 EiB":               {unix.Statfs_t{Blocks: efs, Bfree: efs, Bavail: efs, Bsize: mib, Frsize: mib}, maxCount},
		"the largest numbers": {unix.Statfs_t{Blocks: largest, Bfree: largest, Bavail: largest, Files: largest, Ffree: largest, Frsize: 512}, maxCount},
		"large transfers":     {unix.Statfs_t{Blocks: 4096, Bfree: 2048, Bavail: 1024, Bsize: mib, Frsize: 4096}, 4 * mib},
		"uncounted inodes":    {unix.Statfs_t{Blocks: 64, Bfree: 64, Bavail: 64, Files: 1000, Bsize: mib}, 64 * mib},
		"no numbers":          {},
	} {
		s := fileSystemOf(&c.reported).Space
		g := NewGuard(t.TempDir(), MaxReserve, func(string) (Space, error) { return s, nil })
		if err := g.Tend(); err != nil || g.IsFull() || s.Free != c.wantFree {
			t.Errorf("%s: error %v, full: %t, %+v; want %d free bytes", name, err, g.IsFull(), s, c.wantFree)
		}
	}
}
