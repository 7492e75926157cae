package kv

import (
	"errors"
	"io"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/record"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// hasDamagedManifest reports whether a record of Pebble's list of tables does not match its checksum.
// Pebble would take that for a torn end, and open without the later tables. With its log replayed over
// the rest, the store would claim offsets that it has lost. A torn end costs only a rebuild.
//
// Any other error is left to the open, which meets it too.
func hasDamagedManifest(dir string, fs vfs.FS) bool {
	store, err := pebble.Peek(dir, fs)
	if err != nil || !store.Exists {
		return false
	}
	f, err := fs.Open(store.ManifestFilename)
	if err != nil {
		return false
	}
	defer f.Close()
	for records := record.NewReader(f, 0); ; {
		content, err := records.Next()
		if err == nil {
			_, err = io.Copy(io.Discard, content)
		}
		if err != nil {
			return record.IsInvalidRecord(err) || errors.Is(err, io.ErrUnexpectedEOF)
		}
	}
}
