//go:build !linux || portable

package platform

import (
	"os"
	"syscall"
	"time"
)

// IsLinux is false on other systems, and with the build tag "portable".
const IsLinux = false

// OpenDirect is no flag, so all reads and writes go through the page cache.
const OpenDirect = 0

// SendMore is no flag. Go ignores a SIGPIPE from a socket, so MSG_NOSIGNAL is not needed.
const SendMore = 0

// SyncData makes a file durable. On macOS, fsync(2) leaves the data in the drive's cache, and
// [os.File.Sync] uses F_FULLFSYNC instead. Pebble, bbolt and Raft's snapshots call it there too.
func SyncData(f *os.File, _ int) error { return f.Sync() }

// WriteSync fails, and the caller writes and then syncs.
func WriteSync(int, []byte, int64) (int, error) { return 0, syscall.ENOSYS }

// HasSyncFS returns false, and the caller syncs each file and directory.
func HasSyncFS(string) bool { return false }

// SyncFS fails.
func SyncFS(int) error { return syscall.ENOSYS }

// Allocate fails, and the caller writes zeros.
func Allocate(int, int64, int64) error { return syscall.ENOSYS }

// StartWriteback leaves the writing to the next sync.
func StartWriteback(int, int64, int64) {}

// DropCache does nothing, so reads may still return what a failing disk has not stored.
func DropCache(int) {}

// IsCold returns false, which leaves reading ahead to the kernel.
func IsCold(int, int64) bool { return false }

// IsKnownCold returns false.
func IsKnownCold(int, int64) bool { return false }

// AwaitRead does nothing.
func AwaitRead(int, int64, int64) {}

// StartRead does nothing.
func StartRead(int, int64, int64) {}

// LoadCache does nothing.
func LoadCache(int, int64, int64) {}

// ReadAheadBytes returns that the size is unknown.
func ReadAheadBytes(int) (bytes int64, isKnown bool) { return 0, false }

// SetUserTimeout leaves a connection with the system's limit on retransmissions.
func SetUserTimeout(int, time.Duration) error { return nil }

// DieWithParent returns no attributes, so the child outlives a parent that is killed.
func DieWithParent() *syscall.SysProcAttr { return &syscall.SysProcAttr{} }
