//go:build linux || darwin

package servecmd

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// chownRootFiles looks for files of root in a data directory, and makes the owner of the directory
// their owner. A command that root runs would otherwise leave files that the service of the node
// cannot read. chownRootFiles does nothing if the process does not run as root, or if the directory
// belongs to root.
func chownRootFiles(dir string) error {
	info, err := os.Stat(dir)
	if os.Geteuid() != 0 || errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	owner, ok := info.Sys().(*syscall.Stat_t)
	if !ok || owner.Uid == 0 {
		return nil
	}
	return filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) { // it was removed meanwhile
			return nil
		}
		if err != nil {
			return err
		}
		info, err := os.Lstat(path)
		if err != nil {
			return nil
		}
		if s, ok := info.Sys().(*syscall.Stat_t); ok && s.Uid == 0 {
			return os.Lchown(path, int(owner.Uid), int(owner.Gid))
		}
		return nil
	})
}
