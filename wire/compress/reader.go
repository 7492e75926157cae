package compress

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
)

// maxStreamBlock is the maximum uncompressed size of a snappy block, which must be in memory as a
// whole. Most clients write blocks of 32 KiB. But a client that does not use the xerial framing
// writes all records as one block, so the maximum is much larger.
const maxStreamBlock = 64 << 20

// NewReader returns a reader of the decompressed data, for data that may be too large for
// [Decompress]. The reader keeps in memory only what the codec refers back to: a block or a window.
// The caller must close the reader.
func NewReader(src []byte, codec Codec) (io.ReadCloser, error) {
	return NewReaderWithin(src, codec, zstdMaxWindow)
}

// NewReaderWithin is [NewReader] with a limit for the block or window. If the data needs more, the
// error of NewReaderWithin or of a read wraps [ErrTooLarge]. A block of LZ4, which has at most 4 MiB,
// is always allowed.
func NewReaderWithin(src []byte, codec Codec, limit int) (io.ReadCloser, error) {
	var r io.Reader
	var err error
	switch codec {
	case None:
		r = bytes.NewReader(src)
	case Gzip:
		r, err = gzip.NewReader(bytes.NewReader(src))
	case Snappy:
		r, err = newSnappyReader(src, min(limit, maxStreamBlock))
	case LZ4:
		r = lz4.NewReader(bytes.NewReader(src))
	case Zstd:
		var d *zstd.Decoder
		limit = min(max(limit, zstd.MinWindowSize), zstdMaxWindow)
		d, err = zstd.NewReader(bytes.NewReader(src), zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true), zstd.WithDecoderMaxWindow(uint64(limit)))
		if err == nil {
			return zstdStream{d.IOReadCloser(), limit}, nil
		}
	default:
		err = ErrCodec
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", codec, err)
	}
	return io.NopCloser(r), nil
}

// zstdStream reports a window that is too large as [ErrTooLarge].
type zstdStream struct {
	io.ReadCloser
	limit int
}

func (r zstdStream) Read(p []byte) (int, error) {
	n, err := r.ReadCloser.Read(p)
	if errors.Is(err, zstd.ErrWindowSizeExceeded) || errors.Is(err, zstd.ErrDecoderSizeExceeded) {
		err = fmt.Errorf("window of zstd: %w", tooLarge(r.limit))
	}
	return n, err
}

// snappyReader decompresses one block at a time.
type snappyReader struct {
	limit int    // of a block
	src   []byte // the blocks that were not decompressed yet
	block []byte // the current block, decompressed
	rest  []byte // the part of block that was not returned yet
}

func newSnappyReader(src []byte, limit int) (io.Reader, error) {
	if len(src) < xerialHeaderSize || string(src[:len(xerialMagic)]) != xerialMagic {
		block, err := readSnappyBlock(nil, src, limit)
		return bytes.NewReader(block), err
	}
	if oldestCompatible := binary.BigEndian.Uint32(src[len(xerialMagic)+4:]); oldestCompatible > xerialVersion {
		return nil, corrupt("framing of version %d", oldestCompatible)
	}
	return &snappyReader{limit: limit, src: src[xerialHeaderSize:]}, nil
}

func (r *snappyReader) Read(p []byte) (int, error) {
	for len(r.rest) == 0 {
		if len(r.src) == 0 {
			return 0, io.EOF
		}
		if len(r.src) < 4 {
			return 0, corrupt("%d bytes where a block's length must be", len(r.src))
		}
		size := binary.BigEndian.Uint32(r.src)
		r.src = r.src[4:]
		if size == xerialMagicAsLength && len(r.src) >= xerialHeaderSize-4 && string(r.src[:4]) == xerialMagic[4:] {
			// A second stream follows, which snappy-java reads too.
			r.src = r.src[xerialHeaderSize-4:]
			continue
		}
		if uint64(size) > uint64(len(r.src)) {
			return 0, corrupt("block of %d bytes, %d left", size, len(r.src))
		}
		var err error
		if r.block, err = readSnappyBlock(r.block[:0], r.src[:size], r.limit); err != nil {
			return 0, err
		}
		r.src, r.rest = r.src[size:], r.block
	}
	n := copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}
