package segment

import (
	"errors"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// Writer adds batches to the end of a segment, and entries for them to its indexes. The zero Writer
// is closed. A segment has one writer at a time, which is used by one goroutine at a time.
//
// Readers see new batches only after Publish. Between Append and Publish, the caller updates the
// other data that readers need with these batches, for example the list of aborted transactions
// ([Segment.AddAborted]).
type Writer struct {
	segment *Segment
	file    *File // nil: the writer is closed
	// size and end are what segment.size and segment.end will be after Publish.
	size int64
	end  wire.Offset
}

// Create creates the .log file of a new segment, and returns a writer for it.
func (s *Segment) Create() (Writer, error) {
	f, err := s.logFile.acquire(s.dir.Files, s.LogName, true)
	if err != nil {
		return Writer{}, err
	}
	s.startIndexes()
	return Writer{segment: s, file: f, end: s.Base}, nil
}

// OpenWriter returns a writer for a segment that has a .log file. Before the first append, the
// caller calls PrepareAppend.
func (s *Segment) OpenWriter() (Writer, error) {
	f, err := s.OpenLog()
	if err != nil {
		return Writer{}, err
	}
	return Writer{s, f, s.size.Load(), s.End()}, nil
}

// startIndexes begins the indexes of a segment without a batch.
func (s *Segment) startIndexes() {
	x := &s.index
	x.mu.Lock()
	x.mu.inMemory, x.mu.maxTimestamp, x.mu.maxTimestampAt = true, wire.NoTimestamp, s.Base
	x.mu.Unlock()
	s.txns.mu.Lock()
	s.txns.mu.loaded, s.txns.mu.isPinned = true, true
	s.txns.mu.Unlock()
}

// PrepareAppend loads the indexes of a segment that existed when the log was opened, or that was
// cut. An append needs them.
func (s *Segment) PrepareAppend() error {
	s.pinAborted(true)
	// If the index of aborted transactions is lost, loadAborted reads the log to rebuild it. That
	// is done now, because it takes longer once the segment has grown.
	if err := s.loadAborted(); err != nil && !errors.Is(err, ErrCorrupt) {
		return err
	}
	if err := s.moveIndexToMemory(); err != nil {
		return err
	}
	if _, _, err := s.NewestTimestamp(); err != nil {
		return err
	}
	size := s.size.Load()
	last, err := s.floorPosition(size)
	if err != nil {
		return err
	}
	s.index.mu.Lock()
	defer s.index.mu.Unlock()
	s.index.mu.bytesSinceEntry = size - int64(last.position)
	return nil
}

// IsPrepared reports whether PrepareAppend need not be called.
func (s *Segment) IsPrepared() bool {
	x := &s.index
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.mu.inMemory && x.mu.maxTimestamp != unread
}

// Append writes whole batches with one system call. Their offsets must follow those of the batches
// before them. The offset index gets an entry after each `interval` bytes. If the write fails,
// Append changes nothing but the file: see Undo.
func (w *Writer) Append(batches []byte, interval int64) error {
	if _, err := w.file.WriteAt(batches, w.size); err != nil {
		return err
	}
	x := &w.segment.index
	x.mu.Lock()
	defer x.mu.Unlock()
	for rest := batches; len(rest) > 0; {
		h := batch.Header(rest)
		h, rest = h[:h.Size()], rest[h.Size():]
		x.addRecentLocked(offsetEntry{w.segment.relative(h.BaseOffset()), int32(w.size)})
		x.mu.add(w.segment.Base, h, w.size, interval)
		w.size += int64(len(h))
		w.end = h.NextOffset()
	}
	return nil
}

// Undo cuts off the bytes that a failed append has left in the file. It does not rely on the number
// that the write returned: [os.File.WriteAt] returns 0 even if the disk became full after some of
// the bytes. If these stayed in the file, the next start after a clean stop would treat them as
// records.
func (w *Writer) Undo() error { return w.file.Truncate(w.size) }

// Publish lets readers see the batches that were appended. It stores the end before the size. So a
// reader that sees the new size also sees the new end.
func (w *Writer) Publish() {
	w.segment.end.Store(int64(w.end))
	w.segment.size.Store(w.size)
}

// ReadAt reads from the .log file.
func (w *Writer) ReadAt(b []byte, position int64) (int, error) {
	return w.file.ReadAt(b, position)
}

// Sync makes all batches durable that were appended.
func (w *Writer) Sync() error { return w.file.Sync() }

// IsOpen reports whether the writer has the file open.
func (w *Writer) IsOpen() bool { return w.file != nil }

// AcquireFile returns the open .log file for another user, who releases it. nil: the writer is
// closed.
func (w *Writer) AcquireFile() *File {
	if w.file == nil || !w.file.Acquire() {
		return nil
	}
	return w.file
}

// Close releases the file. It does nothing if the writer is closed.
func (w *Writer) Close() {
	if w.file != nil {
		w.file.Release()
		*w = Writer{}
	}
}
