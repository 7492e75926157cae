//go:build linux

package clouddisk

import (
	"errors"
	"math/bits"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	blockWords  = BlockBytes / 8
	bitmapWords = blockWords / 64
)

// packedBlock is the position of a block's content in image.arena: a bitmap of the words that are
// not zero, and then these words. Position 0 has the block of zeros.
type packedBlock uint64

// image has the durable blocks. It leaves out zeros, so records whose values are zeros take about 4 %
// of their size. A benchmark then need not delete topics, which would disturb its next load.
type image struct {
	index []packedBlock // by block number
	arena []uint64
	end   packedBlock // of the used part of arena
	// free has the first free position for each number of words. Each such position holds the next.
	free [bitmapWords + blockWords + 1]packedBlock
}

func newImage() (*image, error) {
	index, indexErr := reserve[packedBlock](diskBytes / BlockBytes)
	arena, arenaErr := reserve[uint64](diskBytes / 8)
	return &image{index: index, arena: arena, end: bitmapWords}, errors.Join(indexErr, arenaErr)
}

// reserve returns words outside of Go's heap, which take memory only once they are written.
func reserve[T ~uint64](words int) ([]T, error) {
	b, err := unix.Mmap(-1, 0, 8*words, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANONYMOUS|unix.MAP_NORESERVE)
	if err != nil {
		return nil, err
	}
	return unsafe.Slice(view[T](b), words), nil
}

// view returns the first bytes of b as a T.
func view[T any](b []byte) *T {
	var value T
	return (*T)(unsafe.Pointer(&b[:unsafe.Sizeof(value)][0]))
}

// pack stores the first block of data. The result goes to either commit or release.
func (m *image) pack(data []byte) packedBlock {
	packed := m.arena[m.end:][:bitmapWords+blockWords]
	clear(packed[:bitmapWords])
	size := bitmapWords
	for i, word := range view[[blockWords]uint64](data) {
		if word != 0 {
			packed[i/64] |= 1 << (i % 64)
			packed[size] = word
			size++
		}
	}
	if size == bitmapWords {
		return 0
	}
	if b := m.free[size]; b != 0 {
		m.free[size] = packedBlock(m.arena[b])
		copy(m.arena[b:], packed[:size])
		return b
	}
	b := m.end
	m.end += packedBlock(size)
	return b
}

// unpack fills the first block of data.
func (m *image) unpack(b packedBlock, data []byte) {
	words := view[[blockWords]uint64](data)
	clear(words[:])
	next := b + bitmapWords
	for i, bitmap := range m.arena[b:next] {
		for ; bitmap != 0; bitmap &= bitmap - 1 {
			words[64*i+bits.TrailingZeros64(bitmap)] = m.arena[next]
			next++
		}
	}
}

// commit makes b the durable content of a block.
func (m *image) commit(number int, b packedBlock) {
	m.release(m.index[number])
	m.index[number] = b
}

func (m *image) release(b packedBlock) {
	if b == 0 {
		return
	}
	size := bitmapWords
	for _, bitmap := range m.arena[b:][:bitmapWords] {
		size += bits.OnesCount64(bitmap)
	}
	m.arena[b] = uint64(m.free[size])
	m.free[size] = b
}
