package storage

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// ErrUnpinned means that a [Pin] has ended, or that its log was cut.
var ErrUnpinned = errors.New("the records are not pinned any more")

// maxPinnedSegments bounds the files that a pin keeps open.
const maxPinnedSegments = 16

// Pin lets a reader copy a log as it is now, although the reader is slow. Records that are deleted
// meanwhile stay readable through the pin, and no cleaning passes the last stable offset that the log
// had when it was pinned. One goroutine at a time may read, and any may call Release.
type Pin struct {
	log    *Log
	stable wire.Offset

	mu      sync.Mutex  // a leaf lock
	next    wire.Offset // the end of kept, or where the pin begins
	kept    []keptRange // deleted records, ascending and without a gap
	isEnded bool
	// isDetached says that kept has all records of the pin, since the log is deleted.
	isDetached atomic.Bool
}

// keptRange is the batches of a segment that a pin keeps.
type keptRange struct {
	from        wire.Offset
	slice       Slice
	description logcopy.Description
	// The batch at the offset readTo is at the position readBytes.
	readTo    wire.Offset
	readBytes int64
}

// Pin pins the records from an offset on, in place of an earlier pin. The caller must release the pin soon,
// since it holds space on the disk.
func (s Source) Pin(from, highWatermark wire.Offset) *Pin {
	p := &Pin{log: s.Log, stable: s.Log.LastStableOffset(highWatermark), next: from}
	s.Log.pin.Swap(p).end()
	return p
}

// Release ends the pin.
func (p *Pin) Release() {
	p.log.pin.CompareAndSwap(p, nil)
	p.end()
}

// Detach keeps the pinned records readable although the log is deleted next. Nothing may be appended to the log any more.
// It returns the number of files that the pin holds; false: it would need more than maxFiles, or has ended.
func (p *Pin) Detach(maxFiles int) (files int, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.keepLocked(p.log.End(), maxFiles)
	p.isDetached.Store(true)
	return len(p.kept), !p.isEnded && p.next >= p.log.End()
}

// end makes further reads fail. p may be nil.
func (p *Pin) end() {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := range p.kept {
		p.kept[i].slice.Release()
	}
	p.kept, p.isEnded = nil, true
}

// keepBelow is called before the start of the log rises. p may be nil.
func (p *Pin) keepBelow(start wire.Offset) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.keepLocked(start, maxPinnedSegments)
}

func (p *Pin) keepLocked(below wire.Offset, maxFiles int) {
	for !p.isEnded && p.next < below && len(p.kept) < maxFiles {
		k := keptRange{from: p.next}
		if k.slice, _, _ = (Source{p.log}).Read(p.next, math.MaxInt32, p.log.End(), true, &k.description); k.slice.Len() == 0 {
			return // the reader gets an error for these records
		}
		p.kept, p.next = append(p.kept, k), k.slice.End()
	}
}

// Append is [Source.Append] for the pinned records. It fails if the pin has ended before it returns.
func (p *Pin) Append(b []byte, from wire.Offset, maxBytes int, upTo wire.Offset, d *logcopy.Description) ([]byte, error) {
	out, err := b, error(wire.ErrOffsetOutOfRange)
	if !p.isDetached.Load() {
		out, err = Source{p.log}.Append(b, from, maxBytes, upTo, d)
	}
	p.mu.Lock()
	if p.isEnded || p.log.pin.Load() != p {
		p.mu.Unlock()
		return b, ErrUnpinned
	}
	i := slices.IndexFunc(p.kept, func(k keptRange) bool { return k.from <= from && from < k.slice.End() })
	if i < 0 || !errors.Is(err, wire.ErrOffsetOutOfRange) && !errors.Is(err, wire.ErrOffsetMovedToTieredStorage) {
		p.mu.Unlock()
		return out, err
	}
	// The disk is read without the lock, for which a deletion would wait.
	k := p.kept[i]
	k.slice = k.slice.Part(0, int64(k.slice.Len()))
	p.mu.Unlock()
	defer k.slice.Release()
	if out, err = k.append(b, from, maxBytes, upTo); err == nil {
		*d = k.description
		d.Epochs = slices.Clone(d.Epochs)
		err = CheckCopied(out[len(b):], from, d)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.isEnded {
		return b, ErrUnpinned
	}
	p.kept[i].readTo, p.kept[i].readBytes = k.readTo, k.readBytes
	return out, err
}

// append appends the batches from an offset on that end at or below upTo: as many as fit into maxBytes, and at least one.
func (k *keptRange) append(b []byte, from wire.Offset, maxBytes int, upTo wire.Offset) ([]byte, error) {
	if from < k.readTo {
		k.readTo, k.readBytes = 0, 0
	}
	first, size := k.readBytes, int64(0)
	for head := make([]byte, batch.HeaderSize); k.readBytes < int64(k.slice.Len()); {
		if _, err := k.slice.ReadAt(head, k.readBytes); err != nil {
			return b, err
		}
		h, err := batch.ParseHead(head)
		if err != nil || k.readBytes+int64(h.Size()) > int64(k.slice.Len()) {
			return b, fmt.Errorf("%w: no batch after offset %d", ErrCorrupt, k.readTo)
		}
		if h.NextOffset() > upTo || size > 0 && size+int64(h.Size()) > int64(maxBytes) {
			break
		}
		k.readTo, k.readBytes = h.NextOffset(), k.readBytes+int64(h.Size())
		if k.readTo <= from {
			first = k.readBytes
		}
		size = k.readBytes - first
	}
	out := slices.Grow(b, int(size))[:len(b)+int(size)]
	_, err := k.slice.ReadAt(out[len(b):], first)
	return out, err
}

// Append appends to b what [Source.Read] returns, with at least one batch if there is any, and checks it with
// [CheckCopied]. An offset outside of the log gives the error wire.ErrOffsetOutOfRange.
func (s Source) Append(b []byte, from wire.Offset, maxBytes int, upTo wire.Offset, d *logcopy.Description) ([]byte, error) {
	slice, code, err := s.Read(from, maxBytes, upTo, true, d)
	defer slice.Release()
	if err == nil && code != wire.ErrNone {
		err = code
	}
	if err != nil {
		return b, err
	}
	out := slices.Grow(b, slice.Len())[:len(b)+slice.Len()]
	if _, err := slice.ReadInto(out[len(b):]); err != nil {
		return b, err
	}
	return out, CheckCopied(out[len(b):], from, d)
}
