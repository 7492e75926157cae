package storage

import "github.com/kraftgo/kraftgo/wire"

// Deletion describes records that were removed from a log.
type Deletion struct {
	From, To wire.Offset // To is the first offset after them. Compaction removes only some in that range
	Reason   DeletionReason
}

// DeletionReason says why records were removed, in words for an operator.
type DeletionReason string

// These are the reasons for deletions.
const (
	DeletedByAge          DeletionReason = "retention.ms"
	DeletedBySize         DeletionReason = "retention.bytes"
	DeletedFromTier       DeletionReason = "retention.ms or retention.bytes, in the bucket"
	DeletedOnRequest      DeletionReason = "DeleteRecords"
	DeletedByCompaction   DeletionReason = "compaction"
	DeletedAtLeader       DeletionReason = "the leader's log starts later"
	DeletedAtSource       DeletionReason = "the log of which this is a copy starts later"
	DeletedAsDivergent    DeletionReason = "the log diverges from the one that it copies"
	DeletedAsDamaged      DeletionReason = "the log is corrupt, and no other replica has the records"
	DeletedAsMissing      DeletionReason = "the files are missing, and no other replica has the records"
	DeletedForNewCopy     DeletionReason = "the copy begins again"
	DeletedWithReplica    DeletionReason = "the replica is removed: its topic was deleted, or it is elsewhere now"
	DeletedWithTiering    DeletionReason = "tiering was switched off"
	DeletedFromLocalFiles DeletionReason = "the bucket has the records, and only the local files go"
)

// Deleter removes records from a log, for a reason that [Config.OnDeletion] gets.
type Deleter struct {
	Log    *Log
	Reason DeletionReason
}

// report calls Config.OnDeletion, unless the range is empty.
func (d Deleter) report(from, to wire.Offset) {
	if onDeletion := d.Log.config.OnDeletion; onDeletion != nil && from < to {
		onDeletion(Deletion{from, to, d.Reason})
	}
}

// reportStart reports the records between an earlier start of the log and its present one.
func (d Deleter) reportStart(before wire.Offset) { d.report(before, d.Log.Start()) }
