package logdirs

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/vfs"
)

// listFile is the name of the file that lists all log directories except the first one. It is in
// the first directory.
const listFile = "kraftgo.directories"

// maxListFile bounds the size of listFile, in bytes.
const maxListFile = 1 << 20

// knownDirectory is what listFile has of a directory that the broker has used.
type knownDirectory struct {
	Path string `json:"Path"`
	ID   string `json:"ID"` // the directory's UUID
	// Mount is where the file system of the directory was mounted.
	Mount string `json:"Mount"`
}

// list is the content of listFile.
type list struct {
	Directories []knownDirectory `json:"Directories"`
	// HasLost is true if a directory was replaced or given up, so that the replicas in it are lost,
	// and the controller may not know this yet.
	HasLost bool `json:"HasLost"`
}

// readList reads listFile from the first directory.
func readList(fsys vfs.FS, first string) (l list, err error) {
	name := first + "/" + listFile
	b, err := vfs.ReadFile(fsys, name, maxListFile)
	if errors.Is(err, fs.ErrNotExist) {
		return l, nil
	}
	if err != nil {
		return l, err
	}
	if err := format.ParseJSON(b, &l); err != nil {
		return l, fmt.Errorf("%s is corrupt: %w. This file lists the log directories of the broker, except the first one. Write the file again: set HasLost to false, and write into Directories an object for each of these log directories, with Path, ID (from the first line of the directory's kraftgo.manifest) and Mount (where its file system is mounted)", name, err)
	}
	return l, nil
}

// Others returns the paths of all log directories that a broker has used, except the first one.
func Others(fsys vfs.FS, first string) (paths []string, err error) {
	l, err := readList(fsys, first)
	for _, k := range l.Directories {
		paths = append(paths, k.Path)
	}
	return paths, err
}

// writeListLocked writes listFile. s.mu must be locked.
func (s *Set) writeListLocked() error {
	b, err := format.EncodeJSON(s.list)
	if err != nil {
		return err
	}
	return vfs.WriteFile(s.options.First.FS, s.first.Dir()+"/"+listFile, b)
}

// knownLocked returns what is known of the directory at a path, or nil if the broker has never used
// it. s.mu must be locked.
func (s *Set) knownLocked(path string) *knownDirectory {
	i := slices.IndexFunc(s.list.Directories, func(k knownDirectory) bool { return k.Path == path })
	if i < 0 {
		return nil
	}
	return &s.list.Directories[i]
}

// mountOf returns the mount point of the file system that a path is in. For a path that does not
// exist, it takes the file system in which the path would be created.
func mountOf(path string) string {
	device := func(path string) (uint64, bool) {
		var s unix.Stat_t
		err := unix.Stat(path, &s)
		return uint64(s.Dev), err == nil //nolint:unconvert // the type of Dev depends on the system
	}
	own, exists := device(path)
	for path != "/" && path != "." {
		parent := filepath.Dir(path)
		dev, ok := device(parent)
		if exists && ok && dev != own {
			return path
		}
		own, exists, path = dev, ok, parent
	}
	return path
}
