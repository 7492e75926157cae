//go:build unix

package platform

import (
	"errors"
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// Lock locks a file with flock(2) until the result is closed. The mode is LOCK_EX or LOCK_SH. If
// another holder excludes it, the error is EWOULDBLOCK. Lock takes over f: it closes it with the
// result, or when it fails.
func Lock(f *os.File, mode int) (io.Closer, error) {
	if err := unix.Flock(int(f.Fd()), mode|unix.LOCK_NB); err != nil {
		f.Close()
		return nil, err
	}
	return lockedFile{f}, nil
}

type lockedFile struct{ file *os.File }

// Close unlocks the file first. A child process has copies of all descriptors between its fork and
// its exec, and would hold the lock of a file that is only closed.
func (l lockedFile) Close() error {
	return errors.Join(unix.Flock(int(l.file.Fd()), unix.LOCK_UN), l.file.Close())
}
