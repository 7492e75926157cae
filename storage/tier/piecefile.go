package tier

import (
	"bytes"
	"fmt"
	"math"
	"sort"

	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// markBytes is the distance between two marks, unless a batch is longer.
const markBytes = 8 << 10

// mark is a place between two batches.
type mark struct {
	position int64
	offset   wire.Offset // past the batches before it
}

// pieceFile has the batches of a piece. Its users count as those of its file.
type pieceFile struct {
	*segment.File
	marks      []mark // the first is at the beginning, and the last at the end
	isInMemory bool
}

// findMarks returns the marks for the batches of a piece.
func findMarks(own bucket.Piece, batches []byte) ([]mark, error) {
	marks, at := []mark{{0, own.From}}, mark{0, own.From}
	for rest := batches; len(rest) > 0; {
		h, after, err := batch.Next(rest)
		if err != nil || h.NextOffset() <= at.offset {
			break
		}
		if at, rest = (mark{at.position + int64(len(h)), h.NextOffset()}), after; at.position-marks[len(marks)-1].position >= markBytes || len(rest) == 0 {
			marks = append(marks, at)
		}
	}
	if at != (mark{int64(len(batches)), own.To}) {
		return nil, fmt.Errorf("%s: %w: the batch after offset %d is wrong", own.Name(), bucket.ErrDamaged, at.offset)
	}
	return marks, nil
}

// writeUnnamed returns a file that has b, and whose room is free again when it is closed.
func writeUnnamed(fsys vfs.FS, name string, b []byte) (*segment.File, error) {
	f, err := fsys.Create(name)
	if err != nil {
		return nil, err
	}
	if err = fsys.Remove(name); err == nil {
		_, err = f.WriteAt(b, 0)
	}
	if err != nil {
		f.Close()
		return nil, err
	}
	return segment.NewFile(f), nil
}

// walk passes the batches between mark i and the next to visit, until that returns false. It returns the place before that batch.
func (f *pieceFile) walk(i int, visit func(h batch.Header, position int64) bool) (mark, error) {
	at := f.marks[i]
	if i == len(f.marks)-1 {
		return at, nil
	}
	begin, end := at.position, f.marks[i+1].position
	window := make([]byte, min(end-begin, markBytes+batch.HeaderSize))
	if _, err := f.ReadAt(window, begin); err != nil {
		return at, err
	}
	for at.position < end {
		h, err := batch.ParseHead(window[min(at.position-begin, int64(len(window))):])
		if err != nil {
			return at, fmt.Errorf("the cache has no batch after offset %d: %w", at.offset, err)
		}
		if !visit(h, at.position) {
			break
		}
		at = mark{at.position + int64(h.Size()), h.NextOffset()}
	}
	return at, nil
}

// cut returns the last place that is neither past an offset nor past a position.
func (f *pieceFile) cut(offset wire.Offset, position int64) (mark, error) {
	i := max(0, sort.Search(len(f.marks), func(i int) bool { return f.marks[i].offset > offset || f.marks[i].position > position })-1)
	if f.marks[i].offset == offset {
		return f.marks[i], nil
	}
	return f.walk(i, func(h batch.Header, at int64) bool { return h.NextOffset() <= offset && at+int64(h.Size()) <= position })
}

// read is [segment.Segment.Read] for the batches of the piece below the offset end. The range uses the caller's count of the file.
func (f *pieceFile) read(from, upTo, end wire.Offset, maxBytes int, minOneBatch bool) (segment.Range, error) {
	first, err := f.cut(from, math.MaxInt64)
	if err != nil {
		return segment.Range{}, err
	}
	last, err := f.cut(min(upTo, end), first.position+int64(min(max(maxBytes, 0), math.MaxInt32)))
	if err != nil || last.position > first.position {
		return segment.Range{File: f.File, Position: first.position, Size: last.position - first.position, HasBatch: true, End: last.offset}, err
	}
	h := make(batch.Header, batch.HeaderSize)
	switch _, err := f.ReadAt(h, first.position); {
	case err != nil:
		return segment.Range{}, err
	case h.BaseOffset() >= end:
		return segment.Range{End: end}, nil
	case !minOneBatch || h.NextOffset() > min(upTo, end):
		return segment.Range{HasBatch: true}, nil
	}
	return segment.Range{File: f.File, Position: first.position, Size: int64(h.Size()), HasBatch: true, End: h.NextOffset()}, nil
}

// eachBatch passes the batches that end in (from, end] to visit, until that returns false.
func (f *pieceFile) eachBatch(from, end wire.Offset, visit func(h batch.Header, position int64) bool) (err error) {
	goesOn := true
	for i := max(0, sort.Search(len(f.marks), func(i int) bool { return f.marks[i].offset > from })-1); i < len(f.marks) && goesOn && err == nil; i++ {
		_, err = f.walk(i, func(h batch.Header, position int64) bool {
			goesOn = h.NextOffset() <= from || h.NextOffset() <= end && visit(h, position)
			return goesOn
		})
	}
	return err
}

// memoryFile is a file that can only be read.
type memoryFile struct {
	vfs.File // nil
	content  *bytes.Reader
}

func (f memoryFile) ReadAt(b []byte, position int64) (int, error) {
	return f.content.ReadAt(b, position)
}
func (memoryFile) Close() error { return nil }

func inMemory(b []byte) *segment.File {
	return segment.NewFile(memoryFile{content: bytes.NewReader(bytes.Clone(b))})
}
