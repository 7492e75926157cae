// Package journal lets the coordinators read and write the partitions in which they store their
// state. It adapts replication/replica to what package shard needs.
package journal

import (
	"errors"
	"time"

	"github.com/kraftgo/kraftgo/coordinator/shard"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/mutant" // mistakes that only test builds make, on purpose
)

// Journal is the log in which coordinators store their state: the partitions of __consumer_offsets
// and __transaction_state. It implements [shard.Journal].
type Journal struct {
	partitions *replica.Manager
	repairs    Repairs
}

// Repairs deals with damage in the logs. Its methods do not block.
type Repairs interface {
	// Check has the segment with an offset checked, and repaired if it is damaged.
	Check(p wire.TopicIDPartition, at wire.Offset)
	// Resolve is ResolveDamage of [shard.Journal].
	Resolve(p wire.TopicIDPartition, from, to wire.Offset) (hasNoCopy bool)
}

// New returns the journal in the partitions of a broker.
func New(partitions *replica.Manager, repairs Repairs) *Journal { return &Journal{partitions, repairs} }

// commitTimeout is Kafka's offsets.commit.timeout.ms: how long a batch may take to be committed.
const commitTimeout = 5 * time.Second

// partition returns this broker's replica of a partition; nil: there is none.
func (j *Journal) partition(p wire.TopicIDPartition) *replica.Partition {
	return j.partitions.Partition(p)
}

// Append appends one batch with acks=all. It calls the function done once: with the offset of the
// last record when the batch is committed, or else with an error code.
func (j *Journal) Append(p wire.TopicIDPartition, epoch wire.LeaderEpoch, b shard.Batch, done func(last wire.Offset, code wire.ErrorCode)) {
	partition := j.partition(p)
	if partition == nil {
		done(-1, wire.ErrNotLeaderOrFollower)
		return
	}
	if len(b.Bytes) > partition.Settings().MaxMessageBytes && !b.IsOversized {
		done(-1, wire.ErrRecordListTooLarge)
		return
	}
	w := replica.NewProduceWait(1, func(o []replica.Outcome) { done(o[0].Appended.Last, o[0].Code) })
	partition.AppendInEpoch(epoch, w, 0, replica.AcksAll, storage.Append{
		Batches: b.Bytes, Origin: storage.FromCoordinator, Guard: b.Guard, TransactionVersion: b.TransactionVersion,
	})
	const writeHere = false // another goroutine writes the batch to the write-ahead log
	w.Start(commitTimeout, writeHere)
}

// MaxBatch returns the size up to which Append accepts a batch, in bytes.
func (j *Journal) MaxBatch(p wire.TopicIDPartition) int {
	partition := j.partition(p)
	if partition == nil {
		return 0 // Append refuses every batch
	}
	return partition.Settings().MaxMessageBytes
}

// Bounds returns the partition's log start offset and high watermark. The result settled is true if
// this broker leads the partition, and all acknowledged records lie below the high watermark.
func (j *Journal) Bounds(p wire.TopicIDPartition) (start, highWatermark wire.Offset, settled bool) {
	partition := j.partition(p)
	if partition == nil {
		return 0, 0, false
	}
	// This must be read before the high watermark, which can only rise afterwards. In the other
	// order, Bounds could return true together with an old high watermark, which lies below some
	// acknowledged records.
	settled = partition.HasSettledWatermark()
	return partition.Log().Start(), partition.HighWatermark(), settled
}

// Read returns whole committed batches from an offset on, with a total size of about maxBytes. It
// returns nil at the high watermark. The batches are verified, and damage starts a repair.
func (j *Journal) Read(p wire.TopicIDPartition, from wire.Offset, maxBytes int) ([]byte, error) {
	partition := j.partition(p)
	if partition == nil {
		return nil, wire.ErrNotLeaderOrFollower
	}
	if mutant.UnverifiedStore.On() {
		return readUnverified(partition, from, maxBytes)
	}
	batches, code, err := partition.Log().ReadVerified(from, maxBytes, partition.HighWatermark())
	if damage := (*segment.DamageError)(nil); errors.As(err, &damage) {
		j.repairs.Check(p, damage.From)
	}
	if code != wire.ErrNone {
		return nil, code
	}
	return batches, err
}

// ResolveDamage lets a replica with a sound copy of a range lead, and reports whether there is none.
func (j *Journal) ResolveDamage(p wire.TopicIDPartition, from, to wire.Offset) (hasNoCopy bool) {
	return j.repairs.Resolve(p, from, to)
}

// readUnverified is the mistake [mutant.UnverifiedStore].
func readUnverified(partition *replica.Partition, from wire.Offset, maxBytes int) ([]byte, error) {
	const minOneBatch = true
	slice, code, err := partition.Log().Read(from, maxBytes, partition.HighWatermark(), minOneBatch)
	if err != nil {
		return nil, err
	}
	if code != wire.ErrNone {
		return nil, code
	}
	if slice.Len() == 0 {
		return nil, nil
	}
	defer slice.Release()
	b := make([]byte, slice.Len())
	_, err = slice.ReadInto(b)
	return b, err
}

// EpochBefore returns the leader epoch of the last record before an offset; NoLeaderEpoch if the
// log does not have that record.
func (j *Journal) EpochBefore(p wire.TopicIDPartition, o wire.Offset) wire.LeaderEpoch {
	partition := j.partition(p)
	if partition == nil || o <= partition.Log().Start() || o > partition.Log().End() {
		return wire.NoLeaderEpoch
	}
	return partition.Log().EpochAt(o - 1)
}

// Compacted returns what compaction may have removed from the log of a partition.
func (j *Journal) Compacted(p wire.TopicIDPartition) logcopy.Compaction {
	partition := j.partition(p)
	if partition == nil {
		return logcopy.Compaction{}
	}
	return partition.Log().Compacted()
}
