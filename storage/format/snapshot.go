package format

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"iter"
	"math"

	"github.com/kraftgo/kraftgo/wire"
)

// A producer snapshot begins with its version, the checksum of all bytes after the checksum, and
// the number of entries. Kafka's entries follow, which have only a producer's newest batch. kraftgo
// adds two parts that Kafka does not read: the older batches of each producer, and the time at
// which each one last wrote. The names with At are positions in the file.
const (
	snapshotVersion   = 1
	snapshotCRCAt     = 2
	snapshotCountAt   = 6
	snapshotEntriesAt = 10
	snapshotEntrySize = 46
	olderBatchSize    = 24
)

// MaxKeptBatches is how many of a producer's last batches are kept to recognise duplicates.
const MaxKeptBatches = 5

// Undated is the WroteAt of a producer that wrote while its node had no agreed time. It is the start
// of the year 2200, so a reader that takes it for a time keeps the producer.
const Undated int64 = 7_258_118_400_000

// ErrChecksum means that bytes do not have the checksum that is stored with them.
var ErrChecksum = errors.New("the checksum is wrong")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// KeptBatch describes one of a producer's last batches.
type KeptBatch struct {
	LastOffset   wire.Offset
	Timestamp    wire.Timestamp // the largest of the batch
	LastSequence wire.Sequence
	Delta        int32 // last offset minus first offset, and last sequence minus first sequence
}

// FirstSequence returns the sequence of the first record. After 2147483647, sequences continue at 0.
func (b KeptBatch) FirstSequence() wire.Sequence {
	first := int64(b.LastSequence) - int64(b.Delta)
	if first < 0 && b.LastSequence >= 0 {
		first += math.MaxInt32 + 1
	}
	return wire.Sequence(first)
}

// Producer is what a snapshot has about one producer.
type Producer struct {
	ID               wire.ProducerID
	Epoch            wire.ProducerEpoch
	CoordinatorEpoch int32
	LastTimestamp    wire.Timestamp
	TransactionStart wire.Offset // of the open transaction; -1: none
	Batches          []KeptBatch // the newest last
	WroteAt          int64       // in Unix milliseconds, or Undated
	IsMirrored       bool        // a mirror has copied its last batch
}

// EncodeSnapshot returns the content of a snapshot with n producers.
func EncodeSnapshot(n int, producers iter.Seq[Producer]) []byte {
	b := make([]byte, snapshotCountAt, snapshotEntriesAt+n*(snapshotEntrySize+1+8))
	binary.BigEndian.PutUint16(b, snapshotVersion)
	b = wire.AppendInt32(b, int32(n))
	older, times := make([]byte, 0, n), make([]byte, 0, 8*n)
	var mirrored []byte // nil: no producer is
	for p := range producers {
		if p.IsMirrored {
			if mirrored == nil {
				mirrored = make([]byte, n)
			}
			mirrored[len(times)/8] = 1
		}
		newest, rest := KeptBatch{LastOffset: -1, LastSequence: wire.NoSequence}, p.Batches
		if last := len(rest) - 1; last >= 0 {
			newest, rest = rest[last], rest[:last]
		}
		b = wire.AppendInt64(b, int64(p.ID))
		b = wire.AppendInt16(b, int16(p.Epoch))
		b = wire.AppendInt32(b, int32(newest.LastSequence))
		b = wire.AppendInt64(b, int64(newest.LastOffset))
		b = wire.AppendInt32(b, newest.Delta)
		b = wire.AppendInt64(b, int64(p.LastTimestamp))
		b = wire.AppendInt32(b, p.CoordinatorEpoch)
		b = wire.AppendInt64(b, int64(p.TransactionStart))
		older = append(older, byte(len(rest)))
		for _, k := range rest {
			older = wire.AppendInt64(older, int64(k.LastOffset))
			older = wire.AppendInt64(older, int64(k.Timestamp))
			older = wire.AppendInt32(older, int32(k.LastSequence))
			older = wire.AppendInt32(older, k.Delta)
		}
		times = wire.AppendInt64(times, p.WroteAt)
	}
	b = append(append(append(b, older...), times...), mirrored...)
	binary.BigEndian.PutUint32(b[snapshotCRCAt:], crc32.Checksum(b[snapshotCountAt:], castagnoli))
	return b
}

// VisitSnapshot verifies a snapshot, and then calls visit with each producer, whose Batches are
// valid only during the call. If the file lacks the times at which producers wrote, as Kafka's
// files do, they get wroteAt.
func VisitSnapshot(b []byte, wroteAt int64, visit func(Producer)) error {
	entries, older, times, err := splitSnapshot(b)
	if err != nil {
		return err
	}
	var batches [MaxKeptBatches]KeptBatch
	mirrored := wire.NewReader(nil)
	if n := entries.Remaining() / snapshotEntrySize; times.Remaining() > 8*n {
		mirrored = wire.NewReader(b[len(b)-n:])
	}
	for entries.Remaining() > 0 {
		p := Producer{ID: wire.ProducerID(entries.Int64()), Epoch: wire.ProducerEpoch(entries.Int16()), Batches: batches[:0], WroteAt: wroteAt}
		newest := KeptBatch{LastSequence: wire.Sequence(entries.Int32()), LastOffset: wire.Offset(entries.Int64()), Delta: entries.Int32()}
		p.LastTimestamp, p.CoordinatorEpoch, p.TransactionStart = wire.Timestamp(entries.Int64()), entries.Int32(), wire.Offset(entries.Int64())
		if older.Remaining() > 0 {
			for range older.Int8() {
				p.Batches = append(p.Batches, KeptBatch{wire.Offset(older.Int64()), wire.Timestamp(older.Int64()), wire.Sequence(older.Int32()), older.Int32()})
			}
		}
		if newest.Timestamp = p.LastTimestamp; newest.LastOffset >= 0 {
			p.Batches = append(p.Batches, newest)
		}
		if times.Remaining() > 0 {
			p.WroteAt = times.Int64()
		}
		p.IsMirrored = mirrored.Remaining() > 0 && mirrored.Bool()
		visit(p)
	}
	return nil
}

// splitSnapshot verifies a snapshot, and returns readers of its first three parts. The second and
// third may be empty, and the reader of the third also has the fourth.
func splitSnapshot(b []byte) (entries, older, times wire.Reader, err error) {
	if len(b) < snapshotEntriesAt {
		return entries, older, times, fmt.Errorf("it has %d bytes, fewer than the header of a snapshot", len(b))
	}
	r := wire.NewReader(b)
	version, want, n := r.Int16(), uint32(r.Int32()), int(r.Int32())
	switch got := crc32.Checksum(b[snapshotCountAt:], castagnoli); {
	case version != snapshotVersion:
		return entries, older, times, fmt.Errorf("it has version %d in place of %d", version, snapshotVersion)
	case got != want:
		return entries, older, times, fmt.Errorf("%w: the header says %08x, and the bytes give %08x", ErrChecksum, want, got)
	case n < 0 || n > r.Remaining()/snapshotEntrySize:
		return entries, older, times, fmt.Errorf("its header says %d producers, which do not fit into its %d bytes", n, len(b))
	}
	entries = wire.NewReader(r.Raw(n * snapshotEntrySize))
	olderAt := len(b) - r.Remaining()
	for i := 0; i < n && olderAt < len(b) && r.Err() == nil; i++ {
		count := int(r.Int8())
		if count < 0 || count >= MaxKeptBatches {
			r.Fail("%d older batches", count)
			break
		}
		r.Raw(count * olderBatchSize)
	}
	if r.Err() != nil || r.Remaining() != 0 && r.Remaining() != 8*n && r.Remaining() != 9*n {
		return entries, older, times, errors.New("its length does not fit the number of its producers")
	}
	timesAt := len(b) - r.Remaining()
	return entries, wire.NewReader(b[olderAt:timesAt]), wire.NewReader(b[timesAt:]), nil
}
