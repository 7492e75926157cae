//go:build linux && !portable

package platform

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// IsLinux is false on other systems, and with the build tag "portable".
const IsLinux = true

// OpenDirect is the flag of open(2) for reads and writes past the page cache.
const OpenDirect = unix.O_DIRECT

// SendMore has the flags of sendmsg(2) for bytes that are to share a packet with the next ones.
const SendMore = unix.MSG_MORE | unix.MSG_NOSIGNAL

// SyncData makes the content of a file durable. fd is the descriptor of f.
func SyncData(f *os.File, fd int) error {
	for {
		switch err := unix.Fdatasync(fd); err {
		case nil:
			return nil
		case unix.EINTR:
		default:
			return &os.PathError{Op: "fdatasync", Path: f.Name(), Err: err}
		}
	}
}

// WriteSync writes some of b, and makes these bytes durable.
func WriteSync(fd int, b []byte, at int64) (int, error) {
	return unix.Pwritev2(fd, [][]byte{b}, at, unix.RWF_DSYNC)
}

// Allocate gives a range of a file its blocks without writing them.
func Allocate(fd int, from, bytes int64) error { return unix.Fallocate(fd, 0, from, bytes) }

// StartWriteback makes the kernel begin to write a range of a file to disk.
func StartWriteback(fd int, from, bytes int64) {
	_ = unix.SyncFileRange(fd, from, bytes, unix.SYNC_FILE_RANGE_WRITE) // only a hint
}

// DropCache discards the clean pages of a file from the page cache.
func DropCache(fd int) {
	_ = unix.Fadvise(fd, 0, 0, unix.FADV_DONTNEED) // fails only where files are in memory
}

// IsCold reports whether a read at a position may have to wait for the disk.
func IsCold(fd int, position int64) bool {
	var one [1]byte
	n, _ := unix.Preadv2(fd, [][]byte{one[:]}, position, unix.RWF_NOWAIT)
	return n != 1
}

// IsKnownCold is IsCold, but false on a file system that cannot tell.
func IsKnownCold(fd int, position int64) bool {
	var one [1]byte
	_, err := unix.Preadv2(fd, [][]byte{one[:]}, position, unix.RWF_NOWAIT)
	return err == unix.EAGAIN
}

// StartRead makes the kernel begin to read a range of a file into the page cache.
func StartRead(fd int, from, bytes int64) {
	// The kernel may cut a larger hint short.
	const maxHintBytes = 256 << 10
	for end := from + bytes; from < end; from += maxHintBytes {
		_ = unix.Fadvise(fd, from, min(end-from, maxHintBytes), unix.FADV_WILLNEED) // only a hint
	}
}

// LoadCache is StartRead, but waits for the bytes. It costs less, because the kernel serves a real
// read with large runs of pages, and a hint with single pages. The kernel then reads further ahead.
func LoadCache(fd int, from, bytes int64) {
	_ = unix.Fadvise(fd, 0, 0, unix.FADV_SEQUENTIAL) // doubles the size of the kernel's reads
	AwaitRead(fd, from, bytes)
}

// ReadAheadBytes returns how much the kernel reads ahead at once after a LoadCache of up to that size.
// It is unknown on a file system that does not show its device, such as btrfs.
func ReadAheadBytes(fd int) (bytes int64, isKnown bool) {
	var s unix.Stat_t
	if unix.Fstat(fd, &s) != nil {
		return 0, false
	}
	device := fmt.Sprintf("%d:%d", unix.Major(s.Dev), unix.Minor(s.Dev))
	text, err := os.ReadFile("/sys/class/bdi/" + device + "/read_ahead_kb")
	if err != nil { // a partition has the setting of its disk
		text, _ = os.ReadFile("/sys/dev/block/" + device + "/../bdi/read_ahead_kb")
	}
	kib, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
	return 2 * kib << 10, err == nil && kib > 0 // with 0, a real read takes one page at a time
}

// AwaitRead returns when a range of a file is in the page cache, or at once if it cannot try.
func AwaitRead(fd int, from, bytes int64) {
	sink, err := unix.Open(os.DevNull, unix.O_WRONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return
	}
	defer unix.Close(sink)
	_, _ = unix.Sendfile(sink, fd, &from, int(bytes)) // copies nothing
}

// SetUserTimeout makes a TCP connection break when sent bytes stay unacknowledged for so long.
func SetUserTimeout(fd int, timeout time.Duration) error {
	return unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(timeout.Milliseconds()))
}

// DieWithParent returns the attributes of a child process that is killed when the thread that has
// started it ends.
func DieWithParent() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }
