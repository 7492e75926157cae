package vfs

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"

	"github.com/kraftgo/kraftgo/storage/base/platform"
)

// Room decides who gets the space of a disk. Its methods may be called concurrently.
type Room interface {
	// Take is called before each write. An error refuses the write.
	Take(name string, bytes int) error
	// Recover is called after a failed change, and reports whether to repeat it.
	Recover(name string, bytes int, err error) bool
}

// WithRoom returns a file system whose changes go by a [Room]. A failed sync is never repeated, since
// it may have lost data. Files from OpenDirect are passed on as they are.
func WithRoom(fsys FS, room Room) FS { return &roomFS{fsys, room} }

type roomFS struct {
	FS
	room Room
}

func (r *roomFS) repeat(name string, change func() error) error {
	for {
		if err := change(); err == nil || !r.room.Recover(name, 0, err) {
			return err
		}
	}
}

func (r *roomFS) Create(name string) (f File, err error) {
	if err := r.repeat(name, func() error { f, err = r.FS.Create(name); return err }); err != nil {
		return nil, err
	}
	return &roomFile{f, name, r.room}, nil
}

func (r *roomFS) Open(name string) (File, error) {
	f, err := r.FS.Open(name)
	if err != nil {
		return nil, err
	}
	return &roomFile{f, name, r.room}, nil
}

func (r *roomFS) Rename(from, to string) error {
	return r.repeat(to, func() error { return r.FS.Rename(from, to) })
}

func (r *roomFS) Mkdir(name string) error {
	return r.repeat(name, func() error { return r.FS.Mkdir(name) })
}

func (r *roomFS) allSyncer(dir string) AllSyncer { return NewAllSyncer(r.FS, dir) }

type roomFile struct {
	File
	name string
	room Room
}

func (f *roomFile) WriteAt(b []byte, at int64) (int, error) {
	if err := f.room.Take(f.name, len(b)); err != nil {
		return 0, pathError("write", f.name, err)
	}
	for {
		if n, err := f.File.WriteAt(b, at); err == nil || !f.room.Recover(f.name, len(b), err) {
			return n, err
		}
	}
}

func (f *roomFile) writeSync(b []byte, at int64) error { return WriteSync(f.File, b, at) }

func (f *roomFile) descriptor() (int, bool) { return Descriptor(f.File) }

func (f *roomFile) coldReads() *coldReads { return coldReadsOf(f.File) }

func (f *roomFile) dropCache() { DropCache(f.File) }

// Allocate makes a file that ends at `from` end at `to`, and gives it the blocks for that.
func Allocate(f File, from, to int64) error {
	fd, ok := Descriptor(f)
	if !ok {
		return f.Truncate(to)
	}
	err := platform.Allocate(fd, from, to-from)
	for errors.Is(err, unix.EINTR) {
		err = platform.Allocate(fd, from, to-from)
	}
	if !errors.Is(err, errors.ErrUnsupported) {
		return os.NewSyscallError("fallocate", err)
	}
	zeros := make([]byte, 64<<10)
	for at := from; at < to; at += int64(len(zeros)) {
		if _, err := f.WriteAt(zeros[:min(int64(len(zeros)), to-at)], at); err != nil {
			return err
		}
	}
	return nil
}
