package inspect

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"

	"github.com/kraftgo/kraftgo/storage/base/platform"
	"github.com/kraftgo/kraftgo/storage/vfs"
)

// ErrInUse means that a running node uses the files. Their content then changes all the time.
var ErrInUse = errors.New("in use by a running node")

// The names of the files that a running node has locked.
const (
	kraftgoLock = "kraftgo.lock"
	kafkaLock   = ".lock"
)

// lockShared takes read locks on the lock files that kraftgo and Kafka have in a directory. The
// locks keep a node from starting until the files are closed. A lock file that does not exist is
// not created. If a node runs, the error wraps [ErrInUse].
func lockShared(dir string) (locks []io.Closer, err error) {
	for _, name := range []string{kraftgoLock, kafkaLock} {
		f, err := os.Open(dir + "/" + name)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			unlock(locks)
			return nil, fmt.Errorf("%w; %s", err, runAsNodeAdvice)
		}
		lock, err := lockFile(f, name)
		if errors.Is(err, unix.EAGAIN) || errors.Is(err, unix.EACCES) {
			err = fmt.Errorf("%s is %w", dir, ErrInUse)
		}
		if err != nil {
			unlock(locks)
			return nil, err
		}
		locks = append(locks, lock)
	}
	return locks, nil
}

// runAsNodeAdvice is what errors advise the user to do if a file cannot be opened.
const runAsNodeAdvice = "run the command as the user that the node runs as"

// lockFile locks a file for reading, or returns an error at once if a node has locked it. kraftgo
// locks its file with flock, and Kafka's Java runtime locks its file with fcntl. The file is closed
// with the result, or when lockFile fails.
func lockFile(f *os.File, name string) (io.Closer, error) {
	if name == kraftgoLock {
		return platform.Lock(f, unix.LOCK_SH)
	}
	if err := unix.FcntlFlock(f.Fd(), unix.F_SETLK, &unix.Flock_t{Type: unix.F_RDLCK}); err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

// lockKafka locks a log directory as a broker of Kafka does. If a broker has locked it, the error
// wraps [vfs.ErrLocked].
func lockKafka(dir string) (io.Closer, error) {
	f, err := os.OpenFile(dir+"/"+kafkaLock, os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return nil, err
	}
	err = unix.FcntlFlock(f.Fd(), unix.F_SETLK, &unix.Flock_t{Type: unix.F_WRLCK})
	if err == nil {
		return f, nil
	}
	f.Close()
	if errors.Is(err, unix.EAGAIN) || errors.Is(err, unix.EACCES) {
		err = vfs.ErrLocked
	}
	return nil, fmt.Errorf("lock %s: %w", f.Name(), err)
}

func unlock(locks []io.Closer) {
	for _, lock := range locks {
		lock.Close()
	}
}
