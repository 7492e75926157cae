//go:build unix

package pipe

import (
	"cmp"
	"errors"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

func write(file *os.File, p []byte) (int, error) { return file.Write(p) }

// pause is time.Sleep without its granularity of a millisecond.
func pause(length time.Duration) {
	timeout := unix.NsecToTimeval(length.Nanoseconds())
	_, _ = unix.Select(0, nil, nil, nil, &timeout) // a signal only makes it shorter
}

// withDescriptor calls use with the descriptor of a file. Unlike [os.File.Fd], it changes no mode.
func withDescriptor(file *os.File, use func(fd int) error) (err error) {
	raw, err := file.SyscallConn()
	if err != nil {
		return err
	}
	controlErr := raw.Control(func(fd uintptr) { err = use(int(fd)) })
	return cmp.Or(controlErr, err)
}

// unread returns an upper bound of the bytes in the pipe, and ErrReaderGone if it has no reader.
func (w *Writer) unread() (count int64, err error) {
	count = unknown
	err = withDescriptor(w.file, func(fd int) (err error) {
		count, err = w.unreadAt(fd)
		return err
	})
	return count, err
}

// failures returns which of POLLERR and POLLHUP a descriptor has.
func failures(fd int) (int16, error) {
	for {
		fds := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLOUT}}
		if _, err := unix.Poll(fds, 0); !errors.Is(err, unix.EINTR) {
			return fds[0].Revents & (unix.POLLERR | unix.POLLHUP), err
		}
	}
}
