// Package space finds out how much room a disk has. The metrics of a node and DescribeLogDirs report
// it for each log directory.
package space

import "golang.org/x/sys/unix"

// Of returns the size of the file system on which a directory is, and how many bytes this process
// can still write to that file system.
func Of(dir string) (total, usable int64, err error) {
	var s unix.Statfs_t
	if err := unix.Statfs(dir, &s); err != nil {
		return 0, 0, err
	}
	return int64(s.Blocks) * s.Bsize, int64(s.Bavail) * s.Bsize, nil
}
