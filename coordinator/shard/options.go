package shard

import (
	"log/slog"
	"time"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/base/background"
	"github.com/kraftgo/kraftgo/storage/kv"
	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/wire"
)

// Journal gives access to the partitions of the internal topic on this broker. A partition is
// identified by the topic's id, since a topic that was deleted and created again has another log.
// Any goroutine may call the methods.
type Journal interface {
	// Append appends one batch to a partition that this broker leads in the given leader epoch. The
	// function done is called exactly once: with ErrNone when the batch is committed, or with
	// another code if the append has failed. After ErrRequestTimedOut the batch may still be
	// committed. Append may call done before it returns, or another goroutine may call done much
	// later. So done must not block. The appends of one goroutine to one partition keep their
	// order.
	Append(p wire.TopicIDPartition, epoch wire.LeaderEpoch, b Batch, done func(last wire.Offset, code wire.ErrorCode))
	// MaxBatch returns the maximum length of a batch (max.message.bytes).
	MaxBatch(p wire.TopicIDPartition) int
	// Bounds returns the partition's log start offset and high watermark; zeros if this broker has
	// no replica of the partition. The result settled is true if this broker leads the partition,
	// and the high watermark has reached the start of this leader epoch. Before that, the high
	// watermark may be lower than the one that the previous leader had, and acknowledged records
	// may lie above it.
	Bounds(p wire.TopicIDPartition) (start, highWatermark wire.Offset, settled bool)
	// Read returns whole committed batches, of about maxBytes together. The parameter from is an
	// offset. The first batch has the record at that offset, or the next one after it, and may
	// begin earlier. At the high watermark, the result is empty. The batches are verified, and end
	// before damage. If the first one is damaged, the error wraps a [*segment.DamageError], and the
	// journal begins a repair.
	Read(p wire.TopicIDPartition, from wire.Offset, maxBytes int) ([]byte, error)
	// ResolveDamage is called again and again by a leader that needs the damaged records in
	// [from, to). If another replica has them, the journal lets that one lead. The result is true
	// when it is known that none has. ResolveDamage does not block.
	ResolveDamage(p wire.TopicIDPartition, from, to wire.Offset) (hasNoCopy bool)
	// EpochBefore returns the leader epoch of the last record before an offset; NoLeaderEpoch if
	// the log does not have that record, or does not reach up to the offset.
	EpochBefore(p wire.TopicIDPartition, o wire.Offset) wire.LeaderEpoch
	// Compacted returns what compaction may have removed from the log.
	Compacted(p wire.TopicIDPartition) logcopy.Compaction
}

// Batch is one batch that a [Journal] appends.
type Batch struct {
	Bytes []byte // the whole batch: format 2, base offset 0. Append may change it
	// Guard is set if the batch has records of a transaction that was verified with its
	// coordinator. See [storage.Log.StartVerification].
	Guard storage.VerificationGuard
	// TransactionVersion is the transaction.version (KIP-890) of the transaction that the batch
	// ends. It has no meaning for other batches.
	TransactionVersion int16
	// IsOversized says that the topic's limit for a batch does not apply: see [Shard.WriteWhole].
	IsOversized bool
}

// Record is a record of the log.
type Record struct {
	Key   []byte
	Value []byte // nil: the record deletes the key
}

// Machine is the state of one partition that this broker leads. Only the shard's goroutine calls
// the methods.
type Machine interface {
	// Load builds the state from the partition's part of the store, after the whole log was applied
	// to it. It is called once, and before all other methods. If it fails, the shard tries again
	// with a new machine. Load must return [ErrStopped] soon after [Shard.IsStopped] returns true.
	Load(store *kv.Partition) error
	// Wake does the work that is due. It is called at the time that was passed to [Shard.WakeAt],
	// and may also be called earlier.
	Wake()
	// Stop sends NOT_COORDINATOR to all requests that the machine keeps, and to which it has not
	// responded yet. After Stop, the shard still calls the functions that wait for records without
	// a result, also with NOT_COORDINATOR: reply of [Shard.Write], and refuse of
	// [Shard.AfterWrites]. It calls nothing else.
	Stop()
}

// ReplicaWatcher is the part of a coordinator that must know what happens to the replicas of its
// topic on this broker. It is implemented by [Driver], which describes the methods. Any goroutine
// may call them.
type ReplicaWatcher interface {
	LogOpened(id wire.TopicIDPartition, end wire.Offset)
	StartLeading(id wire.TopicIDPartition, epoch wire.LeaderEpoch)
	StopLeading(id wire.TopicIDPartition)
	FollowedLogGrew(id wire.TopicIDPartition, bytes int)
	BeforeClean(id wire.TopicIDPartition) (wire.Offset, error)
}

// Position says where a record is: at which offset of the log, and in whose transaction.
type Position struct {
	Offset wire.Offset
	// Producer is the producer in whose transaction the record is; [wire.NoProducerID]: it is in
	// none. A transaction ends with a marker, and is open until then.
	Producer wire.ProducerID
}

// Table decides what the store has for one partition. It is used on the leader and on followers.
// One goroutine at a time calls the methods.
type Table interface {
	// Load builds the table's state in memory anew from the store. It is called before the other
	// methods. It is called again if the table has added changes to a batch, but the batch was not
	// written to the store.
	Load() error
	// Apply adds to a batch what a committed record changes in the store. The slices of the record
	// are valid only during the call. A record that does not decode must be skipped.
	Apply(b *kv.Batch, at Position, r Record)
	// EndTransaction adds to a batch what the end of a producer's transaction changes. At that
	// time, the store has the effects of all records before the transaction's marker.
	EndTransaction(b *kv.Batch, producer wire.ProducerID, committed bool) error
	// OpenTransactions returns the keys that wait for the marker of each producer. The caller must not
	// change the result. EndTransaction may remove its producer from it.
	OpenTransactions() map[wire.ProducerID]map[string]bool
}

// Options are the options of a [Driver].
type Options struct {
	Topic   string   // the internal topic's name
	StoreID kv.Topic // the internal topic's number in the store
	// StoreVersion names what the Table puts into the store. A partition that was stored in another
	// version is applied again from the start of its log. 0: the store has no version.
	StoreVersion byte
	Journal      Journal
	Store        *kv.Store // the broker's offset store
	Log          *slog.Logger
	// NewMachine returns the state of a partition that this broker begins to lead.
	NewMachine func(s *Shard) Machine
	// NewTable returns the table of a partition, with its part of the store. nil: the store has the
	// latest value of each key in the log, which must not have transactions.
	NewTable func(p *kv.Partition) Table
	MayServe func() bool      // false: another broker may be the coordinator now. nil: always true
	Confirm  ConfirmFunc      // nil: every leadership is confirmed at once
	Now      func() time.Time // nil: time.Now
	// AgreedTime returns the time of day. Nothing expires while isAgreed is false. nil: Now, always agreed.
	AgreedTime func() (now time.Time, isAgreed bool)
	Duties     *background.TaskStatuses // may be nil
}

// ConfirmFunc calls done once, with true if no other broker has led a partition after the epoch, up to
// maxAge before the call. It does not wait, and any goroutine may call done.
type ConfirmFunc func(p wire.TopicIDPartition, epoch wire.LeaderEpoch, maxAge time.Duration, done func(isConfirmed bool))

// latestValueTable is the table that has the latest value of each key. It is for topics without
// transactions.
type latestValueTable struct{}

func (latestValueTable) Load() error                                           { return nil }
func (latestValueTable) Apply(b *kv.Batch, _ Position, r Record)               { b.Set(r.Key, r.Value) }
func (latestValueTable) EndTransaction(*kv.Batch, wire.ProducerID, bool) error { return nil }
func (latestValueTable) OpenTransactions() map[wire.ProducerID]map[string]bool { return nil }
