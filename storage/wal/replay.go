package wal

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// numberedFile is the name of a file, and the number that the file got when the write-ahead log
// last began to fill it.
type numberedFile struct {
	name   string
	number uint64
}

// maxReplayBytes is the size of the entries that Replay collects for one call of apply. A file may
// have many times its size in compressed entries.
const maxReplayBytes = 32 << 20

// Replay calls apply with the bytes that the logs' own files may lack. It reads the files of the
// write-ahead log at the path dir, and ignores those that were written for a log directory with
// another id. Replay leaves out entries that a void cancels, and files whose entries were all
// synced in the logs' own files. It calls apply at least once for each of the remaining files, with
// the entries in the order in which they were added. The entries are valid only during the call. The
// write-ahead log must not be open. Replay changes no files.
func Replay(fsys vfs.FS, dir string, directoryID wire.UUID, apply func([]Entry) error) error {
	files, err := listFilesToReplay(fsys, dir, directoryID)
	if err != nil || len(files) == 0 {
		return err
	}
	// The files are read twice, because a void may come after the entries that it cancels. The
	// second time they are in the page cache.
	//
	// The variable `at` is the index of the current entry, counted over the entries of all files.
	// A compressed entry counts as one, since it has no void.
	voids, at := voidTable{}, 0
	var buf []byte
	for _, f := range files {
		if buf, err = readFile(fsys, f.name, buf, maxFileSize); err != nil {
			return err
		}
		err := eachEntry(buf, f.name, directoryID, func(e Entry) error {
			if e.Void {
				voids.add(e, at)
			}
			at++
			return nil
		})
		if err != nil {
			return err
		}
	}
	at = 0
	var entries []Entry
	heldBytes := 0
	flush := func() error {
		err := apply(entries)
		clear(entries)
		entries, heldBytes = entries[:0], 0
		return err
	}
	for _, f := range files {
		if buf, err = readFile(fsys, f.name, buf, maxFileSize); err != nil {
			return err
		}
		err := eachEntry(buf, f.name, directoryID, func(e Entry) (err error) {
			inner := []Entry{e}
			if e.isCompressed {
				if inner, err = decompress(e.Bytes); err != nil {
					return fmt.Errorf("%s: a compressed entry cannot be read, though the checksum is right: %w", f.name, err)
				}
			}
			for _, e := range inner {
				heldBytes += writeHeadSize + len(e.Bytes)
				if !e.Void && !voids.cancels(e, at) {
					entries = append(entries, e)
				}
			}
			at++
			if heldBytes > maxReplayBytes {
				return flush()
			}
			return nil
		})
		if err == nil {
			err = flush()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// voidTable has the voids of each log, in the order in which they were added. If a new void covers
// all segments of an earlier one, the earlier one is removed, since it no longer matters. So each
// void that is left cancels entries of fewer segments than the void before it.
type voidTable map[wire.TopicIDPartition][]void

// void cancels the entries with lower indexes for the segments that start below an offset.
type void struct {
	below wire.Offset
	at    int // index of the void
}

func (t voidTable) add(e Entry, at int) {
	list := t[e.Key]
	for len(list) > 0 && list[len(list)-1].below <= e.Base {
		list = list[:len(list)-1]
	}
	t[e.Key] = append(list, void{e.Base, at})
}

// cancels reports whether a later void cancels the entry e, whose index is `at`.
func (t voidTable) cancels(e Entry, at int) bool {
	return slices.ContainsFunc(t[e.Key], func(v void) bool { return at < v.at && e.Base < v.below })
}

// listFilesToReplay returns the files that Replay must read, in the order of their numbers.
func listFilesToReplay(fsys vfs.FS, dir string, directoryID wire.UUID) ([]numberedFile, error) {
	all, err := listFiles(fsys, dir)
	if err != nil {
		return nil, err
	}
	var files []numberedFile
	for _, name := range all {
		f := numberedFile{name: name}
		if f.number, err = readFileNumber(fsys, name); err != nil {
			return nil, err
		}
		if f.number > 0 {
			files = append(files, f)
		}
	}
	slices.SortFunc(files, func(a, b numberedFile) int { return cmp.Compare(a.number, b.number) })
	var buf []byte
	for len(files) > 0 {
		last := files[len(files)-1]
		if buf, err = readFile(fsys, last.name, buf, maxFileSize); err != nil {
			return nil, err
		}
		lowestFile, hasGroup := uint64(0), false
		if err := eachGroup(buf, directoryID, func(h format.WALHeader, _ []byte) error { lowestFile, hasGroup = h.LowestFile, true; return nil }); err != nil {
			return nil, err
		}
		if hasGroup {
			return slices.DeleteFunc(files, func(f numberedFile) bool { return f.number < lowestFile }), nil
		}
		files = files[:len(files)-1] // the last file has no complete group, or is of another directory
	}
	return nil, nil
}

// eachEntry calls f with each entry of a file.
func eachEntry(b []byte, name string, directoryID wire.UUID, f func(Entry) error) error {
	return eachGroup(b, directoryID, func(h format.WALHeader, b []byte) error {
		for range h.Entries {
			e, rest, ok := nextEntry(b)
			if !ok {
				return fmt.Errorf("%s: the header of group %d says %d entries, but not all can be read, though the checksum is right", name, h.Index, h.Entries)
			}
			if err := f(e); err != nil {
				return err
			}
			b = rest
		}
		return nil
	})
}

// eachGroup calls f with each group of a file. It stops at the first group that is not complete,
// or that belongs to an earlier use of the file.
func eachGroup(b []byte, directoryID wire.UUID, f func(h format.WALHeader, entries []byte) error) error {
	number := uint64(0)
	for index := uint64(0); len(b) > 0; index++ {
		h, ok := parseHeader(b, directoryID)
		if !ok || h.Index != index || index > 0 && h.File != number {
			return nil
		}
		number = h.File
		if err := f(h, b[headerSize:h.Length]); err != nil {
			return err
		}
		b = b[min(roundUp(h.Length), len(b)):]
	}
	return nil
}

func readFile(fsys vfs.FS, name string, buf []byte, limit int64) ([]byte, error) {
	f, err := fsys.Open(name)
	if err != nil {
		return buf, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return buf, err
	}
	if size > maxFileSize {
		return buf, fmt.Errorf("%s has %d bytes, more than a file of the write-ahead log can have", name, size)
	}
	size = min(size, limit)
	if int64(cap(buf)) < size {
		buf = make([]byte, size)
	}
	buf = buf[:size]
	if n, err := f.ReadAt(buf, 0); int64(n) < size {
		return buf, fmt.Errorf("read %s: %w", name, err)
	}
	return buf, nil
}
