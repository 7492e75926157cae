package storage

import (
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/storage/vfs"
)

// For smaller reads, what the kernel reads ahead by itself is enough.
const minReadAheadBytes, maxReadAheadBytes = 256 << 10, 8 << 20

// readAhead makes the kernel read what a reader that is behind will want after its next read. The
// disk then works while the reader is busy with the range, and the read after it does not wait.
func (l *Log) readAhead(r segment.Range) {
	if r.Size < minReadAheadBytes || r.OmittedBytes <= r.Size {
		return
	}
	file, from, bytes := r.File, r.Position+2*r.Size, min(r.Size, r.OmittedBytes-r.Size, maxReadAheadBytes)
	if vfs.NeedsLoad(file.File, l.config.Dir, from+bytes-1) {
		startLoader(file, l.config.Dir, from, bytes)
	}
}

// startLoader brings a range of a file into the page cache, and does not wait for it.
func startLoader(file *segment.File, stream string, from, bytes int64) {
	file.Acquire() // cannot fail, since the caller uses the file
	vfs.LoadAhead(file.File, stream, from, bytes, file.Release)
}
