package inspect

import (
	"errors"
	"io/fs"
	"path"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/wal"
)

// checkWAL checks the files of the write-ahead log. They matter only after a node was killed,
// because only then does the next start read them. The records in and after a damaged group were
// acknowledged. They are lost, unless the segments have their bytes.
func (d *directory) checkWAL() {
	if d.isKafka || d.stop != stopKilled {
		return
	}
	found, err := wal.FindDamage(d.fsys, d.path, d.uuid)
	if err != nil {
		name := format.WALPrefix + "*"
		if failed, ok := errors.AsType[*fs.PathError](err); ok {
			name = path.Base(failed.Path)
		}
		d.report(Unreadable, name, 0, 0, "%v", errorWithoutPath(err))
	}
	for _, damage := range found {
		d.report(DamagedDirectory, path.Base(damage.File), damage.From, damage.To, "a part of the write-ahead log is corrupt, and the next start does not read what follows it")
	}
}
