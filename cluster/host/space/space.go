// Package space finds out how much room a disk has. The metrics of a node and DescribeLogDirs report
// it for each log directory.
package space

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/kraftgo/kraftgo/storage/base/platform"
	"github.com/kraftgo/kraftgo/storage/room"
)

// Of returns the size of the file system on which a directory is, and how many bytes this process
// can still write to that file system.
func Of(dir string) (total, usable int64, err error) {
	s, err := room.Stat(dir)
	return s.Size, s.Free, err
}

// FileSystem is the room on a file system.
type FileSystem struct {
	// ID is the same for all directories on it, also in other processes and containers of the machine.
	ID string
	// Capacity is what is used and what is Free, without the reserve for root. df counts in the same way.
	Capacity, Free int64
}

var bootID = sync.OnceValue(func() string {
	if text, err := platform.ReadProc("sys/kernel/random/boot_id"); err == nil {
		return string(text)
	}
	return rand.Text()
})

// Describe returns the file system on which a directory is.
func Describe(dir string) (FileSystem, error) {
	s, err := room.Stat(dir)
	var file unix.Stat_t
	if err := errors.Join(err, unix.Stat(dir, &file)); err != nil {
		return FileSystem{}, err
	}
	id := sha256.Sum256(fmt.Append(nil, bootID(), file.Dev))
	return FileSystem{ID: hex.EncodeToString(id[:8]), Capacity: s.Capacity, Free: s.Free}, nil
}
