package format

import "bytes"

const (
	// blockBytes is the unit in which a file system writes the page cache back.
	blockBytes = 4096
	// minHoleBytes covers the offset and the length of a batch, which are never all zeros.
	minHoleBytes = 12
)

// HasHole reports whether the invalid bytes [from, to) of a segment have a block that was never
// written. A power cut leaves that if the disk has completed a later write first, since the length of
// the file then covers both. The function read returns n bytes, or none after an error.
func HasHole(from, to int64, read func(position int64, n int) []byte) bool {
	// The first block may be on disk as an earlier sync has left it, with zeros after its last batch.
	for end := from - from%blockBytes + blockBytes; end <= to; from, end = end, end+blockBytes {
		if b := read(from, int(end-from)); len(b) >= minHoleBytes && len(bytes.TrimLeft(b, "\x00")) == 0 {
			return true
		}
	}
	return false
}
