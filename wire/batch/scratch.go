package batch

import (
	"context"
	"errors"
	"fmt"
	"math"
	"runtime"
	"slices"
	"sync"
	"weak"

	"golang.org/x/sync/semaphore"

	"github.com/kraftgo/kraftgo/wire/compress"
)

// scratchPool has buffers for decompressed records. A buffer larger than maxPooledBytes does not
// return to the pool.
var scratchPool = sync.Pool{New: func() any { return new(scratch) }}

const maxPooledBytes = 4 << 20

// scratch is a pooled buffer for decompressed records.
type scratch struct {
	b        []byte         // empty; its capacity is the buffer
	slotsFor *expansionStep // the step for which the buffer has slots (see expansionSteps), or nil
}

func borrowScratch() *scratch { return scratchPool.Get().(*scratch) }

// release returns the buffer to the pool. The records in it must not be used any more.
func (s *scratch) release() {
	s.releaseSlots()
	if cap(s.b) > maxPooledBytes {
		s.b = nil
	}
	scratchPool.Put(s)
}

// expansionSteps limits how many batches with many uncompressed bytes are in memory at the same
// time. A batch of 30 KB can expand to 32 MB. If all clients of a small node sent such batches at
// once, the node would run out of memory.
//
// Each element is a step, for batches with up to plainBytes uncompressed bytes. Nearly all batches
// fit the first step, in which any number of batches may be in memory. In the other steps, a batch
// must take slots before it is decompressed, and may have to wait until other batches release
// theirs. A batch keeps its slots until its buffer is released. A goroutine that has slots must not
// wait for more, since two such goroutines could wait for each other for ever.
//
// A batch begins in the first step that allows the size that the batch claims. If it then has more
// bytes than this step allows, it releases its slots, and is decompressed from the beginning again
// in the next step.
var expansionSteps = [...]expansionStep{
	{plainBytes: 1 << 20},
	{plainBytes: 8 << 20, slots: 1},
	{plainBytes: math.MaxInt, slots: expansionSlots},
}

// expansionSlots is the number of all slots. A batch of the second step takes one slot, so this is
// also how many such batches can be in memory at the same time. A batch of the last step takes all
// slots, so no other batch of these two steps is in memory with it.
var expansionSlots = int64(runtime.GOMAXPROCS(0))

// freeSlots has the slots that no batch has taken.
var freeSlots = semaphore.NewWeighted(expansionSlots)

// expansionStep is a step of expansionSteps.
type expansionStep struct {
	plainBytes int   // the most uncompressed bytes of a batch in this step
	slots      int64 // how many slots a batch must take in this step
}

// spareBuffers has the buffers of batches that have released their slots, for the next batches.
// Each buffer is made large enough for a whole batch, up to maxFirstBuffer. If it grew with the
// batch instead, the smaller buffers before it would be garbage, in all about as many bytes again.
//
// The garbage collector may free the spare buffers at any time, so they do not take memory for
// long. They are not in a sync.Pool for two reasons: it would keep them longer, and it would
// allocate new buffers although it has some that another processor has put there.
var spareBuffers struct {
	sync.Mutex
	buffers []weak.Pointer[[]byte]
}

// takeSpareBuffer returns a spare buffer with a capacity of at least n bytes, or nil.
func takeSpareBuffer(n int) (found []byte) {
	s := &spareBuffers
	s.Lock()
	defer s.Unlock()
	s.buffers = slices.DeleteFunc(s.buffers, func(p weak.Pointer[[]byte]) bool {
		b := p.Value()
		if b != nil && found == nil && cap(*b) >= n {
			found = *b
			return true
		}
		return b == nil
	})
	return found
}

func putSpareBuffer(b []byte) {
	s := &spareBuffers
	s.Lock()
	defer s.Unlock()
	s.buffers = append(s.buffers, weak.Make(&b))
}

// maxFirstBuffer is the maximum number of uncompressed bytes for which a new buffer is made. If a
// batch has more, its buffer grows while the batch is decompressed.
const maxFirstBuffer = 64 << 20

// decompress returns the uncompressed form of src, which is valid until the buffer is released. If
// that has more than limit bytes, the error wraps [compress.ErrTooLarge]. decompress may wait for
// other goroutines that use large buffers.
func (s *scratch) decompress(src []byte, codec compress.Codec, limit int) (plain []byte, err error) {
	claimed := compress.ClaimedSize(src, codec)
	if claimed > uint64(limit) {
		return nil, fmt.Errorf("%w: limit %d bytes, size %d", compress.ErrTooLarge, limit, claimed)
	}
	for i := range expansionSteps {
		step := &expansionSteps[i]
		if claimed > uint64(step.plainBytes) {
			continue
		}
		s.releaseSlots()
		if step.slots > 0 {
			s.acquireSlots(step, min(limit, step.plainBytes, maxFirstBuffer))
		}
		plain, err = compress.Decompress(s.b[:0], src, codec, min(limit, step.plainBytes))
		if err == nil {
			s.b = plain[:0]
		}
		if limit <= step.plainBytes || !errors.Is(err, compress.ErrTooLarge) {
			break
		}
	}
	return plain, err
}

// acquireSlots waits until the slots for a step are free, and takes them. Then it replaces the
// buffer by one with room for plainBytes bytes.
func (s *scratch) acquireSlots(step *expansionStep, plainBytes int) {
	s.b = nil                                               // other goroutines may need the memory meanwhile
	_ = freeSlots.Acquire(context.Background(), step.slots) // fails only if the context ends
	s.slotsFor = step
	// For zstd, the buffer must have room for one block more than the uncompressed bytes.
	const decoderRoom = 256 << 10
	if s.b = takeSpareBuffer(plainBytes + decoderRoom); s.b == nil {
		s.b = make([]byte, 0, plainBytes+decoderRoom)
	}
}

// releaseSlots releases the slots of the buffer, and puts the buffer into spareBuffers. If the
// buffer has no slots, releaseSlots does nothing.
func (s *scratch) releaseSlots() {
	if s.slotsFor == nil {
		return
	}
	putSpareBuffer(s.b)
	freeSlots.Release(s.slotsFor.slots)
	s.b, s.slotsFor = nil, nil
}
