package inspect

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/storage/vfs"
)

// Source is what a path leads to: a log directory, one partition in it, or a single file. As long
// as it is open, the node that uses the files cannot start. Close it at the end.
type Source struct {
	fsys vfs.FS
	// directory is the log directory around the files; nil: there is none.
	directory *directory
	partition string // name of the partition's directory; "": all partitions of the directory
	path      string // of the partition's directory, or of the single file
	isFile    bool
	locks     []io.Closer
}

// nodeFileName is a file in the data directory of a kraftgo node. The log directory is below that.
const nodeFileName = "meta.json"

// wanted says what a path may lead to, for errors.
const wanted = "want the data directory of a kraftgo node, a log directory of Apache Kafka, a partition's directory, or a file in one"

// Open opens a path. It returns an error that wraps [ErrInUse] if a running node uses the files.
func Open(path string) (*Source, error) {
	path = filepath.Clean(path)
	place, err := locate(osFS, path)
	if err != nil {
		return nil, err
	}
	var locks []io.Closer
	for _, dir := range place.lockedDirs {
		more, err := lockShared(dir)
		locks = append(locks, more...)
		if err != nil {
			unlock(locks)
			return nil, err
		}
	}
	s, err := openPlace(osFS, place)
	if err != nil {
		unlock(locks)
		return nil, err
	}
	s.locks = locks
	return s, nil
}

// Close releases the locks that keep the node from starting.
func (s *Source) Close() { unlock(s.locks) }

// partitionPath returns the path of a partition's directory.
func (s *Source) partitionPath(name string) string {
	if s.partition != "" {
		return s.path
	}
	return s.directory.path + "/" + name
}

// place says where a path is in the directories of a node.
type place struct {
	logDirectory  string   // "": the path is in none
	partitionPath string   // path of a partition's directory; "": the path is that of a log directory
	file          string   // the path of a single file; "": the path is that of a directory
	lockedDirs    []string // the directories that a running node locks
}

// locate finds out what a path leads to.
func locate(fsys vfs.FS, path string) (place, error) {
	info, err := fsys.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return place{}, fmt.Errorf("there is no %s; %s", path, wanted)
	}
	if err != nil {
		return place{}, fmt.Errorf("%w; %s", err, runAsNodeAdvice)
	}
	if !info.IsDir {
		if kindOfFile(filepath.Base(path)) == fileUnknown {
			return place{}, fmt.Errorf("%s is no file of a log; %s", path, wanted)
		}
		p := place{file: path}
		dir := filepath.Dir(path)
		if names, err := fsys.List(dir); err == nil && isLogDirectory(fsys, dir, names) {
			p.logDirectory = dir
		} else {
			p.partitionPath = dir
		}
		return p.complete(fsys), nil
	}
	names, err := fsys.List(path)
	if err != nil {
		return place{}, fmt.Errorf("%w; %s", err, runAsNodeAdvice)
	}
	switch {
	case len(names) == 0:
		return place{}, fmt.Errorf("directory %s is empty; %s", path, wanted)
	case slices.Contains(names, nodeFileName):
		p := place{logDirectory: filepath.Join(path, "logs")}
		if _, err := fsys.Stat(p.logDirectory); err != nil {
			return place{}, fmt.Errorf("the node in %s has no log directory: %w", path, err)
		}
		return p.complete(fsys), nil
	case isPartition(names):
		return place{partitionPath: path}.complete(fsys), nil
	case isLogDirectory(fsys, path, names):
		return place{logDirectory: path}.complete(fsys), nil
	}
	return place{}, fmt.Errorf("directory %s has no logs; %s", path, wanted)
}

// complete looks for the log directory around a partition, and for the directories that a running
// node locks.
func (p place) complete(fsys vfs.FS) place {
	if p.logDirectory == "" {
		dir := filepath.Join(p.partitionPath, "..")
		if names, err := fsys.List(dir); err == nil && hasDirectoryFile(names) {
			p.logDirectory = dir
		}
	}
	if p.logDirectory != "" {
		node := filepath.Join(p.logDirectory, "..")
		if _, err := fsys.Stat(node + "/" + nodeFileName); err == nil {
			p.lockedDirs = append(p.lockedDirs, node)
		}
		p.lockedDirs = append(p.lockedDirs, p.logDirectory)
	}
	return p
}

// isPartition reports whether a directory with these names is that of a partition.
func isPartition(names []string) bool {
	return slices.ContainsFunc(names, func(name string) bool {
		_, _, isSegmentFile := segment.ParseName(name)
		return isSegmentFile || name == format.OwnerFile || name == format.EpochsFile
	})
}

// hasDirectoryFile reports whether a directory has a file that only log directories have.
func hasDirectoryFile(names []string) bool {
	return slices.ContainsFunc(names, func(name string) bool {
		return name == format.ManifestFile || name == format.SlotsFile || name == format.RecoveryPointFile || name == kafkaMetaName
	})
}

// isLogDirectory reports whether a directory with these names is a log directory: it has a file
// that only log directories have, or the directory of a partition.
func isLogDirectory(fsys vfs.FS, dir string, names []string) bool {
	return hasDirectoryFile(names) || slices.ContainsFunc(names, func(name string) bool {
		if !partitionName.MatchString(name) {
			return false
		}
		below, err := fsys.List(dir + "/" + name)
		return err == nil && isPartition(below)
	})
}

// openPlace reads the log directory of a place.
func openPlace(fsys vfs.FS, p place) (*Source, error) {
	s := &Source{fsys: fsys, path: p.partitionPath}
	if p.logDirectory != "" {
		var err error
		if s.directory, err = openDirectory(fsys, p.logDirectory); err != nil {
			return nil, err
		}
	}
	if p.partitionPath != "" {
		name, err := filepath.Abs(p.partitionPath)
		if err != nil {
			return nil, err
		}
		s.partition = filepath.Base(name)
	}
	if p.file != "" {
		s.path, s.isFile = p.file, true
	}
	return s, nil
}
