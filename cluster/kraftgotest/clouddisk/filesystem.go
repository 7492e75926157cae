//go:build linux

package clouddisk

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

var fileSystems = map[string]struct{ toolsPackage, mkfsFlags, mountOptions string }{
	"xfs": {"xfsprogs", "-q -K", ""},
	// A new disk reads as zeros, so ext4 need not write any, neither now nor during a measurement.
	"ext4": {"e2fsprogs", "-q -O has_journal -E nodiscard,lazy_itable_init=1,lazy_journal_init=1", "noinit_itable"},
}

func (s setup) format() error {
	flags := strings.Fields(fileSystems[s.FileSystem].mkfsFlags)
	cmd := exec.Command("mkfs."+s.FileSystem, append(flags, s.Loop.path())...)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", cmd, err, out)
	}
	return nil
}

func (s setup) mount() error {
	if err := os.MkdirAll(s.Dir, 0o700); err != nil {
		return err
	}
	if err := unix.Mount(s.Loop.path(), s.Dir, s.FileSystem, unix.MS_NOATIME, fileSystems[s.FileSystem].mountOptions); err != nil {
		return fmt.Errorf("mount %s as %s: %w; dmesg may have the cause", s.Loop.path(), s.FileSystem, err)
	}
	return nil
}

// unmount returns when the file system has released the device.
func (s setup) unmount() error {
	unmountErr := unix.Unmount(s.Dir, unix.MNT_DETACH) // also fails if nothing is mounted
	// Mount namespaces that were created meanwhile have a copy of the mount. It goes with the directory.
	if err := os.Remove(s.Dir); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return errors.Join(err, os.NewSyscallError("umount", unmountErr))
	}
	return s.Loop.awaitRelease()
}

// Sync writes all dirty pages of the file system.
func (d *Disk) Sync() error { return withFile(d.Dir, os.O_RDONLY, unix.Syncfs) }

// DropCache removes the clean pages of the disk's files from the page cache.
func (d *Disk) DropCache() error {
	return filepath.WalkDir(d.Dir, func(name string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			err = withFile(name, os.O_RDONLY, func(fd int) error { return unix.Fadvise(fd, 0, 0, unix.FADV_DONTNEED) })
		}
		if errors.Is(err, fs.ErrNotExist) { // the disk is in use
			return nil
		}
		return err
	})
}

func withFile(name string, flags int, use func(fd int) error) error {
	fd, err := unix.Open(name, flags|unix.O_CLOEXEC, 0)
	if err == nil {
		err = errors.Join(use(fd), unix.Close(fd))
	}
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}
