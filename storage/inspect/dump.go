package inspect

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// DumpOptions says what [Source.Dump] shows.
type DumpOptions struct {
	// From is the offset from which on batches and index entries are shown. Segments that end
	// before it are left out.
	From wire.Offset
	// Count is how many batches or entries of each file are shown at most; 0: all.
	Count int
	// Records means that each batch is followed by its records.
	Records bool
}

// Dump calls the function show with everything that the files of the source have, file by file. A
// [File] comes before the items of each file. What cannot be read or parsed is shown as [Invalid],
// and Dump goes on. An item is valid only during the call. If show returns an error, Dump returns
// it at once.
func (s *Source) Dump(o DumpOptions, show func(Item) error) error {
	d := &dumper{fsys: s.fsys, options: o, show: show, source: s}
	if s.isFile {
		d.dumpFile(s.path)
		return d.err
	}
	partitions := []string{s.partition}
	if s.partition == "" {
		d.dumpFiles(s.directory.path)
		var err error
		if partitions, err = s.directory.partitions(); err != nil {
			return err
		}
	}
	for _, name := range partitions {
		d.dumpFiles(s.partitionPath(name))
	}
	return d.err
}

// dumper is a running dump.
type dumper struct {
	fsys    vfs.FS
	source  *Source
	options DumpOptions
	show    func(Item) error
	shown   int   // batches or entries of the current file
	err     error // the first error of show, after which nothing is shown any more
}

// emit shows an item.
func (d *dumper) emit(item Item) {
	if d.err == nil {
		d.err = d.show(item)
	}
}

// countIfShown reports whether a batch or an entry is shown, and counts it if it is. It is not
// shown if its last offset is below DumpOptions.From, or if enough items of the file were shown.
func (d *dumper) countIfShown(last wire.Offset) bool {
	if last < d.options.From || d.isDone() {
		return false
	}
	d.shown++
	return true
}

// isDone reports whether no more items of the current file are shown.
func (d *dumper) isDone() bool {
	return d.err != nil || d.options.Count > 0 && d.shown >= d.options.Count
}

// dumpFiles shows the files of known kinds in a directory, except those that the next start
// removes.
func (d *dumper) dumpFiles(dir string) {
	names, err := d.fsys.List(dir)
	if err != nil {
		d.emit(&File{Path: dir, Kind: "directory"})
		d.emit(&Invalid{Reason: errorWithoutPath(err).Error()})
		return
	}
	files, err := listPartition(d.fsys, dir)
	if err != nil {
		return // unlikely, since the directory was listed a moment ago
	}
	slices.SortStableFunc(names, compareFiles)
	for _, name := range names {
		base, suffix, isSegmentFile := segment.ParseName(name)
		if kindOfFile(name) == fileUnknown || strings.HasSuffix(name, format.DeletedSuffix) || strings.HasSuffix(name, format.CleanedSuffix) {
			continue
		}
		if isSegmentFile && suffix != format.SnapshotSuffix && d.endsBefore(files.segments, base) {
			continue
		}
		d.dumpFile(dir + "/" + name)
	}
}

// compareFiles orders the files of a partition: segment by segment, each before its indexes, and
// then the files that belong to no segment.
func compareFiles(a, b string) int {
	baseA, suffixA, isA := segment.ParseName(a)
	baseB, suffixB, isB := segment.ParseName(b)
	switch {
	case !isA || !isB:
		return strings.Compare(a, b) // digits come before letters
	case baseA != baseB:
		return cmp.Compare(baseA, baseB)
	case suffixA == logSuffix:
		return -1
	case suffixB == logSuffix:
		return 1
	}
	return strings.Compare(suffixA, suffixB)
}

// endsBefore reports whether a segment ends before DumpOptions.From, because the next one begins
// there or earlier.
func (d *dumper) endsBefore(segments []wire.Offset, base wire.Offset) bool {
	for _, next := range segments {
		if next > base {
			return next <= d.options.From
		}
	}
	return false
}

// dumpFile shows one file.
func (d *dumper) dumpFile(path string) {
	if d.err != nil {
		return
	}
	name := filepath.Base(path)
	kind := kindOfFile(name)
	d.shown = 0
	d.emit(&File{Path: path, Kind: string(kind)})
	base, _, _ := segment.ParseName(name)
	var err error
	switch kind {
	case fileSegment:
		err = d.dumpSegment(path, base)
	case fileOffsetIndex:
		err = dumpEntries(d, path, format.OffsetEntrySize, base, decodeOffsetEntry, func(e *OffsetEntry) (Item, wire.Offset) { return e, e.Offset })
	case fileTimeIndex:
		err = dumpEntries(d, path, format.TimeEntrySize, base, decodeTimeEntry, func(e *TimeEntry) (Item, wire.Offset) { return e, e.Offset })
	case fileTxnIndex:
		err = dumpEntries(d, path, format.AbortedEntrySize, base, decodeAborted, func(e *AbortedTransaction) (Item, wire.Offset) { return e, e.Last })
	default:
		err = d.dumpSmallFile(path, kind)
	}
	if err != nil {
		d.emit(&Invalid{Reason: errorWithoutPath(err).Error()})
	}
}

// dumpEntries shows the entries of an index file. The function describe returns an entry as an
// item, with the offset that is compared with DumpOptions.From.
func dumpEntries[E any](d *dumper, path string, size int64, base wire.Offset, decode func([]byte, wire.Offset) E, describe func(*E) (Item, wire.Offset)) error {
	e, err := openEntries(d.fsys, path, size, base, decode)
	if err != nil || e == nil {
		return errors.Join(err, missingFileError(e == nil))
	}
	defer e.r.close()
	for ; !e.isOver && !d.isDone(); e.advance() {
		if item, offset := describe(&e.current); d.countIfShown(offset) {
			d.emit(item)
		}
	}
	if d.isDone() {
		return nil
	}
	return errors.Join(e.r.err, e.checkSize())
}

// missingFileError returns an error if isMissing is true, and otherwise nil.
func missingFileError(isMissing bool) error {
	if isMissing {
		return errors.New("the file does not exist any more")
	}
	return nil
}

// dumpSmallFile shows a file that is read as a whole.
func (d *dumper) dumpSmallFile(path string, kind fileKind) error {
	b, err := vfs.ReadFile(d.fsys, path, maxSmallFileBytes)
	if err != nil {
		return err
	}
	switch kind {
	case fileSnapshot:
		return emitAll(d, b, parseSnapshot, func(p *Producer) Item { return p })
	case fileEpochs:
		return emitAll(d, b, parseEpochs, func(e *format.EpochStart) Item { return (*EpochStart)(e) })
	case fileCheckpoint:
		return emitAll(d, b, parseLogOffsets, func(o *format.LogOffset) Item { return (*LogOffset)(o) })
	case fileOwner:
		owner, err := parseOwner(b)
		if err == nil {
			d.emit(&owner)
		}
		return err
	}
	for line := range strings.Lines(string(b)) {
		if d.isDone() {
			break
		}
		d.shown++
		d.emit(&Note{strings.TrimSuffix(line, "\n")})
	}
	return nil
}

// emitAll shows the elements of a list that a file has.
func emitAll[E any](d *dumper, b []byte, parse func([]byte) ([]E, error), item func(*E) Item) error {
	list, err := parse(b)
	if err != nil {
		return fmt.Errorf("the file is corrupt: %w", err)
	}
	for i := range list {
		if d.isDone() {
			break
		}
		d.shown++
		d.emit(item(&list[i]))
	}
	return nil
}
