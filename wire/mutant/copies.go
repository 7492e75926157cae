package mutant

// These mistakes were made in kraftgo itself, where compaction meets the copies of a log.
const (
	// KeepAbortedEntries makes a segment list the aborted transactions of the segments that it has
	// replaced, even if their markers are gone. A consumer then drops what the producer commits
	// later.
	KeepAbortedEntries Mistake = 32
	// LateEpochStart makes a copy of a compacted log start each leader epoch at the first batch
	// that it gets. A former leader then keeps records that were never acknowledged.
	LateEpochStart Mistake = 33
	// ContinueAfterRemoval makes a copy continue from a source that has removed tombstones and
	// markers which the copy needs. Each leader also decides alone when these are removed.
	ContinueAfterRemoval Mistake = 34
	// SkipMisplacedBatch makes the cleaner drop a batch whose base offset is damaged.
	SkipMisplacedBatch Mistake = 35
)
