//go:build unix && !linux

package pipe

import (
	"cmp"
	"os"

	"golang.org/x/sys/unix"
)

func isLocalSocket(*os.File) bool { return false }

func (w *Writer) unreadAt(fd int) (int64, error) {
	// The size of a pipe is the number of its unread bytes, but 0 without a reader. So it comes first.
	var status unix.Stat_t
	err := unix.Fstat(fd, &status)
	events, pollErr := failures(fd)
	switch {
	case pollErr != nil || err != nil:
		return unknown, cmp.Or(pollErr, err)
	case events != 0:
		return unknown, ErrReaderGone
	}
	return status.Size, nil
}
