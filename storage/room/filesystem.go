package room

import (
	"io/fs"

	"golang.org/x/sys/unix"
)

// maxCount limits the bytes and inodes of a file system, so that sums and percentages of them do not
// overflow. An elastic file system, such as Amazon EFS, reports 8 EiB.
const maxCount = 1 << 54

// FileSystem is what the kernel reports of a file system.
type FileSystem struct {
	Space            // like df, it leaves out the blocks for root
	Size       int64 // in bytes, with the blocks for root
	Type       int64 // the kernel's magic number
	IsReadOnly bool
}

// Stat describes the real file system that has a path.
func Stat(path string) (FileSystem, error) {
	var s unix.Statfs_t
	if err := unix.Statfs(path, &s); err != nil {
		return FileSystem{}, &fs.PathError{Op: "statfs", Path: path, Err: err}
	}
	return fileSystemOf(&s), nil
}

// Measure returns the [Space] of [Stat].
func Measure(dir string) (Space, error) {
	s, err := Stat(dir)
	return s.Space, err
}

func fileSystemOf(s *unix.Statfs_t) FileSystem {
	unit := max(blockBytes(s), 1)
	bytes := func(blocks uint64) int64 { return int64(min(blocks, maxCount/unit) * unit) }
	used := bytes(s.Blocks - min(s.Bfree, s.Blocks))
	return FileSystem{
		Space: Space{
			Capacity: min(used+bytes(s.Bavail), maxCount), Free: bytes(s.Bavail),
			Files: int64(min(s.Files, maxCount)), FreeFiles: int64(min(s.Ffree, maxCount)),
		},
		Size:       bytes(s.Blocks),
		Type:       int64(uint32(s.Type)),
		IsReadOnly: s.Flags&readOnlyFlag != 0,
	}
}
