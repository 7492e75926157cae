package vfs

import (
	"errors"
	"fmt"
	"io"
	"os"
	"sort"

	"golang.org/x/sys/unix"

	"github.com/kraftgo/kraftgo/storage/base/platform"
)

// ErrTooLarge means that a file has more bytes than the limit that was passed to [ReadFile].
var ErrTooLarge = errors.New("file too large")

// ErrLocked means that another process has locked the file.
var ErrLocked = errors.New("locked by another process")

// OS is the real file system.
var OS FS = osFS{}

type osFS struct{}

type osFile struct {
	*os.File
	fd int
}

func newOSFile(f *os.File, err error) (File, error) {
	if err != nil {
		return nil, err
	}
	return &osFile{f, int(f.Fd())}, nil
}

func (f *osFile) descriptor() (int, bool) { return f.fd, true }

// Sync calls fdatasync. This makes the content durable, and also all metadata that is needed to
// read the content. The times of the file may be lost.
func (f *osFile) Sync() error { return platform.SyncData(f.File, f.fd) }

// writeSync calls pwritev2 with RWF_DSYNC until all bytes are written.
func (f *osFile) writeSync(b []byte, at int64) error {
	for len(b) > 0 {
		n, err := platform.WriteSync(f.fd, b, at)
		switch {
		case err == unix.EINTR:
			continue
		// An old kernel or another system may lack the call, or the flag.
		case err == unix.EOPNOTSUPP || err == unix.ENOSYS || err == unix.EINVAL:
			if _, err := f.WriteAt(b, at); err != nil {
				return err
			}
			return f.Sync()
		case err != nil:
			return &os.PathError{Op: "pwritev2", Path: f.Name(), Err: err}
		case n == 0:
			return &os.PathError{Op: "pwritev2", Path: f.Name(), Err: io.ErrShortWrite}
		}
		b, at = b[n:], at+int64(n)
	}
	return nil
}

func (f *osFile) Size() (int64, error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

func (osFS) Create(name string) (File, error) {
	return newOSFile(openOSFile(name, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o644))
}

// createPrivate is osFS.Create for a file that only its owner may read.
func createPrivate(name string) (File, error) {
	return newOSFile(openOSFile(name, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600))
}

func (osFS) Open(name string) (File, error) { return newOSFile(openOSFile(name, os.O_RDWR, 0)) }

func (osFS) OpenDirect(name string) (File, error) {
	f, err := newOSFile(openOSFile(name, os.O_RDWR|platform.OpenDirect, 0))
	// Some file systems have no direct writes, for example those in memory.
	if errors.Is(err, unix.EINVAL) {
		return OS.Open(name)
	}
	return f, err
}

func (osFS) Rename(from, to string) error { return os.Rename(from, to) }

func (osFS) Remove(name string) error { return os.Remove(name) }

func (osFS) RemoveAll(name string) error {
	return AwaitDescriptor(func() error { return os.RemoveAll(name) })
}

func (osFS) Mkdir(name string) error {
	err := os.Mkdir(name, 0o755)
	if errors.Is(err, os.ErrExist) {
		if info, serr := os.Stat(name); serr == nil && info.IsDir() {
			return nil
		}
	}
	return err
}

func (osFS) List(dir string) ([]string, error) {
	f, err := openOSFile(dir, os.O_RDONLY, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	names, err := f.Readdirnames(-1)
	sort.Strings(names)
	return names, err
}

func (osFS) Stat(name string) (Info, error) {
	info, err := os.Stat(name)
	if err != nil {
		return Info{}, err
	}
	return Info{Size: info.Size(), Modified: info.ModTime(), IsDir: info.IsDir()}, nil
}

func (osFS) SyncDir(dir string) error {
	f, err := openOSFile(dir, os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	err = f.Sync()
	if cerr := f.Close(); err == nil {
		err = cerr
	}
	return err
}

func (osFS) Lock(name string) (io.Closer, error) {
	f, err := openOSFile(name, os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return nil, err
	}
	lock, err := platform.Lock(f, unix.LOCK_EX)
	if err == unix.EWOULDBLOCK {
		err = ErrLocked
	}
	if err != nil {
		return nil, fmt.Errorf("lock %s: %w", name, err)
	}
	return lock, nil
}
