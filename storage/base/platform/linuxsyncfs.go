//go:build linux && !portable

package platform

import (
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// HasSyncFS reports whether SyncFS is known to make everything in a directory durable, and to report
// failed writes.
func HasSyncFS(dir string) bool {
	var name unix.Utsname
	if unix.Uname(&name) != nil || !reportsFailedWrites(unix.ByteSliceToString(name.Release[:])) {
		return false
	}
	var fileSystem unix.Statfs_t
	if unix.Statfs(dir, &fileSystem) != nil || !implementsSyncFS(uint32(fileSystem.Type)) {
		return false
	}
	return isOnOneFileSystem(dir)
}

// reportsFailedWrites reports whether syncfs returns an error after a failed write in this release
// of Linux.
func reportsFailedWrites(release string) bool {
	parts := strings.SplitN(release, ".", 3)
	if len(parts) < 2 {
		return false
	}
	major, err1 := strconv.Atoi(parts[0])
	minor, err2 := strconv.Atoi(strings.TrimRight(parts[1], "-+abcdefghijklmnopqrstuvwxyz"))
	return err1 == nil && err2 == nil && (major > 5 || major == 5 && minor >= 8)
}

// implementsSyncFS reports whether syncfs is as good as an fsync of each file, for the file system
// with this magic number. Others may return success and sync nothing: FUSE does not pass the call to
// its daemon, and an overlay hides the file system below it.
func implementsSyncFS(magic uint32) bool {
	switch magic {
	case unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC, unix.TMPFS_MAGIC:
		return true
	}
	return false
}

// isOnOneFileSystem reports whether no entry of a directory is a link to another file system, or a
// mount point. An operator may have moved a large partition away like that.
func isOnOneFileSystem(dir string) bool {
	var own, other unix.Stat_t
	entries, err := os.ReadDir(dir)
	if err != nil || unix.Stat(dir, &own) != nil {
		return false
	}
	for _, e := range entries {
		if e.Type().IsRegular() {
			continue
		}
		if unix.Stat(dir+"/"+e.Name(), &other) != nil || other.Dev != own.Dev {
			return false
		}
	}
	return true
}

// SyncFS makes the whole file system of a file durable.
func SyncFS(fd int) error {
	if err := unix.Syncfs(fd); err != nil {
		return err
	}
	// Before Linux 5.17, syncfs drops the error of the journal's commit. An fsync reports that the
	// journal has failed.
	return unix.Fsync(fd)
}
