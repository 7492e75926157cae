package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/mutant"
)

// newReplacement begins a segment that starts at the offset `base`.
func (l *Log) newReplacement(base wire.Offset) (*segment.Replacement, error) {
	return l.segmentDir.NewReplacement(base, int64(l.Options().IndexInterval))
}

// errSegmentsChanged means that a new segment cannot replace the old ones any more. While it was
// written, the log was cut, or one of the old segments was deleted.
var errSegmentsChanged = errors.New("the segments have changed meanwhile")

// whileUncut calls f while it holds syncing. It returns errSegmentsChanged instead if the log was
// cut since l.mu.truncations had the value `cuts`.
func (l *Log) whileUncut(cuts uint64, f func() error) error {
	l.syncing.Lock()
	defer l.syncing.Unlock()
	l.mu.Lock()
	err := l.checkOpenLocked()
	if err == nil && l.mu.truncations != cuts {
		err = errSegmentsChanged
	}
	l.mu.Unlock()
	if err != nil {
		return err
	}
	return f()
}

// replaceSegments puts a finished segment in the place of successive ones, the first of which
// starts at the same offset. It returns errSegmentsChanged if these are not all in the log any
// more, or if the log was cut since l.mu.truncations had the value `cuts`. The caller discards the
// new segment after an error. Before the call, all records of the old segments must be synced, and
// VoidBelow must have made sure that Replay of the write-ahead log does not return them.
func (l *Log) replaceSegments(old []*logSegment, r *segment.Replacement, cuts uint64) error {
	l.syncing.Lock() // no segment is cut or deleted meanwhile
	defer l.syncing.Unlock()
	l.mu.Lock()
	err := l.checkOpenLocked()
	if at := slices.Index(l.currentSegments(), old[0]); err == nil && (l.mu.truncations != cuts || at < 0 || !slices.Equal(l.currentSegments()[at:][:min(len(old), len(l.currentSegments())-at)], old)) {
		err = errSegmentsChanged
	}
	l.mu.Unlock()
	if err != nil {
		return err
	}
	// The old files stay open until the new segment is in the log. Until then, readers may still
	// find the old segments there, and read them.
	var held []*segment.File
	defer func() {
		for _, f := range held {
			f.Release()
		}
	}()
	replaced := make([]*segment.Segment, len(old))
	for i, o := range old {
		files, err := o.Hold()
		held = append(held, files...)
		if err != nil {
			return err
		}
		replaced[i] = o.Segment
	}
	s := r.Segment()
	if err := l.config.FS.Rename(s.LogName+segment.CleanedSuffix, s.LogName+format.SwapSuffix); err != nil {
		return err
	}
	if err := l.swapFiles(replaced, s); err != nil {
		return l.fail(fmt.Errorf("replace %s: %w", s.Path, err)) // the next Open completes it
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if mutant.KeepAbortedEntries.On() { // a mistake that only tests switch on
		var all []format.AbortedEntry
		for _, o := range old {
			entries, _ := o.AbortedEntries()
			all = append(all, entries...)
		}
		s.ReplaceAborted(all)
	}
	segments := l.currentSegments()
	at := slices.Index(segments, old[0])
	l.setSegments(slices.Concat(segments[:at], []*logSegment{{Segment: s, firstBatchMaxTimestamp: unread}}, segments[at+len(old):]))
	l.bytes.Add(s.Size())
	for _, o := range old {
		l.bytes.Add(-o.Size())
		o.replaced.Store(true)
		o.RetireFiles()
	}
	return nil
}

// swapFiles replaces the files of the old segments by those of s. The .log file of s already has
// the suffix .swap.
func (l *Log) swapFiles(old []*segment.Segment, s *segment.Segment) error {
	fsys := l.config.FS
	if err := fsys.SyncDir(l.config.Dir); err != nil {
		return err
	}
	var bases []wire.Offset
	for _, o := range old {
		bases = append(bases, o.Base)
	}
	if err := l.removeReplaced(bases); err != nil {
		return err
	}
	if err := fsys.Rename(s.LogName+format.SwapSuffix, s.LogName); err != nil {
		return err
	}
	for _, suffix := range segment.IndexSuffixes {
		if err := fsys.Rename(s.Path+suffix+segment.CleanedSuffix, s.Path+suffix); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return fsys.SyncDir(l.config.Dir)
}

// removeReplaced removes the files of the segments that a .swap file replaces. The parameter bases
// has the offsets at which these segments start. The first one starts at the same offset as the new
// segment. So two of its files are not removed: the .log file, which the .swap file replaces later,
// and the producer snapshot, which stays valid.
func (l *Log) removeReplaced(bases []wire.Offset) error {
	for i := len(bases) - 1; i >= 0; i-- {
		suffixes := slices.Clone(segment.IndexSuffixes)
		if i > 0 {
			suffixes = append(suffixes, format.SnapshotSuffix, segment.LogSuffix)
		}
		for _, suffix := range suffixes {
			if err := removeIfExists(l.config.FS, segment.Path(l.config.Dir, bases[i])+suffix); err != nil {
				return err
			}
		}
	}
	return nil
}

// completeSwap completes the replacement of segments after a crash, also one that Kafka has begun.
// The parameter names lists the files in the directory. completeSwap returns the names of the files
// that are there afterwards.
//
// A .swap file replaces the segment that starts at the same offset, and all later ones that start
// below the end offset of the .swap file. Kafka may write several new segments at once. It then
// renames their .cleaned files to .swap files one by one, beginning with the highest offset. If a
// .cleaned file is left, Kafka has not finished this. Then the .swap files with higher offsets do
// not count, and the old segments stay.
func (p *opener) completeSwap(names []string) ([]string, error) {
	l := p.log
	if !slices.ContainsFunc(names, func(name string) bool { return strings.HasSuffix(name, format.SwapSuffix) }) {
		return names, nil
	}
	firstCleaned := noOffset
	var swaps, logs []wire.Offset
	for _, name := range names {
		base, suffix, _ := segment.ParseName(name)
		switch suffix {
		case segment.LogSuffix:
			logs = append(logs, base)
		case segment.LogSuffix + format.SwapSuffix:
			swaps = append(swaps, base)
		case segment.LogSuffix + segment.CleanedSuffix:
			if firstCleaned == noOffset {
				firstCleaned = base
			}
		}
	}
	for _, base := range swaps {
		s := segment.New(l.segmentDir, base)
		if firstCleaned != noOffset && firstCleaned <= base {
			continue // the file is removed below
		}
		end, err := s.EndOfFile(s.LogName + format.SwapSuffix)
		if err != nil {
			return nil, fmt.Errorf("complete a compaction: %w", err)
		}
		replaced := []wire.Offset{base}
		for _, o := range logs {
			if o > base && o < end {
				replaced = append(replaced, o)
			}
		}
		if err := l.removeReplaced(replaced); err != nil {
			return nil, err
		}
		if err := l.config.FS.Rename(s.LogName+format.SwapSuffix, s.LogName); err != nil {
			return nil, err
		}
	}
	// What is left are index files of Kafka, and .swap files that do not count.
	names, err := l.config.FS.List(l.config.Dir)
	for _, name := range names {
		if err == nil && strings.HasSuffix(name, format.SwapSuffix) {
			err = l.config.FS.Remove(l.config.Dir + "/" + name)
		}
	}
	if err == nil {
		err = l.config.FS.SyncDir(l.config.Dir)
	}
	return slices.DeleteFunc(names, func(name string) bool { return strings.HasSuffix(name, format.SwapSuffix) }), err
}
