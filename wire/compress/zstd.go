package compress

import (
	"errors"
	"runtime"
	"sync"

	"github.com/klauspost/compress/zstd"
)

const (
	// zstdMaxWindow is the maximum window that is accepted. The reference encoder, which clients
	// use, needs 8 MiB up to level 19, and 128 MiB for level 22. In readZstd the window takes no
	// extra memory, because the output has all the data that the decoder has to refer back to. So
	// only the limit on the output determines how much memory readZstd uses.
	zstdMaxWindow = 128 << 20
	// zstdWriteWindow is the maximum window that is written.
	zstdWriteWindow = 8 << 20
	// zstdBlock is the maximum size of a decompressed block, and zstdMinBlock the minimum size of
	// a compressed one.
	zstdBlock    = 128 << 10
	zstdMinBlock = 4
	// zstdDecoders is how many goroutines may decode at the same time. Further calls block until
	// one of these returns.
	zstdDecoders = 8
	// zstdDefault is Kafka's default level.
	zstdDefault = 3
)

// zstdReader returns the decoder that all calls share. It never decodes past the capacity of the
// slice that it writes to, which enforces the limits.
var zstdReader = sync.OnceValues(func() (*zstd.Decoder, error) {
	return zstd.NewReader(nil, zstd.WithDecoderConcurrency(zstdDecoders), zstd.WithDecoderLowmem(true),
		zstd.WithDecoderMaxWindow(zstdMaxWindow), zstd.WithDecodeAllCapLimit(true))
})

// zstdEncoders is read before a node adds processors for threads that wait for its disks.
var zstdEncoders = runtime.GOMAXPROCS(0)

// zstdWriters has an encoder for each speed of the library. An encoder is created when it is first
// used.
var zstdWriters [zstd.SpeedBestCompression + 1]struct {
	once sync.Once
	*zstd.Encoder
	err error
}

func appendZstd(dst, src []byte, level int) ([]byte, error) {
	if level == DefaultLevel || level == 0 {
		level = zstdDefault
	}
	// The library has a further speed, but that is 5 to 40 times slower, and takes 30 MB for each encoder.
	speed := min(zstd.EncoderLevelFromZstd(level), zstd.SpeedBestCompression)
	w := &zstdWriters[speed]
	w.once.Do(func() {
		// No checksum is needed, since the batch has one. With the option WithZeroFrames, the
		// encoder writes a frame for empty input too, which other readers require.
		w.Encoder, w.err = zstd.NewWriter(nil, zstd.WithEncoderLevel(speed), zstd.WithEncoderCRC(false),
			zstd.WithZeroFrames(true), zstd.WithWindowSize(zstdWriteWindow), zstd.WithLowerEncoderMem(true), zstd.WithEncoderConcurrency(zstdEncoders))
	})
	if w.err != nil {
		return dst, w.err
	}
	return w.EncodeAll(src, dst), nil
}

func readZstd(dst, src []byte, limit int) ([]byte, error) {
	r, err := zstdReader()
	if err != nil {
		return dst, err
	}
	if len(src) == 0 {
		return dst, corrupt("no frame")
	}
	// maxSize is the lower of two numbers, plus one block: the limit, and what the blocks can
	// expand to at most. The additional block is needed because of the decoder's errors. If the
	// decoder has less than a block of room left, it may return the same error for a full buffer as
	// for damaged data.
	maxSize := min(int64(limit), (int64(len(src))/zstdMinBlock+1)*zstdBlock) + zstdBlock
	start, size := len(dst), int64(cap(dst)-len(dst))
	var head zstd.Header
	if head.Decode(src) == nil && head.HasFCS {
		switch {
		case head.FrameContentSize > uint64(limit):
			return dst, tooLarge(limit)
		case head.FrameContentSize > uint64(maxSize):
			return dst, corrupt("frame of %d bytes claims to hold %d", len(src), head.FrameContentSize)
		}
		size = max(size, int64(head.FrameContentSize))
	} else {
		size = max(size, 8*int64(len(src)), zstdBlock)
	}
	for {
		size = min(size, maxSize)
		dst = grow(dst, int(size), int(size))
		out, err := r.DecodeAll(src, dst[:start:start+int(size)])
		got := int64(len(out) - start)
		switch {
		case got > int64(limit):
			return dst, tooLarge(limit)
		case err == nil:
			return out, nil
		case size == maxSize && errors.Is(err, zstd.ErrDecoderSizeExceeded):
			return dst, tooLarge(limit)
		// If there was room for another block, the error does not mean that the buffer is full.
		case size == maxSize || size-got >= zstdBlock && !errors.Is(err, zstd.ErrDecoderSizeExceeded):
			return dst, corrupt("%v", err)
		}
		// The frame does not state the size of its content, and the buffer was too small. So the
		// next attempt starts from the beginning, with four times the room. Together, the failed
		// attempts decompress at most a third more bytes than the content has.
		//
		// A frame may also claim that its content has no bytes. Then size may be 0 here. It must
		// not stay 0, or the loop would not end.
		size = max(4*size, zstdBlock)
	}
}
