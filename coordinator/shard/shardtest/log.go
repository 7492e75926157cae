// Package shardtest has a log in memory for the tests of coordinators. A test can make it fail, or
// make it slow.
package shardtest

import (
	"cmp"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/coordinator/shard"
	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// Log is a [shard.Journal] in memory, with one partition. A test can make the log fail or wait. The
// test must hold the mutex while it changes a field that a coordinator may read.
type Log struct {
	sync.Mutex
	Batches       [][]byte
	End           wire.Offset   // the offset after the last record
	FailsRandomly bool          // some appends fail or have an unknown result, as Rand decides
	Rand          *rand.Rand    // for FailsRandomly
	OnRead        func()        // Read calls it before it returns; may be nil
	CommitDelay   time.Duration // the time from the call of Append until the function done is called, if the batch is committed
	AppendsFail   bool          // every append fails
	ReadsFail     bool          // every read fails
	MaxBatchBytes int           // 0: 1 MiB
	// BatchesPerRead is how many batches Read returns at most; 0: one.
	BatchesPerRead int
	Compaction     logcopy.Compaction // the result of Compacted
}

// Append implements [shard.Journal]. It adds the batch to the log, unless the append must fail.
func (l *Log) Append(_ wire.TopicIDPartition, epoch wire.LeaderEpoch, b shard.Batch, done func(wire.Offset, wire.ErrorCode)) {
	l.Lock()
	const committed, failed, unknown = 0, 1, 2 // the fourth random number, 3, counts as committed too
	outcome, delay := committed, l.CommitDelay
	if l.FailsRandomly {
		outcome = l.Rand.IntN(4)
	}
	if l.AppendsFail || len(b.Bytes) > cmp.Or(l.MaxBatchBytes, 1<<20) && !b.IsOversized {
		outcome = failed
	}
	last := wire.Offset(-1)
	if outcome != failed {
		h, err := batch.Parse(append([]byte{}, b.Bytes...))
		if err != nil {
			panic(err)
		}
		h.SetBaseOffset(l.End)
		h.SetLeaderEpoch(epoch)
		l.End = h.NextOffset()
		last = l.End - 1
		l.Batches = append(l.Batches, h)
	}
	l.Unlock()
	switch outcome {
	case failed:
		done(-1, wire.ErrKafkaStorageError)
	case unknown: // the batch is in the log
		done(-1, wire.ErrRequestTimedOut)
	default:
		if delay > 0 {
			time.AfterFunc(delay, func() { done(last, wire.ErrNone) })
			return
		}
		done(last, wire.ErrNone)
	}
}

// MaxBatch implements [shard.Journal].
func (l *Log) MaxBatch(wire.TopicIDPartition) int { return cmp.Or(l.MaxBatchBytes, 1<<20) }

// Bounds implements [shard.Journal].
func (l *Log) Bounds(wire.TopicIDPartition) (start, highWatermark wire.Offset, settled bool) {
	l.Lock()
	defer l.Unlock()
	return 0, l.End, true
}

// EpochBefore implements [shard.Journal].
func (l *Log) EpochBefore(_ wire.TopicIDPartition, o wire.Offset) wire.LeaderEpoch {
	l.Lock()
	defer l.Unlock()
	for _, b := range l.Batches {
		if h, err := batch.Parse(b); err == nil && h.NextOffset() >= o {
			return h.LeaderEpoch()
		}
	}
	return wire.NoLeaderEpoch
}

// Compacted implements [shard.Journal].
func (l *Log) Compacted(wire.TopicIDPartition) logcopy.Compaction {
	l.Lock()
	defer l.Unlock()
	return l.Compaction
}

// Read implements [shard.Journal]. It returns BatchesPerRead batches.
func (l *Log) Read(_ wire.TopicIDPartition, from wire.Offset, _ int) ([]byte, error) {
	l.Lock()
	var found []byte
	n := max(l.BatchesPerRead, 1)
	for _, b := range l.Batches {
		if h, err := batch.Parse(b); err == nil && h.LastOffset() >= from && n > 0 {
			found = append(found, b...)
			n--
		}
	}
	onRead, readsFail := l.OnRead, l.ReadsFail
	l.Unlock()
	if readsFail {
		return nil, errors.New("it cannot be read")
	}
	if onRead != nil {
		onRead()
	}
	return found, nil
}

// ResolveDamage implements [shard.Journal]. This log has no damage.
func (l *Log) ResolveDamage(wire.TopicIDPartition, wire.Offset, wire.Offset) bool { return false }

// Cut removes all batches but the first n.
func (l *Log) Cut(n int) {
	l.Lock()
	defer l.Unlock()
	l.Batches, l.End = l.Batches[:n], 0
	for _, b := range l.Batches {
		l.End = batch.Header(b).NextOffset()
	}
}

// DelayCommits makes each further append take a second until it is committed.
func (l *Log) DelayCommits() {
	l.Lock()
	defer l.Unlock()
	l.CommitDelay = time.Second
}
