package mutant

// The mistakes of the backup to a bucket.
const (
	// UncheckedHold takes a point for exact although a high watermark has moved between the hold and
	// its release, and makes no hold. A restore then has a record without one that was acknowledged before it.
	UncheckedHold Mistake = 71
	// CleanPastPin lets the cleaner pass the last stable offset of a point that is not uploaded yet. The
	// point then lacks a key that a later record has replaced.
	CleanPastPin Mistake = 72
	// RowOfLeadersCompaction gives a row the CleanedTo of the leader's log, although the bucket has records
	// from before that cleaning. A restore then takes aborted records for committed ones.
	RowOfLeadersCompaction Mistake = 73
	// SweepSkipsError goes on with a sweep after it could not read the list of a chain's pieces, and deletes them.
	SweepSkipsError Mistake = 74
	// RestoreOldProducerIDs lets a restored cluster give out the producer ids that were given out after its point.
	RestoreOldProducerIDs Mistake = 75
	// RestoredTopicKeepsProducers lets an undeleted topic remember its producers. It then takes their first batches for duplicates.
	RestoredTopicKeepsProducers Mistake = 76
	// DeleteBeforeCommit lets a tiered replica give up files that no committed piece has.
	DeleteBeforeCommit Mistake = 77
	// MissingPieceIsGap lets a reader of tiered records skip a piece that it cannot get.
	MissingPieceIsGap Mistake = 78
	// SweepForgetsTieredPiece lets a sweep delete the oldest piece of a tiered partition.
	SweepForgetsTieredPiece Mistake = 79
	// AdoptOtherHistory lets a cluster that adopts a bucket continue the chains of the history that it has left.
	AdoptOtherHistory Mistake = 87
	// LeadWithoutTier lets a replica that may lack records lead without a look at the bucket.
	LeadWithoutTier Mistake = 88
)
