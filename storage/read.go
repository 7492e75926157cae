package storage

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/kraftgo/kraftgo/storage/base/platform"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// Slice is a range of whole batches in the file of one segment. The file stays open until Release.
// The zero Slice is empty. A Slice is for one reader at a time, and must not be copied while it is
// in use.
type Slice struct {
	found    segment.Range
	hasLater bool // later segments have more batches: see Left
	origin   sliceOrigin
}

// Len returns the number of bytes in the range.
func (s *Slice) Len() int { return int(s.found.Size) }

// End returns the offset past the last batch of the slice. It is valid only if [Log.Read] has
// returned the slice, and the slice is not empty. Compaction may have removed records below that
// offset.
func (s *Slice) End() wire.Offset { return s.found.End }

// Left returns what [Log.Read] has left out of this slice. It does not return what is still unread
// in the slice, and does not change when the slice is read. The result `bytes` is the size of the
// batches that Read has left out because of its parameter maxBytes, though they are in the same
// segment and below its parameter upTo. The result `later` means that later segments have more
// batches below upTo.
func (s *Slice) Left() (bytes int64, later bool) { return s.found.OmittedBytes, s.hasLater }

// Part returns the bytes between two positions, which must be those of batches, as a slice of its own. It
// has the End of s. The caller releases both slices.
func (s *Slice) Part(from, to int64) Slice {
	s.found.File.Acquire() // cannot fail, since s uses the file
	return Slice{found: segment.Range{File: s.found.File, Position: s.found.Position + from, Size: to - from, End: s.found.End}, origin: s.origin}
}

// ReadInto copies the start of the range to dst, as many bytes as fit, and returns their number.
func (s *Slice) ReadInto(dst []byte) (int, error) {
	return s.ReadAt(dst[:min(int64(len(dst)), s.found.Size)], 0)
}

// ReadBatch returns a copy of the batch of a slice that has only one, and verifies its checksum. The
// error wraps [ErrCorrupt] if it is damaged.
func (s *Slice) ReadBatch() (batch.Header, error) { return segment.ReadBatch(s, 0, s.found.Size) }

// ReadAt fills b with the bytes of the range from a position on, or returns an error. The parameter
// offset is that position in bytes, and not the offset of a record.
func (s *Slice) ReadAt(b []byte, offset int64) (int, error) {
	if offset+int64(len(b)) > s.found.Size {
		return 0, io.ErrUnexpectedEOF
	}
	if len(b) == 0 { // an empty Slice has no file
		return 0, nil
	}
	vfs.AwaitTurn(s.found.File.File, s.found.Position+offset, int64(len(b)))
	n, err := s.found.File.ReadAt(b, s.found.Position+offset)
	if n == len(b) {
		return n, nil
	}
	return n, s.readError(err)
}

// readError returns the error for a range that could not be read completely. If the read itself
// returned no error, a truncation has cut off a part of the range.
func (s *Slice) readError(err error) error {
	if err == nil || err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	return fmt.Errorf("read batches at position %d: %w", s.found.Position, err)
}

var copyBuffers = sync.Pool{New: func() any { b := make([]byte, 128<<10); return &b }}

// WriteTo writes the whole range to w through a buffer. It is for encrypted connections, which
// cannot use SendTo.
func (s *Slice) WriteTo(w io.Writer) (int64, error) {
	return s.copyTo(func(b []byte) error {
		_, err := w.Write(b)
		return err
	})
}

func (s *Slice) copyTo(write func([]byte) error) (done int64, err error) {
	pooled := copyBuffers.Get().(*[]byte)
	defer copyBuffers.Put(pooled)
	for done < s.found.Size {
		b := (*pooled)[:min(int64(len(*pooled)), s.found.Size-done)]
		if _, err := s.ReadAt(b, done); err != nil {
			return done, err
		}
		if err := write(b); err != nil {
			return done, err
		}
		done += int64(len(b))
	}
	return done, nil
}

// SendTo writes the whole range to a socket, and returns the number of bytes that were sent. The
// kernel sends the bytes from the page cache, without a copy (sendfile). Files without a
// descriptor, like those of vfs.Mem, are copied through a buffer. No other goroutine may write to
// the socket meanwhile.
func (s *Slice) SendTo(conn syscall.RawConn) (done int64, err error) {
	if s.found.Size == 0 {
		return 0, nil
	}
	// The sendfile of macOS does not advance the offset, and no test could run it.
	if s.found.File.Descriptor < 0 || !platform.IsLinux {
		return s.copyTo(func(b []byte) error { return writeSocket(conn, b) })
	}
	offset := s.found.Position
	vfs.AwaitTurn(s.found.File.File, offset, s.found.Size)
	var sendErr error
	err = conn.Write(func(fd uintptr) bool {
		for done < s.found.Size {
			n, err := unix.Sendfile(int(fd), s.found.File.Descriptor, &offset, int(min(s.found.Size-done, 1<<30)))
			done += int64(max(n, 0))
			switch {
			case err == unix.EAGAIN:
				return false
			case err == unix.EINTR:
			case err != nil:
				sendErr = fmt.Errorf("sendfile: %w", err)
				return true
			case n == 0:
				sendErr = s.readError(nil)
				return true
			}
		}
		return true
	})
	return done, errors.Join(err, sendErr)
}

func writeSocket(conn syscall.RawConn, b []byte) error {
	var sendErr error
	err := conn.Write(func(fd uintptr) bool {
		for len(b) > 0 {
			n, err := unix.Write(int(fd), b)
			switch {
			case err == unix.EAGAIN:
				return false
			case err == unix.EINTR:
			case err != nil:
				sendErr = err
				return true
			default:
				b = b[n:]
			}
		}
		return true
	})
	return errors.Join(err, sendErr)
}

// Release releases the file, and leaves the slice empty. Further calls do nothing.
func (s *Slice) Release() {
	if s.found.File != nil {
		s.found.File.Release()
		s.found.File, s.found.Size = nil, 0
	}
}

// Read returns whole batches, starting with the one that has the offset `from`. If compaction has
// removed that batch, Read starts with the next one. It returns as many batches as fit into
// maxBytes, all of them below upTo and in one segment. If minOneBatch is set, it returns the first
// batch even if that is larger than maxBytes. The slice is empty if there is no such batch, for
// example if `from` is End. Without minOneBatch, it is also empty while readers hold too many
// files. The caller releases the slice.
//
// An offset below Start or above End is refused with OFFSET_OUT_OF_RANGE, and one in the tier with
// OFFSET_MOVED_TO_TIERED_STORAGE.
func (l *Log) Read(from wire.Offset, maxBytes int, upTo wire.Offset, minOneBatch bool) (Slice, wire.ErrorCode, error) {
	end := l.End()
	if from < l.LocalStart() || from > end {
		return Slice{}, l.Tiers().whyAbsent(from), nil
	}
	upTo = min(upTo, end)
	if from >= upTo || !minOneBatch && (maxBytes <= 0 || l.config.Files.IsCrowded()) {
		return Slice{}, wire.ErrNone, nil
	}
	if l.fault.Load() != nil {
		return Slice{}, wire.ErrNone, fmt.Errorf("%w: %w", ErrClosed, l.Err())
	}
	current := l.segments.Load()
	segments := l.currentSegments()
	if from < l.LocalStart() { // the segments are those after a deletion, and the loop would skip records
		return Slice{}, l.Tiers().whyAbsent(from), nil
	}
	for i := max(findSegment(segments, from), 0); i < len(segments); i++ {
		s := segments[i]
		if s.Base >= upTo {
			break
		}
		r, err := s.Read(from, maxBytes, upTo, minOneBatch)
		if err == nil && !r.HasBatch && from < s.End() {
			err = l.checkNoHole(segments, i)
		}
		if err == nil && !r.HasBatch && l.segments.Load() != current { // a refill may have put the batch behind s
			return l.Read(from, maxBytes, upTo, minOneBatch)
		}
		if err != nil {
			switch {
			case s.replaced.Load():
				return l.Read(from, maxBytes, upTo, minOneBatch)
			case s.deleted.Load():
				return Slice{}, l.Tiers().whyAbsent(from), nil // the segment was deleted meanwhile
			}
			// The whole directory was moved or removed. That does not mean that the offset is out
			// of range: another directory or broker has the records.
			if errors.Is(err, fs.ErrNotExist) {
				err = fmt.Errorf("%w: %w", ErrClosed, err)
			}
			return Slice{}, wire.ErrNone, fmt.Errorf("read %s from offset %d: %w", l.config.Dir, from, err)
		}
		// If the segment has the batch, but the batch does not fit, the slice is empty.
		if r.Size > 0 || r.HasBatch {
			l.readAhead(r)
			return Slice{r, i+1 < len(segments) && segments[i+1].Base < upTo, sliceOrigin{l, s, from}}, wire.ErrNone, nil
		}
	}
	return Slice{}, wire.ErrNone, nil
}

// whyAbsent returns the code for an offset that the log's files do not have.
func (v Tiers) whyAbsent(o wire.Offset) wire.ErrorCode {
	l := v.log
	if t := l.tier.Load(); t != nil && o >= t.Start && o < t.End {
		return wire.ErrOffsetMovedToTieredStorage
	}
	return wire.ErrOffsetOutOfRange
}

// ReadCommitted is [Log.Read] for a read_committed consumer: it also returns the aborted
// transactions that have records in the slice. upTo must not be above the last stable offset.
func (l *Log) ReadCommitted(from wire.Offset, maxBytes int, upTo wire.Offset, minOneBatch bool) (Slice, []segment.AbortedTransaction, wire.ErrorCode, error) {
	for {
		segments := l.segments.Load()
		slice, code, err := l.Read(from, maxBytes, upTo, minOneBatch)
		if slice.Len() == 0 {
			return slice, nil, code, err
		}
		aborted, err := l.AbortedTransactions(from, slice.End())
		isCurrent := l.segments.Load() == segments
		if isCurrent && err == nil {
			return slice, aborted, wire.ErrNone, nil
		}
		if slice.Release(); isCurrent {
			return Slice{}, nil, wire.ErrNone, err
		}
	}
}

// AbortedTransactions returns the aborted transactions that have records in [from, upTo) now. A
// cleaning removes these records together with their entries. So the result may not fit a slice
// that was read earlier, and [Log.ReadCommitted] returns both.
func (l *Log) AbortedTransactions(from, upTo wire.Offset) ([]segment.AbortedTransaction, error) {
	segments := l.currentSegments()
	var list []segment.AbortedTransaction
	for i := max(findSegment(segments, from), 0); i < len(segments); i++ {
		var done bool
		var err error
		s := segments[i]
		if list, done, err = s.CollectAborted(from, upTo, list); err == nil && !done {
			err = l.checkOnlyHole(segments, i) // the lost file may have had an abort marker
		}
		if err != nil {
			return nil, fmt.Errorf("aborted transactions of %s: %w", l.config.Dir, err)
		}
		if done {
			break
		}
	}
	return list, nil
}
