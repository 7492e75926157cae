package room

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/kraftgo/kraftgo/storage/vfs"
)

// ReserveFile holds the bytes of the reserve. Empty files with a number after this name hold its inodes.
// They are not in a folder, since Kafka refuses a log directory with a folder that is no partition.
const ReserveFile = ".kraftgo-reserve"

// heldFiles is enough for a start, and for twenty new logs of the coordinators.
const heldFiles = 96

// reserve is the files of a reserve. They are never synced: what a power cut takes is free then.
type reserve struct {
	fsys vfs.FS
	name string
}

func (r reserve) size() int64 {
	info, _ := r.fsys.Stat(r.name) // 0 after an error
	return info.Size
}

func (r reserve) resize(from, to int64) error {
	f, err := r.fsys.Open(r.name)
	if errors.Is(err, fs.ErrNotExist) && to > 0 {
		f, err = r.fsys.Create(r.name)
	}
	if err != nil {
		return err
	}
	defer f.Close()
	if to < from {
		return f.Truncate(to)
	}
	if err := vfs.Allocate(f, from, to); err != nil {
		return errors.Join(err, f.Truncate(from)) // a part may have taken the last free blocks
	}
	return nil
}

func (r reserve) fileName(i int) string { return fmt.Sprintf("%s-%02d", r.name, i) }

func (r reserve) holdFiles() error {
	for i := range heldFiles {
		f, err := r.fsys.Create(r.fileName(i))
		if err != nil {
			return err
		}
		f.Close()
	}
	return nil
}

func (r reserve) countFiles() (count int64) {
	for i := range heldFiles {
		if _, err := r.fsys.Stat(r.fileName(i)); err == nil {
			count++
		}
	}
	return count
}

// releaseFile frees one inode, and reports whether there was one.
func (r reserve) releaseFile() bool {
	for i := range heldFiles {
		if r.fsys.Remove(r.fileName(i)) == nil {
			return true
		}
	}
	return false
}

// probeCreate returns the error of creating a file.
func (r reserve) probeCreate() error {
	name := r.name + "-probe"
	f, err := r.fsys.Create(name)
	if err != nil {
		return err
	}
	f.Close()
	return r.fsys.Remove(name)
}
