package backup

import "github.com/kraftgo/kraftgo/wire"

// electedLog describes the log of a leader that awaits its tier.
type electedLog struct {
	// start is the offset below which records were deleted on purpose. first is the first one that
	// the log can read. They differ if the log has lost its tier.
	start, first, end wire.Offset
	// isNewer says that its last record is of a later leader than the row in the bucket.
	isNewer bool
}

// offeredRow describes what the bucket has of that partition.
type offeredRow struct {
	start, piecesEnd, end wire.Offset
	// isForgotten says that the cluster does not know the row's point, since its metadata was recovered.
	isForgotten bool
}

// regaining is what such a leader takes from the bucket.
type regaining uint8

const (
	takeNothing regaining = iota
	// takeAll replaces a log that has no record worth keeping.
	takeAll
	// takeTier puts the pieces before the log's files, if the first batch of these is the bucket's.
	takeTier
	// takeBridge fills the offsets between the pieces and the files, after which takeTier can follow.
	takeBridge
	// takeEnd adds the later records, if the log's own are the bucket's.
	takeEnd
)

// chooseRegaining decides by offsets alone. The caller compares the contents.
func chooseRegaining(log electedLog, row offeredRow) regaining {
	lacksTier := max(log.start, row.start) < log.first
	switch {
	case row.end <= log.start:
		// A trim that no point has yet stays in force.
		return takeNothing
	case log.end <= log.first:
		return takeAll
	case lacksTier && row.piecesEnd >= log.first:
		return takeTier
	case lacksTier:
		return takeBridge
	case log.isNewer, row.end <= log.end:
		return takeNothing
	case row.start < log.end:
		return takeEnd
	case row.isForgotten:
		// No record is left to compare, so nothing proves that this is the same history.
		return takeNothing
	}
	// All that the log has was deleted while its replica was away.
	return takeAll
}
