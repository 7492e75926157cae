package segment

import (
	"errors"
	"fmt"
	"slices"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// CleanedSuffix is added to the names of a replacement's files.
const CleanedSuffix = format.CleanedSuffix

// Replacement is a segment that is written to take the place of others. Its files have the suffix
// .cleaned, and no reader sees it.
type Replacement struct {
	// OnWrite is called after each portion was written to the disk, with the size of the portion in
	// bytes. The call may wait. If it returns an error, the method of the Replacement that wrote
	// the portion returns that error too. nil: nothing is called.
	OnWrite func(bytes int) error

	w        Writer
	out      *bufferedFile // the file of w
	interval int64         // bytes between two index entries
}

// NewReplacement creates the .log file of a replacement that starts at the offset `base`. The
// caller calls Finish or Discard.
func (d *Dir) NewReplacement(base wire.Offset, interval int64) (*Replacement, error) {
	s := New(d, base)
	f, err := d.FS.Create(s.LogName + CleanedSuffix)
	if err != nil {
		return nil, fmt.Errorf("create a segment: %w", err)
	}
	s.startIndexes()
	out := &bufferedFile{File: f}
	r := &Replacement{w: Writer{segment: s, file: &File{File: out, Descriptor: -1}, end: base}, out: out, interval: interval}
	out.onWrite = func(bytes int) error {
		if r.OnWrite == nil {
			return nil
		}
		return r.OnWrite(bytes)
	}
	return r, nil
}

// Add appends whole batches.
func (r *Replacement) Add(batches []byte) error { return r.w.Append(batches, r.interval) }

// Size returns how many bytes of batches were added.
func (r *Replacement) Size() int64 { return r.w.size }

// Segment returns the new segment. It is complete after Finish.
func (r *Replacement) Segment() *Segment { return r.w.segment }

// WrittenSegment returns a segment that has the batches which were added so far. The parameter end
// is the offset at which the replacement will end. The caller calls RetireFiles when it has read
// the batches.
func (r *Replacement) WrittenSegment(end wire.Offset) (*Segment, error) {
	if err := r.out.Sync(); err != nil {
		return nil, err
	}
	s := New(r.w.segment.dir, r.w.segment.Base)
	s.LogName += CleanedSuffix
	s.size.Store(r.w.size)
	s.end.Store(int64(end))
	return s, nil
}

// Finish makes the files of the segment durable. The parameter end is the offset at which the next
// segment starts, and aborted has the aborted transactions that the segment still needs.
func (r *Replacement) Finish(end wire.Offset, aborted []format.AbortedEntry) error {
	s := r.w.segment
	if err := r.out.Sync(); err != nil {
		return err
	}
	s.CompleteIndex()
	entries := r.w.Mark().entries
	offsets, times := entries.encode(0, 0)
	if err := r.writeFile(IndexSuffix, offsets); err != nil {
		return err
	}
	if err := r.writeFile(TimeIndexSuffix, times); err != nil {
		return err
	}
	if len(aborted) > 0 {
		if err := r.writeFile(TxnIndexSuffix, encodeAborted(nil, aborted)); err != nil {
			return err
		}
		if err := s.writeAbortedSum(aborted, CleanedSuffix); err != nil {
			return err
		}
	}
	r.w.end = end
	r.w.Publish()
	s.index.mu.Lock()
	s.index.useFilesLocked(len(entries.offsets), len(entries.times))
	s.index.mu.Unlock()
	s.txns.mu.Lock()
	s.txns.mu.entries, s.txns.mu.written = aborted, len(aborted)
	s.txns.mu.Unlock()
	s.pinAborted(false)
	return r.out.Close()
}

// writeFile writes one of the segment's index files.
func (r *Replacement) writeFile(suffix string, content []byte) error {
	f, err := r.w.segment.dir.FS.Create(r.w.segment.Path + suffix + CleanedSuffix)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(content, 0)
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

// Discard removes the files, because the segment will not replace any.
func (r *Replacement) Discard() {
	dir := r.w.segment.dir
	for _, suffix := range Suffixes {
		_ = dir.FS.Remove(r.w.segment.Path + suffix + CleanedSuffix) // if that fails, the next Open removes it
	}
	dir.Files.Free(r.out.File)
}

// fileBufferBytes is how many bytes a bufferedFile collects before it writes and syncs them. All
// other syncs on the same disk wait for the write, and so do producers. With 4 MiB, one sync in a
// hundred took 12 ms. With 256 KiB, it took 1 ms.
const fileBufferBytes = 256 << 10

// bufferedFile is a file that is written from its start to its end. Each portion is durable before
// the next one is written.
type bufferedFile struct {
	vfs.File
	buffer   []byte // the end of the file, which is not written yet
	position int64  // of buffer
	onWrite  func(bytes int) error
}

// WriteAt adds b to the end of the file. The position must be that end.
func (f *bufferedFile) WriteAt(b []byte, _ int64) (int, error) {
	f.buffer = append(f.buffer, b...)
	if len(f.buffer) < fileBufferBytes {
		return len(b), nil
	}
	return len(b), f.Sync()
}

// Sync makes the whole file durable.
func (f *bufferedFile) Sync() error {
	for portion := range slices.Chunk(f.buffer, fileBufferBytes) {
		if _, err := f.File.WriteAt(portion, f.position); err != nil {
			return err
		}
		if err := f.File.Sync(); err != nil {
			return err
		}
		f.position += int64(len(portion))
		if err := f.onWrite(len(portion)); err != nil {
			return err
		}
	}
	f.buffer = f.buffer[:0]
	return nil
}
