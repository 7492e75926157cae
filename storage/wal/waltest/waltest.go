// Package waltest reads the files of a write-ahead log as storage/FORMAT.md describes them. With it,
// a test checks that it has met the format that it is about.
package waltest

import (
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/vfs"
)

// HasCompressedGroup reports whether a group in a log directory begins with a compressed entry.
// The log may be in use, so a file that cannot be read counts as empty.
func HasCompressedGroup(files vfs.FS, dir string) bool {
	const compressedKind = 4
	names, _ := files.List(dir)
	for _, name := range names {
		if !strings.HasPrefix(name, format.WALPrefix) {
			continue
		}
		content, _ := vfs.ReadFile(files, dir+"/"+name, 1<<30)
		for block := range slices.Chunk(content, format.WALBlockSize) {
			h, _, _, ok := format.ParseWALHeader(block)
			if ok && h.Entries > 0 && block[format.WALHeaderSize] == compressedKind {
				return true
			}
		}
	}
	return false
}
