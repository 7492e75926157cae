package pipe

import (
	"cmp"
	"os"

	"golang.org/x/sys/unix"
)

func isLocalSocket(file *os.File) bool {
	var domain int
	err := withDescriptor(file, func(fd int) (err error) {
		domain, err = unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_DOMAIN)
		return err
	})
	return err == nil && domain == unix.AF_UNIX
}

func (w *Writer) unreadAt(fd int) (int64, error) {
	if w.isSocket {
		return w.unreadInSocket(fd)
	}
	// A pipe keeps its bytes without a reader. The count comes last, so that it is final then.
	events, pollErr := failures(fd)
	count, err := unix.IoctlGetUint32(fd, unix.TIOCINQ)
	switch {
	case pollErr != nil || err != nil:
		return unknown, cmp.Or(pollErr, err)
	case events != 0:
		return int64(count), ErrReaderGone
	}
	return int64(count), nil
}

func (w *Writer) unreadInSocket(fd int) (int64, error) {
	// A socket that closes discards its unread bytes, and leaves an error, which a failed write
	// clears. The count comes first, so that it is from before that.
	count, err := unix.IoctlGetUint32(fd, unix.SIOCOUTQ)
	events, pollErr := failures(fd)
	switch {
	case pollErr != nil || err != nil:
		return unknown, cmp.Or(pollErr, err)
	case events&unix.POLLERR != 0 || w.isBroken:
		return unknown, ErrReaderGone
	}
	return int64(count), nil
}
