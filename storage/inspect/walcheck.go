package inspect

import (
	"strconv"
	"strings"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/wire"
)

// walGroup is a group of the write-ahead log.
type walGroup struct {
	format.WALHeader
	end int64 // position past its last block
}

// walGroupAt parses the group at a position of a file of the write-ahead log, and verifies its
// checksum.
func (r *reader) walGroupAt(position int64, directory wire.UUID) (g walGroup, isValid bool) {
	h, owner, checksum, isValid := format.ParseWALHeader(r.read(position, format.WALHeaderSize))
	end := position + int64(h.Length)
	g = walGroup{h, (end + format.WALBlockSize - 1) &^ (format.WALBlockSize - 1)}
	return g, isValid && owner == directory && end <= r.size && r.checksum(castagnoli, position+format.WALCoveredAt, end) == checksum
}

// checkWAL checks the files of the write-ahead log. They matter only after a node was killed,
// because only then does the next start read them. That start reads each file up to the first
// invalid group.
//
// Valid groups after the invalid one may be from an earlier use of the file. These do not matter.
// But if a valid group from the last use follows, its records were acknowledged, and the next start
// does not read them. They are lost, unless the segments have their bytes.
func (d *directory) checkWAL() {
	if d.isKafka || d.stop != stopKilled {
		return
	}
	names, err := d.fsys.List(d.path)
	if err != nil {
		return // the caller lists the directory too, and returns the error
	}
	for _, name := range names {
		number, hasPrefix := strings.CutPrefix(name, format.WALPrefix)
		if _, err := strconv.ParseUint(number, 10, 64); !hasPrefix || err != nil {
			continue
		}
		r, err := openReader(d.fsys, d.path+"/"+name, nil)
		if err != nil {
			d.report(Unreadable, name, 0, 0, "%v", errorWithoutPath(err))
			continue
		}
		if from, to := r.damagedGroups(d.uuid); from < to {
			d.report(DamagedDirectory, name, from, to, "a part of the write-ahead log is damaged, and the next start does not read what follows it")
		}
		r.close()
	}
}

// damagedGroups returns the range of the invalid groups after which there are valid ones again.
// Groups from an earlier use of the file do not count as valid. The range is empty if there are no
// such groups.
func (r *reader) damagedGroups(directory wire.UUID) (from, to int64) {
	last, isValid := r.walGroupAt(0, directory)
	if !isValid {
		return 0, 0
	}
	for {
		g, isValid := r.walGroupAt(last.end, directory)
		if !isValid || g.File != last.File || g.Index != last.Index+1 {
			break
		}
		last = g
	}
	for position := last.end + format.WALBlockSize; position < r.size; position += format.WALBlockSize {
		if g, isValid := r.walGroupAt(position, directory); isValid && g.File == last.File && g.Index > last.Index {
			return last.end, position
		}
	}
	return 0, 0
}
