package segment

import (
	"container/list"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sort"
	"sync"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// AbortedTransaction is a transaction whose records a read_committed consumer must drop.
type AbortedTransaction struct {
	ProducerID  wire.ProducerID
	FirstOffset wire.Offset
}

// txnIndex is the list of the aborted transactions whose marker is in one segment, ascending by
// Last. It is read from the segment's .txnindex file when it is needed, and [abortedCache] may
// free it again. The first flush of an entry creates that file.
type txnIndex struct {
	slot fileSlot

	// The lock of the abortedCache guards these two. cached is nil if the cache lacks the list.
	cached      *list.Element
	cachedBytes int

	// mu is held while the entries are read from the file, or rebuilt from the log. It is not held
	// while FlushAborted writes the file. Otherwise readers of aborted transactions, and appends of
	// abort markers, would wait for the disk.
	mu struct {
		sync.Mutex
		loaded      bool
		entries     []format.AbortedEntry
		written     int  // how many of the entries are in the file already
		fileIsStale bool // the file may also have entries that are not in the list
		// isPinned keeps the entries in memory: the segment gets appends, or its file is about to go.
		isPinned bool
	}
}

// loadAborted reads or rebuilds the aborted transactions, unless they are in memory.
func (s *Segment) loadAborted() error {
	s.txns.mu.Lock()
	defer s.txns.mu.Unlock()
	return s.loadAbortedLocked()
}

// pinAborted sets whether the aborted transactions must stay in memory once they are loaded.
func (s *Segment) pinAborted(isPinned bool) {
	s.txns.mu.Lock()
	defer s.txns.mu.Unlock()
	s.txns.mu.isPinned = isPinned
	s.dir.Files.aborted.touch(&s.txns)
}

// AbortedEntries returns a copy of the entries.
func (s *Segment) AbortedEntries() ([]format.AbortedEntry, error) {
	s.txns.mu.Lock()
	defer s.txns.mu.Unlock()
	err := s.loadAbortedLocked()
	return slices.Clone(s.txns.mu.entries), err
}

// ReplaceAborted replaces all entries. The next flush writes the whole file again.
func (s *Segment) ReplaceAborted(entries []format.AbortedEntry) {
	s.txns.mu.Lock()
	defer s.txns.mu.Unlock()
	s.txns.mu.loaded, s.txns.mu.entries, s.txns.mu.written, s.txns.mu.fileIsStale = true, entries, 0, true
}

// loadAbortedLocked reads the entries from the file, unless they are loaded. If the file is damaged
// or lost, loadAbortedLocked rebuilds the entries from the log: if some were missing, consumers
// would get the records of aborted transactions.
func (s *Segment) loadAbortedLocked() error {
	defer s.dir.Files.aborted.touch(&s.txns)
	if s.txns.mu.loaded {
		return nil
	}
	entries, exists, isValid, err := s.readAbortedFile()
	if err != nil && !errors.Is(err, vfs.ErrTooLarge) {
		return err
	}
	if isValid && !exists {
		if isValid, err = s.hasIndexFile(); err != nil {
			return err
		}
	}
	written := len(entries)
	if !isValid {
		if entries, err = s.dir.FindAborted(s); err != nil {
			return fmt.Errorf("rebuild %s%s, which is corrupt or lost: %w", s.Path, TxnIndexSuffix, err)
		}
		written, s.txns.mu.fileIsStale = 0, exists
	}
	s.txns.mu.entries, s.txns.mu.written, s.txns.mu.loaded = entries, written, true
	return nil
}

// ReadAborted reads the entries of the file, also if they are in memory. isValid is false if the
// file is damaged. A missing file is valid.
func (s *Segment) ReadAborted() (entries []format.AbortedEntry, exists, isValid bool, err error) {
	entries, exists, isValid, err = s.readAbortedFile()
	if IsDamage(err) || errors.Is(err, vfs.ErrTooLarge) {
		return nil, true, false, nil
	}
	return entries, exists, isValid, err
}

// hasIndexFile reports whether the segment has its .index file. This shows what it means if there
// is no .txnindex file. If the .index file exists, there are no aborted transactions. If it does
// not exist, the .txnindex file may be lost: an operator may have removed all index files to have
// them rebuilt, as is usual with Kafka. So the entries are rebuilt. A segment that is too short for
// an index entry has no .index file either. For such a segment the rebuild is needless, but quick.
func (s *Segment) hasIndexFile() (bool, error) {
	f, err := s.index.offsetFile.acquire(s.dir.Files, s.Path+IndexSuffix, false)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	f.Release()
	return true, nil
}

// decodeAborted returns the entries of a .txnindex file. isValid is false if the file is damaged.
func decodeAborted(b []byte, base wire.Offset) (entries []format.AbortedEntry, isValid bool) {
	for last := base - 1; len(b) >= format.AbortedEntrySize; b = b[format.AbortedEntrySize:] {
		version, e := format.ParseAbortedEntry(b)
		if version != 0 || e.First > e.Last || e.Last <= last {
			return nil, false
		}
		last = e.Last
		entries = append(entries, e)
	}
	return entries, len(b) == 0
}

// AddAborted adds an aborted transaction whose marker was appended to the segment. Only the next
// flush writes it to the file.
func (s *Segment) AddAborted(e format.AbortedEntry) error {
	s.txns.mu.Lock()
	defer s.txns.mu.Unlock()
	if err := s.loadAbortedLocked(); err != nil {
		return err
	}
	s.txns.mu.entries = append(s.txns.mu.entries, e)
	return nil
}

// CutAborted removes the entries whose marker is at or past the offset o.
func (s *Segment) CutAborted(o wire.Offset) error {
	s.txns.mu.Lock()
	defer s.txns.mu.Unlock()
	isCut := func(e format.AbortedEntry) bool { return e.Last >= o }
	if o <= s.Base {
		s.txns.mu.loaded, s.txns.mu.entries, s.txns.mu.written, s.txns.mu.fileIsStale = true, nil, 0, true
		return nil
	}
	if err := s.loadAbortedLocked(); err != nil {
		// ErrCorrupt means that the entries could not be rebuilt, because the log is damaged too.
		// So no entries are in memory, and there is nothing to remove. Until the damage is cut off,
		// reads of aborted transactions fail.
		if errors.Is(err, ErrCorrupt) {
			return nil
		}
		return err
	}
	s.txns.mu.entries = slices.DeleteFunc(s.txns.mu.entries, isCut)
	s.txns.mu.fileIsStale = s.txns.mu.fileIsStale || s.txns.mu.written > len(s.txns.mu.entries)
	s.txns.mu.written = min(s.txns.mu.written, len(s.txns.mu.entries))
	return nil
}

// CollectAborted appends to list the aborted transactions that have records in [from, upTo). The
// result done means that no later segment has such transactions.
func (s *Segment) CollectAborted(from, upTo wire.Offset, list []AbortedTransaction) (_ []AbortedTransaction, done bool, err error) {
	s.txns.mu.Lock()
	defer s.txns.mu.Unlock()
	if err := s.loadAbortedLocked(); err != nil {
		return list, false, err
	}
	entries := s.txns.mu.entries
	first := sort.Search(len(entries), func(i int) bool { return entries[i].Last >= from })
	for _, e := range entries[first:] {
		if e.First < upTo {
			list = append(list, AbortedTransaction{e.ProducerID, e.First})
		}
		if e.LastStable >= upTo {
			return list, true, nil
		}
	}
	return list, false, nil
}

// FlushIndexes writes all indexes of the segment to their files. If sealed is set, it also frees
// the memory of the offset index and the time index, so no append may run meanwhile.
//
// A missing .txnindex file counts as lost only while the .index file is missing too. So before an
// .index file is created, the aborted transactions are loaded, if necessary from the log, and
// written. If they cannot be loaded because the log is damaged, no index is written, and the next
// start rebuilds them all.
func (s *Segment) FlushIndexes(sealed bool) error {
	x := &s.index
	x.mu.Lock()
	mayCreate := x.mu.inMemory && (sealed || len(x.mu.offsets) > 0)
	x.mu.Unlock()
	if mayCreate {
		err := s.loadAborted()
		if errors.Is(err, ErrCorrupt) {
			return nil
		}
		if err != nil {
			return err
		}
	}
	if err := s.FlushAborted(); err != nil {
		return err
	}
	if err := s.flushIndex(sealed); err != nil {
		return err
	}
	if sealed {
		s.pinAborted(false)
	}
	return nil
}

// FinishIndexes is called for the active segment when the log is closed. It adds the last entry to
// the time index, and writes all indexes. The next start can then use the segment without a look at
// its batches. FinishIndexes does nothing if the index files are complete.
func (s *Segment) FinishIndexes() error {
	if !s.isIndexInMemory() {
		return nil
	}
	if _, _, err := s.NewestTimestamp(); err != nil {
		return err
	}
	s.CompleteIndex()
	return s.FlushIndexes(false)
}

// FlushAborted writes the entries that the file lacks, and makes them durable. Meanwhile appends
// may add entries, which the next flush writes. The caller makes sure that no other flush and no
// cut runs.
func (s *Segment) FlushAborted() error {
	s.txns.mu.Lock()
	isWritten := !s.txns.mu.loaded || (s.txns.mu.written == len(s.txns.mu.entries) && !s.txns.mu.fileIsStale)
	entries, written := s.txns.mu.entries, s.txns.mu.written
	s.txns.mu.Unlock()
	if isWritten {
		return nil
	}
	if err := s.writeAborted(entries, written); err != nil {
		return err
	}
	s.txns.mu.Lock()
	defer s.txns.mu.Unlock()
	s.txns.mu.written, s.txns.mu.fileIsStale = len(entries), false
	return nil
}

// writeAborted makes the file have these entries, durably. The file has the first `written` of them
// already. Without entries there is no file.
func (s *Segment) writeAborted(entries []format.AbortedEntry, written int) error {
	if len(entries) == 0 {
		s.txns.slot.drop(s.dir.Files)
		for _, suffix := range []string{TxnSumSuffix, TxnIndexSuffix} {
			if err := s.dir.FS.Remove(s.Path + suffix); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
		return nil
	}
	if err := s.writeTail(&s.txns.slot, TxnIndexSuffix, encodeAborted(nil, entries[written:]), written*format.AbortedEntrySize, true); err != nil {
		return err
	}
	return s.writeAbortedSum(entries, "")
}

// encodeAborted appends the entries of a .txnindex file to b.
func encodeAborted(b []byte, entries []format.AbortedEntry) []byte {
	for _, e := range entries {
		b = e.AppendTo(b)
	}
	return b
}
