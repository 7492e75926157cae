package share

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/kraftgo/kraftgo/wire"
)

// LetterBatch identifies a batch of dead letters. A partition appends a batch only once, however often it
// is sent with the same producer, sequence and number of records.
type LetterBatch struct {
	To       wire.TopicIDPartition // zero: there is no producer yet
	Producer wire.ProducerID
	Sequence wire.Sequence
	// Records are those whose letters may have been appended with this sequence. If there are none,
	// the sequence is unused.
	Records []Range
}

// Count returns the number of letters.
func (b LetterBatch) Count() (n int64) {
	for _, r := range b.Records {
		n += r.Len()
	}
	return n
}

// Next returns what follows a batch that was appended.
func (b LetterBatch) Next() LetterBatch {
	next := int64(b.Sequence) + b.Count()
	return LetterBatch{To: b.To, Producer: b.Producer, Sequence: wire.Sequence(next & math.MaxInt32)}
}

// letterBatchHeadBytes is the length of the stored form without the ranges.
const letterBatchHeadBytes = 16 + 4 + 8 + 4

// Encode returns the stored form: the topic's id, the partition, the producer and the sequence in big-endian
// order, and then the records as [AppendRanges] writes them. It is empty if there are no records.
func (b LetterBatch) Encode() []byte {
	if len(b.Records) == 0 {
		return nil
	}
	out := wire.AppendInt32(wire.AppendUUID(nil, b.To.Topic), int32(b.To.Partition))
	out = wire.AppendInt32(wire.AppendInt64(out, int64(b.Producer)), int32(b.Sequence))
	return AppendRanges(out, b.Records)
}

// DecodeLetterBatch is the reverse of [LetterBatch.Encode], for records that must be below an end.
func DecodeLetterBatch(raw []byte, end wire.Offset) (b LetterBatch, err error) {
	if len(raw) == 0 {
		return b, nil
	}
	if len(raw) <= letterBatchHeadBytes {
		return b, fmt.Errorf("%w: a batch of dead letters is cut short", wire.ErrMalformed)
	}
	if b.Records, err = DecodeRanges(raw[letterBatchHeadBytes:], end); err != nil {
		return LetterBatch{}, err
	}
	be := binary.BigEndian
	b.To = wire.TopicIDPartition{Topic: wire.TopicID(raw[:16]), Partition: wire.Partition(be.Uint32(raw[16:]))}
	b.Producer, b.Sequence = wire.ProducerID(be.Uint64(raw[20:])), wire.Sequence(be.Uint32(raw[28:]))
	return b, nil
}
