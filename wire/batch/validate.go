package batch

import (
	"errors"
	"fmt"
	"math"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/compress"
)

// Options are the properties of the request, the topic and the broker that [Validate] needs.
type Options struct {
	// TopicPartition is named in the messages of refusals.
	TopicPartition wire.TopicPartition
	// ProduceVersion is the version of the produce request. From version 3 on, there must be
	// exactly one batch, of format 2. Before version 7, the batch must not use zstd. For a broker's
	// own appends, ProduceVersion is the latest version.
	ProduceVersion int16
	// Internal means that the batch comes from a coordinator of this cluster, and not from a
	// client. Control batches are then allowed.
	Internal bool
	// Now is the broker's time.
	Now wire.Timestamp
	// TimestampType is message.timestamp.type. With [LogAppendTime], all records get Now as their
	// time.
	TimestampType TimestampType
	// TimestampBeforeMax and TimestampAfterMax are how many milliseconds a record's time may be
	// before and after Now (message.timestamp.before.max.ms and .after.max.ms). math.MaxInt64
	// means no limit.
	TimestampBeforeMax, TimestampAfterMax int64
	// Compacted means that cleanup.policy has compact. Every record then needs a key.
	Compacted bool
	// MaxMessageBytes is max.message.bytes, the maximum size of a batch, with its header and
	// compressed.
	MaxMessageBytes int
	// Recompress means that the topic's compression.type is a codec, and not the value `producer`.
	// The fields Codec and Level are then the codec and its compression level (0: the codec's
	// default).
	Recompress bool
	Codec      compress.Codec
	Level      int
	// MaxPlainBytes is the maximum size of the uncompressed records of a batch, where they must be
	// decompressed.
	MaxPlainBytes int
	// DeepCompressed means that the checks of compressed batches go as deep as those of
	// uncompressed ones: the records are always decompressed, and each of them is checked, as Kafka
	// does. If DeepCompressed is not set, compressed records are decompressed only in the cases
	// that [Validate] lists.
	DeepCompressed bool
	// ErrorsLeft is how many more record errors the whole response may have, in all its partitions
	// together. Validate subtracts the errors that it returns. Each batch may still have at most
	// [MaxRecordErrors]. If ErrorsLeft is nil, only that limit holds.
	ErrorsLeft *int
}

// Result is the batch to append.
type Result struct {
	// Batch is one batch of format 2 with base offset 0. It is the caller's batch, perhaps changed
	// in place, or a new one.
	Batch Header
	// Rewritten means that Batch is a new batch: it was converted, recompressed or renumbered.
	Rewritten bool
	// LacksOwnHeaders means that the records were read, and that no name of a header begins with "kraftgo.".
	LacksOwnHeaders bool
}

// timeRange returns the earliest and the latest time that a record may have.
func (o *Options) timeRange() (low, high wire.Timestamp) {
	low, high = math.MinInt64, math.MaxInt64
	if before := o.TimestampBeforeMax; int64(o.Now) >= math.MinInt64+before {
		low = o.Now - wire.Timestamp(before)
	}
	if after := o.TimestampAfterMax; int64(o.Now) <= math.MaxInt64-after {
		high = o.Now + wire.Timestamp(after)
	}
	return low, high
}

// Validate makes the checks that a leader must make before it appends the batch that a client sent
// for one partition. It also converts the batch to the form that the topic requires. The rules and
// their order are Kafka's (ProduceRequest.validateRecords, UnifiedLog.analyzeAndValidateRecords,
// LogValidator). These are the differences, with their reasons:
//
//   - Bytes after the last whole batch are refused. Kafka drops them silently.
//   - Compressed records are not always decompressed. The settings of the topic require it if the
//     topic is compacted, has another codec than the batch, or limits how old records may be. The
//     batch requires it if a client sent it with the timestamp type LogAppendTime, or if the
//     largest time in its header is lower than the time of the first record there. DeepCompressed
//     requires it for all batches. In all other cases, Validate checks only the checksum, and the
//     counts and times in the header. It then refuses no batch that Kafka accepts, because a time
//     in the header that is out of range is also the time of a record. But it may accept a batch
//     that Kafka refuses for an error that only the records show.
//   - Records whose offsets do not count up from 0 are renumbered, if Validate reads the records.
//     Kafka stores them unchanged unless they are compressed.
//   - A client's batch with the timestamp type LogAppendTime is always refused, even if the topic
//     has that type too.
//   - A transactional batch without a producer is refused, and so is a producer epoch below 0.
//
// Validate allocates memory only if it refuses, rewrites or decompresses a batch.
func Validate(records []byte, o *Options) (Result, *Refusal) {
	if len(records) <= magicAt {
		return Result{}, invalid("Produce requests with version %d must have at least one record batch", o.ProduceVersion)
	}
	if magic := int8(records[magicAt]); magic != Magic {
		return o.validateLegacy(records, magic)
	}
	h, rest, err := Next(records)
	if errors.Is(err, ErrShort) {
		return Result{}, invalid("Produce requests with version %d must have at least one record batch", o.ProduceVersion)
	}
	if err != nil {
		return Result{}, refuse(wire.ErrCorruptMessage, "Record batch in the append to %s does not parse: %v", o.TopicPartition, err)
	}
	if o.ProduceVersion < 7 && h.Codec() == compress.Zstd {
		return Result{}, refuse(wire.ErrUnsupportedCompressionType, "Produce requests with version %d are not allowed to use "+
			"ZStandard compression", o.ProduceVersion)
	}
	if len(rest) > 0 {
		return Result{}, invalid("Produce requests with version %d are only allowed to contain exactly one record batch "+
			"per partition", o.ProduceVersion)
	}
	result, r := o.checkBatch(h)
	if r != nil {
		r.ByLog = true
	}
	return result, r
}

func (o *Options) checkBatch(h Header) (Result, *Refusal) {
	if r := o.checkOffsetSizeAndCRC(h); r != nil {
		return Result{}, r
	}
	if r := o.checkHeader(h); r != nil {
		return Result{}, r
	}
	return o.checkRecords(h)
}

// whoseSizeLimit ends the refusal of a large batch. Producers have limits with similar names.
const whoseSizeLimit = "That is the topic's max.message.bytes, whose default is the brokers' message.max.bytes."

// checkOffsetSizeAndCRC checks the base offset, the size and the checksum of a batch. Kafka also
// checks these before it looks at the other fields and at the records.
func (o *Options) checkOffsetSizeAndCRC(h Header) *Refusal {
	if h.BaseOffset() != 0 && !o.Internal {
		return invalid("The baseOffset of the record batch in the append to %s should be 0, but it is %d",
			o.TopicPartition, h.BaseOffset())
	}
	if len(h) > o.MaxMessageBytes {
		return refuse(wire.ErrMessageTooLarge, "The record batch size in the append to %s is %d bytes which exceeds the "+
			"maximum configured value of %d. "+whoseSizeLimit, o.TopicPartition, len(h), o.MaxMessageBytes)
	}
	if h.CheckCRC() != nil {
		return refuse(wire.ErrCorruptMessage, "Record is corrupt (stored crc = %d) in topic partition %s.",
			h.CRC(), o.TopicPartition)
	}
	return nil
}

// checkHeader checks that the header's fields fit together.
func (o *Options) checkHeader(h Header) *Refusal {
	count := int64(h.Count())
	switch offsetCount := int64(h.LastOffsetDelta()) + 1; {
	case offsetCount <= 0:
		return invalid("Batch has an invalid offset range: [%d, %d] in topic partition %s",
			h.BaseOffset(), h.LastOffset(), o.TopicPartition)
	case count <= 0:
		return invalid("Invalid reported count for record batch: %d in topic partition %s", count, o.TopicPartition)
	case count != offsetCount:
		return invalid("Inconsistent batch offset range [%d, %d] and count of records %d in topic partition %s",
			h.BaseOffset(), h.LastOffset(), count, o.TopicPartition)
	case h.Control() && !o.Internal:
		return invalid("Clients are not allowed to write control records in topic partition %s", o.TopicPartition)
	case !h.Codec().Known():
		return refuse(wire.ErrUnsupportedCompressionType, "Unknown compression type id: %d", uint8(h.Codec()))
	case h.ProducerID() > wire.NoProducerID && h.BaseSequence() < 0 && !o.Internal:
		return invalid("Invalid sequence number %d in record batch with producerId %d in topic partition %s",
			h.BaseSequence(), h.ProducerID(), o.TopicPartition)
	case h.ProducerID() > wire.NoProducerID && h.ProducerEpoch() < 0:
		return invalid("Invalid producer epoch %d in record batch with producerId %d in topic partition %s",
			h.ProducerEpoch(), h.ProducerID(), o.TopicPartition)
	case h.Transactional() && h.ProducerID() <= wire.NoProducerID:
		return invalid("Transactional record batch without a producerId in topic partition %s", o.TopicPartition)
	}
	return nil
}

// claimsLogAppendTime reports whether a client's batch has the timestamp type LogAppendTime, which
// only a broker may set.
func (o *Options) claimsLogAppendTime(h Header) bool {
	return h.TimestampType() == LogAppendTime && !o.Internal
}

// checkRecords checks the records, and converts them if needed. It is the last step of Validate.
func (o *Options) checkRecords(h Header) (Result, *Refusal) {
	convert := o.Recompress && o.Codec != h.Codec() && !h.Control()
	if h.Codec() == compress.None {
		if !convert {
			return o.checkPlain(h, h.Records(), compress.None, false)
		}
		return o.checkPlain(h, h.Records(), o.Codec, true)
	}
	low, _ := o.timeRange()
	limitsAge := o.TimestampType == CreateTime && low > 0
	// Until 2025, the client sarama wrote headers in which the largest time is below that of the
	// first record. The right times are then only in the records.
	wrongMaxTimestamp := o.TimestampType == CreateTime && h.MaxTimestamp() < h.BaseTimestamp()
	if !convert && !o.Compacted && !limitsAge && !wrongMaxTimestamp && !o.DeepCompressed && !o.claimsLogAppendTime(h) {
		if r := o.checkTimes(h); r != nil {
			return Result{}, r
		}
		return Result{Batch: o.stamp(h, h.MaxTimestamp())}, nil
	}
	buffer := borrowScratch()
	defer buffer.release()
	plain, err := buffer.decompress(h.Records(), h.Codec(), o.MaxPlainBytes)
	if err != nil {
		return Result{}, refuseUnreadable(err, o)
	}
	if convert {
		return o.checkPlain(h, plain, o.Codec, true)
	}
	return o.checkPlain(h, plain, h.Codec(), false)
}

// checkTimes checks the two times in the header: that of the first record, and the largest. It is
// called only for topics that are not compacted, so checkRecord does not ask for a key.
func (o *Options) checkTimes(h Header) *Refusal {
	if h.TimestampType() == LogAppendTime {
		// This batch comes from a coordinator, and its time needs no check. A client's batch with
		// this type does not get here, since checkRecords reads its records instead.
		return nil
	}
	e := recordErrors{errorsLeft: o.ErrorsLeft}
	for _, t := range [...]wire.Timestamp{h.BaseTimestamp(), h.MaxTimestamp()} {
		if e.total == 0 {
			o.checkRecord(&e, 0, &Record{Offset: h.BaseOffset(), Timestamp: t}, false)
		}
	}
	return e.refusal()
}

// checkPlain checks plain, the uncompressed records of h. It returns h if nothing has to be
// rewritten. If convert is set or the offsets do not count up from 0, it returns a new batch with
// the records, compressed by codec.
func (o *Options) checkPlain(h Header, plain []byte, codec compress.Codec, convert bool) (Result, *Refusal) {
	s, err := walk(plain, h.Count(), h.BaseTimestamp())
	if err != nil {
		return Result{}, refuseUnreadable(err, o)
	}
	latest := max(s.latest, wire.NoTimestamp)
	// A batch with log append time has one time for all records, in its header. The times in its
	// records have no meaning.
	hasTimes := o.TimestampType == CreateTime && h.TimestampType() == CreateTime && s.earliest <= s.latest
	if low, high := o.timeRange(); hasTimes && (s.earliest < low || s.latest > high) {
		return Result{}, o.refuseRecords(h, plain)
	}
	if o.claimsLogAppendTime(h) || o.Compacted && s.nullKey && !h.Control() {
		return Result{}, o.refuseRecords(h, plain)
	}
	if s.inOrder && !convert {
		return Result{Batch: o.stamp(h, latest), LacksOwnHeaders: !s.ownHeader}, nil
	}
	return o.rewrite(h, plain, codec, s.inOrder, latest)
}

// stamp sets the log append time if the topic has that timestamp type. Otherwise it corrects the
// largest timestamp in the header if that differs from the parameter latest.
func (o *Options) stamp(h Header, latest wire.Timestamp) Header {
	switch {
	case o.TimestampType == LogAppendTime:
		h.SetLogAppendTime(o.Now)
	case h.MaxTimestamp() != latest && h.TimestampType() == CreateTime:
		h.setMaxTimestamp(latest)
	default:
		return h
	}
	h.SetCRC()
	return h
}

// refuseRecords reads the records again, and returns a refusal with the errors of single records.
func (o *Options) refuseRecords(h Header, plain []byte) *Refusal {
	e := recordErrors{errorsLeft: o.ErrorsLeft}
	var r Record
	it := h.Iterate(plain)
	for i := int32(0); it.Next(&r); i++ {
		o.checkRecord(&e, i, &r, o.claimsLogAppendTime(h))
	}
	if refusal := e.refusal(); refusal != nil {
		return refusal
	}
	// The code gets here only if walk and Iterator do not agree about the records, which is a bug.
	// It does not panic then, because any client that may produce could cause that panic.
	return invalid("Invalid records in the append to %s: %v", o.TopicPartition, it.Err())
}

// rewrite returns a new batch with the records of h, compressed by codec. Unless inOrder is set, it
// renumbers the records from 0. latest is the largest time of the records.
func (o *Options) rewrite(h Header, plain []byte, codec compress.Codec, inOrder bool, latest wire.Timestamp) (Result, *Refusal) {
	level := o.Level
	if level == 0 || !o.Recompress {
		level = compress.DefaultLevel
	}
	if !inOrder {
		renumbered := borrowScratch()
		defer renumbered.release()
		var err error
		if plain, err = renumber(renumbered.b, plain, h.Count()); err != nil {
			return Result{}, refuseUnreadable(err, o)
		}
		renumbered.b = plain[:0]
	}
	// More capacity than for MaxMessageBytes is not needed, since a larger batch is refused below.
	out := make([]byte, HeaderSize, HeaderSize+min(len(plain), o.MaxMessageBytes))
	copy(out, h[:HeaderSize])
	out, err := compress.Compress(out, plain, codec, level)
	if err != nil {
		return Result{}, refuseUnreadable(err, o)
	}
	if len(out) > o.MaxMessageBytes {
		return Result{}, o.refuseRewritten(len(out))
	}
	rewritten := Header(out)
	rewritten.setLength()
	rewritten[attributesAt+1] = rewritten[attributesAt+1]&^codecMask | byte(codec)
	switch {
	case o.TimestampType == LogAppendTime:
		rewritten.SetLogAppendTime(o.Now)
	case h.TimestampType() == CreateTime:
		rewritten.setMaxTimestamp(latest)
	}
	rewritten.SetCRC()
	return Result{Batch: rewritten, Rewritten: true}, nil
}

// refuseRewritten returns the refusal of a batch that is too large after it was rewritten.
func (o *Options) refuseRewritten(size int) *Refusal {
	return refuse(wire.ErrMessageTooLarge, "Message batch size is %d bytes in append to partition %s which exceeds the "+
		"maximum configured size of %d. "+whoseSizeLimit, size, o.TopicPartition, o.MaxMessageBytes)
}

// renumber appends to dst the records of plain with offset deltas that count up from 0. The caller
// has checked the records with walk.
func renumber(dst, plain []byte, count int32) ([]byte, error) {
	c := cursor{b: plain}
	for i := range count {
		size := c.varint()
		body := c.b[:size]
		c.b = c.b[size:]
		b := cursor{b: body[1:]}
		b.varlong()
		head := body[:len(body)-len(b.b)]
		b.varint()
		n := len(head) + wire.SizeVarint(i) + len(b.b)
		if n > math.MaxInt32 || len(dst) > math.MaxInt32-n {
			return dst, fmt.Errorf("%w: the records with their new offsets take more than 2 GiB", ErrFull)
		}
		dst = append(wire.AppendVarint(dst, int32(n)), head...)
		dst = append(wire.AppendVarint(dst, i), b.b...)
	}
	return dst, nil
}
