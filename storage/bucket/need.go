package bucket

import "github.com/kraftgo/kraftgo/wire"

// need is which objects the restore of a partition reads.
type need struct {
	from      wire.Offset // the first wanted offset
	hasPieces bool
	packsFrom int64 // the number of the first point whose packs are read; 0: none are
}

// needOf returns what a log that has all below an offset needs of a row; false: nothing.
func needOf(row *Row, have wire.Offset) (need, bool) {
	// The objects with only deleted records may be gone.
	from := max(have, row.Chain.Start)
	switch {
	case row.Chain.ID == 0: // the partition is empty, or kept out of the backup
		return need{}, false
	case from >= row.End.Offset: // an earlier run has completed the log, or all its records are deleted
		return need{}, false
	}
	// Row.Next is never needed: it counts only when it has taken the chain's place.
	hasPieces := row.Chain.Head.Number != 0 && from < row.Chain.End.Offset
	return need{from: from, hasPieces: hasPieces, packsFrom: row.PacksFrom}, true
}
