package inspect

import "github.com/kraftgo/kraftgo/wire"

// Kind is the kind of a [Finding].
type Kind string

// The kinds that are damage.
const (
	// DamagedBatch means that bytes of a segment are no valid batch of this log.
	DamagedBatch Kind = "damaged-batch"
	// MissingRecords means that the log had records which no file has any more.
	MissingRecords Kind = "missing-records"
	// WrongEpoch means that the leader epochs of the batches differ from those in
	// leader-epoch-checkpoint, or descend. The records themselves are right.
	WrongEpoch Kind = "wrong-epoch"
	// DamagedIndex means that an index file does not fit the segment. The records are right, and
	// the index can be made again from them.
	DamagedIndex Kind = "damaged-index"
	// DamagedSnapshot means that a snapshot of the producers is damaged. The next start does not
	// use it, and reads more of the log instead.
	DamagedSnapshot Kind = "damaged-snapshot"
	// LostTier means that no valid file says where the bucket has the older records of a replica.
	LostTier Kind = "lost-tier"
	// DamagedFile means that another file of a partition is damaged.
	DamagedFile Kind = "damaged-file"
	// DamagedDirectory means that a file which the log directory itself needs is damaged.
	DamagedDirectory Kind = "damaged-directory"
	// WrongOwner means that a directory has the files of another partition than its name says.
	WrongOwner Kind = "wrong-owner"
	// Unreadable means that a file or directory cannot be read, so that it was not checked.
	Unreadable Kind = "unreadable"
	// Suspect means that the node itself has found damage in the log, and has not repaired it yet.
	Suspect Kind = "suspect"
)

// The kinds that are no damage, but that a user may want to know of.
const (
	// UnfinishedTail means that a node was killed while it wrote the last bytes of a log. The next
	// start cuts them off.
	UnfinishedTail Kind = "unfinished-tail"
	// Gap means that offsets have no record. This is usual in a compacted log. The check could not
	// find out whether this log is compacted.
	Gap Kind = "gap"
	// OldFormat means that a segment has messages of format 0 or 1, from Kafka versions before
	// 0.11.
	OldFormat Kind = "old-format"
	// UnfinishedCompaction means that a compaction was interrupted. The next start completes it.
	UnfinishedCompaction Kind = "unfinished-compaction"
	// NotUsed means that the node does not use a directory.
	NotUsed Kind = "not-used"
	// RepairedReplica means that a replica has lost records, and that [Repair.Run] has repaired its
	// log. A check no longer finds this once the replica was elected leader, or has fetched its
	// records again from another replica.
	RepairedReplica Kind = "repaired"
)

// IsDamage reports whether findings of this kind are damage. A file that cannot be read counts as
// damaged.
func (k Kind) IsDamage() bool {
	switch k {
	case UnfinishedTail, Gap, OldFormat, UnfinishedCompaction, NotUsed, RepairedReplica:
		return false
	}
	return true
}

// Finding is something that [Source.Check] has found.
type Finding struct {
	Kind Kind
	// Partition is the name of the partition's directory. It is "" for the files of the log
	// directory itself.
	Partition string
	// File is the path of the file, or of the directory if the finding is about no single file.
	File string
	// From and To are the range of bytes in File. To is past the last byte. Both are 0 if the
	// finding is about the whole file.
	From, To int64
	// First and End are the offsets whose records are lost in this replica. End is past the last
	// one. Both are equal if no record is lost.
	First, End wire.Offset
	// Detail says what is wrong, as a clause without a full stop.
	Detail string

	original *Finding // see asTornTail
}

// Lost returns the number of offsets whose records are lost in this replica.
func (f *Finding) Lost() int64 { return int64(f.End - f.First) }
